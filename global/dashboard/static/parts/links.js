// The same service and time in other tools, as the controller's --dashboard-link flags say.
import {h} from '../dom.js';
import {ask} from '../asked.js';

/** @param {string} service @param {number} at 0: now @param {number} minutes */
export function links(service, at, minutes) {
  const end = at || Math.ceil(Date.now() / 60000) * 60000;
  const a = ask('TrafficService/ListLinks', {service, fromMs: String(end - minutes * 60000), toMs: String(end)}, 60000);
  return h('span', {class: 'push steps'}, /** @type {{name: string, url: string}[]} */ (a.data?.items || []).map(l => h('a', {class: 'button', href: l.url, target: '_blank', rel: 'noreferrer'}, l.name)));
}
