// SPDX-License-Identifier: GPL-2.0-or-later
// The table of services.
import { mayChange } from '../core/api.js';
import { cluster, hostsOf, hueOf, isJob, serviceState, stackOf } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { imageName, memory, number, percent } from '../core/format.js';
import { address } from '../core/router.js';
import { actionButton } from '../parts/dialog.js';
import { table } from '../parts/table.js';
import { badge, command, empty, finder, heading, link, matcher, mono, row, tag } from '../parts/widgets.js';
import { create } from './actions.js';

/** @typedef {import('../core/types.js').Service} Service */

export const TONES = ['error', 'warning', 'info', 'ok', 'idle'];

/** @param {Service} service */
export const imageOf = service => imageName(service.Spec.TaskTemplate.ContainerSpec.Image);
/** @param {Service} service */
export const portsOf = service => (service.Endpoint?.Ports ?? []).map(p =>
	`${p.PublishedPort ?? '*'} → ${p.TargetPort}${p.Protocol === 'tcp' ? '' : `/${p.Protocol}`}${p.PublishMode === 'host' ? ' (host)' : ''}`);
/**
 * How clients reach it: its first name, and its ports.
 * @param {Service} service
 */
export const waysIn = service => [...hostsOf(service).slice(0, 1).map(host => hostsOf(service).length > 1 ? `${host} +${hostsOf(service).length - 1}` : host), ...portsOf(service)];
/** @param {Service[]} services */
export const serviceLinks = services => services.length > 0 && row(services.map(s => link(['services', s.Spec.Name], s.Spec.Name)));

/** @param {Service} service */
export function replicasOf(service) {
	const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = service.ServiceStatus ?? {};
	return isJob(service) ? `${RunningTasks ? `${RunningTasks} running, ` : ''}${CompletedTasks} done` : `${RunningTasks}/${DesiredTasks}`;
}

/** @param {string} title @param {'CPU' | 'Memory' | 'Connections'} name @param {(n: number) => string} format @returns {import('../parts/table.js').Column<Service>} */
function usageColumn(title, name, format) {
	const used = (/** @type {Service} */ s) => s.ServiceStatus?.RunningTasks ? cluster.serviceUsage.get(s.ID)?.[name] ?? -1 : -1;
	return { title, class: 'number', order: used, cell: s => used(s) >= 0 && format(used(s)) };
}

/** @param {Service[]} services */
export const serviceTable = services => table('Services', services, s => s.ID, [
	{ title: 'Service', order: s => s.Spec.Name, cell: s => h('span.named', null, h('i.swatch', { style: { '--hue': hueOf(s.ID) } }), link(['services', s.Spec.Name], s.Spec.Name)) },
	{ title: 'State', order: s => TONES.indexOf(serviceState(s)[0]), cell: s => badge(...serviceState(s)) },
	{ title: 'Tasks', order: s => s.ServiceStatus?.RunningTasks ?? 0, cell: s => row(replicasOf(s), s.Spec.Mode.Global && tag('global'), s.Autoscale && tag('auto')) },
	{ title: 'Image', order: imageOf, class: 'long', cell: s => mono(imageOf(s)) },
	{ title: 'Ports', cell: s => waysIn(s).length > 0 && row(waysIn(s).map(tag)) },
	usageColumn('CPU', 'CPU', percent), usageColumn('Memory', 'Memory', memory), usageColumn('Conn/s', 'Connections', number),
]);

export const firstService = () => empty('service', 'No services yet',
	'A service keeps some copies of a container running, on whichever nodes have room, behind one name and port.',
	command('meshctl service create --name web --replicas 3 -p 8080:80 nginx'),
	row(actionButton('Create a service', create, 'primary'), mayChange() && h('a.button.action', { href: address(['deploy']) }, 'Deploy a stack')));

/** @type {import('../core/types.js').View} */
export const servicesView = () => () => {
	const all = [...cluster.services.values()], matches = matcher();
	return [
		heading({ title: 'Services', actions: all.length > 0 && [finder('Filter services'), actionButton('Create a service', create, 'primary')] }),
		all.length ? serviceTable(all.filter(s => matches(s.Spec.Name, imageOf(s), ...hostsOf(s), stackOf(s), serviceState(s)[1]))) : firstService(),
	];
};
