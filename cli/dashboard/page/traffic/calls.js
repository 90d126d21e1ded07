// SPDX-License-Identifier: GPL-2.0-or-later
// The calls between services, from the outcomes in two answers of /_mesh/stats.
import { isInside } from './inside.js';
import { grown } from './rates.js';

/**
 * @typedef {import('./rates.js').NodeStats} NodeStats
 * @typedef {{Inbound: boolean, Kind: string, Peer: string, Port: number, Answered?: number, LastAnswer?: number, Failures?: {Last?: number},
 *   Failure?: string, Host?: string}} Outcome
 * @typedef {{TaskID: string, Service?: string, Now: number, Calls?: Outcome[]}} TaskOutcomes
 * @typedef {{From: string, To: string, Port: number, rate?: number, failure?: string, host?: string}} Call rate: answered connections a second;
 *   failure: how the last one has ended, if it has failed lately; host: the name that the caller had asked for, with the port, if that one was dropped
 */

/** How long a line stays on the map after its last connection, and how long it is red after a failure. */
export const CALL_MS = 300000, FAILURE_MS = 60000;

/** @param {string | undefined} name */
export const isPeer = name => Boolean(name?.startsWith('vpn:'));

/** @param {TaskOutcomes | undefined} was @param {TaskOutcomes} is @param {number} seconds @returns {Call[]} */
const callsOf = (was, { Service, Now, Calls = [] }, seconds) => Calls.flatMap(/** @returns {Call[]} */ call => {
	const within = (/** @type {number | undefined} */ at, /** @type {number} */ ms) => at !== undefined && Now - at < ms;
	const failure = within(call.Failures?.Last, FAILURE_MS) ? call.Failure?.replace('_', ' ') : undefined;
	// Only the called task counts the calls of a peer of the VPN.
	if (!Service || (call.Inbound && !isPeer(call.Peer)) || !['service', 'address'].includes(call.Kind) || !(failure || within(call.LastAnswer, CALL_MS))) return [];
	if (call.Kind === 'address' && isInside(call.Peer)) return [];
	const earlier = was?.Calls?.find(c => c.Inbound === call.Inbound && c.Peer === call.Peer && c.Port === call.Port);
	const rate = seconds > 0 ? grown(earlier?.Answered, call.Answered) / seconds : 0;
	if (call.Inbound) return [{ From: call.Peer, To: Service, Port: call.Port, rate, failure }];
	const host = failure === 'dropped' && call.Host ? `${call.Host}:${call.Port}` : undefined;
	return [{ From: Service, To: call.Kind === 'service' ? call.Peer : 'outside', Port: call.Port, rate, failure, host }];
});

/** @param {NodeStats[]} before @param {NodeStats[]} after */
export const callsBetween = (before, after) => after.flatMap(({ ID, Stats: is }) => {
	const was = before.find(n => n.ID === ID)?.Stats, seconds = was && is ? (Date.parse(is.Time) - Date.parse(was.Time)) / 1000 : 0;
	const earlier = new Map(was?.Outcomes?.map(t => [t.TaskID, t]));
	return (is?.Outcomes ?? []).flatMap(task => callsOf(earlier.get(task.TaskID), task, seconds));
});
