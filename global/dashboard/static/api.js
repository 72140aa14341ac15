// The replica's read-only API, as Connect has it: JSON over GET, and frames of JSON for streams. int64 travels as text,
// and fields that are 0 or empty are absent.

/** @typedef {{atMs: string, by?: string, author?: string, kind?: string, text: string, touches?: string[], revision?: string, cause?: boolean}} Event */
/** @typedef {{id: string, kind: string, level: number, service?: string, region?: string, cluster?: string, sinceMs: string, untilMs?: string, what: string, hurts?: string,
 *   servedBy?: {region: string, part: number}[], requestsPerSecond?: number, lost?: number, slowerMs?: number, before?: Event, because?: string, command?: string}} Trouble */
/** @typedef {{name: string, state: string, asked?: number, failed?: number, refused?: number, p50Ms?: number, p99Ms?: number, answered?: number,
 *   healthyEndpoints?: number, endpoints?: number, ageMs?: string, clusters?: string[], capacity?: number}} Region */
/** @typedef {{from?: string, to?: string, requestsPerSecond?: number, failed?: number, usual?: number}} Flow */
/** @typedef {{atMs: string, replica: string, stateAgeMs?: string, troubles?: Trouble[], summary: string, regions?: Region[], flows?: Flow[], passed?: Trouble,
 *   services?: number, clusters?: number}} Status */
/** @typedef {(number | 'NaN')[]} Points */
/** @typedef {{region: string, asked: Points, answered: Points, errors?: {reason: string, requests: Points}[], p50Ms: Points, p99Ms: Points}} RegionSeries */
/** @typedef {{from: string, to: string, requests: Points, failed: Points, p50Ms: Points, p99Ms: Points}} PairSeries */
/** @typedef {{fromMs: string, stepMs: number, regions?: RegionSeries[], pairs?: PairSeries[]}} Series */
/** @typedef {{service: string, requestsPerSecond?: number, failed?: number, refused?: number, p50Ms?: number, p99Ms?: number, regions?: Region[], recent?: Points}} ServiceLoad */
/** @typedef {{from?: string, to: string, requestsPerSecond?: number, failed?: number, p50Ms?: number, p99Ms?: number}} Call */
/** @typedef {{service: string, region: string, reason: string, policy?: string, caller?: string, requestsPerSecond?: number}} Refusal */

const patience = 5000; // ms; a replica that hangs answers nothing, and must not look fresh

/**
 * @param {string} method such as "StatusService/GetStatus"
 * @param {object} message
 * @returns {Promise<any>}
 */
export async function call(method, message) {
  const query = new URLSearchParams({connect: 'v1', encoding: 'json', message: JSON.stringify(message)});
  const response = await fetch(`periplus.v1.${method}?${query}`, {cache: 'no-store', signal: AbortSignal.timeout(patience)});
  if (response.status === 401 && performance.now() > patience) location.reload(); // the sign-in has ended
  const body = await response.json().catch(() => ({message: `${response.status} ${response.statusText}, from something between this page and the controller`}));
  if (!response.ok) throw new Error(body.message || response.statusText);
  return body;
}

/**
 * stream yields each message until it is aborted; a replica that is silent for too long is an error.
 * @param {string} method
 * @param {object} message
 * @param {AbortController} abort
 * @returns {AsyncGenerator<any>}
 */
export async function* stream(method, message, abort) {
  const text = new TextEncoder().encode(JSON.stringify(message)), body = new Uint8Array(5 + text.length);
  new DataView(body.buffer).setUint32(1, text.length);
  body.set(text, 5);
  let timer = setTimeout(() => abort.abort(), patience);
  try {
    const response = await fetch(`periplus.v1.${method}`, {
      method: 'POST', headers: {'Content-Type': 'application/connect+json', 'Connect-Protocol-Version': '1'}, body, signal: abort.signal,
    });
    if (!response.ok || !response.body) throw new Error(response.statusText || 'no answer');
    const reader = response.body.getReader();
    let have = new Uint8Array(0);
    for (;;) {
      const {value, done} = await reader.read();
      if (done) return;
      clearTimeout(timer);
      timer = setTimeout(() => abort.abort(), patience);
      const more = new Uint8Array(have.length + value.length);
      more.set(have);
      more.set(value, have.length);
      have = more;
      for (;;) {
        const size = have.length < 5 ? Infinity : new DataView(have.buffer, have.byteOffset).getUint32(1);
        if (have.length < 5 + size) break;
        const frame = JSON.parse(new TextDecoder().decode(have.subarray(5, 5 + size))), last = have[0] & 2;
        have = have.slice(5 + size);
        if (last && frame.error) throw new Error(frame.error.message || frame.error.code);
        if (!last) yield frame;
      }
    }
  } finally {
    clearTimeout(timer);
  }
}
