// SPDX-License-Identifier: GPL-2.0-or-later
// Answers that keep themselves current: they are fetched again after the cluster's events, and some at intervals.
import { ApiError, followLines, get, pause } from './api.js';
import { redraw } from './dom.js';
import { messageOf } from './format.js';

/** @typedef {import('./types.js').ClusterEvent} ClusterEvent */
/**
 * @template T
 * @typedef {{value?: T, error?: string, status?: number, outage?: string, busy: boolean, late?: boolean, refresh: () => void}} Answer
 *   status, outage: of the error; late: the request that runs has taken too long
 */

const RETRY_MS = 3000, LATE_MS = 10000;
/** @type {Set<(event?: ClusterEvent) => void>} Without an event: anything may have changed. */
const watchers = new Set();

export const refreshAll = () => watchers.forEach(watcher => watcher());

/** Without the stream of events, answers are fetched again only at their intervals. */
export const events = { open: false };

/** @param {AbortSignal} signal */
export function followEvents(signal) {
	/** @param {boolean} open */
	const changed = open => {
		events.open = open;
		refreshAll();
	};
	followLines(() => '/events?tasks=1', signal, { open: () => changed(true), close: () => changed(false), line: event => watchers.forEach(watcher => watcher(event)) });
	document.addEventListener('visibilitychange', () => document.hidden || refreshAll(), { signal });
}

/**
 * One request runs at a time, and the pause after it grows with the time that it took. A hidden page asks for nothing.
 * @param {string} path @param {AbortSignal} signal
 * @param {{on?: string[], every?: number, got?: (value: any) => void}} options on: events, as "TYPE" or "TYPE ACTION"; every: milliseconds
 * @returns {Answer<any>}
 */
export function watch(path, signal, { on, every, got } = {}) {
	/** @type {Answer<any>} */
	const answer = { busy: false, refresh };
	let stale = false, running = false, timer = 0;

	async function fetchOnce() {
		const lateness = setTimeout(() => {
			answer.late = true;
			redraw();
		}, LATE_MS);
		answer.busy = true;
		try {
			Object.assign(answer, { value: await get(path, signal), error: undefined, status: undefined, outage: undefined });
			got?.(answer.value);
		} catch (error) {
			const refusal = error instanceof ApiError ? error : undefined;
			Object.assign(answer, { error: messageOf(error), status: refusal?.status ?? 0, outage: refusal?.outage });
		}
		clearTimeout(lateness);
		Object.assign(answer, { busy: false, late: false });
		redraw();
	}

	async function refresh() {
		stale = true;
		if (running) return;
		running = true;
		clearTimeout(timer);
		while (stale && !signal.aborted && !(document.hidden && answer.value)) {
			const began = performance.now();
			stale = false;
			await fetchOnce();
			await pause(Math.min(200 + 2 * (performance.now() - began), 2000), signal);
		}
		running = false;
		const next = answer.error && answer.status !== 403 ? RETRY_MS : every;
		if (next && !signal.aborted) timer = setTimeout(refresh, next);
	}

	/** @param {ClusterEvent} [event] */
	function watcher(event) {
		if (event ? on?.includes(event.Type) || on?.includes(`${event.Type} ${event.Action}`) : on || every) refresh();
	}

	watchers.add(watcher);
	signal.addEventListener('abort', () => watchers.delete(watcher));
	refresh();
	return answer;
}
