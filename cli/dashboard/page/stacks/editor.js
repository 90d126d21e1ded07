// SPDX-License-Identifier: GPL-2.0-or-later
// The editor of a stack's files. meshctl itself checks the text, says what would change, and deploys.
import { mayChange } from '../core/api.js';
import { stacks } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { messageOf } from '../core/format.js';
import { go } from '../core/router.js';
import { ask } from '../parts/dialog.js';
import { changes } from '../parts/findings.js';
import { library } from '../parts/library.js';
import { badge, card, empty, field, heading, link, loading, notice, quiet, select } from '../parts/widgets.js';
import { check, deployment, newDraft, openStack, placeOf, sameFiles } from './draft.js';
import { watchStack } from './releases.js';
import { preview } from './steps.js';

/** @typedef {import('./draft.js').Opened} Opened */

const CHECK_DELAY_MS = 400;
/** @type {Record<string, string>} */
const DIFFERENCES = { added: ' is not in the file', missing: ' does not exist' };

/** @param {HTMLElement} element @param {string} text @param {(text: string) => void} changed */
async function openEditor(element, text, changed) {
	const editor = (await library('codemirror'))(element, {
		value: text, mode: 'yaml', theme: 'mesh', lineNumbers: true, lineWrapping: true, indentUnit: 2, tabSize: 2, screenReaderLabel: 'Stack file', inputStyle: 'textarea',
		extraKeys: { Tab: 'indentMore', 'Shift-Tab': 'indentLess', Esc: () => /** @type {HTMLElement | null} */ (document.querySelector('.verdict'))?.focus() },
	});
	editor.on('changes', () => changed(editor.getValue()));
	return editor;
}

/** @param {Opened} opened */
const differences = ({ Differences }) => Differences.map(({ Name, State, Changes }) =>
	h('div', { key: Name }, h('b', null, Name), DIFFERENCES[State] ?? changes(Changes)));

