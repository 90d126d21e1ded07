// SPDX-License-Identifier: GPL-2.0-or-later
// What is around every view: navigation, who is signed in, and the notice that the cluster does not answer.
import { session, signOut } from '../core/api.js';
import { cluster, isLoaded, stacks, trouble } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { address, here } from '../core/router.js';
import { events } from '../core/watch.js';
import { icon } from '../parts/icons.js';
import { toasts } from '../parts/toast.js';
import { command, empty, notice, tag } from '../parts/widgets.js';
import { openSearch, openShortcuts } from './keyboard.js';
import { SECTIONS } from './sections.js';

const THEME = 'mesh-theme';
const root = document.documentElement;
let menuOpen = false;

root.dataset.theme = localStorage.getItem(THEME) ?? '';
const isDark = () => root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;

function switchTheme() {
	root.dataset.theme = isDark() ? 'light' : 'dark';
	localStorage.setItem(THEME, root.dataset.theme);
}

const brand = () => h('a.brand', { href: address([]) }, h('img', { src: '/icon.svg', alt: '' }), 'meshd');

/** @param {string} label @param {import('../parts/icons.js').IconName} picture @param {() => void} onclick */
const iconButton = (label, picture, onclick) => h('button.plain', { 'aria-label': label, title: label, onclick }, icon(picture));

/** @param {string} path */
function counter(path) {
	const unwell = new Set(cluster.findings.filter(f => f.Kind === 'service').map(f => f.Name)).size;
	if (path === 'services' && unwell) return h('span.counter.error', { title: 'Services that are not well' }, unwell);
	const n = path === 'services' ? cluster.services.size : path === 'stacks' ? stacks().size : 0;
	return n > 0 && h('span.counter', null, n);
}

function connection() {
	if (trouble()) return ['error', 'Not connected'];
	return isLoaded() && events.open ? ['ok', 'Live'] : ['idle', 'Connecting'];
}

function navigation() {
	const [first = ''] = here().path, { User, ReadOnly, Host, Version } = session.now ?? {};
	const [tone, state] = connection();
	return h('aside', { class: menuOpen && 'open' },
		h('div.top', null, brand(),
			h('button.plain.menu', { 'aria-label': 'Menu', 'aria-expanded': String(menuOpen), onclick: () => { menuOpen = !menuOpen; } }, icon(menuOpen ? 'close' : 'menu'))),
		h('button.search', { onclick: openSearch }, icon('search'), 'Search', h('kbd', null, '/')),
		h('nav', { 'aria-label': 'Pages', onclick: () => { menuOpen = false; } }, SECTIONS.map(({ group, path, also, title, picture }) => [
			group && h('div.group', null, group),
			h('a', { href: address([path]), 'aria-current': (first === path || first === also) && 'page' }, icon(picture), title, counter(path)),
		])),
		h('footer', null,
			h('div.row', null, h('span.status', { class: tone }, state), User && tag(User), ReadOnly && tag('read-only')),
			h('small.quiet', { title: `${Host}, meshctl ${Version}` }, Host),
			h('div.row', null,
				iconButton(isDark() ? 'Light theme' : 'Dark theme', isDark() ? 'light' : 'dark', switchTheme),
				iconButton('Keyboard', 'keyboard', openShortcuts),
				h('button.plain.last', { onclick: signOut }, 'Sign out'))));
}

/** @param {number | undefined} status @param {string | undefined} outage */
function troubleTitle(status, outage) {
	if (status === 0) return 'No connection to meshctl';
	if (status === 502) return 'No connection to the daemon';
	if (status === 404) return 'The dashboard needs meshd';
	if (outage === 'not-manager') return 'The dashboard needs a manager';
	if (outage === 'no-leader') return 'The cluster has no leader';
	return 'The cluster does not answer';
}

function troubleNotice() {
	const answer = trouble();
	if (!answer) return undefined;
	const { error, status, outage } = answer;
	const title = troubleTitle(status, outage);
	return h('div.trouble', null, notice('warning', h('b', null, title), error && h('p', null, error),
		h('p.quiet', null, isLoaded() ? 'This is the last known state. The page tries again by itself.' : 'The page tries again by itself.')));
}

/** @param {import('../core/dom.js').Content} view */
export const frame = view => [
	h('button.skip', { onclick: () => document.querySelector('main')?.focus() }, 'Skip to the content'),
	navigation(),
	h('main', { tabindex: -1 }, troubleNotice(), view),
	toasts(),
];

/** @param {string} outage */
export const waitingToEnter = outage => h('main.alone', null, brand(),
	empty('cluster', 'The cluster does not answer', outage, h('p.quiet', null, 'The page tries again by itself.')));

/** @param {{message: string, NewLink?: string}} refusal */
export const signedOut = ({ message, NewLink }) => h('main.alone', null, brand(),
	empty('secret', 'You need a new link', message, command(NewLink ?? 'meshctl dashboard')));
