// Who calls whom, without a hairball. A small mesh has a box for each service; a large one has a box for each namespace, with
// bundles between them, and single calls for the service under the pointer. So the drawing stays small when the mesh grows.
import {h} from '../dom.js';
import {go, redraw} from '../address.js';
import {ms, percent, plural, rate} from '../format.js';
import {ofService, page, severity, split, troubled} from './figures.js';
import {layout} from './layout.js';
import {lost} from './neighbours.js';
import {mark} from './signs.js';
import {watch, width} from './size.js';
import {cell, table} from './table.js';

/** @typedef {import('./neighbours.js').Call} Call */
/** @typedef {import('./layout.js').Line} Line */
/** @typedef {{id: string, name: string, space: string, f: import('./figures.js').Figures}} Item */
/** A box has a title, and in rows those of its services that it names. @typedef {import('./layout.js').Box & {items: Item[], rows: Item[]}} Box */
/** What one chose: a filter, and namespaces that show all their services. @typedef {{text: string, open: Set<string>}} Choice */

const few = 24, some = 60; // services: up to few each has a box, up to some they stand in the boxes of their namespaces
const spacesMost = 14, rowsMost = 8, linesMost = 40, callsMost = 200;
const title = 28, row = 21, figures = 22, phone = 620; // px
const lossy = 0.01, outside = 'Outside';

let pointed = ''; // the service under the pointer, or with the focus
/** @param {string} service */
function point(service) {
  if (pointed === service) return;
  pointed = service;
  redraw();
}

const tip = h('defs', {}, h('marker', {id: 'tip', class: 'tip', viewBox: '0 0 8 8', refX: 7, refY: 4, markerWidth: 9, markerHeight: 9, markerUnits: 'userSpaceOnUse', orient: 'auto'},
  h('path', {d: 'M0 .5 8 4 0 7.5Z'})));

/** @param {string} id */
const pointing = id => ({onpointerenter: () => point(id), onpointerleave: () => point(''), onfocus: () => point(id), onblur: () => point('')});

/** @param {import('../api.js').ServiceLoad} s @returns {Item} */
function itemOf(s) {
  const [name, space] = split(s.service);
  return {id: s.service, name, space, f: ofService(s)};
}

/** The worst first, then the busiest. @param {Item} a @param {Item} b */
const loudest = (a, b) => severity(a.f.state) - severity(b.f.state) || b.f.rate - a.f.rate;

/**
 * A box for each namespace, with services while they are some; else with those in trouble and those looked for.
 * @param {Item[]} items
 * @param {Choice} c
 * @returns {Box[]}
 */
function namespaces(items, {text, open}) {
  /** @type {Map<string, Item[]>} */
  const spaces = new Map();
  for (const i of items) spaces.set(i.space, [...spaces.get(i.space) || [], i]);
  return [...spaces].map(([id, list]) => {
    list.sort(loudest);
    const must = list.filter(i => troubled(i.f.state) || text && i.id.includes(text));
    const rows = open.has(id) ? list : [...new Set(items.length > some ? must : [...must, ...list])].slice(0, rowsMost);
    return {id, items: list, rows, rate: list.reduce((n, i) => n + i.f.rate, 0), height: title + rows.length * row + (rows.length ? 6 : 0)};
  });
}

/** @param {Item[]} items @param {Choice} c @returns {Box[]} */
const boxesOf = (items, c) => items.length > few ? namespaces(items, c)
  : items.map(i => ({id: i.id, items: [i], rows: [], rate: i.f.rate, height: title + figures}));

/**
 * busiest leaves the boxes that are worth drawing: with a filter those that fit, else the busy ones and those in trouble.
 * @param {Box[]} boxes
 * @param {Choice} c
 */
function busiest(boxes, {text, open}) {
  if (boxes.every(b => !b.rows.length && b.items.length === 1)) return boxes;
  if (text) return boxes.filter(b => b.items.some(i => i.id.includes(text)));
  return [...boxes].sort((a, b) => b.rate - a.rate).filter((b, i) => i < spacesMost || open.has(b.id) || b.items.some(x => troubled(x.f.state)));
}

