// SPDX-License-Identifier: GPL-2.0-or-later
// The front door: the requests of all names, the names, and the addresses of the cluster.
import { hostsOf } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { number, percent } from '../core/format.js';
import { address } from '../core/router.js';
import { watch } from '../core/watch.js';
import { actionButton } from '../parts/dialog.js';
import { card, command, empty, finder, heading, loaded, matcher, mono, notice, quiet, tile } from '../parts/widgets.js';
import { addressTable, createAddress } from './addresses.js';
import { addUp, followRequests } from './requests.js';
import { duration, entriesOf, limitText, routeTable } from './routes.js';

/** @typedef {import('../core/watch.js').Answer<import('./routes.js').RouteList>} Routes */

const ROUTES_CHANGE = { on: ['service', 'task', 'node', 'secret'], every: 10000 };

/** @param {Map<string, import('./requests.js').Part[]> | undefined} byName */
function totals(byName) {
	const named = addUp([...byName ?? []].flatMap(([name, parts]) => name ? parts : [])), other = addUp(byName?.get('') ?? []);
	/** @param {number} n @param {boolean} [bad] */
	const rate = (n, bad) => byName ? [h('span', { class: bad && n > 0 && 'error-text' }, number(n)), h('small', null, 'per second')] : '–';
	const share = (/** @type {number} */ n) => n > 0 && `${n < named.all / 100 ? 'Under 1%' : percent(n / named.all)} of the requests`;
	return h('div.tiles', null,
		tile('Requests', rate(named.all)),
		tile('Status 4xx', rate(named.classes[4]), share(named.classes[4])),
		tile('Status 5xx', rate(named.classes[5], true), share(named.classes[5])),
		tile('Time to answer', named.mean === undefined ? '–' : duration(named.mean), named.p99 && `99% ${limitText(named.p99)}`),
		tile('For unknown names', rate(other.all)));
}

/** @param {string[]} silent */
const silence = silent => silent.length > 0 && notice('warning', `The requests of ${silent.slice(0, 5).join(', ')}${silent.length > 5 ? ' and others' : ''} are missing: no answer.`);

/**
 * The names of one service, for its page. The nodes are asked for their counts only if it has any.
 * @param {string} id @param {AbortSignal} signal
 */
export function serviceRoutes(id, signal) {
	/** @type {ReturnType<typeof followRequests> | undefined} */
	let requests;
	/** @type {Routes | undefined} */
	let routes;
	return (/** @type {import('../core/types.js').Service} */ service) => {
		if (!hostsOf(service).length) return undefined;
		routes = routes ?? watch(`/_mesh/routes?service=${id}`, signal, ROUTES_CHANGE);
		requests = requests ?? followRequests(signal);
		return card('Names', loaded(routes, ({ Routes }) => routeTable(entriesOf(Routes, requests?.byName))), h('a', { href: address(['door']) }, 'Front door'));
	};
}

/** @type {import('../core/types.js').View} */
export function doorView(_, signal) {
	/** @type {Routes} */
	const routes = watch('/_mesh/routes', signal, ROUTES_CHANGE);
	/** @type {import('../core/watch.js').Answer<import('./addresses.js').Address[]>} */
	const addresses = watch('/_mesh/addresses', signal, { on: ['address', 'service', 'node'], every: 5000 });
	const requests = followRequests(signal);

	/** @param {import('./routes.js').RouteList} list */
	function names({ Routes, Problems }) {
		const matches = matcher();
		if (!Routes.length)
			return empty('outside', 'No names yet', 'A service with a name answers on every node over HTTPS, with a certificate that the cluster gets and renews.',
				command('meshctl service create --name shop --label mesh.http.host=shop.example.com nginx'));
		return [
			Problems.map(p => notice('warning', h('b', null, `${p.Hostname}: `), p.Text)),
			silence(requests.silent),
			totals(requests.byName),
			card('Names', routeTable(entriesOf(Routes, requests.byName).filter(e => matches(e.Host, e.Service, ...e.Targets.map(t => t.Service)))),
				mono(quiet('meshctl route ls'))),
		];
	}

	return () => routes.status === 404 ? empty('outside', 'This manager has no front door', 'Its meshd was built without one.') : [
		heading({ title: 'Front door', actions: [Boolean(routes.value?.Routes.length) && finder('Filter names'), actionButton('Create an address', createAddress)] }),
		loaded(routes, names),
		card('Addresses', loaded(addresses, list => list.length ? addressTable(list)
			: quiet('None yet. An address of the cluster moves to another node when its node dies.')), mono(quiet('meshctl address ls'))),
	];
}
