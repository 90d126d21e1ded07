// SPDX-License-Identifier: GPL-2.0-or-later
// The log of a service: its end follows, and all of it can be searched.
import { pause, stream } from '../core/api.js';
import { cluster, taskName } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { clock, compare, count } from '../core/format.js';
import { here, setQuery } from '../core/router.js';
import { watch } from '../core/watch.js';
import { command, finder, notice, quiet, select } from '../parts/widgets.js';

/** @typedef {import('../core/types.js').Service} Service */
/** @typedef {{key: number, time: string, task: string, text: string, stderr: boolean, look?: string, shape?: import('../core/dom.js').Shape}} Line */

const TAIL = 2000, KEPT = 10000, SHOWN = 1000, LINE_MAX = 20000, HEADER = 8, SEARCH_DELAY_MS = 300;
// eslint-disable-next-line no-control-regex
const ESCAPES = /\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\))|[\x00-\x08\x0b-\x1f]/g;
let serial = 0;

/**
 * Returns what takes the stream's bytes. Without a terminal they come in frames, whose header has the stream and the length.
 * @param {boolean} framed @param {(line: string, stderr: boolean) => void} take
 */
function lineReader(framed, take) {
	const decoder = new TextDecoder();
	let waiting = new Uint8Array(0), rest = '';
	return (/** @type {Uint8Array} */ bytes) => {
		if (!framed) {
			const lines = (rest + decoder.decode(bytes, { stream: true })).split('\n');
			rest = (lines.pop() ?? '').slice(0, LINE_MAX);
			return lines.forEach(line => take(line, false));
		}
		let all = new Uint8Array(waiting.length + bytes.length);
		all.set(waiting);
		all.set(bytes, waiting.length);
		while (all.length >= HEADER) {
			const end = HEADER + new DataView(all.buffer, all.byteOffset).getUint32(4);
			if (all.length < end) break;
			take(decoder.decode(all.subarray(HEADER, end)).replace(/\n$/, ''), all[0] >= 2);
			all = all.subarray(end);
		}
		waiting = all;
	};
}

/** @param {string} text @param {string} wanted */
function marked(text, wanted) {
	if (!wanted) return text;
	const pattern = new RegExp(`(${wanted.replace(/[^\w\s]/g, '\\$&')})`, 'i');
	return text.split(pattern).map((part, i) => i % 2 ? h('mark', null, part) : part);
}

/**
 * A line keeps its shape while it looks the same, so patch() passes over it.
 * @param {Line} line @param {string} name @param {string} wanted
 */
function lineShape(line, name, wanted) {
	const look = `${name} ${wanted}`;
	if (!line.shape || line.look !== look) {
		line.look = look;
		line.shape = h('div.line', { key: line.key, class: line.stderr && 'stderr' },
			h('time', { title: line.time }, clock(line.time)), h('span.source', null, name), h('span', null, marked(line.text, wanted)));
	}
	return line.shape;
}

/**
 * Reads a log into lines, which stay in the order of their times. Only the newest are kept.
 * @param {Service} service @param {string} query @param {AbortSignal} signal
 * @param {{lines: Line[], wanted?: (line: Line) => boolean, open?: () => void, close: (error?: string) => void}} reader
 */
function readLog({ ID, Spec }, query, signal, { lines, wanted, open, close }) {
	/** @type {string | undefined} */
	let failure;

	/** @param {string} raw @param {boolean} stderr */
	function take(raw, stderr) {
		const [, time, details, text] = /^(\d{4}-\S+) (\S*) ([^]*)$/.exec(raw) ?? [];
		// Only the daemon's own error has no time. It names the nodes whose lines are missing.
		if (!time) {
			failure = raw.trim();
			return;
		}
		const line = { key: serial++, time, task: /task\.id=(\w+)/.exec(details)?.[1] ?? '', text: text.slice(0, LINE_MAX).replace(ESCAPES, ''), stderr };
		if (wanted && !wanted(line)) return;
		let at = lines.length;
		while (at > 0 && lines[at - 1].time > time) at--;
		lines.splice(at, 0, line);
		if (lines.length > KEPT * 1.1) lines.splice(0, lines.length - KEPT);
		redraw();
	}

	const tty = (cluster.services.get(ID)?.Spec ?? Spec).TaskTemplate.ContainerSpec.TTY;
	stream(`/services/${ID}/logs?stdout=1&stderr=1&details=1&timestamps=1&${query}`, signal, { open, close: error => close(error ?? failure), data: lineReader(!tty, take) });
}