/**
 * The calls between boxes: those that fail, and the busiest.
 * @param {Call[]} calls
 * @param {Map<string, Box>} boxOf
 * @returns {Line[]}
 */
function bundle(calls, boxOf) {
  /** @type {Map<string, Line>} */
  const out = new Map();
  for (const c of calls) {
    const a = boxOf.get(c.from || outside), b = boxOf.get(c.to), n = c.requestsPerSecond || 0;
    if (!a || !b || a === b) continue;
    const key = `${a.id} ${b.id}`, l = out.get(key) || {a: a.id, b: b.id, rate: 0, lost: 0};
    l.rate += n;
    l.lost += n * lost(c);
    out.set(key, l);
  }
  const ill = (/** @type {Line} */ l) => l.lost > lossy * l.rate;
  return [...out.values()].sort((p, q) => Number(ill(q)) - Number(ill(p)) || q.rate - p.rate).slice(0, linesMost);
}

/**
 * @param {Call[]} calls
 * @param {Line[]} lines
 * @param {Map<string, Box>} boxOf
 * @param {import('./layout.js').Layout} l
 */
function wires(calls, lines, boxOf, l) {
  const top = Math.max(1e-9, ...lines.map(x => x.rate)), thick = (/** @type {number} */ n) => Math.max(1, 13 * Math.sqrt(n / top)), box = boxOf.get(pointed);
  const height = (/** @type {string} */ id) => {
    const i = boxOf.get(id)?.rows.findIndex(x => x.id === id) ?? -1;
    return i < 0 ? title / 2 : title + i * row + row / 2;
  };
  const single = !box || box.id === pointed ? [] : calls.filter(c => (c.from === pointed || c.to === pointed) && boxOf.has(c.from || outside) && boxOf.has(c.to));
  const looks = (/** @type {Line} */ x) => `wire${x.lost > lossy * x.rate ? ' bad' : ''}${!box || x.a === pointed || x.b === pointed ? '' : ' far'}`;
  return [
    lines.map(x => h('path', {key: `${x.a} ${x.b}`, class: looks(x), d: l.path(x.a, title / 2, x.b, title / 2), 'stroke-width': thick(x.rate)})),
    single.map(c => h('path', {key: `call ${c.from} ${c.to}`, class: `call${lost(c) > lossy ? ' bad' : ''}`, 'marker-end': 'url(#tip)',
      'stroke-width': Math.max(1.5, thick(c.requestsPerSecond || 0) * 0.45),
      d: l.path(boxOf.get(c.from || outside)?.id || '', height(c.from || outside), boxOf.get(c.to)?.id || '', height(c.to))})),
  ];
}

/** A box of one service. @param {Item} i @param {Choice} c */
const service = (i, {text}) => [
  h('a', {class: 'title' + (text && !i.id.includes(text) ? ' faint' : ''), href: page(i.id), ...pointing(i.id)}, mark(i.f.state),
    h('b', {class: 'name'}, i.name, h('span', {class: 'quiet'}, '.', i.space)), h('span', {class: 'quiet push'}, i.f.known ? rate(i.f.rate) : '?')),
  h('p', {class: 'small quiet of'}, !i.f.known ? 'not heard' : [h('span', {class: i.f.lost > lossy ? 'bad' : ''}, `${percent(i.f.lost)} not answered`),
    i.f.p99 ? h('span', {title: 'Slowest 1 %'}, ms(i.f.p99)) : null]),
];

/** A box of a namespace. @param {Box} b @param {Choice} c */
function namespace(b, {text, open}) {
  const turn = () => go({open: [...open.has(b.id) ? [...open].filter(x => x !== b.id) : [...open, b.id]].join(',')});
  const looks = (/** @type {Item} */ i) => `item${i.id === pointed ? ' on' : text && !i.id.includes(text) ? ' faint' : ''}${severity(i.f.state) < severity('weak') ? ' bad' : ''}`;
  return [
    h('button', {type: 'button', class: 'title', 'aria-expanded': String(b.rows.length === b.items.length), onclick: turn}, h('b', {}, b.id),
      h('span', {class: 'quiet'}, b.items.length), h('span', {class: 'quiet push'}, rate(b.rate))),
    b.rows.map(i => h('a', {key: i.id, href: page(i.id), ...pointing(i.id), class: looks(i)}, mark(i.f.state), h('span', {class: 'name'}, i.name),
      h('span', {class: 'push'}, i.f.known ? rate(i.f.rate) : '?'))),
  ];
}

