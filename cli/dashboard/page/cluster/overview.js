// SPDX-License-Identifier: GPL-2.0-or-later
// The first view: totals, what is wrong, and each node with its tasks.
import { cluster, groupBy, hueOf, nodeName, nodeRef, nodeState, serviceState, taskName, taskState } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { bytes, compare, count, memory, number, percent } from '../core/format.js';
import { address } from '../core/router.js';
import { icon } from '../parts/icons.js';
import { badge, bar, card, finder, heading, link, matcher, meter, quiet, tag, tile, time } from '../parts/widgets.js';
import { firstService } from '../services/list.js';
import { pools } from './pools.js';

/**
 * @typedef {import('../core/types.js').ClusterNode} ClusterNode
 * @typedef {import('../core/types.js').Task} Task
 */

const PROBLEMS_MAX = 4;

/** @param {ClusterNode} node */
export const roleTag = ({ ManagerStatus, Spec }) =>
	ManagerStatus?.Leader ? h('span.tag.leader', null, icon('leader'), 'Leader') : tag(Spec.Role === 'manager' ? 'Manager' : 'Worker');

/** @param {ClusterNode} node */
function meters(node) {
	const used = cluster.nodeUsage.get(node.ID);
	return h('div.meters', null,
		meter('CPU', used && used.CPU / (used.CPUs || 1), used && `${number(used.CPU)} of ${count(used.CPUs, 'CPU')}`),
		meter('Memory', used && used.Memory / (used.MemoryTotal || 1), used && `${memory(used.Memory)} of ${memory(used.MemoryTotal)}`),
		meter('Disk', used && used.Disk / (used.DiskTotal || 1), used && `${bytes(used.Disk)} of ${bytes(used.DiskTotal)}`));
}

/**
 * The keyboard skips these, since there may be thousands; a node's page has the same links.
 * @param {Task[]} tasks @param {(name: string) => boolean} wanted
 */
const chips = (tasks, wanted) => h('div.chips', null, tasks.map(task => ({ task, name: taskName(task) })).sort((a, b) => compare(a.name, b.name))
	.map(({ task, name }) => {
		const [tone, state] = taskState(task.State, task.DesiredState, task.NodeID);
		return h('a.chip', {
			key: task.ID, class: `${tone}${wanted(name) ? '' : ' faded'}`, style: { '--hue': hueOf(task.ServiceID) }, tabindex: -1, title: `${name}: ${state}`,
			href: address(['services', cluster.services.get(task.ServiceID)?.Spec.Name ?? task.ServiceID]),
		}, name);
	}));

/** @param {ClusterNode} node @param {import('../core/dom.js').Shape} tasks its chips */
function nodeCard(node, tasks) {
	const [tone, state] = nodeState(node);
	return h('section.card.node', { key: node.ID, class: tone, 'aria-label': nodeName(node) },
		h('header', null, h('h2', null, link(['nodes', nodeRef(node)], nodeName(node))), roleTag(node), badge(tone, state)),
		h('small.quiet', null, [node.Status.Addr, count(tasks.children.length, 'task')].filter(Boolean).join(' · ')),
		meters(node),
		tasks);
}

function taskTile() {
	const tones = cluster.tasks.map(t => taskState(t.State, t.DesiredState, t.NodeID)[0]);
	const [running, starting, stopping, lost] = ['ok', 'warning', 'idle', 'error'].map(tone => tones.filter(t => t === tone).length);
	return tile('Tasks', [running, h('small', null, 'running')], [
		lost > 0 && h('span.error-text', null, `${lost} on a node that is down`),
		starting > 0 && h('span', null, `${starting} starting or waiting`),
		stopping > 0 && h('span', null, `${stopping} stopping`),
	]);
}

