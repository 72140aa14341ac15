// Services: a list with trouble first, and who calls whom.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go, link} from '../address.js';
import {ms, percent, rate} from '../format.js';
import {ofRegion, ofService, page, severity, split, troubled} from '../parts/figures.js';
import {graph} from '../parts/graph.js';
import {withRefusals} from '../parts/neighbours.js';
import {pick} from '../parts/pick.js';
import {seen} from '../parts/seen.js';
import {mark, state} from '../parts/signs.js';
import {spark} from '../parts/spark.js';
import {cell, first, frame} from '../parts/table.js';

/** @typedef {import('../main.js').Context} Context */
/** @typedef {import('../asked.js').Answer} Answer */
/** @typedef {import('../api.js').ServiceLoad} ServiceLoad */
/** @typedef {{s: ServiceLoad, f: import('../parts/figures.js').Figures}} Row */
/** @typedef {Record<string, string>} Query */

const few = 25, most = 500; // services: a page, and what the server gives at most
const lossy = 0.002;

let before = /** @type {any} */ (null); // the last list: it stays while another is on its way, so that typing does not flicker

/** The orders of the list; the server's own has no name. @type {Record<string, (a: Row, b: Row) => number>} */
const orders = {
  name: (a, b) => a.s.service < b.s.service ? -1 : 1, rate: (a, b) => b.f.rate - a.f.rate,
  lost: (a, b) => b.f.lost - a.f.lost, slow: (a, b) => b.f.p99 - a.f.p99,
};

/** @param {Query} q */
const sorting = q => (/** @type {string} */ name, /** @type {string} */ text, looks = '') => {
  const on = (q.sort || '') === name, up = q.up === '1';
  return h('th', {scope: 'col', class: looks, 'aria-sort': on ? up ? 'ascending' : 'descending' : null},
    h('a', {href: link({sort: name, page: null, up: on && !up ? '1' : null})}, text, on ? up ? ' ↑' : ' ↓' : ''));
};

/** The first letters of a region's parts: ten regions stand beside each other. @param {string} region */
const short = region => region.split('-').map((p, i) => i ? p[0] : p).join('');

/** @param {import('../api.js').Region} r */
const regionHead = r => h('th', {key: r.name, scope: 'col', class: 'cell', title: r.name}, h('span', {'aria-hidden': 'true'}, short(r.name)), h('span', {class: 'hide'}, r.name));

/** @param {Row} row @param {boolean} all of all regions */
function line({s, f}, all) {
  const [name, space] = split(s.service), loud = troubled(f.state) && f.state !== 'unknown', figure = (/** @type {string} */ text, looks = '') => cell(f.known ? text : '?', `r ${looks}`);
  return h('tr', {key: s.service, class: f.known ? null : 'old'}, first([h('a', {href: page(s.service)}, name), h('span', {class: 'quiet'}, '.', space)]), cell(state(f.state)),
    all ? cell(spark(s.recent || [], {look: loud ? 'hot' : ''}), 'wide r') : null,
    figure(rate(f.rate)), figure(f.rate ? percent(f.lost) : '–', f.lost > lossy ? 'bad' : ''), figure(f.p99 ? ms(f.p99) : '–', 'slow'),
    all ? (s.regions || []).map(r => h('td', {key: r.name, class: 'cell'}, mark(r.state))) : null);
}

/** @param {ServiceLoad[]} items @param {Query} q */
function rows(items, q) {
  const out = items.flatMap(s => {
    const here = s.regions?.find(r => r.name === q.region);
    return q.region && !here ? [] : [{s, f: here ? ofRegion(here) : ofService(s)}];
  }).filter(r => q.trouble !== '1' || troubled(r.f.state));
  if (orders[q.sort]) out.sort(orders[q.sort]);
  else if (q.region) out.sort((a, b) => severity(a.f.state) - severity(b.f.state) || b.f.rate - a.f.rate);
  return q.up === '1' ? out.reverse() : out;
}