/** @param {Service} service @param {AbortSignal} signal */
function followLog(service, signal) {
	const log = { lines: /** @type {Line[]} */ ([]), failure: '', connected: false };

	function connect() {
		/** @type {Line[]} */
		const lines = [];
		const tail = Math.max(50, Math.floor(TAIL / Math.max(cluster.tasks.filter(t => t.ServiceID === service.ID).length, 1)));
		readLog(service, `follow=1&tail=${tail}`, signal, {
			lines,
			open() { Object.assign(log, { lines, failure: '', connected: true }); },
			async close(error) {
				Object.assign(log, { failure: error ?? '', connected: false });
				await pause(3000, signal);
				if (!signal.aborted) connect();
			},
		});
	}

	connect();
	return log;
}

/**
 * Reads all that the nodes keep of a log, once the user has stopped typing.
 * @param {Service} service @param {(line: Line) => boolean} wanted
 */
function searchLog(service, wanted) {
	const search = { lines: /** @type {Line[]} */ ([]), failure: '', done: false, stop: new AbortController() }, { signal } = search.stop;
	const close = (/** @type {string=} */ error) => Object.assign(search, { failure: error ? `The search is not complete: ${error}` : '', done: true });
	pause(SEARCH_DELAY_MS, signal).then(() => signal.aborted || readLog(service, 'tail=all', signal, { lines: search.lines, wanted, close }));
	return search;
}

/**
 * Adds the followed lines that the search has not found, since they came later.
 * @param {Line[]} searched @param {Line[]} followed
 */
function merged(searched, followed) {
	const identity = (/** @type {Line} */ line) => `${line.time} ${line.task} ${line.text}`, known = new Set(followed.map(identity));
	return [...searched.filter(line => !known.has(identity(line))), ...followed].sort((a, b) => Number(a.time > b.time) - Number(a.time < b.time));
}

/** @param {ReturnType<typeof searchLog> | undefined} search */
function emptyText(search) {
	if (!search) return 'Nothing yet. What the tasks write to their standard output and error appears here.';
	if (!search.done) return 'Searching the whole log…';
	return search.failure ? 'No line that was read matches.' : 'No line matches.';
}

/** @type {import('./service.js').Tab} */
export function logsTab(service, signal) {
	const { ID, Spec } = service, log = followLog(service, signal);
	/** @type {Line[] | undefined} what is shown while the user has paused */
	let paused;
	/** @type {ReturnType<typeof searchLog> | undefined} */
	let search;
	let searched = '';
	/** @type {Map<string, string>} */
	const names = new Map();
	const nameOf = (/** @type {Line} */ line) => names.get(line.task) ?? line.task.slice(0, 12);
	watch(`/_mesh/services/${ID}`, signal, { on: ['task'], got: answer => {
		for (const task of answer.Tasks) names.set(task.ID, taskName({ ...task, ServiceID: ID }));
	} });
	signal.addEventListener('abort', () => search?.stop.abort());

	/** @param {string} find @param {string} task */
	function matching(find, task) {
		const text = find.toLowerCase(), key = find || task ? `${task} ${text}` : '';
		const wanted = (/** @type {Line} */ line) => (!task || nameOf(line) === task) && line.text.toLowerCase().includes(text);
		if (key !== searched) {
			search?.stop.abort();
			[searched, search] = [key, key ? searchLog(service, wanted) : undefined];
		}
		return search ? merged(search.lines, (paused ?? log.lines).filter(wanted)) : paused ?? log.lines;
	}

	return () => {
		const { find = '', task = '' } = here().query, found = matching(find, task), failure = log.failure || search?.failure;
		const sources = [...new Set([...names.values(), task].filter(Boolean))].sort(compare), following = log.connected ? 'Following' : 'Connecting';
		return [
			h('div.toolbar', null, finder('Search the log'),
				select('Task', task, [['', 'All tasks'], ...sources.map(name => /** @type {[string, string]} */ ([name, name]))], name => setQuery({ task: name })),
				quiet([count(found.length, search ? 'matching line' : 'line'), search?.done === false && ' so far', found.length > SHOWN && `, the last ${SHOWN} shown`]),
				h('span.status.last', { class: log.connected && !paused ? 'ok' : 'idle' }, paused ? 'Paused' : following),
				h('button', { onclick: () => { paused = paused ? undefined : [...log.lines]; } }, paused ? 'Follow' : 'Pause')),
			failure && notice('warning', failure),
			h('div.console', { tabindex: 0, role: 'log', 'aria-live': 'off', 'aria-label': 'Log' }, h('div', null,
				found.length ? found.slice(-SHOWN).map(line => lineShape(line, nameOf(line), find)) : h('p', null, emptyText(search)))),
			command(['service', 'logs', '--follow', '--timestamps', Spec.Name]),
		];
	};
}
