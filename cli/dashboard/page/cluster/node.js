// SPDX-License-Identifier: GPL-2.0-or-later
// One node: its findings, its last hour, its tasks, and what can be done with it.
import { cluster, nodeName, nodeRef, nodeState } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { bytes, count, memory, number } from '../core/format.js';
import { pairFlags } from '../core/pairs.js';
import { go } from '../core/router.js';
import { watch } from '../core/watch.js';
import { charts } from '../parts/chart.js';
import { actionButton, removal } from '../parts/dialog.js';
import { finding } from '../parts/findings.js';
import { taskList } from '../parts/tasks.js';
import { badge, card, command, empty, facts, field, heading, link, loaded, mono, row, tag, time } from '../parts/widgets.js';
import { roleTag } from './overview.js';

/**
 * @typedef {import('../core/types.js').ClusterNode} ClusterNode
 * @typedef {import('../parts/dialog.js').Action} Action
 */

/** @type {import('../parts/chart.js').Graph[]} */
const GRAPHS = [
	{ title: 'CPUs in use', series: [['CPU']], format: number, least: 1 },
	{ title: 'Memory', series: [['Memory']], format: memory, least: 2 ** 20, base: 1024 },
	{ title: 'Disk', series: [['Disk']], format: bytes, least: 1e6 },
];

/** @param {ClusterNode} node */
const labelsOf = node => Object.entries(node.Spec.Labels ?? {}).map(pair => pair.join('='));

/** @param {ClusterNode} node @returns {Action} */
function editLabels(node) {
	const before = labelsOf(node), form = { labels: before.join('\n') }, flags = () => pairFlags('label', before, form.labels);
	return {
		title: `Labels of ${nodeName(node)}`, text: 'Constraints of services choose nodes by them.', verb: 'Save', done: 'Saved the labels',
		body: () => field('One NAME=VALUE a line', form, 'labels', { rows: 5 }), ready: () => flags().length > 0,
		args: () => ['node', 'update', ...flags(), nodeRef(node)],
	};
}

/** @param {ClusterNode} node */
function actions(node) {
	const name = nodeName(node), ref = nodeRef(node), { Availability, Role } = node.Spec;
	/** @param {string} verb @param {string[]} args @param {string} text @param {string} done @param {boolean} [destroys] */
	const button = (verb, args, text, done, destroys) =>
		actionButton(verb, () => ({ title: `${verb} ${name}?`, verb, text, done: `${name} ${done}`, destroys, args: () => ['node', ...args, ref] }));
	return [
		Availability !== 'active' && button('Activate', ['update', '--availability', 'active'], 'It takes new tasks again.', 'is active'),
		Availability === 'active' && button('Pause', ['update', '--availability', 'pause'], 'Its tasks stay, and it gets no new ones.', 'is paused'),
		Availability !== 'drain' && button('Drain', ['update', '--availability', 'drain'], 'Its tasks go to other nodes, with their volumes. A task whose volume cannot move stays.', 'drains', true),
		Role === 'manager' ? button('Demote', ['demote'], 'It becomes a worker. The other managers must still be a majority.', 'is a worker', true)
			: button('Promote', ['promote'], 'It becomes a manager, with a copy of the cluster\'s state and secrets.', 'is a manager'),
		actionButton('Labels', () => editLabels(node)),
		node.Status.State === 'down' && !node.Description?.ShutDown && actionButton('Remove', () => removal('node', ref, 'It has to join again to come back.', () => go([])), 'risky'),
	];
}

/** @type {import('../core/types.js').View} */
export function nodeView([name], signal) {
	const id = ([...cluster.nodes.values()].find(n => nodeName(n) === name) ?? cluster.nodes.get(name))?.ID;
	const missing = () => empty('cluster', `There is no node ${name}`, 'It may have left the cluster.', command(['node', 'ls']));
	if (!id) return missing;
	const hour = watch(`/_mesh/usage/nodes/${id}`, signal, { every: 10000 }), details = watch(`/_mesh/nodes/${id}`, signal, { on: ['node'] });
	/** @type {import('../core/watch.js').Answer<import('../core/types.js').Why>} */
	const why = watch(`/_mesh/why?kind=node&name=${id}`, signal, { on: ['node'], every: 60000 });
	const tasks = taskList('node', id, signal);
	return () => {
		const node = cluster.nodes.get(id), used = cluster.nodeUsage.get(id), found = why.value?.Findings ?? [];
		if (!node) return missing();
		const { Platform, Engine } = node.Description;
		return [
			heading({ title: nodeName(node), above: link([], 'Cluster'), beside: [badge(...nodeState(node)), roleTag(node)], actions: actions(node) }),
			found.length > 0 && card('Why', h('div.flow', null, found.map(f => finding(f, f.Kind !== 'node' && f.Name)))),
			loaded(hour, value => charts(value, GRAPHS)),
			tasks(),
			card('Details', facts([
				['Address', node.Status.Addr && mono(node.Status.Addr)],
				['Machine', [Platform && `${Platform.OS}/${Platform.Architecture}`, used && `${count(used.CPUs, 'CPU')}, ${memory(used.MemoryTotal)}, disk of ${bytes(used.DiskTotal)}`]
					.filter(Boolean).join(', ')],
				['Version', Engine?.EngineVersion], ['Data plane', details.value?.DataPlane],
				['Labels', labelsOf(node).length > 0 && row(labelsOf(node).map(tag))], ['Joined', time(node.CreatedAt)], ['ID', mono(node.ID)],
			])),
		];
	};
}
