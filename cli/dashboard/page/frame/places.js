// SPDX-License-Identifier: GPL-2.0-or-later
// What the search can find.
import { get } from '../core/api.js';
import { cluster, hostsOf, nodeName, nodeRef, stacks, taskName } from '../core/cluster.js';
import { SECTIONS } from './sections.js';

/**
 * @typedef {import('../parts/icons.js').IconName} IconName
 * @typedef {{title: string, kind: string, path: string[], query?: import('../core/router.js').Query, picture: IconName}} Place
 */

/** @param {string} title @param {string} kind @param {string[]} path @param {IconName} picture @returns {Place} */
const place = (title, kind, path, picture) => ({ title, kind, path, picture });
/** @param {string} address with or without the length of its prefix @param {string} owner @param {string[]} path */
const addressPlace = (address, owner, path) => place(address.split('/')[0], `address of ${owner}`, path, 'network');

/** @param {import('../core/types.js').Service} service */
function placesOfService(service) {
	const { Name } = service.Spec, path = ['services', Name];
	return [
		place(Name, 'service', path, 'service'),
		...hostsOf(service).map(host => place(host, `host name of ${Name}`, path, 'outside')),
		...(service.Endpoint?.VirtualIPs ?? []).flatMap(({ Addr }) => Addr ? [addressPlace(Addr, Name, path)] : []),
	];
}

/** @param {import('../core/types.js').ClusterNode} node */
function placesOfNode(node) {
	const path = ['nodes', nodeRef(node)];
	return [place(nodeName(node), 'node', path, 'cluster'), ...node.Status.Addr ? [addressPlace(node.Status.Addr, nodeName(node), path)] : []];
}

/** @returns {Place[]} */
export const knownPlaces = () => [
	...SECTIONS.map(({ title, path, picture }) => place(title, '', [path], picture)),
	...[...cluster.services.values()].flatMap(placesOfService),
	...[...stacks().keys()].map(name => place(name, 'stack', ['stacks', name], 'stack')),
	...[...cluster.nodes.values()].flatMap(placesOfNode),
	...cluster.tasks.flatMap(task => (task.Addresses ?? []).map(address =>
		addressPlace(address, taskName(task), ['services', cluster.services.get(task.ServiceID)?.Spec.Name ?? task.ServiceID]))),
];

/** @returns {Promise<Place[]>[]} those for which the daemon has to be asked */
export const askedPlaces = () => [
	get('/_mesh/volumes').then((/** @type {{Volumes: {Name: string, Path?: string}[]}} */ { Volumes }) =>
		Volumes.map(({ Name, Path }) => ({ ...place(Path ?? Name, 'volume', ['volumes'], 'volume'), query: { find: Path ?? Name } }))),
	get('/_mesh/addresses').then((/** @type {{Address: string}[]} */ all) => all.map(({ Address }) => addressPlace(Address, 'the cluster', ['door']))),
];
