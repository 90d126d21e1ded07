// SPDX-License-Identifier: GPL-2.0-or-later
// Secrets and configs: files that tasks get from the cluster. The API never gives a secret's contents.
import { get } from '../core/api.js';
import { cluster, stackOf } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { compare, messageOf } from '../core/format.js';
import { watch } from '../core/watch.js';
import { actionButton, removal } from '../parts/dialog.js';
import { table } from '../parts/table.js';
import { card, command, empty, field, finder, heading, link, loaded, matcher, notice, time } from '../parts/widgets.js';
import { serviceLinks } from '../services/list.js';

/**
 * @typedef {{ID: string, CreatedAt: string, Spec: {Name: string, Data?: string}}} StoredFile
 * @typedef {'secret' | 'config'} Kind
 */

const WORDS = {
	secret: ['Secrets', 'A secret is a password or key that only the tasks of chosen services can read, in /run/secrets. Nobody can show it again.', 'db_password'],
	config: ['Configs', 'A config is a file that tasks get from the cluster, so that the image need not have it.', 'nginx.conf'],
};

/** @param {Kind} kind @returns {import('../parts/dialog.js').Action} */
function create(kind) {
	const form = { name: '', contents: '' };
	return {
		title: `Create a ${kind}`, text: 'The command reads the contents from its standard input.', verb: 'Create', done: `Created the ${kind}`,
		body: () => [field('Name', form, 'name', { required: true }), field('Contents', form, 'contents', { rows: 6, required: true })],
		args: () => [kind, 'create', form.name || 'NAME', '-'], input: () => form.contents,
	};
}

/** @param {import('../core/types.js').ServiceSpec | undefined} spec @param {StoredFile} file */
function names(spec, { ID }) {
	const c = spec?.TaskTemplate.ContainerSpec;
	return c?.Secrets?.some(s => s.SecretID === ID) || c?.Configs?.some(s => s.ConfigID === ID);
}

/** @param {StoredFile} file */
const usersOf = file => [...cluster.services.values()].filter(s => names(s.Spec, file));

/**
 * The daemon refuses to remove what a kept release cannot do without, and names those releases beforehand.
 * @param {Kind} kind @param {StoredFile} file @returns {import('../parts/dialog.js').Action}
 */
function remove(kind, file) {
	const { Name } = file.Spec, former = [...cluster.services.values()].filter(s => names(s.PreviousSpec, file));
	/** @type {{value?: {Stack: string, Number: number}[], error?: string}} */
	const releases = {};
	// Version 0.5.0 lacks the route.
	get(`/_mesh/${kind}s/${file.ID}/releases`).catch(error => error.status === 404 ? [] : Promise.reject(error))
		.then(all => { releases.value = all; }, error => { releases.error = messageOf(error); }).finally(redraw);

	/** @param {{Stack: string, Number: number}[]} needing */
	function consequences(needing) {
		if (!needing.length) return former.length > 0 && notice('warning', `${former.map(s => s.Spec.Name).join(', ')} can then no longer roll back to the previous spec.`);
		const kept = needing.map(r => `release ${r.Number} of ${r.Stack}`).sort(compare).join(', ');
		return notice('warning', h('p', null, `Kept releases need it: ${kept}. Without it, no rollback can return to them.`),
			h('p.quiet', null, 'If it has leaked, run the command yourself, with --force.'));
	}

	const fate = kind === 'secret' ? 'Its contents are lost, and a rollback takes the secret that has replaced it.' : 'A copy stays while a kept release has it.';
	return { ...removal(kind, Name, `No service uses it now. ${fate}`), body: () => loaded(releases, consequences), ready: () => releases.value?.length === 0 };
}

/**
 * The front door's own secrets have a colon in their names, which no other may have. A label names those of users.
 * @param {StoredFile} secret
 */
const isOfDoor = ({ Spec: { Name } }) => Name.includes(':') || [...cluster.services.values()].some(s =>
	s.Spec.Labels?.['mesh.http.certificate']?.split(',').some(named => [named.trim(), `${stackOf(s)}_${named.trim()}`].includes(Name)));

const closed = () => empty('secret', 'Read-only users cannot see configs', 'They often have passwords in them.');

/** @param {Kind} kind @param {AbortSignal} signal */
function list(kind, signal) {
	/** @type {import('../core/watch.js').Answer<StoredFile[]>} */
	const files = watch(`/${kind}s`, signal, { on: [kind] });
	const [title, lesson, example] = WORDS[kind], ofDoor = (/** @type {StoredFile} */ f) => kind === 'secret' && isOfDoor(f);
	return () => {
		const matches = matcher(), add = actionButton(`Create a ${kind}`, () => create(kind), 'primary');
		return [
			heading({ title, actions: Boolean(files.value?.length) && [finder(`Filter ${kind}s`), add] }),
			files.status === 403 ? closed() : loaded(files, all => all.length
				? table(title, all.filter(f => matches(f.Spec.Name)).sort((a, b) => compare(a.Spec.Name, b.Spec.Name)), f => f.ID, [
					{ title: 'Name', order: f => f.Spec.Name, cell: ({ Spec: { Name } }) => h('b', null, kind === 'config' ? link(['configs', Name], Name) : Name) },
					{ title: 'Services', class: 'long', cell: f => [serviceLinks(usersOf(f)), ' ', ofDoor(f) && link(['door'], 'Front door')] },
					{ title: 'Created', order: f => -Date.parse(f.CreatedAt), cell: f => time(f.CreatedAt) },
					{ title: '', class: 'number', cell: f => !usersOf(f).length && !ofDoor(f) &&
						actionButton('Remove', () => remove(kind, f), 'small risky') },
				]) : empty(kind, `No ${kind}s yet`, lesson, command([kind, 'create', example, 'FILE']), add)),
		];
	};
}

/** @param {string} name @param {AbortSignal} signal */
function config(name, signal) {
	/** @type {import('../core/watch.js').Answer<StoredFile>} */
	const file = watch(`/configs/${encodeURIComponent(name)}`, signal, { on: ['config'] });
	const decode = (/** @type {string} */ base64) => new TextDecoder().decode(Uint8Array.from(atob(base64), c => c.charCodeAt(0)));
	return () => [
		heading({ title: name, above: link(['configs'], 'Configs') }),
		file.status === 403 ? closed() : loaded(file, value => card('Contents', h('pre', null, decode(value.Spec.Data ?? '')), serviceLinks(usersOf(value)))),
		command(['config', 'inspect', '--pretty', name]),
	];
}

/** @type {import('../core/types.js').View} */
export const secretsView = (_, signal) => list('secret', signal);
/** @type {import('../core/types.js').View} */
export const configsView = ([name], signal) => name ? config(name, signal) : list('config', signal);
