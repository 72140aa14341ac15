// Signs: each state has a shape of its own, so that it is legible without colour, and a word beside it.
import {h} from '../dom.js';

/** @type {Record<string, [string, Record<string, any>][]>} */
const shapes = {
  good: [['circle', {cx: 7, cy: 7, r: 3, class: 'fill'}]],
  warn: [['path', {d: 'M7 1.2 13.2 12.4H.8Z', class: 'fill'}], ['path', {d: 'M7 5v3.6M7 10.2v.9', class: 'cut'}]],
  bad: [['rect', {x: 1, y: 1, width: 12, height: 12, rx: 2.5, class: 'fill'}], ['path', {d: 'M4.4 4.4 9.6 9.6M9.6 4.4 4.4 9.6', class: 'cut'}]],
  refused: [['circle', {cx: 7, cy: 7, r: 6.2, class: 'fill'}], ['path', {d: 'M3.8 7H10.2', class: 'cut wide'}]],
  unknown: [['circle', {cx: 7, cy: 7, r: 5.6, class: 'dash'}], ['path', {d: 'M5.3 5.6c0-2.3 3.5-2.2 3.5-.1 0 1.3-1.7 1.3-1.7 2.7M7.1 9.7v.6', class: 'pen'}]],
  drained: [['circle', {cx: 7, cy: 7, r: 6.2, class: 'fill'}], ['path', {d: 'M5.2 4.6v4.8M8.8 4.6v4.8', class: 'cut'}]],
  none: [['path', {d: 'M4 7h6', class: 'pen'}]],
};

/**
 * @param {string} kind
 * @param {number} [size]
 */
export function sign(kind, size = 14) {
  return h('svg', {class: `sign ${kind}`, viewBox: '0 0 14 14', width: size, height: size, 'aria-hidden': 'true'}, shapes[kind].map(([tag, p]) => h(tag, p)));
}

/**
 * status is a sign with its word.
 * @param {string} level
 * @param {string} word
 */
export const status = (level, word) => h('span', {class: `status ${level}`}, sign(level), h('span', {}, word));

/** The states of a region in the API, each with its sign and word. @type {Record<string, [string, string]>} */
const states = {
  well: ['good', 'well'], weak: ['warn', 'weak'], down: ['bad', 'down'], refuses: ['refused', 'refuses'], cut_off: ['bad', 'cut off'],
  unknown: ['unknown', 'unknown'], drained: ['drained', 'drained'], absent: ['none', 'not here'],
};

/** The sign and word of a state. @param {string} name @returns {[string, string]} */
const known = name => states[name] || ['unknown', name];

/** @param {string} name */
export const state = name => status(...known(name));

/** mark is a state where there is no room for its word. @param {string} name */
export function mark(name) {
  const [level, word] = known(name);
  // A list has hundreds of good marks, so those are a background and no drawing.
  return level === 'good' ? h('span', {class: 'well', role: 'img', title: word}) : h('span', {class: `status ${level}`, role: 'img', title: word}, sign(level, 12));
}

/**
 * The sign and word of a trouble.
 * @param {import('../api.js').Trouble} t
 * @returns {[string, string]}
 */
export function loud(t) {
  if (t.level === 3) return ['drained', 'Planned'];
  if (t.kind === 'refuses' || t.kind === 'no_route') return ['refused', 'Refused'];
  if (t.kind === 'silent') return ['unknown', 'Unknown'];
  return t.level === 1 ? ['bad', {fails: 'Failing', cut_off: 'Cut off'}[t.kind] || 'Down'] : ['warn', 'Look at it'];
}
