// SPDX-License-Identifier: GPL-2.0-or-later
// Packets as `meshctl trace` shows them: those of a chosen line or box, and all that are dropped.
import { followLines } from '../core/api.js';
import { cluster, serviceNamed } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { clock } from '../core/format.js';
import { address, here } from '../core/router.js';
import { card, command, link, notice, row } from '../parts/widgets.js';
import { isPeer } from './calls.js';

/**
 * @typedef {import('../core/types.js').Packet} Packet
 * @typedef {import('../core/types.js').TraceLine} TraceLine
 */

const PACKETS_KEPT = 200, DROPS_KEPT = 200, PAINT_MS = 300, RATE_MS = 10000, TIMES_KEPT = 5000;
/** Every task causes these, and they harm nobody. */
export const HARMLESS = ['ipv6_nd', 'multicast'];

/** Packets may come by thousands a second, so the page is rendered at a slower pace. */
function slowRedraw() {
	let timer = 0;
	return () => {
		timer = timer || setTimeout(() => {
			timer = 0;
			redraw();
		}, PAINT_MS);
	};
}

/** @param {Packet} p */
function fate(p) {
	const peer = p.Peer ?? 'another node', target = p.Target ?? p.ToName ?? '';
	switch (p.Verdict) {
	case 'drop': return `dropped: ${p.Rule ?? p.ReasonText ?? p.Reason}`;
	case 'task': return `into task ${target}`;
	case 'tunnel': return `through the tunnel to ${peer}${p.Target ? `, for ${p.Target}` : ''}`;
	case 'connect': return `socket connected to ${target}`;
	case 'refuse': return 'refused: no task serves';
	case 'held': return 'waits until the service wakes';
	case 'out': return 'out to the client';
	case 'host': return 'to a client on this node';
	case 'pass': return 'to the node\'s own network stack';
	case 'answer': return 'answered by the node';
	case 'lost': return `${p.Lost} events lost`;
	default: return p.Verdict;
	}
}

/** @param {string | undefined} name @param {string | undefined} end an address with a port */
const side = (name, end = '') => name ? name + (/:\d+$/.exec(end)?.[0] ?? '') : end;

/** @param {number} key @param {string | undefined} node @param {Packet} p */
const packetLine = (key, node, p) => h('div.line.packet', { key, class: p.Verdict === 'drop' || p.Verdict === 'refuse' ? 'dropped' : '' },
	h('time', null, p.Time && clock(p.Time) + (/\.\d{3}/.exec(p.Time)?.[0] ?? '')), h('span.source', null, node),
	h('span', { title: `${p.From} > ${p.To}` }, p.From && `${side(p.FromName, p.From)} → ${side(p.ToName ?? p.ToHost, p.To)}`),
	h('span.flags', null, [p.Protocol, p.Flags].filter(Boolean).join(' ')), h('span.fate', null, fate(p)));

/** @param {{from?: string, to?: string}} ends @param {AbortSignal} signal */
export function packetPanel(ends, signal) {
	const pairs = /** @type {string[][]} */ (Object.entries(ends).filter(([, name]) => name)), later = slowRedraw();
	/** @type {[number, string | undefined, Packet][]} */
	const packets = [];
	/** @type {Map<string, string>} by node */
	const errors = new Map();
	let serial = 0, paused = false, watching = false;
	followLines(() => `/_mesh/trace?${new URLSearchParams(pairs)}`, signal, {
		open: () => errors.clear(),
		close(error) {
			watching = false;
			if (error) errors.set('', error);
		},
		/** @param {TraceLine} line */
		line({ Hostname, Watching, Error: error, Event: packet }) {
			watching = watching || Boolean(Watching);
			if (error) errors.set(Hostname ?? '', `${Hostname}: ${error}`);
			if (packet && !paused && packets.push([serial++, Hostname, packet]) > PACKETS_KEPT) packets.shift();
			later();
		},
	});
	const title = ends.from && ends.to ? `Packets between ${ends.from} and ${ends.to}` : `Packets of ${ends.from ?? ends.to}`;
	return () => card(title, h('div.flow', null,
		[...errors.values()].slice(0, 3).map(text => notice('warning', text)),
		h('div.console.short', { tabindex: 0, role: 'log', 'aria-live': 'off', 'aria-label': 'Packets' },
			h('div', null, packets.length ? packets.map(entry => packetLine(...entry)) : h('p', null, watching ? 'Watching. No packet has passed yet.' : 'Asking the nodes to watch…'))),
		command(['trace', ...pairs.flatMap(([flag, name]) => [`--${flag}`, name])])),
	row(pairs.map(([, name]) => serviceNamed(name) && link(['services', name], name)),
		h('button.small', { onclick: () => { paused = !paused; } }, paused ? 'Follow' : 'Pause'),
		h('a.button.small', { href: address(['traffic'], { find: here().query.find }) }, 'Close')));
}

/**
 * The service of a task's or service's name.
 * @param {string | undefined} name
 */
const serviceOf = name => name && (serviceNamed(name) ?? serviceNamed(name.replace(/\.[^.]+$/, '')))?.Spec.Name;

/** @param {Packet} p */
function calledBy(p) {
	if (p.ToName && isPeer(p.ToName)) return p.ToName;
	const port = Number(/:(\d+)$/.exec(p.To ?? '')?.[1]), atNode = p.Hook === 'uplink' || p.Hook === 'host';
	const published = atNode && [...cluster.services.values()].find(s => s.Endpoint?.Ports?.some(({ PublishedPort }) => PublishedPort === port));
	return serviceOf(p.ToName) ?? serviceOf(p.Target) ?? (published ? published.Spec.Name : p.To ?? '');
}

/**
 * Counts dropped packets by caller, callee and reason.
 * @param {AbortSignal} signal
 */
export function followDrops(signal) {
	/** @type {Map<string, import('./graph.js').Drop>} the latest last */
	const drops = new Map(), later = slowRedraw(), since = Date.now();
	followLines(() => '/_mesh/trace?drops=1', signal, {
		/** @param {TraceLine} line */
		line({ Event: p }) {
			if (p?.Verdict !== 'drop' || !p.Reason || HARMLESS.includes(p.Reason)) return;
			const from = serviceOf(p.FromName) ?? p.FromName ?? p.From?.replace(/:\d+$/, '') ?? '', to = calledBy(p), key = `${from} ${to} ${p.Reason}`;
			const host = p.ToHost && side(p.ToHost, p.To);
			const drop = drops.get(key) ?? { from, to, reason: p.Reason, text: p.ReasonText ?? '', rule: '', total: 0, times: [], last: 0, since };
			Object.assign(drop, { rule: p.Rule ?? '', host: host ?? drop.host, total: drop.total + 1, last: Date.now() });
			if (drop.times.push(drop.last) > 2 * TIMES_KEPT) drop.times.splice(0, TIMES_KEPT);
			drops.delete(key);
			drops.set(key, drop);
			if (drops.size > DROPS_KEPT) drops.delete(drops.keys().next().value);
			later();
		},
	});
	return drops;
}

/** @param {import('./graph.js').Drop} drop */
export function dropRate({ times, since }) {
	const now = Date.now(), recent = times.filter(at => at > now - RATE_MS);
	return recent.length * 1000 / (recent.length < TIMES_KEPT ? Math.min(RATE_MS, Math.max(now - since, 1000)) : Math.max(now - recent[0], 1));
}
