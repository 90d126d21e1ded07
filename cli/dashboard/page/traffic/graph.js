// SPDX-License-Identifier: GPL-2.0-or-later
// Who calls whom: the boxes and lines of the map, from published ports, calls, requests, splits, counters and dropped packets.
import { cluster, groupBy, hostsOf, serviceNamed } from '../core/cluster.js';
import { bytes, count, number } from '../core/format.js';
import { addUp } from '../door/requests.js';
import { sharesOf } from '../services/split.js';
import { isPeer } from './calls.js';
import { isInside } from './inside.js';
import { noRate } from './rates.js';

/**
 * @typedef {import('../core/types.js').Service} Service
 * @typedef {import('./calls.js').Call} Call
 * @typedef {{from: string, to: string, reason: string, text: string, rule: string, total: number, times: number[], last: number, since: number,
 *   host?: string}} Drop
 *   times: of its latest packets; since: when the page began to watch; host: the name that the caller had asked for, with the port
 * @typedef {{id: string, kind: 'clients' | 'port' | 'service' | 'container' | 'peer' | 'outside', title: string, service?: Service, trace?: {to: string}}} Box
 * @typedef {{id: string, from: string, to: string, label: string, detail: string, rate: number, busy: boolean, kind: 'call' | 'split' | 'drop',
 *   notes?: string[], trace: {from?: string, to?: string}}} Line notes: further rows of its label
 */

/** No service has a name with a space. */
export const CLIENTS = 'the clients', OUTSIDE = 'the outside';
/** Nodes report the gateway of the VPN as a service with this name. */
const GATEWAY = '(vpn)';
const HOSTS_SHOWN = 2, HOST_CHARS = 24;
const CONTAINERS = 'the containers', TITLES = new Map([[CLIENTS, 'Clients'], [OUTSIDE, 'Outside'], [CONTAINERS, 'Containers']]);

/**
 * A line has its new connections as its label, or else the bytes on those that stay open.
 * @param {number} connections @param {number} volume
 */
const flow = (connections, volume) =>
	({ rate: connections, busy: connections + volume > 0, label: connections ? `${number(connections)}/s` : volume ? `${bytes(volume)}/s` : '' });

/** @param {import('../door/requests.js').Requests} requests @returns {Partial<Line>} */
function answered({ all, failed, mean, p99 }) {
	const notes = [failed ? `${number(failed)} failed/s` : '', mean === undefined ? '' : `${number(mean)} ms`].filter(Boolean);
	return { rate: all, busy: true, kind: failed ? 'drop' : 'call', label: `${number(all)} req/s`, notes, detail: p99 && p99 < Infinity ? `99% within ${p99} ms` : '' };
}

/**
 * The first few names that were refused, as rows of a line's label.
 * @param {{host?: string}[]} refused
 */
function hostNotes(refused) {
	const hosts = [...new Set(refused.flatMap(r => r.host ?? []))].sort();
	const shown = hosts.slice(0, HOSTS_SHOWN).map(host => host.length > HOST_CHARS ? `…${host.slice(1 - HOST_CHARS)}` : host);
	return hosts.length > HOSTS_SHOWN ? [...shown, `and ${hosts.length - HOSTS_SHOWN} more`] : shown;
}

/**
 * The proxy counts the clients that it refuses for the name, and for no service. Of those that share a name, only one with a rule can be meant.
 * @param {Service} service @param {import('../door/requests.js').Part[]} requests
 */
function refusedAtNames(service, requests) {
	const hosts = hostsOf(service).map(host => host.toLowerCase());
	if (!Object.keys(service.Spec.Labels ?? {}).some(label => /^mesh\.(allow\.from$|.*\.sources)/.test(label))) return 0;
	return requests.filter(p => !p.service && hosts.includes(p.name)).flatMap(p => p.codes).reduce((n, [code, rate]) => code === '403' ? n + rate : n, 0);
}

/**
 * What comes to a service through its ports and its host names.
 * @param {Service} service @param {import('./rates.js').Rates} rates @returns {Partial<Line>}
 */
function fromClients(service, rates) {
	const rate = rates.published.get(service.Spec.Name) ?? noRate(), refused = refusedAtNames(service, rates.requests);
	const { all, failed } = addUp(rates.requests.filter(p => p.service === service.ID));
	const ports = service.Endpoint?.Ports?.length ? flow(rate.connections, all ? 0 : rate.bytes) : flow(0, all ? 0 : rate.bytes);
	const [label = '', ...notes] = [ports.label, all && `${number(all)} req/s`, failed && `${number(failed)} failed/s`, refused && `${number(refused)} refused/s`].flatMap(row => row || []);
	return { rate: ports.rate + all, busy: ports.busy || all > 0, kind: failed || refused ? 'drop' : 'call', label, notes: notes.length ? notes : undefined };
}

/** @param {string} id @returns {Box['kind']} */
function kindOf(id) {
	if (id === CLIENTS) return 'clients';
	if (id === OUTSIDE) return 'outside';
	if (isPeer(id)) return 'peer';
	return serviceNamed(id) ? 'service' : 'container';
}

