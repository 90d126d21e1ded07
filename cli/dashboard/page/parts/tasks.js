// SPDX-License-Identifier: GPL-2.0-or-later
// Tasks with their past, as `service ps` and `node ps` list them.
import { cluster, nodeName, nodeRef, taskName, taskState } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { compare, imageName, memory, percent, plainError } from '../core/format.js';
import { here, setQuery } from '../core/router.js';
import { watch } from '../core/watch.js';
import { table } from './table.js';
import { badge, card, link, loaded, mono, quiet, time } from './widgets.js';

/**
 * @typedef {import('../core/types.js').FullTask} FullTask
 * @typedef {import('./table.js').Column<FullTask>} Column
 */

/** @param {string | undefined} id */
export function nodeLink(id) {
	const node = cluster.nodes.get(id ?? '');
	return node ? link(['nodes', nodeRef(node)], nodeName(node)) : quiet(id ? 'removed' : 'none yet');
}

/** @param {FullTask} task */
const isPast = task => task.DesiredState === 'shutdown' && !['running', 'starting'].includes(task.Status.State);

/** @type {Column} */
const ERROR_COLUMN = { title: 'Error', class: 'long', cell: t => t.Status.Err && h('span.error-text', null, plainError(t.Status.Err)) };
/** @type {Column} */
const READY_COLUMN = {
	title: 'Ready', class: 'long',
	cell: ({ Status: { Readiness } }) => Readiness && [Readiness.Ready ? badge('ok', 'Ready') : badge('idle', 'Not ready'), ' ', quiet(Readiness.Output ?? '')],
};
/** @type {Column} */
const NODE_COLUMN = { title: 'Node', order: t => nodeName(cluster.nodes.get(t.NodeID ?? '')), cell: t => nodeLink(t.NodeID) };

/** @param {import('../core/types.js').Usage | undefined} usage @returns {Column[]} */
function usageColumns(usage) {
	const used = new Map(usage?.Tasks?.map(t => [t.ID, t]));
	/** @param {string} title @param {'CPU' | 'Memory'} name @param {(n: number) => string} format @returns {Column} */
	const column = (title, name, format) => ({
		title, class: 'number', order: t => used.get(t.ID)?.[name] ?? -1, cell: t => used.has(t.ID) && format(used.get(t.ID)?.[name] ?? 0),
	});
	return [column('CPU', 'CPU', percent), column('Memory', 'Memory', memory)];
}

/** @typedef {{ID: string, Ejected?: {Port: number, Reason: string}[], Weight?: number}} TaskTraffic */

/**
 * Only tasks that get less or more than their share of new connections have a cell.
 * @param {TaskTraffic[]} all @returns {Column[]}
 */
function shareColumns(all) {
	const odd = new Map(all.filter(t => t.Ejected || t.Weight).map(t => [t.ID, t]));
	/** @param {TaskTraffic} t */
	const cell = ({ Ejected, Weight }) => Ejected
		? Ejected.map(({ Port, Reason }) => h('span', { title: `It ${Reason}` }, badge('warning', `Ejected at port ${Port}`))) : `${Weight}% of a share`;
	return odd.size ? [{ title: 'New connections', cell: t => !isPast(t) && odd.has(t.ID) && cell(odd.get(t.ID) ?? t) }] : [];
}

/** @param {'service' | 'node'} kind @param {string} id @param {AbortSignal} signal */
export function taskList(kind, id, signal) {
	/** @type {import('../core/watch.js').Answer<FullTask[]>} */
	const tasks = watch(`/tasks?filters=${encodeURIComponent(JSON.stringify({ [kind]: [id] }))}`, signal, { on: ['task'] });
	const usage = kind === 'service' ? watch(`/_mesh/usage?service=${id}`, signal, { every: 3000 }) : undefined;
	const traffic = usage && watch(`/_mesh/services/${id}`, signal, { on: ['task'] });
	/** @returns {Column[]} */
	const columns = () => [
		{ title: 'Task', order: taskName, cell: t => usage ? h('b', { title: t.ID }, taskName(t))
			: link(['services', cluster.services.get(t.ServiceID)?.Spec.Name ?? t.ServiceID], taskName(t)) },
		{ title: 'State', order: t => t.Status.State, cell: t => badge(...taskState(t.Status.State, t.DesiredState, t.NodeID)) },
		...tasks.value?.some(t => t.Status.Readiness) ? [READY_COLUMN] : [],
		...shareColumns(traffic?.value?.Tasks ?? []),
		...usage ? [NODE_COLUMN] : [],
		{ title: 'Image', cell: t => mono(imageName(t.Spec.ContainerSpec?.Image)) },
		{ title: 'Since', order: t => -Date.parse(t.Status.Timestamp), cell: t => time(t.Status.Timestamp) },
		...usage ? usageColumns(usage.value) : [],
	];
	return () => {
		const all = Boolean(here().query.past), past = tasks.value?.filter(isPast).length ?? 0;
		const toggle = past > 0 && h('label.check', null,
			h('input', { type: 'checkbox', checked: all, onchange: () => setQuery({ past: all ? '' : '1' }) }), `Earlier tasks (${past})`);
		return card('Tasks', loaded(tasks, list => {
			const shown = list.filter(t => t.ServiceID && (all || !isPast(t)))
				.sort((a, b) => compare(taskName(a), taskName(b)) || Date.parse(b.CreatedAt) - Date.parse(a.CreatedAt));
			return shown.length ? table('Tasks', shown, t => t.ID, [...columns(), ...shown.some(t => t.Status.Err) ? [ERROR_COLUMN] : []]) : quiet('No task runs now.');
		}), toggle);
	};
}