/** @param {Query} q */
const pageOf = q => parseInt(q.page) || 1;

/** @param {number} from the first row shown @param {number} total */
function pages(from, total) {
  const until = Math.min(from + few, total), turn = (/** @type {string} */ text, /** @type {number} */ by) => h('a', {key: text, class: 'button', href: link({page: String(from / few + 1 + by)})}, text);
  return h('p', {class: 'bar'}, h('span', {class: 'quiet'}, `${from + 1} to ${until} of ${total} services.`, until === most && total > most ? ' The filter finds the others.' : ''),
    from ? turn('Previous', -1) : null, until < Math.min(total, most) ? turn('Next', 1) : null);
}

/** @param {Answer} a @param {Query} q */
function list(a, q) {
  before = a.data || before;
  const items = /** @type {ServiceLoad[]} */ (before?.items || []), shown = rows(items, q), total = q.trouble === '1' ? shown.length : before?.total || 0, all = !q.region, head = sorting(q);
  const from = Math.max(0, Math.min(pageOf(q), Math.ceil(shown.length / few)) - 1) * few;
  const heads = [
    head('name', 'Service'), head('', 'State'), all ? h('th', {scope: 'col', class: 'wide'}, h('span', {class: 'hide'}, 'Rate, last 15 minutes')) : null,
    head('rate', 'Rate', 'r'), head('lost', 'Not answered', 'r'), head('slow', 'Slowest 1 %', 'r slow'), all ? (items[0]?.regions || []).map(regionHead) : null,
  ];
  return [
    frame('List of services', 'list', heads, shown.slice(from, from + few).map(r => line(r, all))),
    a.data && !shown.length ? h('p', {class: 'quiet'}, q.trouble === '1' ? 'No service is in trouble.' : 'Nothing fits.') : null,
    total > few ? pages(from, total) : null,
  ];
}

/** @param {Answer} a @param {Query} q */
function calls(a, q) {
  const known = ask('TrafficService/ListCalls', {}, 4000), refusals = ask('TrafficService/ListRefusals', {}, 4000);
  return a.data && known.data ? graph(a.data.items || [], withRefusals(known.data.items || [], refusals.data?.items || []), q) : null;
}

/** @param {Query} q @param {import('../api.js').Region[]} regions */
const filters = (q, regions) => [
  h('label', {class: 'inline'}, 'Region ', h('select', {name: 'region', autocomplete: 'off', value: q.region || '', onchange: (/** @type {any} */ e) => go({region: e.target.value, page: null})},
    h('option', {value: ''}, 'all'), regions.map(r => h('option', {value: r.name}, r.name)))),
  pick('Which', [['All', q.trouble !== '1', {trouble: null}], ['In trouble', q.trouble === '1', {trouble: '1'}]]),
];

/** @param {Context} c */
export default function services({shown, q}) {
  const drawn = q.as === 'graph', whole = drawn || pageOf(q) > 1 || !!(q.sort || q.up || q.trouble), count = shown.status?.services || 0, regions = shown.status?.regions || [];
  const question = drawn ? {limit: most} : {text: (q.text || '').toLowerCase(), region: q.region || '', limit: whole ? most : few};
  const a = ask('TrafficService/ListServiceLoads', question, whole && count > few ? 6000 : 2000);
  return [
    h('div', {class: 'bar top'}, h('h1', {}, 'Services'), h('span', {class: 'quiet count'}, `${count} in ${regions.length} regions`),
      h('input', {type: 'search', name: 'text', placeholder: 'Filter', 'aria-label': 'Filter services', value: q.text || '', oninput: (/** @type {any} */ e) => go({text: e.target.value, page: null})}),
      drawn ? null : filters(q, regions), seen(a), h('span', {class: 'push'}, pick('Show as', [['List', !drawn, {as: null}], ['Graph', drawn, {as: 'graph'}]]))),
    drawn ? calls(a, q) : list(a, q),
  ];
}
