// The way of one request: who asks, the routes that it passes, the endpoints in order of preference, and how it ends.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go, to} from '../address.js';
import {ms, share} from '../format.js';
import {command, word} from './command.js';
import {section} from './section.js';
import {seen} from './seen.js';
import {sign} from './signs.js';

/** @typedef {{name?: string, cluster?: string, address?: string, locality?: {region?: string, zone?: string}, health?: string, share?: number, reason?: string,
 *   answer?: string, used?: number, p50Ms?: number}} Endpoint */
/** @typedef {{share?: number, endpoints?: Endpoint[]}} Level */
/** @typedef {{service: string, port: number, subset?: string, share: number, levels?: Level[], dropped?: Endpoint[], rules?: string[]}} Leg */
/** @typedef {{kind: string, text: string, revision?: string}} Step */
/** @typedef {{kind: string, status?: number, share: number, reason: string, revision?: string}} Outcome */
/** @typedef {{caller?: string, identity: string, request: string, steps?: Step[], legs?: Leg[], outcomes?: Outcome[]}} Journey */

const most = 8; // endpoints of a level
/** @type {Record<string, string>} */
const titles = {
  policy: 'Routed by', skipped: 'Passed by', route: 'Route', filter: 'Filter',
  delivered: 'Delivered', answered: 'Answered by the proxy', denied: 'Refused', no_route: 'No route', failed: 'Fails',
};

/** @param {string} text @param {string} [revision] */
const cited = (text, revision) => revision ? h('a', {href: to(['policies'], {rev: revision})}, `${text}, revision ${revision}`) : text;

/** @param {Endpoint} e */
function port(e) {
  const wrong = e.answer || (e.health === 'HEALTH_UNHEALTHY' ? 'unhealthy' : '');
  return h('div', {class: 'port' + (e.share ? '' : ' unused')},
    h('span', {class: 'far r'}, e.p50Ms ? ms(e.p50Ms) : ''),
    h('span', {class: 'share'}, e.share ? h('i', {style: {width: 100 * e.share + '%'}}) : null, h('b', {}, e.share ? share(e.share) : '–')),
    h('span', {}, h('b', {}, e.name || e.address), wrong ? h('b', {class: 'bad'}, ' ', sign(e.answer ? 'refused' : 'bad', 12), ' ', wrong) : null,
      h('span', {class: 'quiet'}, ` ${e.reason}${e.used ? `; ${share(e.used)} full` : ''}`)));
}

/** @param {string} title @param {Endpoint[]} [list] */
const ports = (title, list = []) => list.length ? h('div', {class: 'ports'}, h('div', {class: 'quiet small'}, title), list.slice(0, most).map(port),
  list.length > most ? h('div', {class: 'quiet'}, `${list.length - most} more`) : null) : null;

/** @param {Leg} l */
const leg = l => h('li', {}, h('b', {}, `${share(l.share)} to ${l.service}:${l.port}`), h('span', {class: 'quiet'}, ` ${(l.rules || []).join('; ')}`),
  (l.levels || []).map((level, i) => ports(`Priority ${i}`, level.endpoints)), ports('Not used', l.dropped));

/** @param {Outcome} o */
function outcome(o) {
  const bad = o.kind !== 'delivered' && (o.kind !== 'answered' || (o.status || 0) >= 400);
  return h('li', {class: bad ? 'bad' : 'end'}, h('b', {}, titles[o.kind], o.status ? `, ${o.status}` : '', o.share < 0.9999 ? `, ${share(o.share)}` : '', ': '), cited(o.reason, o.revision));
}

/** @param {Journey} j */
const journey = j => h('ol', {class: 'journey'},
  h('li', {}, h('b', {}, j.caller || 'Somebody'), ` asks: ${j.request}`, h('div', {class: 'quiet small'}, j.identity)),
  (j.steps || []).map(s => h('li', {class: s.kind === 'skipped' ? 'quiet' : null}, h('b', {}, titles[s.kind], ': '), cited(s.text, s.revision))),
  (j.legs || []).map(leg), (j.outcomes || []).map(outcome));

/**
 * @param {string} service
 * @param {string[]} clusters
 * @param {string} from the one that asks
 * @param {Record<string, string>} q
 */
export function way(service, clusters, from, q) {
  const a = ask('MeshService/Explain', {fromCluster: from, fromZone: q.zone, service, port: Number(q.port) || 0, caller: q.by, method: q.method, path: q.path, headers: q.header ? [q.header] : []}, 3000);
  const j = /** @type {Journey | undefined} */ (a.data?.journey), change = (/** @type {string} */ key) => (/** @type {any} */ e) => go({[key]: e.target.value.trim()});
  /** @param {string} key @param {number} size @param {string} placeholder */
  const field = (key, size, placeholder) => h('label', {class: 'inline'}, key, h('input', {type: 'text', name: key, size, placeholder, spellcheck: 'false', autocomplete: 'off', value: q[key] || '', onchange: change(key)}));
  const flags = [['--from', q.zone ? `${from}/${q.zone}` : from], ['--as', q.by], ['--port', q.port], ['-X', q.method], ['-H', q.header]].filter(f => f[1]).flat();
  return section('way', 'The way of one request', seen(a), [
    h('div', {class: 'fields'}, h('label', {class: 'inline'}, 'from', h('select', {name: 'from', value: from, onchange: change('from')}, clusters.map(c => h('option', {value: c}, c)))),
      field('zone', 9, 'any'), field('by', 14, j?.caller || ''), field('port', 4, String(a.data?.port || '')), field('method', 5, 'GET'), field('path', 12, '/'), field('header', 14, 'name: value')),
    j ? journey(j) : null,
    command(['periplus', 'explain', ...flags, service + (q.path || '')].map(word).join(' ')),
  ]);
}
