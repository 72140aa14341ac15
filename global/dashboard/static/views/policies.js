// Policies: which are in force, who changed what, and what looks like a slip.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go, link} from '../address.js';
import {clock, day, hour} from '../format.js';
import {command} from '../parts/command.js';
import {changes, diff, whole} from '../parts/diff.js';
import {person} from '../parts/events.js';
import {pick} from '../parts/pick.js';
import {seen} from '../parts/seen.js';
import {sign} from '../parts/signs.js';
import {waves} from '../parts/waves.js';

/** @typedef {{kind: string, namespace?: string, name: string}} Named */
/** A policy as it was applied or deleted once; clusters and origin are known of those in force.
 * @typedef {Named & {revision: string, operation?: string, author?: string, atMs?: string, source?: string, clusters?: string[], origin?: string}} Revision */
/** @typedef {Named & {code: string, field?: string, message: string}} Finding */

const every = 5000, most = 100; // ms; revisions in a list

/** @param {Named} p */
const key = p => `${p.kind} ${p.namespace || ''}/${p.name}`;
/** @param {Named} p */
const title = p => `${p.namespace ? p.namespace + '/' : ''}${p.name}`;
/** Documents travel as base64. @param {Revision} p */
const text = p => new TextDecoder().decode(Uint8Array.from(atob(p.source || ''), c => c.charCodeAt(0)));
/** @param {Revision} [p] */
const deleted = p => p?.operation === 'delete';
/** A step of a rollout leaves what is in force as it is. @param {Revision} p */
const step = p => p.operation === 'rollout' || p.operation === 'halt';
/** What a revision is in a list, and what its author did. @type {Record<string, [string, string]>} */
const operations = {delete: [', deleted', ' deleted it'], rollout: [', rollout begins', ' began its rollout'], halt: [', taken back', '’s rollout was taken back']};
/** @param {Revision} p */
const done = p => operations[p.operation || ''] || ['', ' applied it'];

/** @param {Finding} f */
const finding = f => h('div', {key: `${f.code} ${f.field}`, class: 'plate warn'}, sign('warn', 16), h('span', {}, h('b', {}, 'Is this a slip? '),
  f.message.charAt(0).toUpperCase() + f.message.slice(1), h('span', {class: 'quiet'}, ` (${f.code}${f.field ? `, ${f.field}` : ''})`)));

/** @param {Revision} p @param {boolean} chosen @param {boolean} odd */
const entry = (p, chosen, odd) => h('li', {key: p.revision}, h('a', {href: link({rev: p.revision}), 'aria-current': chosen ? 'true' : null},
  h('span', {class: 'quiet'}, p.atMs ? hour(Number(p.atMs)) : ''),
  h('span', {class: 'name'}, h('b', {}, title(p)), h('span', {class: 'quiet'}, p.kind, done(p)[0])),
  h('span', {class: 'r'}, h('span', {}, person(p.author) || '–'), h('span', {class: 'quiet'}, odd ? h('span', {class: 'status warn'}, sign('warn', 12), 'look') : p.revision))));

/** The list, with a line for each day. @param {Revision[]} list @param {Revision | undefined} chosen @param {Set<string>} odd */
function entries(list, chosen, odd) {
  let last = '';
  return h('ol', {class: 'history'}, list.map(p => {
    const date = p.atMs ? day(Number(p.atMs)) : '', head = date !== last;
    last = date;
    return [head && date ? h('li', {key: `${date} ${p.revision}`, class: 'day quiet'}, date) : null, entry(p, p.revision === chosen?.revision, odd.has(key(p)))];
  }));
}

/** What became of a revision. @param {Revision} p @param {boolean} current @param {Revision} [after] */
function fate(p, current, after) {
  if (current) return h('b', {}, 'It is in force.');
  if (after && !step(p)) return [h('a', {href: link({rev: after.revision})}, `Revision ${after.revision}`), deleted(after) ? ' deleted it.' : ' replaced it.'];
  return null;
}

/** @param {Revision} p @param {Revision} [before] */
function content(p, before) {
  if (deleted(p) || !p.source) return null;
  if (!before?.source || deleted(before)) return [h('h3', {}, 'Its text'), whole(text(p))];
  return [h('h3', {}, 'Changed since ', h('a', {href: link({rev: before.revision})}, `revision ${before.revision}`)), changes(diff(text(before), text(p)))];
}

/** @param {Revision} p */
const facts = p => h('dl', {class: 'facts'}, h('dt', {}, 'Holds in'), h('dd', {}, p.clusters?.length ? p.clusters.join(', ') : 'all clusters'),
  p.origin ? [h('dt', {}, 'Comes from'), h('dd', {}, `the API server of ${p.origin}`)] : null);

