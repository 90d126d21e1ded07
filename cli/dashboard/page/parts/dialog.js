// SPDX-License-Identifier: GPL-2.0-or-later
// Dialogs, and the one way in which the page changes the cluster: it shows a command of meshctl, asks, and runs it.
import { mayChange, run, session } from '../core/api.js';
import { h, redraw, show } from '../core/dom.js';
import { commandLine, messageOf } from '../core/format.js';
import { refreshAll } from '../core/watch.js';
import { toast } from './toast.js';
import { command, notice } from './widgets.js';

/**
 * @typedef {import('../core/dom.js').Content} Content
 * @typedef {object} Action
 * @property {string} title
 * @property {string} verb the text of the button that confirms
 * @property {() => string[]} args of meshctl
 * @property {string} done what is said afterwards
 * @property {string} [text] what will happen
 * @property {boolean} [destroys]
 * @property {boolean} [pulls] the nodes may need a login for an image
 * @property {() => Content} [body]
 * @property {() => boolean} [ready] false while the form would change nothing
 * @property {() => string} [input] the command's standard input
 * @property {Record<string, string>} [env]
 * @property {() => void} [after]
 * @property {() => void} [failed]
 */

/** @param {string} label @param {(close: () => void) => Content} render @param {string} [classes] */
export function openDialog(label, render, classes = '') {
	const dialog = document.body.appendChild(Object.assign(document.createElement('dialog'), { className: classes }));
	const close = () => dialog.close(), stop = show(dialog, () => render(close));
	dialog.setAttribute('aria-label', label);
	addEventListener('hashchange', close);
	dialog.onclose = () => {
		removeEventListener('hashchange', close);
		stop();
		dialog.remove();
	};
	dialog.showModal();
}

/** @param {Action} action */
export function ask(action) {
	let busy = false, failure = '', login = false;
	const args = () => [...action.args().slice(0, 2), ...login ? ['--with-registry-auth'] : [], ...action.args().slice(2)];
	const variables = Object.entries(action.env ?? {}).map(([name, value]) => `${name}=${commandLine([value]).replace(/^meshctl /, '')} `);
	const line = () => variables.join('') + commandLine(args());

	/** @param {Event} event @param {() => void} close */
	async function submit(event, close) {
		const form = /** @type {Element} */ (event.target);
		event.preventDefault();
		if (busy || action.ready?.() === false) return;
		[busy, failure] = [true, ''];
		try {
			const ran = await run(args(), action.input?.(), action.env);
			if (ran.ExitCode) throw new Error(ran.Errors.trim() || ran.Output.trim() || `meshctl ended with ${ran.ExitCode}`);
			close();
			toast('ok', action.done, line());
			if (ran.Errors.trim()) toast('warning', ran.Errors.trim());
			action.after?.();
		} catch (error) {
			failure = messageOf(error);
			if (form.isConnected) action.failed?.();
			else toast('error', failure, line());
		}
		busy = false;
		refreshAll();
		redraw();
	}

	openDialog(action.title, close => h('form', { onsubmit: (/** @type {Event} */ event) => submit(event, close) },
		h('h2', null, action.title),
		h('div.fields', null,
			action.text && h('p.quiet', null, action.text),
			h('div.flow', null, action.body?.()),
			// A team's dashboard runs on another machine, which does not have the user's logins.
			action.pulls && !session.now?.Team &&
				h('label.check', null, h('input', { type: 'checkbox', name: 'login', onchange: () => { login = !login; } }), 'Private image: give the nodes my registry login')),
		command(line()),
		failure && notice('error', h('pre', null, failure)),
		h('footer', null,
			h('button', { type: 'button', onclick: close, autofocus: action.destroys }, 'Cancel'),
			h('button', { class: action.destroys ? 'danger' : 'primary', autofocus: !action.destroys && !action.body, 'aria-busy': String(busy),
				disabled: action.ready?.() === false }, action.verb))));
}

/**
 * A button that leads to an action. Read-only users get none.
 * @param {string} title @param {() => Action} action @param {string} [classes]
 */
export const actionButton = (title, action, classes) =>
	mayChange() && h('button.action', { class: classes, onclick: () => ask(action()) }, title);

/** @param {string} kind as meshctl names it @param {string} name @param {string} text @param {() => void} [after] @returns {Action} */
export const removal = (kind, name, text, after) => ({
	title: `Remove the ${kind} ${name}?`, text, verb: 'Remove', destroys: true, done: `Removed ${name}`, args: () => [kind, 'rm', name], after,
});