/** @param {Box} b @param {Choice} c */
function inside(b, c) {
  if (b.id === outside) return h('div', {class: 'title'}, h('b', {}, 'Outside of the mesh'), h('span', {class: 'quiet push'}, rate(b.rate)));
  return b.items[0].id === b.id ? service(b.items[0], c) : namespace(b, c);
}

/** The same calls in figures: for eyes that cannot see lines. @param {Call[]} calls @param {Choice} c */
function figuresOf(calls, {text}) {
  const fit = calls.filter(c => !text || c.to.includes(text) || c.from?.includes(text)).sort((a, b) => (b.requestsPerSecond || 0) - (a.requestsPerSecond || 0)).slice(0, callsMost);
  return h('details', {class: 'policy'}, h('summary', {}, 'The calls in figures'),
    table('Calls', [['From'], ['To'], ['Rate', 'r'], ['Not answered', 'r'], ['Slowest 1 %', 'r slow']], fit.map(c => h('tr', {key: `${c.from} ${c.to}`, 'data-from': c.from || outside, 'data-to': c.to},
      cell(c.from || 'outside of the mesh'), cell(c.to), cell(rate(c.requestsPerSecond || 0), 'r'), cell(percent(lost(c)), lost(c) > lossy ? 'r bad' : 'r'), cell(c.p99Ms ? ms(c.p99Ms) : '–', 'r slow')))));
}

/** The namespaces that are not drawn. @param {Box[]} boxes @param {Choice} c */
function folded(boxes, {text, open}) {
  if (!boxes.length) return null;
  if (text) return h('p', {class: 'folded quiet'}, `${plural(boxes.length, 'other namespace')} without “${text}”.`);
  return h('div', {class: 'folded'}, h('span', {class: 'quiet'}, 'Quieter, and well: '), boxes.map(b =>
    h('button', {key: b.id, type: 'button', onclick: () => go({open: [...open, b.id].join(',')})}, b.id, h('span', {class: 'quiet'}, ` ${b.items.length}`))));
}

/**
 * @param {import('../api.js').ServiceLoad[]} loads
 * @param {Call[]} calls
 * @param {Record<string, string>} q
 */
export function graph(loads, calls, q) {
  const c = {text: (q.text || '').toLowerCase(), open: new Set((q.open || '').split(',').filter(Boolean))};
  const all = boxesOf(loads.map(itemOf), c), drawn = busiest(all, c), entering = calls.filter(x => !x.from).reduce((n, x) => n + (x.requestsPerSecond || 0), 0);
  /** @type {Box[]} */
  const boxes = entering ? [{id: outside, items: [], rows: [], rate: entering, height: title}, ...drawn] : drawn;
  const boxOf = new Map(boxes.flatMap(b => [b.id, ...b.items.map(i => i.id)].map(id => /** @type {[string, Box]} */ ([id, b]))));
  const wide = width('graph', 1380), lines = wide < phone ? [] : bundle(calls, boxOf), l = layout(boxes, lines, wide);
  return [
    h('div', {class: 'graph', 'data-size': 'graph', after: watch, style: {height: l.height + 'px'}},
      h('svg', {width: wide, height: l.height, 'aria-hidden': 'true'},
        tip,
        wide < phone ? null : wires(calls, lines, boxOf, l)),
      boxes.map(b => {
        const at = /** @type {import('./layout.js').Place} */ (l.places.get(b.id));
        const box = {left: at.x + 'px', top: at.y + 'px', width: l.width + 'px', height: b.height + 'px'};
        return h('section', {key: b.id, class: 'space', style: box, 'aria-label': b.id}, inside(b, c));
      })),
    folded(all.filter(b => !drawn.includes(b)), c), figuresOf(calls, c),
  ];
}
