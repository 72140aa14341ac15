// Now: what is wrong, whom it hurts, where the traffic goes, and what changed before.
import {h} from '../dom.js';
import {go, link, minutesOf, moment} from '../address.js';
import {clock, hour, span} from '../format.js';
import {bands} from '../parts/bands.js';
import {command, copy} from '../parts/command.js';
import {page} from '../parts/figures.js';
import {matrix} from '../parts/matrix.js';
import {pick, pickLength} from '../parts/pick.js';
import {loud, sign} from '../parts/signs.js';
import {timeline} from '../parts/timeline.js';

/** @typedef {import('../main.js').Context} Context */
/** @typedef {import('../api.js').Trouble} Trouble */

const minute = 60000;
const levels = ['', 'bad', 'warn', 'plan'];

/** @param {Trouble} t */
const since = t => `${t.what} since ${hour(Number(t.sinceMs))}.`;

/** @param {Trouble} t */
function before(t) {
  const e = t.before, apart = e ? Number(t.sinceMs) - Number(e.atMs) : 0;
  return e ? h('div', {}, apart < 5000 ? 'Just then: ' : `${span(apart)} before: `, h('b', {}, e.text), e.author ? `, by ${e.author.split('/').pop()}` : '') : null;
}

/** @param {Context} c */
function verdict(c) {
  const s = /** @type {import('../api.js').Status} */ (c.shown.status), [first, ...others] = s.troubles || [];
  if (!first) {
    const p = s.passed;
    return h('section', {class: 'verdict calm', 'aria-label': 'In one sentence'},
      h('h1', {'aria-live': 'polite'}, p ? `All is well again since ${hour(Number(p.untilMs))}.` : 'All is well.'),
      h('p', {class: 'hurts'}, p ? [`Over: ${p.what}, from ${hour(Number(p.sinceMs))}, for ${span(Number(p.untilMs) - Number(p.sinceMs))}. `,
        h('a', {href: link({at: moment((Number(p.sinceMs) + Number(p.untilMs)) / 2)})}, 'Look back at it'), '. '] : null, s.summary.replace(/^All is well. /, '')));
  }
  const [shape, word] = loud(first);
  return h('section', {class: `verdict ${levels[first.level]}`, 'aria-label': 'In one sentence'},
    h('h1', {'aria-live': 'polite'}, since(first)),
    h('p', {class: 'hurts'}, first.hurts || ''),
    h('div', {class: 'side'},
      h('div', {class: 'since'}, sign(shape, 20), ' ', word, ' ', span(Number(s.atMs) - Number(first.sinceMs))),
      before(first),
      h('div', {class: 'acts'}, first.service ? h('a', {class: 'button', href: page(first.service, {at: c.q.at})}, `Open ${first.service}`) : null, copy('Copy link', () => `${location.href.replace(/#.*/, '')}${link({at: moment(Number(s.atMs))})}`))),
    others.length ? h('p', {class: 'others'}, 'Also: ', others.map(o => since(o) + ' ').join('')) : null);
}

/** @param {Context} c */
export default function now(c) {
  const s = /** @type {import('../api.js').Status} */ (c.shown.status), first = s.troubles?.[0], table = c.q.as === 'table', service = c.shown.service;
  const offer = service || first?.service || s.passed?.service, at = Number(s.atMs);
  return [
    verdict(c),
    first?.command ? command(first.command) : null,
    h('section', {'aria-labelledby': 'h-regions'},
      h('h2', {id: 'h-regions', class: 'hide'}, 'Where requests come from, and where they are answered'),
      h('div', {class: 'heads' + (table ? ' plain' : '')}, h('span', {}, table ? '' : 'Asked in'),
        offer ? pick('Look at', [['All services', !service, {of: 'all'}], [offer, !!service, {of: offer}]]) : h('span', {}),
        h('span', {}, h('span', {}, table ? '' : 'Answered in'), pick('Show as', [['Bands', !table, {as: null}], ['Table', table, {as: 'table'}]]))),
      table ? matrix(s, c.shown) : bands(s)),
    h('section', {'aria-labelledby': 'h-time'},
      h('div', {class: 'bar'}, h('h2', {id: 'h-time'}, 'What changed', service ? ` around ${service}` : ''), h('span', {class: 'quiet'}, 'Click on a moment: the whole page shows it.'),
        h('span', {class: 'push steps'}, h('button', {type: 'button', onclick: () => go({at: moment(at - minute)})}, '← 1 min'),
          h('button', {type: 'button', disabled: !c.shown.at, onclick: () => go({at: at + minute < Date.now() ? moment(at + minute) : null})}, '1 min →'),
          pickLength(c.q))),
      c.shown.series ? timeline(c.shown, minutesOf(c.q)) : h('p', {class: 'quiet'}, `Reading what led up to ${clock(at)} …`)),
  ];
}
