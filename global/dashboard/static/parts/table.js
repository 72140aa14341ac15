// Tables: a narrow screen scrolls them sideways, and leaves out what is "wide".
import {h} from '../dom.js';

/**
 * A column: its head, and its looks, of "r" (right), "wide" and "slow" (not on phones), "hide" (the head is for screen readers alone).
 * @typedef {[text: string, looks?: string]} Column
 */

/** @param {Column} column */
const head = ([text, looks = '']) => h('th', {scope: 'col', class: looks.replace('hide', '')}, looks.includes('hide') ? h('span', {class: 'hide'}, text) : text);

/**
 * @param {string} name for those who cannot see it
 * @param {Column[]} columns
 * @param {import('../dom.js').Kid} rows
 * @param {string} [looks]
 */
export const table = (name, columns, rows, looks = 'list') => frame(name, looks, columns.map(head), rows);

/** frame is a table with heads of its own. @param {string} name @param {string} looks @param {import('../dom.js').Kid} heads @param {import('../dom.js').Kid} rows */
export const frame = (name, looks, heads, rows) => h('div', {class: 'scroll', tabindex: '0', role: 'group', 'aria-label': name},
  h('table', {class: looks}, h('thead', {}, h('tr', {}, heads)), h('tbody', {}, rows)));

/** @param {import('../dom.js').Kid} content @param {string} [looks] */
export const cell = (content, looks) => h('td', {class: looks || null}, content);

/** @param {import('../dom.js').Kid} content @param {string} [looks] */
export const first = (content, looks) => h('th', {scope: 'row', class: looks || null}, content);