/** @type {import('../core/types.js').View} */
export function editorView([stack = ''], signal) {
	if (!mayChange()) return () => empty('secret', 'You can only read', 'This user or this dashboard may not change the cluster.');
	const key = `mesh-edit-${stack}`, stored = sessionStorage.getItem(key);
	/** @type {import('./draft.js').Draft} */
	let draft = stored ? JSON.parse(stored) : newDraft(stack);
	/** @type {Opened | undefined} The stack as it is now. */
	let latest;
	/** @type {import('./draft.js').Verdict | undefined} */
	let verdict;
	/** @type {any} */
	let editor;
	let touched = Boolean(stored), running = draft.opened?.Release === 0, failure = '', shown = 0, opens = 0, edits = 0, checked = -1, timer = 0;

	function markLines() {
		const wrong = verdict?.valid ? [] : verdict?.messages.map(text => placeOf(draft, text)).filter(at => at.file === shown).map(at => at.line) ?? [];
		editor?.operation(() => editor.eachLine((/** @type {any} */ line) => {
			editor[wrong.includes(line.lineNo() + 1) ? 'addLineClass' : 'removeLineClass'](line, 'background', 'wrong');
		}));
	}

	/** @param {number} ms */
	function checkIn(ms) {
		const mine = ++edits;
		clearTimeout(timer);
		timer = setTimeout(async () => {
			const result = signal.aborted ? undefined : await check(draft);
			if (mine !== edits) return;
			[verdict, checked] = [result, mine];
			markLines();
			redraw();
		}, ms);
		redraw();
	}

	function edited() {
		touched = true;
		checkIn(CHECK_DELAY_MS);
		sessionStorage.setItem(key, JSON.stringify(draft));
	}

	/**
	 * The editor ends lines with LF, and a file with CRLF keeps them.
	 * @param {string} text
	 */
	function typed(text) {
		const file = draft.files[shown];
		if (text === file.Text.replace(/\r\n?/g, '\n')) return;
		file.Text = file.Text.includes('\r\n') ? text.replace(/\n/g, '\r\n') : text;
		edited();
	}

	/** @param {number} file */
	function show(file) {
		shown = file < draft.files.length ? file : 0;
		if (editor && editor.getValue() !== draft.files[shown].Text) {
			editor.setValue(draft.files[shown].Text);
			editor.clearHistory();
		}
		markLines();
	}

	function startOver() {
		[draft, touched] = [newDraft(stack, latest ?? draft.opened), false];
		sessionStorage.removeItem(key);
		show(shown);
		checkIn(0);
	}

	/** Until the user edits it, the text follows the cluster. */
	async function load() {
		const mine = ++opens;
		try {
			const opened = await openStack(stack, running);
			if (mine !== opens || signal.aborted) return;
			[latest, failure] = [opened, ''];
			if (!touched) startOver();
		} catch (error) {
			failure = messageOf(error);
		}
		redraw();
	}

	/** @param {HTMLElement} element */
	async function mount(element) {
		editor = await openEditor(element, draft.files[shown].Text, typed);
		show(shown);
	}

	/** @param {Event} event */
	async function openFile(event) {
		const input = /** @type {HTMLInputElement} */ (event.target), file = input.files?.[0];
		if (!file) return;
		draft.name = draft.name || file.name.replace(/\..*/, '');
		editor.setValue(await file.text());
		input.value = '';
	}

	function deploy() {
		const { name } = draft, { args, input, env } = deployment(draft), steps = verdict?.steps ?? [], warnings = verdict?.messages;
		ask({
			title: `Deploy ${name}?`, verb: 'Deploy', pulls: true, done: `Deploying ${name}`, destroys: steps.some(step => step.Action === 'remove'),
			body: () => preview(steps, warnings), ready: () => Boolean(stack) || !obstacle(), args: () => [...args, '--detach', name], input: () => input, env,
			after() {
				sessionStorage.removeItem(key);
				go(['stacks', name]);
			},
		});
	}

	/** @param {string} whole */
	function message(whole) {
		const { file, line, text } = placeOf(draft, whole);
		const onclick = () => {
			show(file);
			editor.focus();
			editor.setCursor(line - 1, 0);
		};
		return notice(/^warning/i.test(whole) || verdict?.valid ? 'warning' : 'error',
			line > 0 && h('button.link', { onclick }, file === shown ? `Line ${line}` : `${draft.files[file].Name}:${line}`), text);
	}

	function keepEdits() {
		draft.opened = latest;
		edited();
	}

	/** Says why the draft cannot be deployed, whatever its text is. */
	function obstacle() {
		const { name, opened } = draft;
		if (!opened) return stacks().has(name) && notice('warning', `The stack ${name} exists. `, link(['deploy', name], 'Edit it'), ', or choose another name.');
		return latest && latest.Version !== opened.Version && notice('warning', `${name} has changed since you opened it. `, sameFiles(latest, opened)
			? ['Its files are the same. ', h('button.link', { onclick: keepEdits }, 'Go on with my edits')]
			: 'Copy what you need, then discard your edits to get its new files.');
	}

	/** @param {'prune' | 'overwrite'} name @param {string} label */
	const option = (name, label) => h('label.check', null, h('input', { type: 'checkbox', name, checked: draft[name], oninput: () => {
		draft[name] = !draft[name];
		edited();
	} }), label);

	/** @param {Opened} opened */
	function origin({ Release, Commit }) {
		const onclick = () => {
			running = !running;
			load();
		};
		return [
			Release ? `The files of release ${Release}. ` : 'Written from the services that run. ',
			Commit && `They are from commit ${Commit.slice(0, 7)}, and the next commit replaces your edits. `,
			!touched && (running || Release > 0) && h('button.link', { onclick }, running ? 'Open the kept files' : 'Start from what runs'),
		];
	}

	if (stack) {
		load();
		watchStack(stack, signal, ({ Version }) => (failure || latest && Version !== latest.Version) && load());
	}
	if (!stack || stored) checkIn(0);
	return () => {
		const { opened, files } = draft, current = checked === edits, blocked = obstacle();
		if (stack && !opened) return failure ? empty('stack', `The stack ${stack} cannot be opened`, failure, link(['stacks'], 'Show all stacks')) : loading();
		return [
			heading({
				title: opened ? `Edit ${stack}` : 'Deploy a stack', above: [link(['stacks'], 'Stacks'), opened && [' / ', link(['stacks', stack], stack)]],
				below: opened && origin(opened),
				actions: [
					files.length > 1 && select('File', String(shown), files.map((file, i) => [String(i), file.Name.replace(/^.*(\/[^/]+\/[^/]+)$/, '…$1')]), i => show(Number(i))),
					h('label.button', null, 'Open a file', h('input.hidden', { type: 'file', accept: '.yml,.yaml,.json', onchange: openFile })),
					touched && h('button', { onclick: startOver }, 'Discard edits'),
					h('button.primary.action', { disabled: !current || !verdict?.steps || Boolean(blocked), onclick: deploy }, 'Deploy'),
				],
			}),
			h('div.editing', { key: 'editing' },
				h('div.card.editor', { mount }),
				h('div.flow', null,
					h('div.card', null, h('div.body.flow', null,
						h('div.flow', { oninput: edited },
							!opened && field('Name of the stack', draft, 'name', { placeholder: 'shop' }),
							field('Variables of the file, one NAME=VALUE a line', draft, 'variables', { rows: 2, placeholder: 'TAG=2' })),
						opened && option('prune', 'Remove services that the file does not have'))),
					h('div.verdict', { tabindex: -1, 'aria-live': 'polite' }, card('What would change', blocked || h('div.flow', null,
						verdict?.messages.map(message),
						verdict?.steps ? preview(verdict.steps) : verdict?.valid && quiet('Give the stack a name to see what a deploy would do.')),
					!blocked && (!current ? badge('idle', 'Checking') : verdict?.valid ? badge('ok', 'Valid') : badge('error', 'Not valid')))),
					opened && (opened.Differences.length > 0 || draft.overwrite) && card('What runs differs from the file', h('div.flow.differences', null,
						differences(opened), quiet('A deploy leaves these as they are, unless you edit them.'), option('overwrite', 'Make everything as the file says'))))),
		];
	};
}
