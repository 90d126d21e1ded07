// SPDX-License-Identifier: GPL-2.0-or-later
// Numbers, times and commands as people read them.

/** @param {number} n */
const short = n => n >= 99.5 || Number.isInteger(n) ? n.toFixed(0) : n >= 0.095 ? n.toFixed(1).replace(/\.0$/, '') : n.toPrecision(1);

/** @param {number} n @param {number} base @param {string[]} units */
function scaled(n, base, units) {
	let i = 0;
	for (; n >= 999.5 && i < units.length - 1; i++) n /= base;
	return short(n) + units[i];
}

/** @param {number} n */
export const number = n => scaled(n, 1000, ['', 'k', 'M', 'G']);
/** @param {number} n */
export const bytes = n => scaled(n, 1000, [' B', ' kB', ' MB', ' GB', ' TB']);
/** @param {number} n */
export const memory = n => scaled(n, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB']);
/** @param {number} share from 0 to 1 */
export const percent = share => `${Math.round(share * 100)}%`;
/** @param {number} n @param {string} noun */
export const count = (n, noun) => `${n} ${noun}${n === 1 ? '' : 's'}`;
/** @param {string | number} time */
export const clock = time => new Date(time).toLocaleTimeString([], { hourCycle: 'h23', timeStyle: 'medium' });
/**
 * An image's name without its digest.
 * @param {string | undefined} image
 */
export const imageName = image => (image ?? '').replace(/(.)@sha256:.*/, '$1');
/** Orders web.2 before web.10. */
export const compare = new Intl.Collator('en', { numeric: true }).compare;

/**
 * "3 min ago", or "in 3 min".
 * @param {string | number} time
 */
export function ago(time) {
	const past = (Date.now() - new Date(time).getTime()) / 1000, s = Math.abs(past);
	if (s < 10) return 'just now';
	const text = s < 60 ? `${Math.floor(s)} s` : s < 3600 ? `${Math.floor(s / 60)} min`
		: s < 172800 ? `${Math.floor(s / 3600)} h` : `${Math.floor(s / 86400)} days`;
	return past > 0 ? `${text} ago` : `in ${text}`;
}

/**
 * A command line that a shell splits into these words again.
 * @param {string[]} words
 */
export const commandLine = words =>
	['meshctl', ...words].map(w => /^[\w@%+=:,./-]+$/.test(w) ? w : `'${w.replace(/'/g, '\'\\\'\'')}'`).join(' ');

/**
 * The words of a command line, without its comment. It knows the quotes that commandLine() and the daemon write.
 * @param {string} line
 */
export function wordsOf(line) {
	const words = line.match(/(?:'[^']*'|\\.|[^\s'\\])+/g) ?? [], comment = words.findIndex(word => word.startsWith('#'));
	return words.slice(0, comment < 0 ? undefined : comment).map(word => word.replace(/'([^']*)'|\\(.)/g, '$1$2'));
}

/**
 * The Engine API has a code of gRPC in some of its errors, which tells a user nothing.
 * @param {string} text
 */
export const plainError = text => text.replace(/rpc error: code = \w+ desc = /g, '');

/** @param {unknown} error */
export const messageOf = error => error instanceof Error ? error.message : String(error);
