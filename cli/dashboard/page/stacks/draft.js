// SPDX-License-Identifier: GPL-2.0-or-later
// What the editor holds, and the commands of meshctl that open, check and deploy it.
import { run } from '../core/api.js';
import { messageOf } from '../core/format.js';
import { nameOf, pairsOf } from '../core/pairs.js';

/**
 * @typedef {import('../core/types.js').Change} Change
 * @typedef {{Name: string, Text: string}} StackFile
 * @typedef {object} Opened the output of `stack file --format json`
 * @property {string} Version
 * @property {number} Release 0: the file was written from the services
 * @property {string} Commit
 * @property {StackFile[]} Files
 * @property {Record<string, string>} Read
 * @property {Record<string, string>} Variables
 * @property {{Name: string, State: string, Changes: Change[]}[]} Differences
 */
/**
 * @typedef {{name: string, opened?: Opened, files: StackFile[], variables: string, prune: boolean, overwrite: boolean}} Draft without opened: a new stack
 * @typedef {{valid: boolean, messages: string[], steps?: import('./steps.js').Step[]}} Verdict
 */

const EXAMPLE = `services:
  web:
    image: nginx:alpine
    ports:
      - "8080:80"
    deploy:
      replicas: 2
`;

/**
 * A variable with a line break cannot be edited as a line, and stays.
 * @param {Opened | undefined} opened @param {boolean} editable
 */
const keptVariables = (opened, editable) => Object.entries(opened?.Variables ?? {}).filter(([, value]) => /^.*$/.test(value) === editable);

/** @param {Draft} draft */
const typedVariables = ({ opened, variables }) => pairsOf(variables, keptVariables(opened, true).map(pair => pair.join('=')));

/** @param {string} name @param {Opened} [opened] @returns {Draft} */
export const newDraft = (name, opened) => ({
	name, opened, prune: false, overwrite: false, variables: keptVariables(opened, true).map(pair => pair.join('=')).join('\n'),
	files: opened ? [...opened.Files.map(file => ({ ...file })), ...Object.entries(opened.Read).map(([Name, Text]) => ({ Name, Text }))] : [{ Name: 'stdin', Text: EXAMPLE }],
});

/** @param {string} stack @param {boolean} running @returns {Promise<Opened>} */
export async function openStack(stack, running) {
	const ran = await run(['stack', 'file', '--format', 'json', ...running ? ['--running'] : [], stack]);
	if (ran.ExitCode) throw new Error(ran.Errors.trim());
	return JSON.parse(ran.Output);
}

/** @param {Opened} a @param {Opened} b */
export const sameFiles = (a, b) => JSON.stringify([a.Files, a.Read, a.Variables]) === JSON.stringify([b.Files, b.Read, b.Variables]);

/**
 * The command that deploys the draft, without the stack's name.
 * @param {Draft} draft @returns {{args: string[], input: string, env?: Record<string, string>}}
 */
export function deployment(draft) {
	const { opened, files, prune, overwrite } = draft, pairs = typedVariables(draft).map(pair => [nameOf(pair), pair.slice(nameOf(pair).length + 1)]);
	const Variables = Object.fromEntries([...keptVariables(opened, false), ...pairs]);
	if (!opened) return { args: ['stack', 'deploy', '-c', '-'], input: files[0].Text, env: Variables };
	const n = opened.Files.length, Read = Object.fromEntries(files.slice(n).map(file => [file.Name, file.Text]));
	return {
		args: ['stack', 'edit', ...prune ? ['--prune'] : [], ...overwrite ? ['--overwrite'] : []],
		input: JSON.stringify({ Version: opened.Version, Release: opened.Release, Files: files.slice(0, n), Read, Variables }),
	};
}

/**
 * A new stack is checked without a registry, which would be asked after each key.
 * @param {Draft} draft @returns {Promise<Verdict>}
 */
export async function check(draft) {
	const { name, opened } = draft, { args, input, env } = deployment(draft);
	const wrong = typedVariables(draft).find(pair => !/^[^\s=]+=/.test(pair));
	if (wrong) return { valid: false, messages: [`Write the variable "${nameOf(wrong)}" as NAME=VALUE.`] };
	try {
		const dryRun = [...args, ...opened ? [] : ['--resolve-image', 'never'], '--dry-run', '--format', 'json', name];
		const ran = await run(name ? dryRun : ['stack', 'config', '-c', '-'], input, env);
		return { valid: !ran.ExitCode, messages: ran.Errors.split('\n').filter(Boolean), steps: name && !ran.ExitCode ? JSON.parse(ran.Output) : undefined };
	} catch (error) {
		return { valid: false, messages: [messageOf(error)] };
	}
}

/**
 * Takes a message of meshctl apart. Lines count from 1; 0: it names none.
 * @param {Draft} draft @param {string} message
 */
export function placeOf({ files }, message) {
	const text = message.trim().replace(/^((meshctl|error|warning): *)*/i, ''), [, name, line, rest] = /^(.*?):(\d+)(?::\d+)?: *(.*)/.exec(text) ?? [];
	const file = files.findIndex(({ Name }) => ` ${name}`.endsWith(` ${Name}`));
	return file < 0 ? { file, line: 0, text } : { file, line: Number(line), text: rest };
}
