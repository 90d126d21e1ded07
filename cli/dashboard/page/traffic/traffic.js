// SPDX-License-Identifier: GPL-2.0-or-later
// The traffic: the map, the packets of what was chosen on it, and what is dropped.
import { cluster, serviceNamed } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { bytes, compare, number } from '../core/format.js';
import { address, here } from '../core/router.js';
import { watch } from '../core/watch.js';
import { table } from '../parts/table.js';
import { card, command, empty, finder, heading, link, loading, matcher, mono, notice, quiet, row, tile, time } from '../parts/widgets.js';
import { CALL_MS, callsBetween, FAILURE_MS } from './calls.js';
import { graphOf } from './graph.js';
import { map } from './map.js';
import { dropRate, followDrops, HARMLESS, packetPanel } from './packets.js';
import { noRates, ratesBetween } from './rates.js';

/**
 * @typedef {import('./graph.js').Drop} Drop
 * @typedef {import('./rates.js').Rates} Rates
 */

/** @param {Rates} rates */
const countedDrops = rates => [...rates.drops].filter(([reason]) => !HARMLESS.includes(reason));

/** @param {Rates | undefined} rates */
function totals(rates) {
	const outer = [...rates?.published.values() ?? []], inner = [...rates?.inner.values() ?? []];
	const sum = (/** @type {import('./rates.js').Rate[]} */ list, /** @type {keyof import('./rates.js').Rate} */ name) => list.reduce((n, r) => n + r[name], 0);
	/** @param {number} n @param {string} unit @param {boolean} [bad] */
	const figure = (n, unit, bad) => rates ? [h('span', { class: bad && n > 0 && 'error-text' }, number(n)), h('small', null, unit)] : '–';
	return h('div.tiles', null,
		tile('From clients', figure(sum(outer, 'connections'), 'conn/s'), rates && `${bytes(sum(outer, 'bytes'))}/s`),
		tile('Between services', figure(sum(inner, 'connections'), 'conn/s')),
		tile('Failed', figure(sum([...outer, ...inner], 'failed'), 'conn/s', true)),
		tile('Resets', figure(sum([...outer, ...inner], 'resets'), 'per second', true)),
		tile('Dropped', figure(countedDrops(rates ?? noRates()).reduce((n, [, { rate }]) => n + rate, 0), 'packets/s', true)));
}

/**
 * Nodes with the nft driver count drops but show no packets, so a reason may be known without its ends.
 * @param {Drop[]} drops @param {Rates} rates
 */
function dropTable(drops, rates) {
	const rows = [
		...drops.map(d => ({ ...d, rate: dropRate(d) })).sort((a, b) => compare(`${a.from} ${a.to}`, `${b.from} ${b.to}`)),
		...countedDrops(rates).filter(([reason]) => !drops.some(d => d.reason === reason))
			.map(([reason, { text, rate }]) => ({ from: '', to: '', host: '', reason, text, rule: '', total: 0, last: Date.now(), rate })),
	];
	const end = (/** @type {string} */ name) => serviceNamed(name) ? link(['services', name], name) : mono(name);
	return card('Dropped packets', rows.length ? table('Dropped packets', rows, d => `${d.from} ${d.to} ${d.reason}`, [
		{ title: 'From', order: d => d.from, cell: d => end(d.from) },
		{ title: 'To', order: d => d.to, cell: d => d.host ? [h('div', null, mono(d.host)), quiet(d.to)] : end(d.to) },
		{ title: 'Reason', order: d => d.reason, class: 'long', cell: d => [h('div', null, d.rule ? mono(d.rule) : h('b', null, d.reason)), quiet(d.text)] },
		{ title: 'Per second', class: 'number', order: d => d.rate, cell: d => number(d.rate) },
		{ title: 'Seen', class: 'number', order: d => d.total, cell: d => d.total || '' },
		{ title: 'Last', order: d => -d.last, cell: d => time(d.last) },
	]) : quiet('None since you opened this page.'), mono(quiet('meshctl drops -f')));
}

