// The address: #/view/more?key=value. Whoever opens the same address sees the same; keys that a view does not know stay.

/** @typedef {{view: string, more: string[], q: Record<string, string>}} Address */

/** A part of the address as it was typed, when it is no valid encoding. @param {string} part */
function decode(part) {
  try {
    return decodeURIComponent(part);
  } catch {
    return part;
  }
}

/** @returns {Address} */
export function address() {
  const [where, query = ''] = (location.hash.slice(1) || '/now').split('?');
  const [view = 'now', ...more] = where.split('/').filter(Boolean).map(decode);
  return {view, more, q: Object.fromEntries(new URLSearchParams(query))};
}

/**
 * to is the address of a page; keys without a value are left out.
 * @param {string[]} path
 * @param {Record<string, string | null>} [q]
 */
export function to(path, q = {}) {
  const keys = new URLSearchParams();
  for (const [k, v] of Object.entries(q)) if (v) keys.set(k, v);
  const text = keys.toString().replaceAll('%3A', ':').replaceAll('%2F', '/');
  return `#/${path.map(encodeURIComponent).join('/')}${text ? '?' + text : ''}`;
}

/** link changes some keys of the present address; null takes a key away. @param {Record<string, string | null>} change */
export function link(change) {
  const a = address();
  return to([a.view, ...a.more], {...a.q, ...change});
}

let changed = () => {};
/** @param {() => void} f called when the address changed */
export function onAddress(f) {
  changed = f;
  addEventListener('hashchange', f);
}

/** For what is no part of the address, such as the pointer. */
export const redraw = () => changed();

/** @param {Record<string, string | null>} change */
export function go(change) {
  history.replaceState(null, '', link(change));
  changed();
}

/** Moments stand in the address as 2026-01-02T03:07:00, UTC. @param {number} t Unix milliseconds */
export const moment = t => new Date(t).toISOString().slice(0, 19);
/** @param {string | undefined} text */
export const readMoment = text => text ? Date.parse(text + 'Z') || 0 : 0;

/** How far back graphs can go, in minutes. */
export const lengths = [15, 60, 360, 1440];
/** @param {Record<string, string>} q */
export const minutesOf = q => lengths.find(n => String(n) === q.last) || lengths[0];
