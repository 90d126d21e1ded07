// SPDX-License-Identifier: GPL-2.0-or-later
// The pools of machines, and what keeps one from growing.
import { h } from '../core/dom.js';
import { watch } from '../core/watch.js';
import { table } from '../parts/table.js';
import { nodeLink } from '../parts/tasks.js';
import { badge, card, quiet, row, tag } from '../parts/widgets.js';

/**
 * @typedef {{Instance: {Name: string}, NodeID?: string, State: string, Reason: string}} Machine
 * @typedef {{ID: string, Spec: {Name: string, Driver: string, Min: number, Max: number, Paused: boolean}, Machines: Machine[], Removal?: string,
 *   Message: string, Error: string, ListError: string}} Pool
 */

/** @param {Pool} p */
const state = p => p.Error || p.ListError ? badge('error', 'Failing') : p.Removal ? badge('info', 'Removing')
	: p.Spec.Paused ? badge('idle', 'Paused') : badge('ok', 'Active');

/** @param {Machine} m */
const machine = m => h('div', null, row(m.NodeID ? nodeLink(m.NodeID) : m.Instance.Name,
	badge(m.State === 'ready' ? 'ok' : ['down', 'failed', 'unknown'].includes(m.State) ? 'error' : 'info', m.State), m.Reason && quiet(m.Reason)));

/**
 * Returns what renders the pools; that is nothing in a cluster without any.
 * @param {AbortSignal} signal
 */
export function pools(signal) {
	/** @type {import('../core/watch.js').Answer<Pool[]>} */
	const answer = watch('/_mesh/pools', signal, { on: ['pool'], every: 10000 });
	return () => Boolean(answer.value?.length) && card('Pools', table('Pools', answer.value ?? [], p => p.ID, [
		{ title: 'Pool', cell: p => row(h('b', null, p.Spec.Name), tag(p.Spec.Driver)) },
		{ title: 'State', class: 'long', cell: p => [state(p), h('div.quiet', null, p.Error || p.ListError || p.Message)] },
		{ title: 'Size', cell: p => `${p.Machines.length} (${p.Spec.Min} to ${p.Spec.Max})` },
		{ title: 'Machines', class: 'long', cell: p => p.Machines.map(machine) },
	]));
}
