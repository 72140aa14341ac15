// Clusters and the control plane: is everybody heard, do the controllers agree, and which proxies are out of date?
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go} from '../address.js';
import {count, plural, span} from '../format.js';
import {command} from '../parts/command.js';
import {section} from '../parts/section.js';
import {seen} from '../parts/seen.js';
import {sign, status} from '../parts/signs.js';
import {cell, first, table} from '../parts/table.js';

/** @typedef {{subject: string, reason: string}} Problem */
/**
 * @typedef {{cluster: {id: string, region: string}, status: string, leaseAgeMs?: string, agentVersion?: string, services?: number,
 *   exportedServices?: number, endpoints?: number, healthyEndpoints?: number, gateways?: number, proxies?: number,
 *   credentialExpiresAtMs?: string, problems?: Problem[], problemCount?: number}} Cluster
 */
/** @typedef {{id: string, role: string, voter?: boolean, appliedIndex?: string, ageMs?: string, dashboard?: string}} Member */
/** @typedef {{id: string, types?: Record<string, string>, ackAgeMs?: string, reasons?: Record<string, string>}} ProxyState */
/** @typedef {{cluster: string, state: ProxyState}} Proxy */

const many = 2000, most = 50; // proxies that are asked for at once, and that are shown
const soon = 15 * 60000; // ms; an agent renews its credential long before

/** @type {Record<string, [string, string]>} */
const words = {Connected: ['good', 'connected'], Stale: ['unknown', 'not heard'], Drained: ['drained', 'drained'], Registered: ['none', 'awaited']};

/** @param {string} [ms] */
const ago = (ms = '0') => Number(ms) < 0 ? 'never' : Number(ms) < 1000 ? 'now' : `${span(Number(ms))} ago`;

/** @param {Cluster} c @param {number} now */
function row(c, now) {
  const services = c.services || 0, exported = c.exportedServices || 0, healthy = c.healthyEndpoints || 0, all = c.endpoints || 0;
  const left = Number(c.credentialExpiresAtMs || 0) - now;
  return h('tr', {key: c.cluster.id, 'data-cluster': c.cluster.id, class: c.status === 'Stale' ? 'old' : null},
    first(c.cluster.id), cell(c.cluster.region, 'wide'), cell(status(...(words[c.status] || ['unknown', c.status]))), cell(ago(c.leaseAgeMs), 'r'),
    cell([services, exported < services ? h('span', {class: 'quiet'}, `, ${exported} exported`) : null], 'r wide'),
    cell(healthy < all ? `${healthy} of ${all}` : all, healthy < all ? 'r warn' : 'r'),
    cell(c.gateways || 'none', c.gateways ? 'r wide' : 'r wide warn'), cell(count(c.proxies || 0), 'r wide'),
    cell(!c.credentialExpiresAtMs ? '–' : left > 0 ? `in ${span(left)}` : 'has ended', left < soon ? 'r wide warn' : 'r wide'),
    cell(c.agentVersion || '–', 'wide'));
}

/** @param {Cluster[]} list @param {number} now */
const clusterTable = (list, now) => table('Clusters', [
  ['Cluster'], ['Region', 'wide'], ['State'], ['Heard', 'r'], ['Services', 'r wide'], ['Endpoints', 'r'], ['Gateways', 'r wide'], ['Proxies', 'r wide'],
  ['Credential ends', 'r wide'], ['Agent', 'wide'],
], list.map(c => row(c, now)));

/** What keeps something of a cluster off the mesh. @param {Cluster} c */
const problems = c => section(`off-${c.cluster.id}`, `Kept off the mesh in ${c.cluster.id}`, h('span', {class: 'quiet'}, c.problemCount || 0), [
  h('ul', {class: 'events'}, (c.problems || []).map(p => h('li', {key: p.subject}, sign('warn'), h('span', {}, h('b', {}, p.subject), ` ${p.reason}`)))),
  command(`periplus cluster describe ${c.cluster.id}`),
]);

/** @param {Member} m */
const role = m => m.role === 'unknown' ? status('unknown', 'not heard') : m.role === 'leader' ? h('b', {}, 'leads') : m.voter ? 'follows' : 'follows, has no vote';

