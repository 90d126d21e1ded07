// SPDX-License-Identifier: GPL-2.0-or-later
// Divides a service's traffic between its own tasks and those of other services.
import { mayChange } from '../core/api.js';
import { cluster, HUES, isJob, networksOf, serviceMeant, serviceNamed } from '../core/cluster.js';
import { h, valueOf } from '../core/dom.js';
import { actionButton } from '../parts/dialog.js';
import { card, command, link, quiet, row, select } from '../parts/widgets.js';
import { replicasOf } from './list.js';

/**
 * @typedef {import('../core/types.js').Service} Service
 * @typedef {[string, number][]} Shares names, with whole percents that add up to 100
 */

/**
 * Scales weights to whole numbers that add up to total.
 * @param {Shares} shares @param {number} total @returns {Shares}
 */
function scaled(shares, total) {
	const sum = shares.reduce((n, [, weight]) => n + weight, 0);
	let exact = 0, given = 0;
	return shares.map(([name, weight]) => {
		exact += sum ? total * weight / sum : total / shares.length;
		const part = Math.round(exact) - given;
		given += part;
		return [name, part];
	});
}

/**
 * The service itself comes first, as the command wants it. In a stack the label may leave out the stack's name.
 * @param {Service} service @returns {Shares}
 */
export function sharesOf(service) {
	const weights = new Map([[service.Spec.Name, 0]]);
	for (const [name, weight] of (service.Spec.Labels?.['mesh.split'] ?? '').split(/[, ]+/).filter(Boolean).map(pair => pair.split('=')))
		weights.set(serviceMeant(service, name)?.Spec.Name ?? name, Number(weight) || 0);
	return scaled([...weights], 100);
}

/**
 * Gives one service a share; the others divide the rest as before.
 * @param {Shares} shares @param {number} index @param {number} share
 */
function moved(shares, index, share) {
	const others = scaled(shares.filter((_, i) => i !== index), 100 - share);
	others.splice(index, 0, [shares[index][0], share]);
	return others;
}

/**
 * The labels that give chosen clients to a service, as text.
 * @param {Service} service
 */
const rulesOf = service => ['header', 'cookie', 'from'].filter(kind => service.Spec.Labels?.[`mesh.split.${kind}`])
	.map(kind => `${kind} ${service.Spec.Labels?.[`mesh.split.${kind}`]}`).join('; ');

/** @param {Service} service @param {Service} other */
const mayShare = (service, other) => !isJob(other) && networksOf(service).every(n => networksOf(other).includes(n)) &&
	(!service.Endpoint?.Ports?.length || Boolean(other.Endpoint?.Ports?.length));

/** @type {import('./service.js').Tab} */
export function splitTab() {
	/** @type {Shares | undefined} */
	let draft;
	const forget = () => { draft = undefined; };
	return service => {
		const { Name } = service.Spec, stored = sharesOf(service), shares = draft ?? stored;
		const args = ['service', 'split', ...shares.map(pair => pair.join('='))];
		const others = [...cluster.services.values()].filter(s => !shares.some(([name]) => name === s.Spec.Name) && mayShare(service, s));
		const look = (/** @type {number} */ i) => ({ '--hue': String(HUES[i % HUES.length]), '--share': `${shares[i][1]}%` });
		/** @param {[string, number]} pair @param {number} i */
		const slider = ([name, share], i) => {
			const other = serviceNamed(name);
			return h('div.share', { key: name, style: look(i) },
				h('span.named', null, h('i.swatch'), link(['services', name], name), quiet(other ? replicasOf(other) : 'no such service')),
				mayChange() && shares.length > 1 ? h('input.action', {
					type: 'range', min: 0, max: 100, value: share, 'aria-label': `Share of ${name}`,
					oninput: (/** @type {Event} */ event) => { draft = moved(shares, i, Number(valueOf(event))); },
				}) : h('span'),
				h('b', null, `${share}%`));
		};
		return card('Split of the traffic', h('div.flow', null,
			quiet(`New connections to ${Name} go to the tasks of these services. Open connections stay where they are, and no task restarts.`),
			h('div.shares', null, shares.map(([name], i) => h('div', { key: name, style: look(i) }))),
			shares.map(slider),
			rulesOf(service) ? quiet(`These rules decide before the shares: ${rulesOf(service)}`) : null,
			mayChange() && row(
				others.length ? select('Add a service', '', [['', 'Add a service…'], ...others.map(s => /** @type {[string, string]} */ ([s.Spec.Name, s.Spec.Name]))],
					name => { draft = moved([...shares, [name, 0]], shares.length, 10); })
					: shares.length < 2 && quiet('To try a new version, create a second service on the same networks. If this one publishes a port, it must publish one too.'),
				draft && actionButton('Apply', () => ({ title: `Split the traffic of ${Name}?`, verb: 'Split', done: 'Split the traffic', args: () => args, after: forget }), 'primary'),
				draft && h('button', { onclick: forget }, 'Reset'),
				!draft && (stored.length > 1 || Boolean(rulesOf(service))) && actionButton('End the split', () => ({
					title: `End the split of ${Name}?`, text: 'Its own tasks get all traffic again.', verb: 'End the split', done: 'Ended the split',
					args: () => ['service', 'split', '--rm', Name],
				}))),
			command(shares.length > 1 ? args : ['service', 'split', `${Name}=90`, `${Name}-canary=10`])));
	};
}
