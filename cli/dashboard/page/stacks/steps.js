// SPDX-License-Identifier: GPL-2.0-or-later
// What a dry run says that a release would change.
import { h } from '../core/dom.js';
import { count } from '../core/format.js';
import { changes } from '../parts/findings.js';
import { badge, notice, quiet } from '../parts/widgets.js';

/** @typedef {{Kind: string, Name: string, Action: string, Restarts: boolean, Tasks?: number, Changes: import('../core/types.js').Change[]}} Step */

/** @type {Record<string, [import('../core/types.js').Tone, string]>} */
const STEPS = { create: ['ok', 'Create'], update: ['info', 'Update'], remove: ['error', 'Remove'] };

/** @param {boolean} restarts @param {number} [tasks] */
function restartText(restarts, tasks) {
	if (!restarts) return 'no restart';
	return `restarts ${tasks === undefined ? 'its tasks' : count(tasks, 'task')}`;
}

/** @param {Step[]} steps @param {string[]} [warnings] of the dry run */
export function preview(steps, warnings = []) {
	const changing = steps.filter(step => step.Action in STEPS), kept = steps.length - changing.length;
	return h('div.flow.steps', null,
		warnings.map(text => notice('warning', text.replace(/^warning: /, ''))),
		changing.map(({ Kind, Name, Action, Restarts, Tasks, Changes }) => h('div', { key: `${Kind} ${Name}` },
			h('div.row', null, badge(...STEPS[Action]), h('span', null, quiet(`${Kind} `), h('b', null, Name)),
				Action === 'update' && Kind === 'service' && h('small.last', { class: Restarts ? 'warning-text' : 'quiet' }, restartText(Restarts, Tasks))),
			Action === 'update' && changes(Changes))),
		!changing.length ? quiet('Nothing that runs would change.') : kept > 0 && quiet(`${kept} unchanged`));
}
