// How a service does in each region, now and over the time of the graphs.
import {h} from '../dom.js';
import {ms, percent, rate, share} from '../format.js';
import {ofRegion} from './figures.js';
import {state} from './signs.js';
import {spark} from './spark.js';
import {cell, first, table} from './table.js';

/** @typedef {'answered' | 'asked' | 'p99Ms'} Signal */

const lossy = 0.002, tight = 0.9;

/** @param {number} used from 0 */
const fill = used => h('span', {class: used > tight ? 'fill hot' : 'fill'}, h('i', {style: {width: Math.min(100, 100 * used) + '%'}}), h('span', {}, share(used)));

/** @param {import('../live.js').Shown} shown */
export function regions({status, series}) {
  const known = series?.regions || [];
  /** Lines of one signal have one scale, so that regions can be compared. @param {string} region @param {Signal} key */
  const past = (region, key) => {
    const values = known.find(r => r.region === region)?.[key], most = 1.05 * Math.max(1e-9, ...known.flatMap(r => r[key].map(v => v === 'NaN' ? 0 : v)));
    return cell(values ? spark(values, {width: 110, most}) : null, 'sp wide');
  };
  return table('By region', [
    ['Region'], ['State'], ['Endpoints'], ['Answers, over time', 'wide hide'], ['Answers', 'r'], ['Asks, over time', 'wide hide'], ['Asks', 'r'],
    ['Slowest 1 %, over time', 'wide hide'], ['Slowest 1 % of what it asks', 'r slow'], ['Not answered', 'r'], ['Capacity used', 'slow'],
  ], (status?.regions || []).map(r => {
    const f = ofRegion(r), figure = (/** @type {string} */ text, looks = '') => cell(f.known ? text : '?', `r ${looks}`);
    return h('tr', {key: r.name, 'data-region': r.name, class: f.known ? null : 'old'}, first(r.name), cell(state(r.state)), cell(r.endpoints ? `${r.healthyEndpoints || 0} of ${r.endpoints}` : '–'),
      past(r.name, 'answered'), figure(rate(r.answered || 0)), past(r.name, 'asked'), figure(rate(f.rate)), past(r.name, 'p99Ms'), figure(f.p99 ? ms(f.p99) : '–', 'slow'),
      figure(f.rate ? percent(f.lost) : '–', f.lost > lossy ? 'bad' : ''), cell(r.capacity && f.known ? fill((r.answered || 0) / r.capacity) : '–', 'slow'));
  }), 'signals list');
}
