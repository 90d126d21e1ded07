// SPDX-License-Identifier: GPL-2.0-or-later
// Requests to the meshctl that serves the page: the session, the daemon's API, its streams, and commands.
import { redraw } from './dom.js';
import { messageOf, plainError } from './format.js';

const TOKEN = 'mesh-token';
const PATIENCE_MS = 40000, ENTRY_RETRY_MS = 2000, ENTRY_LATE_MS = 10000;

/** @type {{now?: import('./types.js').Session, refusal?: {message: string, NewLink?: string}, outage?: string}} outage: why it cannot begin yet */
export const session = {};

export class ApiError extends Error {
	/** @param {number} status 0: no answer came @param {string} message @param {string} [outage] see relay.c */
	constructor(status, message, outage) {
		super(plainError(message));
		this.status = status;
		this.outage = outage;
	}
}

export const mayChange = () => session.now?.ReadOnly === false;

/** @param {string} method @param {string} path @param {unknown} [body] @param {AbortSignal} [signal] @returns {Promise<any>} */
async function request(method, path, body, signal) {
	const headers = { 'X-Mesh-Token': localStorage.getItem(TOKEN) ?? '', 'Content-Type': 'application/json' };
	let answer, text;
	try {
		answer = await fetch(path, { method, headers, signal, body: body === undefined ? undefined : JSON.stringify(body) });
		text = await answer.text();
	} catch (error) {
		throw new ApiError(0, signal?.aborted ? 'No answer came in time.' : 'It may have ended, or the network is down.');
	}
	const value = /^[[{]/.test(text) ? JSON.parse(text) : undefined;
	if (answer.status === 401) {
		session.refusal = { message: 'This browser has no session.', ...value };
		redraw();
	}
	if (!answer.ok) throw new ApiError(answer.status, value?.message ?? `${answer.status} ${answer.statusText}`, value?.outage);
	return value;
}

/** @param {string} path of the daemon's API @param {AbortSignal} [signal] ends the request early */
export function get(path, signal) {
	const limit = new AbortController(), abort = () => limit.abort(), timer = setTimeout(abort, PATIENCE_MS);
	signal?.addEventListener('abort', abort);
	return request('GET', `/api${path}`, undefined, limit.signal).finally(() => {
		clearTimeout(timer);
		signal?.removeEventListener('abort', abort);
	});
}

/** @param {string} path of the daemon's API @param {unknown} [body] */
export const post = (path, body) => request('POST', `/api${path}`, body);

/**
 * Runs meshctl with these arguments.
 * @param {string[]} args @param {string} [input] @param {Record<string, string>} [env] @returns {Promise<import('./types.js').Ran>}
 */
export async function run(args, input, env) {
	const ran = await request('POST', '/run', { Args: args, Input: input, Env: env });
	return { ...ran, Errors: plainError(ran.Errors) };
}

/**
 * Returns the first error, unless there is a session in the end.
 * @param {string} [code] @returns {Promise<unknown>}
 */
async function tryToEnter(code) {
	let failure, refusal;
	try {
		if (code) localStorage.setItem(TOKEN, (await request('POST', '/session', { Code: code })).Token);
	} catch (error) {
		[failure, refusal] = [error, session.refusal];
	}
	try {
		session.now = await request('GET', '/session');
		session.refusal = undefined;
		return undefined;
	} catch (error) {
		session.refusal = refusal ?? session.refusal;
		return failure ?? error;
	}
}

/**
 * Begins a session with the code of a link, or goes on with the stored one. Only a refusal ends the attempts, since an outage leaves a link unused.
 * @param {string} [code]
 */
export async function enter(code) {
	for (;;) {
		const lateness = setTimeout(() => {
			session.outage = session.outage ?? 'No answer has come yet.';
			redraw();
		}, ENTRY_LATE_MS);
		const failure = await tryToEnter(code);
		clearTimeout(lateness);
		if (!failure || failure instanceof ApiError && failure.status === 401) return;
		Object.assign(session, { refusal: undefined, outage: messageOf(failure) });
		redraw();
		await new Promise(resolve => setTimeout(resolve, ENTRY_RETRY_MS));
	}
}

export async function signOut() {
	await request('DELETE', '/session').catch(() => {});
	localStorage.removeItem(TOKEN);
	sessionStorage.clear();
	location.reload();
}

/**
 * Opens a stream of the daemon. Nothing is called after the signal.
 * @param {string} path @param {AbortSignal} signal
 * @param {{open?: () => void, data: (bytes: Uint8Array) => void, close: (error?: string) => void}} on
 */
export function stream(path, signal, on) {
	const socket = new WebSocket(`${location.origin.replace(/^http/, 'ws')}/stream${path}`, ['mesh', `token.${localStorage.getItem(TOKEN)}`]);
	const stop = () => socket.close();
	/** @type {{Status: number, message?: string} | undefined} */
	let head;
	socket.binaryType = 'arraybuffer';
	socket.onmessage = ({ data }) => {
		if (signal.aborted) return;
		if (head) return on.data(typeof data === 'string' ? new TextEncoder().encode(data) : new Uint8Array(data));
		head = JSON.parse(data);
		if (!head?.message) on.open?.();
		redraw();
	};
	socket.onclose = ({ code }) => {
		const lost = code === 1000 ? undefined : 'The connection was lost.';
		signal.removeEventListener('abort', stop);
		if (!signal.aborted) on.close(head?.message ? plainError(head.message) : lost);
		redraw();
	};
	signal.addEventListener('abort', stop);
	return socket;
}

/**
 * Waits, but not beyond the signal.
 * @param {number} ms @param {AbortSignal} signal @returns {Promise<void>}
 */
export function pause(ms, signal) {
	return new Promise(resolve => {
		const done = () => {
			signal.removeEventListener('abort', done);
			resolve();
		};
		signal.addEventListener('abort', done);
		setTimeout(done, signal.aborted ? 0 : ms);
	});
}

/**
 * Follows a stream with one JSON object a line, and opens it again when it ends.
 * @param {() => string} path @param {AbortSignal} signal
 * @param {{open?: () => void, line: (value: any) => void, close?: (error?: string) => void}} on
 */
export function followLines(path, signal, on) {
	const decoder = new TextDecoder();
	let rest = '';
	stream(path(), signal, {
		open: on.open,
		data(bytes) {
			const lines = (rest + decoder.decode(bytes, { stream: true })).split('\n');
			rest = lines.pop() ?? '';
			for (const line of lines) if (line.trim()) on.line(JSON.parse(line));
		},
		async close(error) {
			on.close?.(error);
			await pause(2000, signal);
			if (!signal.aborted) followLines(path, signal, on);
		},
	});
}
