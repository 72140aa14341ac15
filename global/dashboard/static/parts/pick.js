// pick is a row of buttons of which one is pressed; each changes the address.
import {h} from '../dom.js';
import {go, lengths, minutesOf} from '../address.js';
import {span} from '../format.js';

/**
 * @param {string} label
 * @param {[string, boolean, Record<string, string | null>][]} list name, pressed, change of the address
 */
export const pick = (label, list) => h('span', {class: 'pick', role: 'group', 'aria-label': label},
  list.map(([name, on, change]) => h('button', {type: 'button', 'aria-pressed': String(on), onclick: () => go(change)}, name)));

/** How far back the graphs go. @param {Record<string, string>} q */
export const pickLength = q => pick('Length', lengths.map((n, i) => [span(n * 60000), n === minutesOf(q), {last: i ? String(n) : null}]));