/** @param {Call[]} calls @param {import('./rates.js').Rates} rates @param {Drop[]} drops the recent ones */
export function graphOf(calls, rates, drops) {
	/** @type {Map<string, Box>} */
	const boxes = new Map();
	/** @type {Map<string, Line>} */
	const lines = new Map();

	/** @param {string} id */
	function box(id) {
		const service = serviceNamed(id), kind = kindOf(id), far = TITLES.get(id);
		if (!boxes.has(id)) boxes.set(id, { id, kind, service, title: far ?? id, trace: far ? undefined : { to: id } });
		return id;
	}

	/**
	 * A later line between the same boxes replaces an earlier one.
	 * @param {string} from @param {string} to @param {Partial<Line>} rest
	 */
	function line(from, to, rest) {
		const id = `${from} > ${to}`;
		if (from !== to) lines.set(id, { id, from: box(from), to: box(to), label: '', detail: '', rate: 0, busy: false, kind: 'call', trace: {}, ...rest });
	}

	for (const service of cluster.services.values()) {
		const name = service.Spec.Name, ports = (service.Endpoint?.Ports ?? []).flatMap(p => p.PublishedPort ? [`${p.PublishedPort}${p.Protocol === 'tcp' ? '' : `/${p.Protocol}`}`] : []);
		const passing = fromClients(service, rates), hosts = hostsOf(service), id = `ports of ${name}`, trace = { to: name };
		if (hosts.length) ports.unshift(service.Spec.Labels?.['mesh.http.tls'] === 'off' ? 'HTTP' : 'HTTPS');
		if (ports.length) {
			const detail = [...ports, ...hosts].join(', ');
			boxes.set(id, { id, kind: 'port', title: ports.length > 1 ? `${ports[0]} +${ports.length - 1}` : ports[0], trace });
			line(CLIENTS, id, { rate: passing.rate, busy: passing.busy, trace, detail });
			line(id, name, { ...passing, trace, detail });
		}
		for (const [other, share] of sharesOf(service).slice(1))
			if (serviceNamed(other)) line(name, other, { kind: 'split', label: `split ${share}%`, trace: { to: other } });
	}

	for (const [to, toIt] of groupBy(calls.filter(c => c.From !== 'outside'), c => c.To)) {
		// The counters know a service's bytes, but not with whom it has exchanged them.
		const callers = groupBy(toIt, c => c.From), volume = callers.size > 1 || calls.some(c => c.From === to) ? 0 : rates.inner.get(to)?.bytes ?? 0;
		for (const [from, own] of callers) {
			const ports = [...new Set(own.map(c => c.Port))].sort((a, b) => a - b), failed = own.find(c => c.failure);
			const passing = flow(own.reduce((n, c) => n + (c.rate ?? 0), 0), failed ? 0 : volume);
			line(from, to === 'outside' ? OUTSIDE : to, {
				...passing, kind: failed ? 'drop' : 'call', trace: to === 'outside' ? { from } : { from, to },
				label: [passing.label, failed?.failure].filter(Boolean).join(', ') || (ports.length > 1 ? count(ports.length, 'port') : `:${ports[0]}`),
				detail: `port ${failed?.Port ?? ports.join(', ')}`, notes: hostNotes(own),
			});
		}
	}

	for (const parts of groupBy(rates.callers, p => `${p.name} ${p.service}`).values()) {
		const from = parts[0].name, to = cluster.services.get(parts[0].service)?.Spec.Name, requests = addUp(parts);
		if (to && requests.all) line(from || CONTAINERS, to, { ...answered(requests), trace: { from: from || undefined, to } });
	}

	for (const drop of drops) {
		const from = serviceNamed(drop.from) || isPeer(drop.from) ? drop.from : CLIENTS, known = serviceNamed(drop.to) || isPeer(drop.to), to = known ? drop.to : OUTSIDE;
		if (from === CLIENTS && !known || isInside(drop.from) || isInside(drop.to)) continue;
		const target = from === CLIENTS && boxes.has(`ports of ${to}`) ? `ports of ${to}` : to, passing = lines.get(`${from} > ${target}`);
		line(from, target, {
			kind: 'drop', label: passing?.busy && passing.label ? `${passing.label.split(', ')[0]}, drops` : 'dropped', detail: drop.rule || drop.text,
			trace: { from: from === CLIENTS ? undefined : from, to: known ? to : undefined },
			notes: known ? [] : hostNotes([...calls.filter(c => c.From === from), ...drops.filter(d => d.from === from)]),
		});
	}

	const tunnel = rates.published.get(GATEWAY);
	if (tunnel) {
		const trace = { to: GATEWAY }, callers = new Set([...lines.values()].map(l => l.from).filter(isPeer));
		boxes.set(GATEWAY, { id: GATEWAY, kind: 'port', title: 'VPN', trace });
		line(CLIENTS, GATEWAY, { ...flow(0, tunnel.bytes), label: '', trace });
		for (const peer of callers) line(GATEWAY, peer, { trace: { from: peer } });
	}
	return { boxes: [...boxes.values()], lines: [...lines.values()] };
}
