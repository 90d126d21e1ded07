// SPDX-License-Identifier: GPL-2.0-or-later
// The commands and lines that a finding advises. Those that change ports or labels can be applied on the page.
import { mayChange } from '../core/api.js';
import { cluster, nodeName, nodeRef } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { wordsOf } from '../core/format.js';
import { pairsOf } from '../core/pairs.js';
import { address } from '../core/router.js';
import { actionButton } from './dialog.js';
import { command, field, quiet, select } from './widgets.js';

/** @type {Record<string, string | undefined>} */
const TITLES = {
	'--publish-add': 'Publish the port', '--publish-rm': 'Stop publishing the port',
	'--label-add': 'Set the label', '--label-rm': 'Remove the label', '--container-label-rm': 'Remove the container\'s label',
};
/** Advice has these words where the user has to choose. */
const PLACEHOLDERS = ['PORT', 'PUBLISHED', 'TARGET', 'NAME', 'KEY', 'VALUE', 'SECRET', 'RATE', 'COMMAND', 'ADDRESS', 'SERVICE'];
const ANY_NODE = 'NODE';

/** @typedef {{kind: string, name: string, settings: {flag: string, value: string}[]}} Remedy */
/** @typedef {{flag: string, advised: string, value: string}} Form */

/** @param {string} line @returns {Remedy | undefined} nothing for a command that changes more than ports and labels */
function remedyOf(line) {
	const [program, kind, verb, ...rest] = wordsOf(line).filter(word => word !== '-d'), name = rest.pop() ?? '';
	const settings = rest.flatMap((flag, i) => i % 2 ? [] : [{ flag, value: rest[i + 1] }]);
	const updates = program === 'meshctl' && ['service', 'node'].includes(kind) && verb === 'update' && !PLACEHOLDERS.includes(name);
	return updates && settings.length && settings.every(s => TITLES[s.flag] && s.value) ? { kind, name, settings } : undefined;
}

/** @param {Form} form */
const argumentOf = ({ flag, advised, value }) => flag === '--label-add' ? pairsOf(value, [advised])[0] ?? '' : value.trim();

/**
 * Only the placeholders of the advice count, since the user's own text may have such a word, as in $PORT.
 * @param {Form} form @returns {string | undefined} what the user still has to do
 */
function lackOf(form) {
	const has = (/** @type {string} */ text, /** @type {string} */ word) => text.split(/\W/).includes(word);
	const open = PLACEHOLDERS.find(word => has(form.advised, word) && has(form.value, word));
	if (open) return `Replace ${open} with your own value.`;
	if (form.flag === '--label-add' && !/^[^=]+=/.test(argumentOf(form))) return 'Write the label as NAME=VALUE.';
	return argumentOf(form) ? undefined : 'Fill in each field.';
}

/** @param {string} chosen @param {(node: string) => void} choose */
const nodeChoice = (chosen, choose) => h('label.field', null, h('span', null, 'Node'),
	select('Node', chosen, [[ANY_NODE, 'Choose one'], ...[...cluster.nodes.values()].map(n => /** @type {[string, string]} */ ([nodeRef(n), nodeName(n)]))], choose));

/** @param {Remedy} remedy @returns {import('./dialog.js').Action} */
function application({ kind, name, settings }) {
	const forms = settings.map(({ flag, value }) => ({ flag, advised: value, value }));
	const needsNode = kind === 'node' && name === ANY_NODE, lack = () => forms.map(lackOf).find(Boolean);
	let target = name;
	return {
		title: needsNode ? 'Update a node?' : `Update ${name}?`, verb: 'Apply', done: needsNode ? 'Updated the node' : `Updated ${name}`,
		ready: () => !lack() && !(needsNode && target === ANY_NODE),
		body: () => [
			needsNode && nodeChoice(target, node => { target = node; }),
			forms.map(form => field(TITLES[form.flag] ?? '', form, 'value', { required: true, spaces: true })),
			lack() && quiet(lack()),
		],
		args: () => [kind, 'update', ...kind === 'service' ? ['--detach'] : [], ...forms.flatMap(form => [form.flag, argumentOf(form)]), target],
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
