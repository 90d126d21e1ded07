// SPDX-License-Identifier: GPL-2.0-or-later
// Shortcuts, and the search that goes to any view.
import { h, redraw, valueOf } from '../core/dom.js';
import { messageOf } from '../core/format.js';
import { address, go } from '../core/router.js';
import { openDialog } from '../parts/dialog.js';
import { icon } from '../parts/icons.js';
import { quiet } from '../parts/widgets.js';
import { askedPlaces, knownPlaces } from './places.js';
import { SECTIONS } from './sections.js';

/** @typedef {import('./places.js').Place} Place */

export function openSearch() {
	let text = '', chosen = 0, failure = '';
	const all = knownPlaces(), asked = new Set(askedPlaces());
	const at = (/** @type {Place} */ place) => place.title.toLowerCase().indexOf(text.toLowerCase());
	const found = () => all.filter(p => at(p) >= 0).sort((a, b) => text ? at(a) - at(b) || a.title.length - b.title.length : 0).slice(0, 11);
	for (const question of asked) {
		question.then(more => all.push(...more), error => { failure = messageOf(error); }).finally(() => {
			asked.delete(question);
			redraw();
		});
	}
	const nothing = () => failure ? `Volumes and addresses may be missing: ${failure}` : 'Nothing has this name.';
	openDialog('Search', close => {
		/** @param {KeyboardEvent} event */
		const onkeydown = event => {
			const list = found(), step = event.key === 'ArrowDown' ? 1 : event.key === 'ArrowUp' ? list.length - 1 : 0;
			if (!list.length || (!step && event.key !== 'Enter')) return;
			event.preventDefault();
			chosen = (chosen + step) % list.length;
			if (event.key !== 'Enter') return;
			close();
			go(list[chosen].path, list[chosen].query);
		};
		return [
			h('label.finder', null, icon('search'), h('input', {
				placeholder: 'Go to a service, stack, node, host name, address, volume or page', 'aria-label': 'Search', role: 'combobox', 'aria-expanded': 'true', 'aria-controls': 'places',
				'aria-activedescendant': `place-${chosen}`, onkeydown, oninput: (/** @type {Event} */ event) => { [text, chosen] = [valueOf(event).trim(), 0]; },
			})),
			h('div', { id: 'places', role: 'listbox' }, found().map(({ title, kind, path, query, picture }, i) =>
				h('a', { id: `place-${i}`, role: 'option', tabindex: -1, href: address(path, query), 'aria-selected': String(i === chosen), onclick: close },
					icon(picture), h('span', null, title), quiet(kind)))),
			!found().length && h('p.quiet', null, asked.size ? 'Searching…' : nothing()),
		];
	}, 'search');
}

export function openShortcuts() {
	const keys = [['/', 'Search'], ['f', 'Filter the list or the log'], ['?', 'This list'], ['Esc', 'Close a dialog, leave the editor'],
		['Shift Esc', 'Leave the terminal'], ...SECTIONS.map(({ key, title }) => [`g ${key}`, title])];
	openDialog('Keyboard', () => h('form', { method: 'dialog' }, h('h2', null, 'Keyboard'),
		h('div.shortcuts', null, keys.map(([typed, effect]) => h('div', null, effect, h('span.row', null, typed.split(' ').map(k => h('kbd', null, k)))))),
		h('footer', null, h('button', null, 'Close'))));
}

export function listenForKeys() {
	let before = '';
	addEventListener('keydown', event => {
		const typing = /** @type {Element} */ (event.target).closest('input, textarea, select, dialog');
		if (typing || event.altKey || (event.ctrlKey || event.metaKey) && event.key !== 'k') return;
		const section = before === 'g' && SECTIONS.find(({ key }) => key === event.key);
		before = event.key;
		if (section) go([section.path]);
		else if (event.key === '/' || event.ctrlKey || event.metaKey) openSearch();
		else if (event.key === '?') openShortcuts();
		else if (event.key === 'f') /** @type {HTMLElement | null} */ (document.querySelector('main .finder input'))?.focus();
		else return;
		event.preventDefault();
	});
}
