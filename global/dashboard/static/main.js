// The shell: reads the address, keeps what is shown up to date, and draws the view. A view is a function of what is shown
// and of the address, in a file of its own; it is entered in views.
import {h, patch} from './dom.js';
import {address, go, onAddress, to} from './address.js';
import {onAnswer} from './asked.js';
import {clock} from './format.js';
import {look, shown, start, worst} from './live.js';
import {search} from './parts/search.js';
import {loud, sign} from './parts/signs.js';
import {onResize} from './parts/size.js';
import {theme} from './parts/theme.js';
import clusters from './views/clusters.js';
import now from './views/now.js';
import policies from './views/policies.js';
import service, {named} from './views/service.js';
import services from './views/services.js';
import trust from './views/trust.js';

/** @typedef {{shown: import('./live.js').Shown, q: Record<string, string>, more: string[]}} Context */
/** past: the view can show an earlier moment. @typedef {{name: string, draw: (c: Context) => import('./dom.js').Kid, past?: boolean}} View */

/** @type {Record<string, View>} */
const views = {
  now: {name: 'Now', draw: now, past: true}, services: {name: 'Services', draw: services},
  clusters: {name: 'Clusters', draw: clusters}, policies: {name: 'Policies', draw: policies}, trust: {name: 'Trust', draw: trust},
};
/** @type {View} */
const one = {name: 'Services', draw: service, past: true};
const old = 6000; // ms; the status comes every two seconds
let last = ''; // the page that was drawn last: another one begins at its top

function when() {
  const s = shown.status, age = Date.now() - shown.heard;
  if (shown.at) return h('div', {class: 'when back'}, h('span', {}, 'Looking back: ', h('b', {}, clock(shown.at))), h('button', {type: 'button', onclick: () => go({at: null})}, 'Live'));
  if (!s || age > old) return h('div', {class: 'when old'}, s ? ['As of ', h('b', {}, clock(Number(s.atMs)))] : 'Loading …');
  return h('div', {class: 'when'}, h('span', {class: 'dot'}), h('span', {}, 'Live ', h('b', {}, clock(Number(s.atMs))), ' UTC'));
}

function draw() {
  const a = address(), name = Object.hasOwn(views, a.view) ? a.view : 'now', single = name === 'services' && a.more.length === 2, view = single ? one : views[name];
  look(single ? {...a.q, of: named(a.more)} : view.past ? a.q : {of: 'all'});
  const s = shown.status, first = worst(s), cut = !!s && !shown.at && Date.now() - shown.heard > old;
  document.title = `${first ? first.what + ' – ' : ''}${single ? named(a.more) : view.name} – Periplus`;
  patch(document.getElementById('app'), [
    h('header', {class: 'head'},
      h('a', {class: 'brand', href: '#/now', 'aria-label': 'Periplus, to the page Now'}, h('img', {src: 'icon.svg', alt: '', width: 24, height: 24}), h('span', {}, 'Periplus')),
      h('nav', {class: 'nav', 'aria-label': 'Views'},
        Object.entries(views).map(([id, v]) => h('a', {href: to([id], v.past ? {at: a.q.at} : {}), 'aria-current': id === name ? 'page' : null}, v.name,
          id === 'now' && first && name !== 'now' ? [sign(loud(first)[0], 12), h('span', {class: 'hide'}, first.what)] : null))),
      search(s?.regions || []), when(), theme()),
    cut ? h('p', {class: 'cut', role: 'alert'}, sign('unknown'), ` Controller ${s.replica} does not answer. What stands here is as of ${clock(Number(s.atMs))}.`) : null,
    h('main', {id: 'main', tabindex: '-1', key: [name, ...a.more].join('/'), class: cut ? 'frozen' : null},
      s && (shown.fits || !shown.error) ? view.draw({shown, q: a.q, more: a.more}) : h('p', {class: 'bar', role: 'status'}, shown.error ? `No answer: ${shown.error}` : 'Loading …')),
  ]);
  const here = [name, ...a.more].join('/');
  if (last && last !== here) {
    scrollTo(0, 0);
    document.getElementById('main')?.focus({preventScroll: true});
  }
  last = here;
}

// The address says which page is shown, so the link that skips the header must not change it.
document.querySelector('.skip')?.addEventListener('click', e => {
  e.preventDefault();
  document.getElementById('main')?.focus();
});
const wanted = sessionStorage.getItem('wanted'); // before the sign-in
sessionStorage.removeItem('wanted');
if (wanted) history.replaceState(null, '', wanted);

onResize(draw);
onAnswer(draw);
onAddress(draw);
start(draw);
draw();
setInterval(() => { if (!document.hidden) draw(); }, 1000);
