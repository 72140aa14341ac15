// A rollout: its waves, and the gates that must hold for it to go on.
import {h} from '../dom.js';
import {clock, ms, percent, span} from '../format.js';
import {command} from './command.js';
import {sign, status} from './signs.js';
import {cell, first, table} from './table.js';

/** @typedef {{name: string, service?: string, before?: number, now?: number, limit?: number, broken?: boolean}} Gate */
/** @typedef {{clusters: string[], percent?: number, watchMs: string, watchedMs?: string, proxies?: number, requests?: string, gates?: Gate[]}} Wave */
/** @typedef {{revision: string, state: string, waves: Wave[], wave?: number, reason?: string, endedMs?: string}} Rollout */

/** @type {Record<string, [string, (n: number) => string]>} */
const gates = {
  refused: ['Requests refused', n => percent(n / 100)], failed: ['Requests failed', n => percent(n / 100)], latency: ['Slow requests', ms], rejected: ['Proxies that reject it', String],
};

/** The looks, sign and word of a wave. @param {Rollout} r @param {number} i */
function stateOf(r, i) {
  const at = r.wave || 0, running = r.state === 'running';
  if (i < at || r.state === 'done') return ['done', 'good', 'done'];
  if (i === at) return running ? ['bakes', 'drained', 'watched'] : ['halted', 'bad', r.state];
  return running ? ['waits', 'none', 'waits'] : ['never', 'none', 'never had it'];
}

/** @param {Rollout} r @param {Wave} w @param {number} i */
function wave(r, w, i) {
  const [looks, shape, word] = stateOf(r, i), done = Math.round(100 * Number(w.watchedMs || 0) / Number(w.watchMs));
  return h('li', {class: looks}, h('div', {class: 'top'}, h('b', {}, `Wave ${i + 1}`), status(shape, word)),
    h('div', {class: 'progress', role: 'progressbar', 'aria-valuenow': done, 'aria-label': `Wave ${i + 1}`}, h('i', {style: {width: done + '%'}})),
    h('span', {}, w.percent ? `${w.percent} % of the proxies` : w.clusters.join(', ')),
    h('span', {class: 'quiet small'}, i > (r.wave || 0) ? `for ${span(Number(w.watchMs))}` : `${w.proxies || 0} proxies, ${w.requests || 0} requests in ${span(Number(w.watchedMs || 0))}`));
}

/** @param {Gate} g */
function gate(g) {
  const [name, show] = gates[g.name] || [g.name, String];
  return h('tr', {key: g.name}, first([name, h('span', {class: 'quiet'}, ' ', g.service)]), cell(show(g.before || 0), 'r'), cell(show(g.limit || 0), 'r'),
    cell(show(g.now || 0), g.broken ? 'r bad' : 'r'), cell(g.broken ? status('bad', 'broken') : status('good', 'holds')));
}

/** @param {Rollout} r */
export function waves(r) {
  const running = r.state === 'running', back = !running && r.state !== 'done';
  const sentence = back ? `Taken back in wave ${(r.wave || 0) + 1}, at ${clock(Number(r.endedMs))}` : running ? 'It goes on by itself while the gates hold' : 'It has passed every wave';
  return [
    h('div', {class: `plate ${back ? 'bad' : 'calm'}`}, sign(back ? 'bad' : 'good', 16), h('span', {}, h('b', {}, sentence), r.reason ? `: ${r.reason}.` : '.')),
    h('ol', {class: 'waves'}, r.waves.map((w, i) => wave(r, w, i))),
    table('Gates', [['Goes on only while'], ['Before', 'r'], ['At most', 'r'], [running ? 'Now' : 'At the end', 'r'], ['Holds', 'hide']], (r.waves[r.wave || 0].gates || []).map(gate)),
    running ? command('periplus policy rollout abort') : null,
  ];
}
