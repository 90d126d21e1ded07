// SPDX-License-Identifier: GPL-2.0-or-later
// What `meshctl doctor` finds.
import { h } from '../core/dom.js';
import { count } from '../core/format.js';
import { watch } from '../core/watch.js';
import { finding } from '../parts/findings.js';
import { card, command, heading, loaded, notice } from '../parts/widgets.js';

/** @typedef {import('../core/types.js').Finding} Finding */

/** @param {string} title @param {Finding[]} list */
const group = (title, list) => list.length > 0 && card(title, h('div.flow', null, list.map(f =>
	finding(f, [f.Check, [f.Node, f.Peer].filter(Boolean).join(' → ')].filter(Boolean).join(' · ')))));

/** @type {import('../core/types.js').View} */
export function doctorView(_, signal) {
	/** @type {import('../core/watch.js').Answer<{Findings: Finding[]}>} */
	const report = watch('/_mesh/doctor', signal);
	return () => [
		heading({ title: 'Doctor', below: 'Every node checks itself and its connections to all others.',
			actions: h('button', { onclick: report.refresh, 'aria-busy': String(report.busy) }, 'Check again') }),
		loaded(report, ({ Findings }) => {
			const [errors, warnings, notes, fine] = ['error', 'warning', 'info', 'ok'].map(severity => Findings.filter(f => f.Severity === severity));
			return [
				notice(errors.length ? 'error' : warnings.length ? 'warning' : 'ok',
					h('b', null, errors.length || warnings.length ? `${count(errors.length, 'error')}, ${count(warnings.length, 'warning')}` : 'All checks have passed')),
				group('Problems', [...errors, ...warnings]), group('Notes', notes), group('In order', fine),
			];
		}),
		command(['doctor']),
	];
}