/**
 * @param {Revision} p
 * @param {Revision | undefined} now what is in force of the same name
 * @param {Finding[]} findings
 */
function one(p, now, findings) {
  const a = ask('PolicyService/PolicyHistory', {kind: p.kind, namespace: p.namespace, name: p.name, limit: most}, every), mine = /** @type {Revision[]} */ (a.data?.items || []);
  const earlier = mine.filter(x => Number(x.revision) < Number(p.revision)), rolled = step(p) || earlier[0]?.operation === 'rollout';
  const rollout = rolled ? ask('RolloutService/GetRollout', {revision: p.revision}, 1000).data : null;
  const before = earlier.find(x => !step(x)), after = mine.filter(x => !step(x) && Number(x.revision) > Number(p.revision)).pop();
  const current = now?.revision === p.revision, place = `${p.kind} ${p.name}${p.namespace ? ` -n ${p.namespace}` : ''}`;
  return h('article', {key: p.revision}, h('div', {class: 'title'}, h('h2', {}, title(p)), h('span', {class: 'quiet'}, `${p.kind}, revision ${p.revision}`)),
    h('p', {}, h('b', {}, person(p.author) || 'Somebody'), done(p)[1], p.atMs ? ` at ${clock(Number(p.atMs))} on ${day(Number(p.atMs))}` : '', '. ', fate(p, current, after)),
    rollout ? waves(rollout) : null, current ? findings.filter(f => key(f) === key(p)).map(finding) : null,
    a.data ? content(p.operation === 'halt' && earlier[0] || p, before) : seen(a), now && current ? facts(now) : null,
    a.data && !after && !step(p) ? command(`periplus policy revert ${p.revision}`) : null,
    command(`periplus policy history ${place}`), current ? command(`periplus policy get ${place} -o yaml`) : null);
}

/** @param {import('../main.js').Context} c */
export default function policies({q}) {
  const past = q.show === 'history', changed = ask('PolicyService/PolicyHistory', {limit: most}, every), a = ask('PolicyService/GetPolicies', {}, every);
  const history = /** @type {Revision[]} */ (changed.data?.items || []), times = new Map(history.map(x => [x.revision, x.atMs]));
  const force = /** @type {Revision[]} */ (a.data?.items || []).map(p => ({...p, atMs: times.get(p.revision)}));
  const findings = /** @type {Finding[]} */ (ask('AnalysisService/AnalyzePolicies', {}, every).data?.findings || []), odd = new Set(findings.map(key));
  const words = (q.text || '').toLowerCase(), newest = [...force].sort((x, y) => Number(odd.has(key(y))) - Number(odd.has(key(x))) || Number(y.revision) - Number(x.revision));
  const rolling = history.filter((p, i) => step(p) && (p.operation === 'rollout' || i === 0) && history.find(x => key(x) === key(p)) === p);
  const list = (past ? history : [...rolling, ...newest]).filter(p => `${p.kind} ${title(p)} ${person(p.author)}`.toLowerCase().includes(words));
  const asked = /** @type {Revision[]} */ (/^\d+$/.test(q.rev || '') && ask('PolicyService/PolicyHistory', {upTo: q.rev, limit: 1}, every).data?.items || []);
  const chosen = q.rev ? [...history, ...asked, ...force].find(x => x.revision === q.rev) : list[0];
  return [
    h('div', {class: 'bar top'}, h('h1', {}, 'Policies'), a.data ? h('span', {class: 'quiet count'}, `${force.length} in force`) : null,
      findings.length ? h('span', {class: 'status warn'}, sign('warn'), `${findings.length} to look at`) : null,
      h('input', {type: 'search', name: 'text', placeholder: 'Filter', 'aria-label': 'Filter policies', value: q.text || '', oninput: (/** @type {any} */ e) => go({text: e.target.value, rev: null})}),
      seen(a), h('span', {class: 'push'}, pick('Which', [['In force', !past, {show: null, rev: null}], ['History', past, {show: 'history', rev: null}]]))),
    h('div', {class: 'pages' + (q.rev ? ' chosen' : '')},
      h('nav', {'aria-label': past ? 'History' : 'In force'}, list.length ? entries(list, chosen, past ? new Set() : odd) : a.data ? h('p', {class: 'quiet'}, words ? 'Nothing fits.' : 'None.') : null),
      chosen ? one(chosen, force.find(x => key(x) === key(chosen)), findings) : q.rev && changed.data && a.data ? h('p', {}, `Revision ${q.rev} is not in force, and not in the history.`) : null),
  ];
}
