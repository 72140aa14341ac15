// One field finds services, regions, clusters and policies: "/" goes there, arrows choose, Enter opens.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {redraw, to} from '../address.js';
import {page} from './figures.js';

/** @typedef {{text: string, kind: string, address: string}} Hit */

const most = 8, every = 10000;
let typed = '', chosen = 0;

/** @param {import('../api.js').Region[]} regions @returns {Hit[]} */
function hits(regions) {
  const services = /** @type {{service: string}[]} */ (ask('TrafficService/ListServiceLoads', {text: typed, limit: most}, every).data?.items || []);
  const policies = /** @type {{kind: string, namespace: string, name: string, revision: string}[]} */ (ask('PolicyService/GetPolicies', {}, every).data?.items || []);
  return [
    ...services.map(s => ({text: s.service, kind: 'service', address: page(s.service)})),
    ...regions.map(r => ({text: r.name, kind: 'region', address: to(['services'], {region: r.name})})),
    ...regions.flatMap(r => r.clusters || []).map(text => ({text, kind: 'cluster', address: to(['clusters'])})),
    ...policies.map(p => ({text: `${p.namespace}/${p.name}`, kind: p.kind, address: to(['policies'], {rev: p.revision})})),
  ].filter(x => x.text.toLowerCase().includes(typed)).sort((a, b) => Number(b.text.startsWith(typed)) - Number(a.text.startsWith(typed))).slice(0, most);
}

/** @param {string} text */
function look(text) {
  [typed, chosen] = [text.trim().toLowerCase(), 0];
  redraw();
}

/** @param {Hit} [hit] */
function leave(hit) {
  document.getElementById('main')?.focus();
  if (hit) location.hash = hit.address;
}

/** @param {KeyboardEvent} e @param {Hit[]} list */
function key(e, list) {
  const step = {ArrowDown: 1, ArrowUp: -1}[e.key];
  if (step && list.length) chosen = (chosen + step + list.length) % list.length;
  else if (e.key === 'Enter' && list[chosen]) leave(list[chosen]);
  else if (e.key === 'Escape') leave();
  else return;
  e.preventDefault();
  redraw();
}

addEventListener('keydown', e => {
  if (e.key !== '/' || e.ctrlKey || e.metaKey || e.target instanceof HTMLInputElement) return;
  e.preventDefault();
  document.getElementById('find')?.focus();
});

/** @param {import('../api.js').Region[]} regions */
export function search(regions) {
  const list = typed ? hits(regions) : [];
  return h('div', {class: 'find', role: 'search'},
    h('svg', {width: 14, height: 14, 'aria-hidden': 'true', fill: 'none', stroke: 'currentColor', 'stroke-width': 1.5}, h('circle', {cx: 6, cy: 6, r: 4.7}), h('path', {d: 'M9.3 9.3 13 13'})),
    h('input', {id: 'find', type: 'text', role: 'combobox', placeholder: 'Service, region, policy', 'aria-label': 'Find a service, region, cluster or policy', autocomplete: 'off', spellcheck: 'false',
      value: typed, 'aria-expanded': String(list.length > 0), 'aria-controls': 'hits', 'aria-activedescendant': list[chosen] ? `hit-${chosen}` : null,
      oninput: (/** @type {any} */ e) => look(e.target.value), onblur: () => setTimeout(look, 0, ''), onkeydown: (/** @type {KeyboardEvent} */ e) => key(e, list)}),
    h('kbd', {'aria-hidden': 'true'}, '/'),
    h('ul', {id: 'hits', class: 'hits', hidden: !list.length, role: 'listbox', 'aria-label': 'Found'},
      list.map((x, i) => h('li', {id: `hit-${i}`, role: 'option', 'aria-selected': String(i === chosen), onmousedown: () => leave(x)}, h('span', {}, x.text), h('small', {class: 'quiet'}, x.kind)))));
}
