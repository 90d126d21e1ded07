// SPDX-License-Identifier: GPL-2.0-or-later
// Small parts that many views share.
import { h, valueOf } from '../core/dom.js';
import { ago, commandLine, percent } from '../core/format.js';
import { address, here, setQuery } from '../core/router.js';
import { icon } from './icons.js';
import { toast } from './toast.js';

/**
 * @typedef {import('../core/dom.js').Content} Content
 * @typedef {import('./icons.js').IconName} IconName
 * @typedef {import('../core/types.js').Tone} Tone
 */

/** @param {Tone} tone @param {string} text */
export const badge = (tone, text) => h('span.badge', { class: tone }, text);
/** @param {Content} text */
export const tag = text => h('span.tag', null, text);
/** @param {Content} text */
export const mono = text => h('span.mono', null, text);
/** @param {Content} text */
export const quiet = text => h('span.quiet', null, text);
/** @param {string[]} path @param {Content} text */
export const link = (path, text) => h('a', { href: address(path) }, text);
/** @param {Content[]} items */
export const row = (...items) => h('span.row', null, ...items);
/** @param {string | number} at */
export const time = at => h('time', { title: new Date(at).toLocaleString() }, ago(at));

/** @param {{title: string, above?: Content, beside?: Content, below?: Content, actions?: Content}} parts */
export function heading({ title, above, beside, below, actions }) {
	return h('header.heading', null,
		h('div', null, above && h('div.above', null, above), h('div.row', null, h('h1', null, title), beside), below && h('p.quiet', null, below)),
		h('div.actions', null, actions));
}

/** @param {string} title @param {Content} body @param {Content} [beside] */
export const card = (title, body, beside) =>
	h('section.card', { 'aria-label': title }, h('header', null, h('h2', null, title), beside), h('div.body', null, body));

/** @param {string} label @param {Content} value @param {Content} [below] */
export const tile = (label, value, below) =>
	h('div.tile', null, h('div.quiet', null, label), h('div.figure', null, value), h('div.below', null, below));

/**
 * Leaves out the pairs without a value.
 * @param {[string, Content][]} pairs
 */
export const facts = pairs => h('dl.facts', null, pairs.filter(([, value]) => Array.isArray(value) ? value.length : value)
	.map(([name, value]) => h('div', { key: name }, h('dt', null, name), h('dd', null, value))));

/** @param {string} label @param {number | undefined} share from 0 to 1; undefined if it is not known */
export function bar(label, share) {
	const level = Math.min(share ?? 0, 1);
	return h('div.bar', { role: 'meter', 'aria-label': label, 'aria-valuenow': Math.round(level * 100), class: level > 0.9 ? 'error' : level > 0.75 ? 'warning' : '' },
		h('div', { style: { width: percent(level) } }));
}

/** @param {string} label @param {number | undefined} share @param {string} [title] */
export const meter = (label, share, title) => h('div.meter', { title },
	h('div', null, quiet(label), h('span', null, share === undefined ? '–' : percent(share))), bar(label, share));

/**
 * A command line with a button that copies it.
 * @param {string | string[]} words the line, or meshctl's arguments
 */
export function command(words) {
	const line = typeof words === 'string' ? words : commandLine(words);
	const copy = () => navigator.clipboard.writeText(line).then(() => toast('ok', 'Copied'), () => toast('error', 'The browser does not allow copying.'));
	return h('div.command', null, h('code', null, line),
		h('button.plain', { type: 'button', 'aria-label': 'Copy the command', title: 'Copy', onclick: copy }, icon('copy')));
}

/**
 * What a view shows while it has nothing to list.
 * @param {IconName} picture @param {string} title @param {string} text @param {Content[]} more
 */
export const empty = (picture, title, text, ...more) =>
	h('div.empty', null, icon(picture), h('h2', null, title), h('p.quiet', null, text), ...more);

/** @param {'ok' | 'info' | 'warning' | 'error'} tone @param {Content[]} content */
export const notice = (tone, ...content) =>
	h('div.notice', { class: tone, role: tone === 'error' ? 'alert' : 'status' }, icon(tone), h('div', null, ...content));

export const loading = () => h('div.loading', { role: 'status', 'aria-label': 'Loading' }, h('div'), h('div'), h('div'));

/**
 * Renders an answer once it is there. After an error the last answer stays.
 * @template T @param {{value?: T, error?: string}} answer @param {(value: T) => Content} render
 */
export const loaded = ({ value, error }, render) =>
	h('div.flow', null, error && notice('warning', error), value === undefined ? !error && loading() : render(value));

/** @param {string[]} base @param {[string, string][]} list the last part of each tab's address, and its title @param {string} current */
export const tabs = (base, list, current) => h('nav.tabs', { 'aria-label': 'Sections' }, list.map(([part, title]) =>
	h('a', { key: part, href: address(part ? [...base, part] : base), 'aria-current': part === current && 'page' }, title)));

/**
 * An input whose text is the address's parameter "find".
 * @param {string} label
 */
export const finder = label => h('label.finder', null, icon('search'), h('input', {
	type: 'search', placeholder: label, 'aria-label': label, value: here().query.find ?? '',
	oninput: (/** @type {Event} */ event) => setQuery({ find: valueOf(event) }),
}));

/** Returns a test for whether one of some texts has what the finder has. */
export function matcher() {
	const wanted = (here().query.find ?? '').toLowerCase();
	return (/** @type {(string | undefined)[]} */ ...texts) => !wanted || texts.some(text => text?.toLowerCase().includes(wanted));
}

/** @param {string} label @param {string} value @param {[string, string][]} options value and title @param {(value: string) => void} choose */
export const select = (label, value, options, choose) =>
	h('select', { 'aria-label': label, value, onchange: (/** @type {Event} */ event) => choose(valueOf(event)) },
		options.map(([id, title]) => h('option', { key: id, value: id }, title)));

/**
 * An input that edits form[name]. One of a single line takes a word, and drops the spaces around it.
 * @template {string} K
 * @param {string} label @param {Record<K, string>} form @param {K} name @param {import('../core/dom.js').Props} [props] with rows: several lines; with spaces: several words
 */
export const field = (label, form, name, props = {}) => h('label.field', null, h('span', null, label), h(props.rows ? 'textarea' : 'input', {
	name, value: form[name], autocomplete: 'off', autocapitalize: 'off', spellcheck: 'false', ...props, spaces: undefined,
	oninput: (/** @type {Event} */ event) => { form[name] = props.spaces || props.rows ? valueOf(event) : valueOf(event).trim(); },
}));
