// SPDX-License-Identifier: GPL-2.0-or-later
// The commands and lines that a finding advises. Those that change ports or labels can be applied on the page.
import { mayChange } from '../core/api.js';
import { h } from '../core/dom.js';
import { wordsOf } from '../core/format.js';
import { address } from '../core/router.js';
import { actionButton } from './dialog.js';
import { command, field, quiet } from './widgets.js';

/** @type {Record<string, string | undefined>} */
const TITLES = {
	'--publish-add': 'Publish the port', '--publish-rm': 'Stop publishing the port',
	'--label-add': 'Set the label', '--label-rm': 'Remove the label', '--container-label-rm': 'Remove the container\'s label',
};
/** Advice has these words where the user has to choose. */
const PLACEHOLDER = /\b(PORT|PUBLISHED|TARGET|NAME|KEY|VALUE|SECRET|RATE|COMMAND)\b/;

/** @typedef {{kind: string, name: string, settings: {flag: string, value: string}[]}} Remedy */

/** @param {string} line @returns {Remedy | undefined} nothing for a command that changes more than ports and labels */
function remedyOf(line) {
	const [program, kind, verb, ...rest] = wordsOf(line).filter(word => word !== '-d'), name = rest.pop() ?? '';
	const settings = rest.flatMap((flag, i) => i % 2 ? [] : [{ flag, value: rest[i + 1] }]);
	const updates = program === 'meshctl' && ['service', 'node'].includes(kind) && verb === 'update' && !PLACEHOLDER.test(name);
	return updates && settings.length && settings.every(s => TITLES[s.flag] && s.value) ? { kind, name, settings } : undefined;
}

/** @param {Remedy} remedy @returns {import('./dialog.js').Action} */
function application({ kind, name, settings }) {
	const forms = settings.map(setting => ({ ...setting })), open = () => forms.map(form => PLACEHOLDER.exec(form.value)?.[0]).find(Boolean);
	return {
		title: `Update ${name}?`, verb: 'Apply', done: `Updated ${name}`, ready: () => !open(),
		body: () => [forms.map(form => field(TITLES[form.flag] ?? '', form, 'value', { required: true, spaces: true })), open() && quiet(`Replace ${open()} with your own value.`)],
		args: () => [kind, 'update', ...kind === 'service' ? ['--detach'] : [], ...forms.flatMap(({ flag, value }) => [flag, value.trim()]), name],
	};
}

/** @param {string} line */
export function advisedCommand(line) {
	const remedy = remedyOf(line);
	return h('div.remedy', null, command(line), remedy && actionButton('Apply', () => application(remedy)));
}

/**
 * The next deploy would undo a command, so the remedy of a stack's service is made in the editor.
 * @param {string[]} lines
 */
export function advisedLines(lines) {
	const stacks = new Set(lines.flatMap(line => /^# in the file of stack ([^\s,]+)/.exec(line)?.[1] ?? []));
	return h('div.remedy', null, h('pre', null, lines.join('\n')),
		mayChange() && [...stacks].map(stack => h('a.button.action', { href: address(['deploy', stack]) }, `Edit ${stack}`)));
}
