// The colours: as the system, dark or light. They are the reader's own, and so no part of the address.
import {h} from '../dom.js';
import {redraw} from '../address.js';

const names = ['Auto', 'Dark', 'Light'];

export function theme() {
  const now = localStorage.getItem('theme') || names[0], next = names[(names.indexOf(now) + 1) % names.length], root = document.documentElement.dataset;
  if (root.theme !== now.toLowerCase()) root.theme = now.toLowerCase();
  return h('button', {type: 'button', class: 'theme', onclick: () => { localStorage.setItem('theme', next); redraw(); }}, h('span', {class: 'hide'}, 'Colours: '), now);
}
