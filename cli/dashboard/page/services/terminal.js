// SPDX-License-Identifier: GPL-2.0-or-later
// A shell in a task, on whichever node it runs.
import { post, stream } from '../core/api.js';
import { cluster, isNodeDown, nodeName, taskName } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { compare, messageOf } from '../core/format.js';
import { here, setQuery } from '../core/router.js';
import { library } from '../parts/library.js';
import { command, empty, field, notice, quiet, select } from '../parts/widgets.js';

/** @typedef {import('../core/types.js').Task} Task */

const LOOK = {
	fontFamily: 'ui-monospace, "SF Mono", Menlo, Consolas, "DejaVu Sans Mono", monospace', fontSize: 13.5, cursorBlink: true, scrollback: 5000,
	theme: { background: '#0e1117', foreground: '#d7dce5', cursor: '#8ea2ff' },
};

/**
 * Opens xterm.js in an element. Version 3 has events by name and fit() as a function; later ones have addons.
 * @param {HTMLElement} element
 */
async function openTerminal(element) {
	const { Terminal, fit, FitAddon, CanvasAddon } = await library('xterm'), terminal = new Terminal(LOOK), addon = FitAddon && new FitAddon();
	if (addon) {
		terminal.loadAddon(addon);
		new CanvasAddon().activate(terminal); // after loadAddon() it would throw when the terminal is disposed
	}
	terminal.open(element);
	return {
		terminal,
		fit: () => addon ? addon.fit() : fit(terminal),
		onData: (/** @type {(text: string) => void} */ take) => terminal.onData ? terminal.onData(take) : terminal.on('data', take),
	};
}

/**
 * Runs a program in a container until it ends or the signal comes.
 * @param {HTMLElement} element @param {string} container @param {string[]} program @param {AbortSignal} signal @param {(error?: string) => void} ended
 */
async function attach(element, container, program, signal, ended) {
	const { terminal, fit, onData } = await openTerminal(element), decoder = new TextDecoder();
	const { Id } = await post(`/containers/${container}/exec`,
		{ AttachStdin: true, AttachStdout: true, AttachStderr: true, Tty: true, Cmd: program, Env: ['TERM=xterm-256color'] });
	if (signal.aborted) return terminal.dispose();
	const sizes = new ResizeObserver(() => {
		if (!element.isConnected) return;
		fit();
		post(`/exec/${Id}/resize?h=${terminal.rows}&w=${terminal.cols}`).catch(() => {});
	});
	const socket = stream(`/exec/${Id}/start`, signal, {
		open() {
			sizes.observe(element);
			terminal.focus();
		},
		data: bytes => terminal.write(decoder.decode(bytes, { stream: true })),
		close(error) {
			sizes.disconnect();
			ended(error);
		},
	});
	onData(text => socket.readyState === WebSocket.OPEN && socket.send(new TextEncoder().encode(text)));
	terminal.attachCustomKeyEventHandler((/** @type {KeyboardEvent} */ event) => {
		if (event.key !== 'Escape' || !event.shiftKey) return true;
		document.querySelector('main')?.focus();
		return false;
	});
	signal.addEventListener('abort', () => {
		sizes.disconnect();
		terminal.dispose();
	});
}

/** @param {Task} task */
const titleOf = task => `${taskName(task)} on ${nodeName(cluster.nodes.get(task.NodeID))}`;

/** @type {import('./service.js').Tab} */
export function terminalTab({ ID }, signal) {
	const form = { program: 'sh' };
	/** @type {{key: number, stop: AbortController, task: Task, ended?: string, failed?: boolean} | undefined} */
	let shell;
	const words = () => form.program.trim().split(/\s+/);
	signal.addEventListener('abort', () => shell?.stop.abort());

	/** @param {Task} task */
	function open(task) {
		shell?.stop.abort();
		shell = { key: (shell?.key ?? 0) + 1, stop: new AbortController(), task };
	}

	/** @param {NonNullable<typeof shell>} mine */
	function screen(mine) {
		const ended = (/** @type {string=} */ error) => {
			Object.assign(mine, { ended: error ?? 'The program has ended.', failed: Boolean(error) });
			redraw();
		};
		return h('div.terminal-frame', { key: mine.key }, h('div', {
			mount: (/** @type {HTMLElement} */ element) => attach(element, mine.task.ContainerID, words(), mine.stop.signal, ended).catch(error => ended(messageOf(error))),
		}));
	}

	return () => {
		const tasks = cluster.tasks.filter(t => t.ServiceID === ID && t.State === 'running' && t.ContainerID && !isNodeDown(t.NodeID))
			.sort((a, b) => compare(taskName(a), taskName(b)));
		// While there is a terminal, the list names its task, also one that has gone.
		const task = shell?.task ?? tasks.find(t => t.ID === here().query.task) ?? tasks[0];
		if (!task) return empty('terminal', 'No task runs', 'A terminal needs a running task. The overview says why there is none.');
		const runs = tasks.some(t => t.ID === task.ID), options = tasks.map(t => /** @type {[string, string]} */ ([t.ID, titleOf(t)]));
		/** @param {Event} event */
		const onsubmit = event => {
			event.preventDefault();
			open(task);
		};
		/** @param {string} id */
		const choose = id => {
			const chosen = tasks.find(t => t.ID === id);
			setQuery({ task: id });
			if (shell && chosen) open(chosen);
		};
		return [
			h('form.toolbar', { onsubmit },
				select('Task', task.ID, runs ? options : [[task.ID, `${titleOf(task)} (gone)`], ...options], choose),
				field('Program', form, 'program', { required: true, spaces: true }),
				h('button.primary.action', { disabled: !runs }, shell ? 'Open again' : 'Open'),
				shell && !shell.ended && h('span.last', null, quiet('Shift+Esc leaves the terminal'))),
			shell?.ended && notice(shell.failed ? 'error' : 'info', shell.ended),
			shell ? screen(shell) : empty('terminal', 'A shell in a task', 'It runs inside the container, as the container\'s user. What you change there is lost when the task is replaced.'),
			runs && command(['exec', '-it', task.ContainerID.slice(0, 12), ...words()]),
		];
	};
}
