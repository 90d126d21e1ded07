// SPDX-License-Identifier: GPL-2.0-or-later
// The releases of a stack, and the way back to one.
import { get } from '../core/api.js';
import { h } from '../core/dom.js';
import { plainError } from '../core/format.js';
import { watch } from '../core/watch.js';
import { actionButton } from '../parts/dialog.js';
import { badge, link, mono, notice, quiet, tag, time } from '../parts/widgets.js';
import { previewedRollback } from './rollback.js';

/**
 * @typedef {{Name: string, Action: string, State: string, Message: string}} Rollout
 * @typedef {{Number: number, CreatedAt: string, Author: string, Commit: string, RollbackOf: number, ImagesFrom?: string, State: string, Message: string, Services?: Rollout[]}} Release
 * @typedef {{Name: string, Version: string, Drift: string[], Releases: Release[]}} Stack
 */

/** @type {Record<string, [import('../core/types.js').Tone, string]>} */
const STATES = { running: ['info', 'Rolling out'], completed: ['ok', 'Completed'], failed: ['error', 'Failed'], superseded: ['idle', 'Superseded'] };

/** @param {string} name @param {AbortSignal} signal @param {(stack: Stack) => void} [got] @returns {import('../core/watch.js').Answer<Stack>} */
export const watchStack = (name, signal, got) => watch(`/_mesh/stacks/${encodeURIComponent(name)}`, signal, { on: ['service'], every: 3000, got });

/** @param {string} name @param {number} number @returns {import('../parts/dialog.js').Action} */
function rollBack(name, number) {
	let follows = false;

	async function fetchVersion() {
		/** @type {import('./following.js').Follow[]} A daemon without this route follows nothing. */
		const all = await get('/_mesh/follows').catch(() => []);
		follows = all.some(f => f.Stack === name && f.Repository && f.Status.State !== 'suspended');
		return (await get(`/_mesh/stacks/${encodeURIComponent(name)}`)).Version;
	}

	const rollback = previewedRollback(['stack', 'rollback', '--to', String(number)], name, fetchVersion);
	return {
		...rollback, title: `Roll ${name} back to release ${number}?`, text: 'This makes a new release. The data in volumes stays as it is.',
		body: () => [follows && notice('warning', 'This suspends following: pushes are not deployed until you click "Deploy now".'), rollback.body()],
	};
}

/** @param {Release} release */
function details({ State, Message, Services = [] }) {
	const actions = ['create', 'update', 'remove'].flatMap(action => {
		const names = Services.filter(s => s.Action === action).map(s => s.Name);
		return names.length ? [`${action}s ${names.join(', ')}`] : [];
	});
	return [
		actions.length > 0 && h('p.quiet', null, actions.join(' · ')),
		Message && h('p', { class: State === 'failed' ? 'error-text' : 'quiet' }, plainError(Message)),
		Services.filter(s => s.State !== 'completed' && !Message.includes(s.Message)).map(s => h('p', null, link(['services', s.Name], s.Name), `: ${plainError(s.Message)}`)),
	];
}

/**
 * What the newest release has left open.
 * @param {Stack} stack
 */
export const releaseNotices = ({ Drift, Releases: [newest] }) => [
	newest?.State === 'failed' && notice('error', `Release ${newest.Number} has failed: ${plainError(newest.Message)}`),
	Drift.length > 0 && notice('warning', `Not as release ${newest.Number} says: `, Drift.map((name, i) => [i > 0 && ', ', link(['services', name, 'history'], name)])),
];

/** @param {Stack} stack */
export const releaseList = ({ Name, Drift, Releases }) => Releases.length > 0 &&
	h('ol.card.versions', { 'aria-label': 'Releases' }, Releases.map((r, i) => h('li', { key: r.Number },
		h('div.row', null, h('b', null, `Release ${r.Number}`), badge(...STATES[r.State] ?? ['idle', r.State]),
			r.RollbackOf > 0 && tag(`back to ${r.RollbackOf}`), r.ImagesFrom && tag(`images from ${r.ImagesFrom}`),
			r.Commit && mono(r.Commit.slice(0, 7)), quiet([time(r.CreatedAt), r.Author && ` by ${r.Author}`]),
			(i > 0 || Drift.length > 0) && actionButton('Return to this', () => rollBack(Name, r.Number), 'small last')),
		details(r))));
