// SPDX-License-Identifier: GPL-2.0-or-later
// Rates from two answers of /_mesh/stats, summed over the nodes as `meshctl top` does.
import { partsBetween } from '../door/requests.js';

/**
 * @typedef {{connections: number, bytes: number, resets: number, failed: number}} Rate each per second
 * @typedef {{ID: string, Name: string, Network: string, Refused: number, Backends?: Record<string, any>[]}} ServiceStats
 * @typedef {{ID: string, Stats?: {Time: string, Services?: ServiceStats[], Drops?: {ID: string, Text: string, Count: number}[],
 *   Outcomes?: import('./calls.js').TaskOutcomes[]}}} NodeStats
 * @typedef {{published: Map<string, Rate>, inner: Map<string, Rate>, drops: Map<string, {text: string, rate: number}>,
 *   requests: import('../door/requests.js').Part[], callers: import('../door/requests.js').Part[]}} Rates
 *   published: through ports and the front door, and inner: from other services, both by the service's name;
 *   drops: by reason; requests: at the front door; callers: the requests between tasks
 */

/** @type {Record<keyof Rate, string[]>} */
const COUNTERS = {
	connections: ['Connections'], bytes: ['BytesIn', 'BytesOut', 'NetworkBytesIn', 'NetworkBytesOut'], resets: ['ResetsByTask', 'ResetsByPeer'], failed: ['Failed'],
};

/** @returns {Rate} */
export const noRate = () => ({ connections: 0, bytes: 0, resets: 0, failed: 0 });
/** @returns {Rates} */
export const noRates = () => ({ published: new Map(), inner: new Map(), drops: new Map(), requests: [], callers: [] });
/**
 * A counter that is lower than before has begun anew.
 * @param {number} was @param {number} is
 */
export const grown = (was = 0, is = 0) => is >= was ? is - was : is;

/** @param {Rate} rate @param {ServiceStats | undefined} was @param {ServiceStats} is @param {number} seconds */
function add(rate, was, is, seconds) {
	const before = new Map(was?.Backends?.map(b => [b.TaskID, b]));
	rate.failed += grown(was?.Refused, is.Refused) / seconds;
	for (const backend of is.Backends ?? [])
		for (const [figure, names] of Object.entries(COUNTERS))
			for (const name of names) rate[/** @type {keyof Rate} */ (figure)] += grown(before.get(backend.TaskID)?.[name], backend[name]) / seconds;
}

/** @param {NodeStats[]} before @param {NodeStats[]} after @param {string | undefined} ingress the name of the network of published ports */
export function ratesBetween(before, after, ingress) {
	const rates = { ...noRates(), requests: partsBetween(before, after), callers: partsBetween(before, after, 'Callers') };
	for (const { ID, Stats: is } of after) {
		const was = before.find(n => n.ID === ID)?.Stats, seconds = was && is ? (Date.parse(is.Time) - Date.parse(was.Time)) / 1000 : 0;
		if (!was || !is || seconds <= 0) continue;
		const earlier = new Map(was.Services?.map(s => [`${s.ID} ${s.Network}`, s]));
		for (const service of is.Services ?? []) {
			const into = service.Network === ingress ? rates.published : rates.inner, rate = into.get(service.Name) ?? noRate();
			into.set(service.Name, rate);
			add(rate, earlier.get(`${service.ID} ${service.Network}`), service, seconds);
		}
		for (const { ID: reason, Text, Count } of is.Drops ?? []) {
			const rate = grown(was.Drops?.find(d => d.ID === reason)?.Count, Count) / seconds;
			if (rate) rates.drops.set(reason, { text: Text, rate: rate + (rates.drops.get(reason)?.rate ?? 0) });
		}
	}
	return rates;
}
