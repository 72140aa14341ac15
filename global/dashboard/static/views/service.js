// One service: where its requests come from and where they go, how it did, what fails and why, and the way of a request.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go, minutesOf, to} from '../address.js';
import {clock, hour, span} from '../format.js';
import {bands} from '../parts/bands.js';
import {command} from '../parts/command.js';
import {errors} from '../parts/errors.js';
import {events} from '../parts/events.js';
import {troubled} from '../parts/figures.js';
import {links} from '../parts/links.js';
import {matrix} from '../parts/matrix.js';
import {neighbours, withRefusals} from '../parts/neighbours.js';
import {pick, pickLength} from '../parts/pick.js';
import {turnedAway} from '../parts/refusals.js';
import {regions} from '../parts/regions.js';
import {section} from '../parts/section.js';
import {seen} from '../parts/seen.js';
import {loud, sign} from '../parts/signs.js';
import {timeline} from '../parts/timeline.js';
import {way} from '../parts/way.js';
import {whatIf} from '../parts/whatif.js';

/** @typedef {import('../main.js').Context} Context */
/** @typedef {import('../api.js').Status} Status */
/** @typedef {import('../api.js').Trouble} Trouble */

const levels = ['', 'bad', 'warn', 'calm'];

/** @param {string[]} more the address behind "services": namespace and name */
export const named = ([space, name]) => `${name}.${space}`;

/** @param {Trouble} t */
const plate = t => h('div', {key: t.id, class: `plate ${levels[t.level]}`}, sign(loud(t)[0], 16), h('span', {}, h('b', {}, `${t.what} since ${hour(Number(t.sinceMs))}. `), t.hurts));

/** Who asks and who answers, as Now has it for all services. @param {Context} c @param {Status} s */
function flows({shown, q}, s) {
  const table = q.as === 'table';
  return h('section', {'aria-labelledby': 'flows'}, h('h2', {id: 'flows', class: 'hide'}, 'Where its requests come from, and where they are answered'),
    h('div', {class: 'heads' + (table ? ' plain' : '')}, h('span', {}, table ? '' : 'Asked in'), h('span', {}),
      h('span', {}, h('span', {}, table ? '' : 'Answered in'), pick('Show as', [['Bands', !table, {as: null}], ['Table', table, {as: 'table'}]]))),
    table ? matrix(s, shown) : bands(s));
}

/** @param {Context} c */
function history({shown, q}) {
  const minutes = minutesOf(q), loading = h('p', {class: 'quiet'}, 'Loading …');
  return [
    section('history', 'History', [h('span', {class: 'quiet'}, 'Click on a moment: the page shows it.'),
      h('span', {class: 'push steps'}, shown.at ? h('button', {type: 'button', onclick: () => go({at: null})}, 'Back to now') : null, pickLength(q))],
    shown.series ? timeline(shown, minutes) : loading),
    h('div', {class: 'two'}, section('errors', 'What failed, and why', h('span', {class: 'quiet'}, `in ${span(minutes * 60000)}`), shown.series ? errors(shown.series) : loading),
      section('events', 'What changed around it', null, events(shown.events))),
  ];
}

/** What is known of now only. @param {Context} c @param {string} service */
function today({shown, q}, service) {
  const calls = ask('TrafficService/ListCalls', {service}, 3000), refusals = ask('TrafficService/ListRefusals', {service}, 3000), list = shown.status?.regions || [];
  const clusters = list.flatMap(r => (r.clusters || []).map(name => ({name, region: r.name}))), hurt = list.find(r => troubled(r.state))?.name;
  const from = clusters.find(c => c.name === q.from) || clusters.find(c => c.region === hurt) || clusters[0];
  return [
    h('div', {class: 'two'}, from ? way(service, clusters.map(c => c.name), from.name, q) : null, h('div', {}, whatIf(service, list, q), turnedAway(refusals))),
    section('neighbours', 'Who calls it, and whom it calls', seen(calls), calls.data ? neighbours(service, withRefusals(calls.data.items || [], refusals.data?.items || []), list) : null),
  ];
}

/** @param {Context} c */
export default function service(c) {
  const {shown} = c, s = /** @type {Status} */ (shown.status), name = named(c.more), list = s.regions || [], trouble = (s.troubles || []).filter(t => t.service === name);
  const head = (/** @type {string} */ beside) => h('div', {class: 'bar top'}, h('h1', {}, h('a', {class: 'quiet', href: to(['services'])}, 'Services'), h('span', {class: 'quiet'}, ' / '), name), h('span', {class: 'quiet'}, beside),
    links(name, shown.at, minutesOf(c.q)));
  if (!shown.fits) return head('Loading …');
  if (!list.some(r => r.state !== 'absent' || r.asked)) return [head(''), h('p', {}, `No cluster has ${name}${shown.at ? ` at ${clock(shown.at)}` : ''}, and nobody asks for it.`), command('periplus services')];
  return [
    head(trouble.length || list.some(r => troubled(r.state)) ? '' : 'Nothing is wrong with it.'), trouble.map(plate), regions(shown),
    shown.at ? h('p', {class: 'quiet'}, 'Who calls it and the way of a request are known of now only.') : today(c, name), flows(c, s), history(c),
  ];
}