function totals() {
	const nodes = [...cluster.nodes.values()], services = [...cluster.services.values()], used = [...cluster.nodeUsage.values()];
	const sum = (/** @type {'CPU' | 'CPUs' | 'Memory' | 'MemoryTotal'} */ name) => used.reduce((total, n) => total + n[name], 0);
	const managers = nodes.filter(n => n.ManagerStatus), reachable = managers.filter(n => n.ManagerStatus?.Reachability === 'reachable');
	const unwell = services.filter(s => ['error', 'warning'].includes(serviceState(s)[0])).length;
	const serving = services.filter(s => cluster.states.get(s.Spec.Name) === 'serving').length;
	/** @param {string} label @param {number} part @param {number} whole @param {string} text */
	const load = (label, part, whole, text) => tile(label, whole ? [percent(part / whole), h('small', null, text)] : '–', bar(label, part / (whole || 1)));
	return h('div.tiles', null,
		tile('Nodes', [nodes.filter(n => n.Status.State === 'ready').length, h('small', null, `of ${nodes.length} ready`)],
			reachable.length < managers.length ? h('span.error-text', null, `${reachable.length} of ${managers.length} managers answer`) : count(managers.length, 'manager')),
		tile('Services', services.length, unwell ? h('span.error-text', null, `${unwell} not ready`) : services.length > 0 && `${serving} serving`),
		taskTile(),
		load('CPU', sum('CPU'), sum('CPUs'), `of ${count(sum('CPUs'), 'CPU')}`),
		load('Memory', sum('Memory'), sum('MemoryTotal'), `of ${memory(sum('MemoryTotal'))}`));
}

/**
 * Returns the address of the page that has the whole finding.
 * @param {import('../core/types.js').Finding} found
 */
const pageOf = ({ Kind, Name }) => address(Name ? [`${Kind}s`, Name] : ['doctor']);

function problems() {
	const causes = [...cluster.findings.filter(f => !f.CausedBy), ...cluster.findings.filter(f => f.CausedBy)];
	const worst = [...groupBy(causes, f => `${f.Kind} ${f.Name || f.Text}`).values()].map(list => list[0]);
	return worst.length > 0 && h('section.card.problems', { 'aria-label': 'Problems' },
		worst.slice(0, PROBLEMS_MAX).map(f => h('a', { class: f.Severity, href: pageOf(f) },
			icon(f.Severity), h('b', null, f.Name || 'Cluster'), h('span', null, f.Text),
			f.Since && h('span.since', null, 'began ', time(f.Since)), h('span.more', null, 'Why'))),
		worst.length > PROBLEMS_MAX && h('a', { href: address(['services'], { sort: 'State' }) }, `${worst.length - PROBLEMS_MAX} more`));
}

/** @type {import('../core/types.js').View} */
export function clusterView(_, signal) {
	const poolCard = pools(signal);
	/** @type {Map<string, {look: string, shape: import('../core/dom.js').Shape}>} */
	const kept = new Map();

	/**
	 * The chips of a node keep their shape while they look the same, so patch() passes over them.
	 * @param {string} node @param {Task[]} tasks @param {(name: string) => boolean} wanted
	 */
	function keptChips(node, tasks, wanted) {
		const look = tasks.map(t => [t.ID, taskState(t.State, t.DesiredState, t.NodeID), taskName(t), hueOf(t.ServiceID), wanted(taskName(t))].join()).join(), old = kept.get(node);
		const now = old?.look === look ? old : { look, shape: chips(tasks, wanted) };
		kept.set(node, now);
		return now.shape;
	}

	return () => {
		const tasks = groupBy(cluster.tasks, t => t.NodeID), matches = matcher(), unplaced = tasks.get('');
		return [
			heading({ title: 'Cluster', actions: finder('Find a node or task') }),
			totals(),
			problems(),
			unplaced && card('Waiting for a node', keptChips('', unplaced, matches), quiet(count(unplaced.length, 'task'))),
			h('div.nodes', null, [...cluster.nodes.values()].flatMap(node => {
				const own = tasks.get(node.ID) ?? [], named = matches(nodeName(node), node.Status.Addr);
				return named || own.some(t => matches(taskName(t))) ? [nodeCard(node, keptChips(node.ID, own, name => named || matches(name)))] : [];
			})),
			poolCard(),
			!cluster.services.size && firstService(),
		];
	};
}
