// SPDX-License-Identifier: GPL-2.0-or-later
// A rollback of a stack or a service that shows what it will change, and changes only that.
import { run } from '../core/api.js';
import { h, redraw } from '../core/dom.js';
import { messageOf } from '../core/format.js';
import { loading, notice } from '../parts/widgets.js';
import { preview } from './steps.js';

/**
 * The dry run and the command name the same version, so meshctl refuses if anything has changed between them.
 * After a refusal the preview is made again.
 * @param {string[]} words the command, without the name @param {string} name @param {() => Promise<string | number>} fetchVersion
 */
export function previewedRollback(words, name, fetchVersion) {
	/** @type {import('./steps.js').Step[] | undefined} */
	let steps;
	let version = 'VERSION', failure = '', warnings = '';
	const pinned = () => [...words, '--if-version', version];

	async function load() {
		[steps, failure] = [undefined, ''];
		try {
			version = String(await fetchVersion());
			const ran = await run([...pinned(), '--dry-run', '--format', 'json', name]);
			if (ran.ExitCode) throw new Error(ran.Errors.trim());
			[steps, warnings] = [JSON.parse(ran.Output), ran.Errors];
		} catch (error) {
			failure = messageOf(error);
		}
		redraw();
	}

	function body() {
		if (steps) return preview(steps, warnings.split('\n').filter(Boolean));
		return failure ? notice('error', h('pre', null, failure)) : loading();
	}

	load();
	return { verb: 'Roll back', done: `Rolling back ${name}`, body, ready: () => Boolean(steps), args: () => [...pinned(), '--detach', name], failed: load };
}
