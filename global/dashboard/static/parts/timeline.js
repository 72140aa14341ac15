// Graphs with the events below them on one axis, so that cause and effect stand above each other.
import {h} from '../dom.js';
import {go, moment} from '../address.js';
import {clock, hour, ms, percent, rate} from '../format.js';
import {watch, width} from './size.js';

/** @typedef {import('../api.js').Event} Event */
/** @typedef {import('../api.js').RegionSeries} RegionSeries */
/** A line of a graph; null where nothing is known. @typedef {{name: string, values: (number | null)[]}} Line */
/** The time axis. @typedef {{from: number, to: number, left: number, right: number, step: number}} Axis */

const lanes = [['people', 'People'], ['workloads', 'Workloads'], ['mesh', 'The mesh itself']];
/** @type {Record<string, string>} */
const shapes = {people: 'M0-5.5 5.5 0 0 5.5-5.5 0Z', workloads: 'M4.5 0A4.5 4.5 0 1 1-4.5 0 4.5 4.5 0 1 1 4.5 0Z', mesh: 'M-4-4H4V4H-4Z'};
const looks = {people: 'people', workloads: 'work', mesh: 'mesh'}, most = 5, tall = 60, flat = 38, gap = 12, lane = 22;

/** @param {Axis} a @param {number} t */
const place = (a, t) => a.left + (a.right - a.left) * (t - a.from) / (a.to - a.from);

/** @param {(number | 'NaN')[]} values @returns {(number | null)[]} */
const known = values => values.map(v => v === 'NaN' ? null : v);

/** @param {Line} l */
const last = l => l.values.filter(v => v !== null).pop() || 0;

/** Moves labels apart that would cover each other. @param {{y: number, text: string, loud: boolean}[]} labels @param {number} top @param {number} bottom */
function spread(labels, top, bottom) {
  labels.sort((a, b) => a.y - b.y);
  for (let i = 0, y = top; i < labels.length; i++) {
    labels[i].y = Math.max(labels[i].y, y);
    y = labels[i].y + 12.5;
  }
  for (let i = labels.length - 1, y = bottom; i >= 0; i--) {
    labels[i].y = Math.min(labels[i].y, y);
    y = labels[i].y - 12.5;
  }
  return labels;
}

/**
 * graph draws lines above each other; a line that changed by more than a quarter is loud.
 * @param {Axis} a
 * @param {number} top
 * @param {string} name
 * @param {string} unit
 * @param {Line[]} lines
 * @param {(n: number) => string} show
 */
function graph(a, top, name, unit, lines, show) {
  const base = top + tall, greatest = Math.max(0.001, ...lines.flatMap(l => l.values.map(v => v || 0))), y = (/** @type {number} */ v) => base - v / greatest * (tall - 4);
  const drawn = lines.map(l => {
    let d = '', pen = false;
    l.values.forEach((v, i) => {
      if (v !== null) d += `${pen ? 'L' : 'M'}${place(a, a.from + i * a.step).toFixed(1)} ${y(v).toFixed(1)}`;
      pen = v !== null;
    });
    const all = l.values.filter(v => v !== null).sort((x, z) => Number(x) - Number(z)), usual = all[Math.floor(all.length / 2)] || 0, now = last(l);
    return {d, now, name: l.name, loud: Math.abs(now - usual) > 0.25 * Math.max(usual, 1)};
  });
  const named = [...drawn].sort((p, q) => Number(q.loud) - Number(p.loud) || q.now - p.now).slice(0, most);
  return [
    h('text', {x: 0, y: top + 12, class: 'strong'}, name), h('text', {x: 0, y: top + 28}, unit), h('line', {class: 'axis', x1: a.left, x2: a.right, y1: base, y2: base}),
    drawn.map(l => h('path', {class: 'line' + (l.loud ? ' hot' : ''), d: l.d}, h('title', {}, l.name))),
    spread(named.map(l => ({y: y(l.now) + 4, text: `${l.name} ${show(l.now)}`, loud: l.loud})), top + 8, base + 3).map(l => h('text', {x: a.right + 8, y: l.y, class: l.loud ? 'warn' : ''}, l.text)),
  ];
}

/**
 * unanswered is the part of all requests that got no good answer.
 * @param {Axis} a
 * @param {number} top
 * @param {RegionSeries[]} regions
 */
