// Whom the mesh turns away from a service now, and why.
import {h} from '../dom.js';
import {to} from '../address.js';
import {rate} from '../format.js';
import {section} from './section.js';
import {seen} from './seen.js';
import {status} from './signs.js';
import {cell, first, table} from './table.js';

/** @typedef {import('../api.js').Refusal} Refusal */

/** @param {Refusal} r */
const why = r => r.reason === 'no_route' ? [status('refused', '404'), ' no route matches']
  : [status('refused', '403'), ' ', h('a', {href: to(['policies'], {text: r.policy || 'AuthorizationPolicy'})}, r.policy ? `${r.policy} forbids it` : 'no policy allows it')];

/** @param {import('../asked.js').Answer} a */
export function turnedAway(a) {
  const list = /** @type {Refusal[]} */ (a.data?.items || []);
  return section('refusals', 'Turned away', seen(a), list.length ? table('Refused requests', [['Why'], ['Who'], ['Requests', 'r']],
    list.slice(0, 12).map(r => h('tr', {}, first(why(r)), cell(`${r.caller || 'somebody'} in ${r.region}`), cell(rate(r.requestsPerSecond || 0), 'r'))))
    : a.data ? h('p', {class: 'quiet'}, 'Nobody.') : null);
}
