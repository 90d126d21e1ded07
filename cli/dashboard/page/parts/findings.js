// SPDX-License-Identifier: GPL-2.0-or-later
// What `why` and `doctor` have found, and what a change does to a spec.
import { h } from '../core/dom.js';
import { imageName, plainError } from '../core/format.js';
import { icon } from './icons.js';
import { advisedCommand, advisedLines } from './remedies.js';
import { time } from './widgets.js';

/**
 * @typedef {import('../core/types.js').Finding} Finding
 * @typedef {import('../core/dom.js').Content} Content
 */

/** @param {Finding} found @param {Content} [subject] */
const title = ({ Text }, subject) => h('span', null, subject && h('b.subject', null, subject), plainError(Text));

/** @param {Finding} found */
const body = ({ Evidence, Mend, Commands, Lines, Since }) => [
	Since && h('p.quiet', null, 'began ', time(Since)),
	Boolean(Evidence?.length) && h('pre', null, Evidence?.join('\n')),
	Mend && h('p.quiet', null, Mend),
	Commands?.map(advisedCommand),
	Lines && advisedLines(Lines),
];

/** @param {Finding} found @param {Content} [subject] */
export const finding = (found, subject) =>
	h('div.finding', { class: found.Severity }, icon(found.Severity), h('div', null, h('p', null, title(found, subject)), body(found)));

/** @param {Content} summary @param {Content} rest */
export const fold = (summary, rest) => h('details.fold', null, h('summary', null, summary), h('div', null, rest));

/**
 * Only the finding's text shows at first.
 * @param {Finding} found @param {Content} [subject]
 */
export const foldedFinding = (found, subject) =>
	h('div.finding', { class: found.Severity }, icon(found.Severity), h('div', null, fold(title(found, subject), body(found))));

/**
 * An image's digest is shown, cut short, only if nothing else has changed.
 * @param {string} value @param {string} other
 */
const brief = (value, other) => value.replace(/@sha256:([0-9a-f]{12})[0-9a-f]{52}$/, imageName(value) === imageName(other) ? '@$1' : '');

/** @param {import('../core/types.js').Change[]} list */
export const changes = list => h('ul.changes', null, list.map(({ Field, From, To }) =>
	h('li', null, h('span.quiet', { title: Field }, Field.replace(/^TaskTemplate\.(ContainerSpec\.)?/, '')),
		h('span', null, From && h('del', { title: From }, brief(From, To)), To && h('ins', { title: To }, brief(To, From))))));
