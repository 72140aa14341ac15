// What would become of a service's requests without each region, or without what somebody names.
import {h} from '../dom.js';
import {ask} from '../asked.js';
import {go} from '../address.js';
import {percent, rate, share} from '../format.js';
import {command, word} from './command.js';
import {pick} from './pick.js';
import {section} from './section.js';
import {seen} from './seen.js';
import {status} from './signs.js';
import {cell, first, table} from './table.js';

/** @typedef {{region: string, before?: number, after?: number, used?: number}} Region */
/** @typedef {{state: string, asked?: number, moved?: number, failed?: number, regions?: Region[], hurt?: string[]}} Simulated */

const every = 10000; // ms

/** @param {Simulated} s */
function then(s) {
  if (s.state === 'fails') return [status('bad', `${percent((s.failed || 0) / (s.asked || 1))} fail`), h('div', {class: 'quiet small wrap'}, (s.hurt || []).slice(0, 3).join(', '))];
  return s.state === 'overloaded' ? status('bad', 'overloaded') : s.state === 'tight' ? status('warn', 'holds, barely') : status('good', 'holds');
}

/** Without a declared capacity: how many times today's requests. @param {Region[]} regions */
function fullest(regions) {
  const times = (/** @type {Region} */ r) => r.before ? (r.after || 0) / r.before : 0;
  const r = [...regions].sort((a, b) => (b.used || 0) - (a.used || 0) || times(b) - times(a))[0];
  return r?.after ? `${r.region} ${r.used ? share(r.used) : `${times(r).toFixed(1)} × now`}` : '–';
}

/** @param {string} without @param {import('../asked.js').Answer} a @param {number} load */
function row(without, a, load) {
  const s = /** @type {Simulated | undefined} */ (a.data?.services?.[0]), regions = s?.regions || [];
  const takers = regions.filter(r => (r.after || 0) > 1.001 * load * (r.before || 0)).map(r => r.region);
  return h('tr', {'data-without': without}, first(without.replace(/^region=/, ''), 'wrap'),
    s ? [cell(then(s)), cell(s.moved ? `${rate(s.moved)} to ${takers.length > 3 ? `${takers.length} regions` : takers.join(', ')}` : 'nothing', 'wrap'), cell(fullest(regions))]
      : h('td', {colspan: 3, class: 'quiet wrap'}, a.data?.verdict || a.error || 'Loading …'));
}

/** @param {string} service @param {import('../api.js').Region[]} regions @param {Record<string, string>} q */
export function whatIf(service, regions, q) {
  const load = Number(q.load) || 1, losses = [...q.without ? [q.without] : [], ...regions.filter(r => r.healthyEndpoints).map(r => `region=${r.name}`)];
  if (!losses.length) return null;
  const answers = losses.map(l => ask('ForecastService/Simulate', {service, load, without: l.split(',')}, every));
  return section('whatif', 'If one more region were lost', seen(answers[answers.length - 1]), [
    h('div', {class: 'fields'}, pick('Load', [['Load of now', load === 1, {load: null}], ['× 1.5', load === 1.5, {load: '1.5'}], ['× 2', load === 2, {load: '2'}]]),
      h('label', {class: 'inline'}, 'or without', h('input', {type: 'text', name: 'without', size: 22, placeholder: 'gateway=NAME,zone=NAME', spellcheck: 'false', autocomplete: 'off', value: q.without || '',
        onchange: (/** @type {any} */ e) => go({without: e.target.value.replaceAll(' ', '')})}))),
    table('Without each region', [['Without'], ['Then'], ['Moves'], ['Fullest region']], losses.map((l, i) => row(l, answers[i], load))),
    command(`periplus simulate --without ${word(losses[0])}${load === 1 ? '' : ` --load ${load}`} ${word(service)}`),
  ]);
}
