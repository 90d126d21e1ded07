// SPDX-License-Identifier: GPL-2.0-or-later
// Starts the page: enters with the link's code, follows the cluster, and shows the view that the address names.
import { clusterView } from './cluster/overview.js';
import { enter, session } from './core/api.js';
import { followCluster, isLoaded, trouble } from './core/cluster.js';
import { h, redraw, show } from './core/dom.js';
import { messageOf } from './core/format.js';
import { address, here } from './core/router.js';
import { frame, signedOut, waitingToEnter } from './frame/frame.js';
import { listenForKeys } from './frame/keyboard.js';
import { loading, notice } from './parts/widgets.js';

/** @typedef {import('./core/types.js').View} View */

/** @type {typeof import('./views.js') | undefined} The first view does not wait for the files of the others. */
let views;
/** @type {Promise<void> | undefined} */
let viewsLoading;
/** @type {{key: string, stop: AbortController, render: ReturnType<View>} | undefined} */
let current;
let entered = false;
const following = new AbortController();

function loadViews() {
	viewsLoading = viewsLoading ?? import('./views.js').then(module => {
		views = module;
		redraw();
	});
}

function view() {
	const { path } = here(), key = address(path);
	const make = path.length ? views?.viewAt(path) : clusterView;
	if (!make) loadViews();
	if (!make || !isLoaded()) return !trouble() && loading();
	if (!current) setTimeout(loadViews, 500);
	if (current?.key !== key) {
		const stop = new AbortController();
		if (current) document.querySelector('main')?.focus({ preventScroll: true });
		current?.stop.abort();
		current = { key, stop, render: make(path.slice(1), stop.signal) };
		document.title = `${path.length ? path.slice(0, 2).reverse().join(' · ') : 'cluster'} · meshd`;
		scrollTo(0, 0);
	}
	return h('div.view', { key }, current.render());
}

/** A fault in one view leaves the navigation working. */
function viewOrFault() {
	try {
		return view();
	} catch (error) {
		reportError(error);
		return notice('error', h('b', null, 'This view has failed, which is a bug of the dashboard.'), h('p', null, messageOf(error)));
	}
}

function page() {
	if (!entered) return session.outage && waitingToEnter(session.outage);
	if (!session.refusal) return frame(viewOrFault());
	current?.stop.abort();
	following.abort();
	return signedOut(session.refusal);
}

async function start() {
	const code = /^#enter=(.*)/.exec(location.hash)?.[1];
	show(/** @type {Element} */ (document.getElementById('page')), page);
	addEventListener('hashchange', () => location.hash.startsWith('#enter=') ? location.reload() : redraw());
	await enter(code);
	entered = true;
	// Until now a reload has needed the code.
	if (code !== undefined) history.replaceState(null, '', address([]));
	if (!session.refusal) followCluster(following.signal);
	redraw();
	listenForKeys();
}

start();
