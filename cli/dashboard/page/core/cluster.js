// SPDX-License-Identifier: GPL-2.0-or-later
// What all views know of the cluster, and what follows from it.
import { compare } from './format.js';
import { followEvents, watch } from './watch.js';

/**
 * @typedef {import('./types.js').ClusterNode} ClusterNode
 * @typedef {import('./types.js').Service} Service
 * @typedef {import('./types.js').Task} Task
 * @typedef {import('./types.js').Tone} Tone
 */

export const STACK_LABEL = 'com.docker.stack.namespace';
/** Red is left out, since it means a failure. */
export const HUES = [262, 165, 305, 215, 125, 340, 190, 283, 145, 238, 100, 322];

export const cluster = {
	/** @type {Map<string, ClusterNode>} by id, in the order of their names */
	nodes: new Map(),
	/** @type {Map<string, Service>} the same */
	services: new Map(),
	/** @type {Task[]} those that have not ended */
	tasks: [],
	/** @type {import('./types.js').Network[]} */
	networks: [],
	/** @type {Map<string, import('./types.js').NodeUsage>} */
	nodeUsage: new Map(),
	/** @type {Map<string, import('./types.js').ServiceUsage>} */
	serviceUsage: new Map(),
	/** @type {import('./types.js').Finding[]} */
	findings: [],
	/** @type {Map<string, import('./types.js').State>} What `why` answers for each service, by its name. */
	states: new Map(),
};

/** @param {import('./types.js').Why} why */
function takeWhy({ Findings, Services = [] }) {
	cluster.findings = Findings;
	cluster.states = new Map(Services.map(s => [s.Name, s.State]));
}

/** @type {import('./watch.js').Answer<unknown>[]} What no view can do without. */
let essential = [];
/** @type {import('./watch.js').Answer<unknown> | undefined} It is asked for at intervals, so it fails first. */
let pulse;
/** @type {Map<string, number>} */
let hues = new Map();

/** @template {{ID: string}} T @param {T[]} list */
export const byId = list => new Map(list.map(item => [item.ID, item]));

/** @param {AbortSignal} signal */
export function followCluster(signal) {
	/** @param {ClusterNode[]} list */
	const gotNodes = list => { cluster.nodes = byId(list.sort((a, b) => compare(nodeName(a), nodeName(b)))); };
	/** @param {Service[]} list */
	const gotServices = list => {
		hues = new Map(list.sort((a, b) => Date.parse(a.CreatedAt) - Date.parse(b.CreatedAt)).map((s, i) => [s.ID, HUES[i % HUES.length]]));
		cluster.services = byId(list.sort((a, b) => compare(a.Spec.Name, b.Spec.Name)));
	};
	/** @param {import('./types.js').Usage} usage */
	const gotUsage = usage => {
		cluster.nodeUsage = byId(usage.Nodes.filter(n => !n.Error && n.CPU !== null));
		cluster.serviceUsage = byId(usage.Services);
	};
	essential = [
		watch('/nodes', signal, { on: ['node'], every: 5000, got: gotNodes }),
		watch('/services?status=true', signal, { on: ['service', 'task'], got: gotServices }),
		watch('/_mesh/tasks', signal, { on: ['task'], got: list => { cluster.tasks = list; } }),
		watch('/networks', signal, { on: ['network'], got: list => { cluster.networks = list; } }),
	];
	pulse = essential[0];
	watch('/_mesh/usage', signal, { every: 2500, got: gotUsage });
	watch('/_mesh/why', signal, { on: ['service problem', 'service well', 'service remove', 'node'], every: 20000, got: takeWhy });
	followEvents(signal);
}

export const isLoaded = () => essential.length > 0 && essential.every(answer => answer.value);
/** The request whose failure or delay says that what is shown is old. */
export const trouble = () => pulse?.error || pulse?.late ? pulse : essential.find(answer => answer.error);

/** @param {ClusterNode | undefined} node */
export const nodeName = node => node?.Description.Hostname || node?.ID.slice(0, 12) || '';
/**
 * Two nodes may have one name; then their addresses have their ids.
 * @param {ClusterNode} node
 */
export const nodeRef = node => [...cluster.nodes.values()].some(n => n !== node && nodeName(n) === nodeName(node)) ? node.ID : nodeName(node);
/** @param {string} name */
export const serviceNamed = name => [...cluster.services.values()].find(s => s.Spec.Name === name) ?? cluster.services.get(name);
/** @param {string} id */
export const hueOf = id => String(hues.get(id) ?? HUES[0]);
/** @param {Service} service */
export const stackOf = service => service.Spec.Labels?.[STACK_LABEL];
/**
 * The service that a name in a service's labels means: that of its stack comes first.
 * @param {Service} owner @param {string} name
 */
