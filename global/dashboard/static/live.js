// What the page shows: the status of now or of an earlier moment, and the graphs and events that lead up to it. One service
// or all of them; the page turns to the service that is in trouble by itself.
import {call, stream} from './api.js';
import {minutesOf, readMoment} from './address.js';

/** @typedef {import('./api.js').Status} Status */
/**
 * fits: the status is of the service and moment that the address asks for; if not, it is the one before.
 * @typedef {{status: Status | null, series: import('./api.js').Series | null, events: import('./api.js').Event[], heard: number, error: string, service: string, at: number, fits: boolean}} Shown
 */

const again = 2000, graphs = 10000; // ms

/** @type {Shown} */
export const shown = {status: null, series: null, events: [], heard: 0, error: '', service: '', at: 0, fits: false};
let draw = () => {};
let minutes = 15, asked = '', watching = new AbortController();
let streams = true; // false once plain requests are answered and streams are not: a proxy on the way refuses them, or holds them back

/** @param {Status | null} s */
export const worst = s => s?.troubles?.[0];

/**
 * focus is the service that the address asks for, or that is in trouble.
 * @param {Record<string, string>} q
 */
const focus = q => q.of === 'all' ? '' : q.of || worst(shown.status)?.service || '';

/** @param {Status} s */
function take(s) {
  Object.assign(shown, {status: s, heard: Date.now(), error: '', fits: true});
  draw();
}

/**
 * once asks for the status of one moment; 0: now.
 * @param {string} service
 * @param {number} at
 * @returns {Promise<boolean>} whether there was an answer
 */
async function once(service, at) {
  const mine = watching;
  try {
    const s = await call('StatusService/GetStatus', {service, atMs: String(at)});
    if (mine === watching) take(s);
    return true;
  } catch (e) {
    if (mine === watching) {
      shown.error = e instanceof Error ? e.message : String(e);
      draw();
    }
    return false;
  }
}

/** @param {string} service */
async function follow(service) {
  const mine = watching;
  while (mine === watching) {
    const abort = new AbortController();
    mine.signal.addEventListener('abort', () => abort.abort(), {signal: abort.signal});
    let came = false;
    try {
      if (streams) {
        for await (const s of stream('StatusService/WatchStatus', {service}, abort)) {
          came = true;
          if (mine === watching) take(s);
        }
      }
    } catch { /* the plain request says why */ }
    abort.abort();
    if (mine !== watching) return;
    if (await once(service, 0) && !came) streams = false;
    await new Promise(done => setTimeout(done, again));
  }
}

async function fetchGraphs() {
  const to = shown.at || Date.now(), from = to - minutes * 60000, service = shown.service, mine = asked;
  try {
    const [series, events] = await Promise.all([
      call('HistoryService/GetSeries', {service, fromMs: String(from), toMs: String(to)}), call('HistoryService/ListEvents', {touches: service, fromMs: String(from), toMs: String(to)}),
    ]);
    if (mine !== asked) return;
    Object.assign(shown, {series, events: events.items || []});
    draw();
  } catch { /* the status says that nobody answers */ }
}

/**
 * look makes what is shown fit the address.
 * @param {Record<string, string>} q
 */
export function look(q) {
  const service = focus(q), at = readMoment(q.at), wide = minutesOf(q), key = `${service} ${at} ${wide}`;
  if (key === asked) return;
  asked = key;
  minutes = wide;
  const fits = shown.fits && service === shown.service && at === shown.at;
  Object.assign(shown, {service, at, fits, error: '', series: null, events: []});
  watching.abort();
  watching = new AbortController();
  if (at) once(service, at);
  else follow(service);
  fetchGraphs();
}

/** @param {() => void} f */
export function start(f) {
  draw = f;
  setInterval(() => { if (!shown.at && !document.hidden) fetchGraphs(); }, graphs);
}