function unanswered(a, top, regions) {
  const base = top + flat, n = regions[0]?.asked.length || 0, parts = Array.from({length: n}, (_, i) => {
    const sum = (/** @type {(number | 'NaN')[]} */ v) => v[i] === 'NaN' ? 0 : Number(v[i]), asked = regions.reduce((x, r) => x + sum(r.asked), 0);
    return asked ? Math.min(1, regions.reduce((x, r) => x + (r.errors || []).reduce((z, e) => z + sum(e.requests), 0), 0) / asked) : 0;
  });
  const greatest = Math.max(0.01, ...parts), now = parts[n - 1] || parts[n - 2] || 0;
  const line = parts.map((v, i) => `L${place(a, a.from + i * a.step).toFixed(1)} ${(base - v / greatest * (flat - 6)).toFixed(1)}`).join('');
  return [
    h('text', {x: 0, y: top + 12, class: 'strong'}, 'Not answered'), h('text', {x: 0, y: top + 28}, 'of its requests'), h('line', {class: 'axis zero', x1: a.left, x2: a.right, y1: base, y2: base}),
    parts.some(v => v > 0.0005) ? h('path', {class: 'area bad', d: `M${a.left} ${base}${line}L${place(a, a.from + (n - 1) * a.step).toFixed(1)} ${base}Z`}) : null,
    h('text', {x: a.right + 8, y: base - 2, class: now > 0.002 ? 'bad' : ''}, percent(now)),
  ];
}

/**
 * @param {Axis} a
 * @param {Event[]} events
 * @param {number} top
 */
function lanesOf(a, events, top) {
  return lanes.map(([by, name], i) => {
    const y = top + i * lane + 11, mine = events.filter(e => e.by === by);
    return [h('text', {x: 0, y: y + 4}, name), h('line', {class: 'axis', x1: a.left, x2: a.right, y1: y + lane / 2, y2: y + lane / 2}), mine.map((e, k) => {
      const x = place(a, Number(e.atMs)), text = e.author ? `${e.text} – ${e.author.split('/').pop()}` : e.text, long = text.length * 6.1 + 24;
      const after = long < (k + 1 < mine.length ? place(a, Number(mine[k + 1].atMs)) : a.right + 140) - x, ahead = long < x - (k ? place(a, Number(mine[k - 1].atMs)) : a.left);
      return h('g', {role: 'img', class: looks[/** @type {keyof typeof looks} */ (by)], 'aria-label': `${clock(Number(e.atMs))} ${text}`}, h('title', {}, `${clock(Number(e.atMs))}  ${text}`),
        h('path', {d: shapes[by], transform: `translate(${x} ${y})`, fill: by === 'mesh' ? 'var(--paper)' : 'currentColor', stroke: 'currentColor', 'stroke-width': 1.4}),
        after || ahead ? h('text', {x: after ? x + 10 : x - 10, y: y + 4, 'text-anchor': after ? null : 'end'}, text) : null);
    })];
  });
}

/**
 * @param {import('../live.js').Shown} shown
 * @param {number} minutes
 */
export function timeline(shown, minutes) {
  const series = /** @type {import('../api.js').Series} */ (shown.series), regions = series.regions || [], w = width('time', 1300), from = Number(series.fromMs);
  /** @type {Axis} */
  const a = {from, to: from + minutes * 60000, left: w < 700 ? 90 : 132, right: w - 150, step: series.stepMs};
  const lines = (/** @type {(r: RegionSeries) => (number | 'NaN')[]} */ of) => regions.map(r => ({name: r.region, values: known(of(r))}));
  const second = tall + gap, third = second + flat + gap, axis = third + tall + gap, every = (minutes > 30 ? minutes / 6 : 3) * (w < 700 ? 3 : 1) * 60000;
  const marks = Array.from({length: 8}, (_, i) => (Math.ceil(from / every) + i) * every).filter(t => t < a.to - every / 3);
  const at = (/** @type {MouseEvent} */ e) => from + (e.clientX - /** @type {Element} */ (e.currentTarget).getBoundingClientRect().left - a.left) / (a.right - a.left) * (a.to - from);
  return h('svg', {class: 'time', 'data-size': 'time', after: watch, height: axis + 14 + lanes.length * lane + 2, role: 'group', 'aria-label': `The last ${minutes} minutes: graphs, and what changed`,
    onclick: (/** @type {MouseEvent} */ e) => { if (at(e) >= from && at(e) < a.to) go({at: moment(at(e))}); }},
    shown.events.filter(e => e.cause).map(e => h('line', {class: `cause ${e.by === 'people' ? 'people' : 'work'}`, x1: place(a, Number(e.atMs)), x2: place(a, Number(e.atMs)), y1: 4, y2: axis + 14})),
    graph(a, 4, 'Answered by', 'requests/s', lines(r => r.answered), rate), unanswered(a, second, regions), graph(a, third, 'Slowest 1 %', 'as callers feel it', lines(r => r.p99Ms), ms),
    marks.map(t => h('text', {x: place(a, t), y: axis + 4, 'text-anchor': 'middle'}, hour(t))),
    h('text', {x: a.right, y: axis + 4, 'text-anchor': 'middle', class: 'strong'}, shown.at ? clock(shown.at) : 'now'),
    lanesOf(a, shown.events, axis + 14));
}
