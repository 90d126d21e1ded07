// SPDX-License-Identifier: GPL-2.0-or-later
// Variables and labels as people type them: one NAME=VALUE a line.

/** @param {string} pair */
export const nameOf = pair => pair.split('=')[0];

/**
 * Drops "export", the spaces around the name and the value, and quotes around the whole value.
 * @param {string} line
 */
function tidy(line) {
	const [, name, value] = /^(?:export\s+(?!=))?([^=]*?)\s*(?:=\s*([^]*))?$/.exec(line.trim()) ?? [];
	return value === undefined ? name : `${name}=${value.replace(/^"([^"]*)"$|^'([^']*)'$/, '$1$2')}`;
}

/**
 * Empty lines and comments give no pair.
 * @param {string} text @param {string[]} [stored] lines that the user has not typed, and that stay exactly as they are
 */
export const pairsOf = (text, stored = []) =>
	text.split('\n').flatMap(line => {
		if (stored.includes(line)) return [line];
		return /^\s*(#|$)/.test(line) ? [] : [tidy(line)];
	});

/**
 * The flags that turn one list of NAME=VALUE into another. A pair with a line break cannot be edited as a line, and stays.
 * @param {string} flag without "-add" and "-rm" @param {string[]} before @param {string} text
 */
export function pairFlags(flag, before, text) {
	const editable = before.filter(pair => !pair.includes('\n')), stored = before.flatMap(pair => pair.split('\n')), after = pairsOf(text, stored);
	return [
		...editable.map(nameOf).filter(name => !after.map(nameOf).includes(name)).flatMap(name => [`--${flag}-rm`, name]),
		...after.filter(pair => !stored.includes(pair)).flatMap(pair => [`--${flag}-add`, pair]),
	];
}