/** @param {import('./graph.js').Call[]} calls @param {Rates} rates @param {Drop[]} drops */
function mapCard(calls, rates, drops) {
	const matches = matcher(), graph = graphOf(calls, rates, drops.filter(d => d.last > Date.now() - FAILURE_MS));
	const lines = graph.lines.filter(l => matches(l.from, l.to)), boxes = graph.boxes.filter(b => lines.some(l => l.from === b.id || l.to === b.id));
	const silent = [...cluster.services.values()].map(s => s.Spec.Name).filter(name => matches(name) && !boxes.some(b => b.id === name));
	return h('section.card', { 'aria-label': 'Map' },
		lines.length ? map(boxes, lines, rates) : empty('traffic', 'No traffic yet',
			'A line appears when a service publishes a port or connects to another. Nothing has to be installed in the tasks.',
			command('meshctl service update --publish-add 8080:80 web')),
		h('footer.row.quiet', null,
			silent.length > 0 && row('No calls seen:', silent.map(to => h('a.tag', { key: to, href: address(['traffic'], { to }) }, to))),
			lines.length > 0 && h('span.last', null, 'Plain numbers are new connections. Choose a line or a box to follow its packets.')));
}

/** @type {import('../core/types.js').View} */
export function trafficView(_, signal) {
	/** @type {Map<string, import('./graph.js').Call & {at: number}>} */
	const calls = new Map();
	/** @type {import('./rates.js').NodeStats[] | undefined} */
	let before;
	/** @type {import('./calls.js').Call[]} */
	let counted = [];
	/** @type {Rates | undefined} */
	let rates;
	/** @type {{key: string, stop: AbortController, render: ReturnType<typeof packetPanel>} | undefined} */
	let panel;
	const drops = followDrops(signal);
	const stats = watch('/_mesh/stats', signal, { every: 1500, got({ Nodes }) {
		rates = before && ratesBetween(before, Nodes, cluster.networks.find(n => n.Ingress)?.Name);
		counted = callsBetween(before ?? [], Nodes);
		before = Nodes;
	} });
	// Open sockets add the lines that have had no handshake lately: UDP, and connections that stay open.
	const seen = watch('/_mesh/policy/seen', signal, { every: 4000, got({ Calls }) {
		for (const [key, call] of calls) if (call.at < Date.now() - CALL_MS) calls.delete(key);
		for (const call of Calls) calls.set(`${call.From} ${call.To} ${call.Port}`, { ...call, at: Date.now() });
	} });
	signal.addEventListener('abort', () => panel?.stop.abort());

	function chosenPackets() {
		const { from, to } = here().query, key = from || to ? `${from} ${to}` : undefined;
		if (panel?.key !== key) {
			const stop = new AbortController();
			panel?.stop.abort();
			panel = key === undefined ? undefined : { key, stop, render: packetPanel({ from, to }, stop.signal) };
			requestAnimationFrame(() => document.querySelector('.packets')?.scrollIntoView({ block: 'nearest' }));
		}
		return panel && h('div.packets', { key: panel.key }, panel.render());
	}

	/** @param {string} name */
	const exists = name => name === 'outside' || /^[\d.]+$|:/.test(name) || serviceNamed(name);
	return () => {
		/** @type {{Node: string, Error: string}[]} */
		const errors = seen.value?.Errors ?? [], failure = stats.error ?? seen.error;
		const known = [...counted, ...calls.values()].filter(c => exists(c.From) && exists(c.To)).sort((a, b) => compare(`${a.From} ${a.To}`, `${b.From} ${b.To}`));
		return [
			heading({ title: 'Traffic', actions: finder('Find a service') }),
			failure && notice('warning', failure),
			errors.length > 0 && notice('warning', `Calls may be missing. ${errors.slice(0, 3).map(e => `${e.Node}: ${e.Error}`).join('; ')}`),
			totals(rates),
			seen.value || seen.error ? mapCard(known, rates ?? noRates(), [...drops.values()]) : loading(),
			chosenPackets(),
			dropTable([...drops.values()], rates ?? noRates()),
		];
	};
}