export const serviceMeant = (owner, name) => (stackOf(owner) ? serviceNamed(`${stackOf(owner)}_${name}`) : undefined) ?? serviceNamed(name);
/**
 * The names that it has at the front door.
 * @param {Service} service
 */
export const hostsOf = service => (service.Spec.Labels?.['mesh.http.host'] ?? '').split(',').map(host => host.trim()).filter(Boolean);
/** @param {Service} service */
export const isJob = ({ Spec: { Mode } }) => Boolean(Mode.ReplicatedJob || Mode.GlobalJob);
/** @param {Service} service */
export const networksOf = service =>
	cluster.networks.filter(n => service.Spec.TaskTemplate.Networks?.some(({ Target }) => Target === n.Id || Target === n.Name));

/** @param {{ID: string, ServiceID: string, NodeID?: string, Slot?: number}} task */
export function taskName(task) {
	const service = cluster.services.get(task.ServiceID)?.Spec.Name ?? task.ServiceID.slice(0, 12);
	return `${service}.${task.Slot || nodeName(cluster.nodes.get(task.NodeID ?? '')) || task.ID.slice(0, 6)}`;
}

/** @template T @param {Iterable<T>} items @param {(item: T) => string | undefined} keyOf items without a key are left out */
export function groupBy(items, keyOf) {
	/** @type {Map<string, T[]>} */
	const groups = new Map();
	for (const item of items) {
		const key = keyOf(item);
		if (key !== undefined && !groups.get(key)?.push(item)) groups.set(key, [item]);
	}
	return groups;
}

export const stacks = () => groupBy(cluster.services.values(), stackOf);

/** @param {ClusterNode} node @returns {[Tone, string]} */
export function nodeState({ Status, Spec, ManagerStatus, Description }) {
	if (Description?.ShutDown) return ['warning', Status.State === 'ready' ? 'Shutting down' : 'Shut down'];
	if (Status.State !== 'ready') return ['error', Status.State === 'down' ? 'Down' : Status.State === 'disconnected' ? 'Disconnected' : 'Unknown'];
	if (ManagerStatus?.Reachability === 'unreachable') return ['error', 'Unreachable'];
	return Spec.Availability === 'drain' ? ['warning', 'Drain'] : Spec.Availability === 'pause' ? ['warning', 'Paused'] : ['ok', 'Ready'];
}

/** @param {Service} service @returns {[Tone, string]} */
export function serviceState(service) {
	const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = service.ServiceStatus ?? {}, update = service.UpdateStatus?.State;
	const worst = cluster.findings.find(f => f.Kind === 'service' && f.Name === service.Spec.Name)?.Severity;
	const state = cluster.states.get(service.Spec.Name);
	if (state === 'failing') return ['error', 'Failing'];
	if (update === 'paused' || update === 'rollback_paused') return ['error', 'Update paused'];
	if (update === 'updating' || update === 'rollback_started') return ['info', update === 'updating' ? 'Updating' : 'Rolling back'];
	if (worst === 'error') return ['error', 'Error'];
	if (worst === 'warning') return ['warning', 'Warning'];
	if (isJob(service) && RunningTasks) return ['info', 'Running'];
	if (isJob(service)) return ['idle', service.JobStatus?.NextExecution ? 'Scheduled' : CompletedTasks ? 'Completed' : 'Waiting'];
	if (!DesiredTasks && !RunningTasks) return ['idle', service.Autoscale?.Min === 0 ? 'Asleep' : 'No tasks'];
	if (RunningTasks < DesiredTasks) return ['warning', 'Starting'];
	return state === 'serving' ? ['ok', 'Serving'] : ['idle', 'Unknown'];
}

/**
 * The state of a task there is only the last that the node has reported.
 * @param {string | undefined} id
 */
export const isNodeDown = id => cluster.nodes.get(id ?? '')?.Status.State === 'down';

/** @param {string} state @param {string} desired @param {string | undefined} node its id @returns {[Tone, string]} */
export function taskState(state, desired, node) {
	const title = state === 'ready' ? 'About to start' : state.charAt(0).toUpperCase() + state.slice(1);
	if (['failed', 'rejected', 'orphaned'].includes(state)) return ['error', title];
	if (['complete', 'shutdown', 'remove'].includes(state)) return ['idle', title];
	if (isNodeDown(node)) return ['error', 'Node down'];
	if (desired === 'shutdown' || desired === 'remove') return ['idle', 'Stopping'];
	return [state === 'running' ? 'ok' : 'warning', title];
}