/** @param {Member[]} list */
const controllers = list => table('Controllers', [['Controller'], ['Role'], ['Applied', 'r'], ['Heard', 'r'], ['Dashboard', 'wide']],
  list.map(m => h('tr', {key: m.id, 'data-controller': m.id}, first(m.id), cell(role(m)), cell(m.role === 'unknown' ? '?' : m.appliedIndex || 0, 'r'), cell(ago(m.ageMs), 'r'),
    cell(/^https?:/.test(m.dashboard || '') ? h('a', {href: `${m.dashboard}${location.hash}`}, 'this page there') : '–', 'wide'))));

/** What the controllers that vote can bear. @param {Member[]} list */
function agreed(list) {
  const voters = list.filter(m => m.voter), heard = voters.filter(m => m.role !== 'unknown').length, spare = heard - Math.floor(voters.length / 2) - 1;
  if (!list.some(m => m.role === 'leader')) return status('bad', 'Nobody leads: changes wait, traffic goes on.');
  return h('span', {class: spare > 0 ? 'quiet' : 'warn'}, `${heard} of ${voters.length} are heard; ${spare > 0 ? spare : 'none'} more may fail.`);
}

/** @param {Proxy[]} list */
function late(list) {
  const rows = list.flatMap(p => Object.entries(p.state.types || {}).filter(([, s]) => s === 'ERROR' || s === 'STALE').map(([type, s]) => ({p, type, refused: s === 'ERROR'})));
  if (!rows.length) return h('p', {class: 'quiet'}, `None of ${list.length}.`);
  return [
    table('Proxies out of date', [['Proxy'], ['What'], ['Last took one', 'r wide']], rows.slice(0, most).map(({p, type, refused}) => h('tr', {key: `${p.state.id} ${type}`},
      first(h('span', {class: 'mono'}, p.state.id), 'wrap'),
      cell([status(refused ? 'bad' : 'warn', refused ? `refuses ${type}` : `has not taken ${type}`), ' ', p.state.reasons?.[type]], 'wrap'), cell(ago(p.state.ackAgeMs), 'r wide')))),
    rows.length > most ? h('p', {class: 'quiet'}, `${rows.length - most} more`) : null,
  ];
}

/** Proxies of all clusters while they are not too many, else of one. @param {Cluster[]} list @param {string} [chosen] */
function proxies(list, chosen) {
  const whole = list.reduce((n, c) => n + (c.proxies || 0), 0) <= many, of = list.some(c => c.cluster.id === chosen) ? chosen || '' : '';
  const a = list.length && (whole || of) ? ask('MeshService/ListProxies', {cluster: of}, 5000) : null;
  const choice = h('label', {class: 'inline'}, 'in ', h('select', {name: 'cluster', value: of, onchange: (/** @type {any} */ e) => go({cluster: e.target.value})},
    h('option', {value: ''}, whole ? 'all clusters' : 'choose one'), list.map(c => h('option', {value: c.cluster.id}, c.cluster.id))));
  return section('late', 'Proxies out of date', [choice, a ? seen(a) : null], [a?.data ? late(a.data.items || []) : null, command(`periplus proxy-status${of ? ` --cluster ${of}` : ''}`)]);
}

/** @param {import('../main.js').Context} c */
export default function clusters({shown, q}) {
  const a = ask('ClusterService/ListClusters', {}, 2000), members = ask('MeshService/ListMembers', {}, 2000);
  const list = /** @type {Cluster[]} */ (a.data?.items || []), silent = list.filter(c => c.status === 'Stale').length;
  return [
    h('div', {class: 'bar top'}, h('h1', {}, 'Clusters and controllers'),
      a.data ? h('span', {class: silent ? 'warn' : 'quiet'}, silent ? `${silent} of ${plural(list.length, 'cluster')} not heard` : plural(list.length, 'cluster')) : null, seen(a)),
    a.data && !list.length ? [h('p', {}, 'No cluster is registered.'), command('periplus cluster register --help')] : clusterTable(list, Number(shown.status?.atMs)),
    list.filter(c => c.problems?.length).map(problems),
    h('div', {class: 'two'}, section('controllers', 'Controllers', members.data ? agreed(members.data.items || []) : seen(members), members.data ? controllers(members.data.items || []) : null),
      proxies(list, q.cluster)),
  ];
}
