// The page reads and never writes: what one may want to do stands there as a command to copy.
import {h} from '../dom.js';

/**
 * @param {string} name
 * @param {() => string} text
 */
export const copy = (name, text) => h('button', {type: 'button', onclick: (/** @type {MouseEvent} */ e) => {
  const b = /** @type {HTMLElement} */ (e.currentTarget);
  navigator.clipboard?.writeText(text()).then(() => {
    b.textContent = 'Copied';
    setTimeout(() => { b.textContent = name; }, 1500);
  });
}}, name);

/** @param {string} text */
export const command = text => h('p', {class: 'command'}, h('code', {}, text), copy('Copy', () => text));

/** word makes a text one word for a shell: it may come from a link that somebody else made. @param {string} text */
export const word = text => /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replace(/\p{Cc}/gu, ' ').replace(/['\\]/g, "'\\$&'")}'`;
