// SPDX-License-Identifier: GPL-2.0-or-later
// What can be done with a service, each as a command of meshctl.
import { get } from '../core/api.js';
import { cluster, isJob } from '../core/cluster.js';
import { h, redraw } from '../core/dom.js';
import { imageName } from '../core/format.js';
import { pairFlags, pairsOf } from '../core/pairs.js';
import { go } from '../core/router.js';
import { actionButton, removal } from '../parts/dialog.js';
import { field, notice } from '../parts/widgets.js';
import { previewedRollback } from '../stacks/rollback.js';

/**
 * @typedef {import('../core/types.js').Service} Service
 * @typedef {import('../parts/dialog.js').Action} Action
 */

/**
 * The named volumes of which each node has its own copy, unless a label says that this is meant.
 * @param {Service['Spec']} spec
 */
function localVolumes({ Labels, TaskTemplate }) {
	if (Labels?.['mesh.volumes']) return [];
	return (TaskTemplate.ContainerSpec.Mounts ?? []).filter(({ Type, Source, VolumeOptions }) => {
		const { Name, Options } = VolumeOptions?.DriverConfig ?? {};
		return Type === 'volume' && Source && !/\.(Task|Node)\./.test(Source) && (Name || 'local') === 'local' &&
			!/nfs|cifs|smb|ceph|gluster|9p|lustre|virtiofs|davfs|sshfs|tmpfs/.test(Options?.type ?? '');
	}).map(mount => mount.Source);
}

/**
 * Asks for the directories whose files the next tasks will not get.
 * @param {string} id of a service
 */
function filesAtRisk(id) {
	/** @type {import('../core/types.js').Finding[] | undefined} */
	let found;
	get(`/_mesh/why/anonymous-volumes?kind=service&name=${id}`).catch(() => []).then(list => { found = list; redraw(); });
	return { known: () => found !== undefined, notices: () => found?.map(f => notice('warning', h('p', null, f.Text), f.Evidence?.map(line => h('p.quiet', null, line)))) };
}

/** @param {Service} service @returns {Action} */
function scale({ Spec, Autoscale }) {
	const before = Spec.Mode.Replicated?.Replicas ?? 0, form = { replicas: String(before) }, volumes = localVolumes(Spec);
	return {
		title: `Scale ${Spec.Name}`, verb: 'Scale', done: `Scaling ${Spec.Name}`,
		text: Autoscale && `It also scales by itself, from ${Autoscale.Min} to ${Autoscale.Max} tasks.`,
		body: () => [
			field('Tasks', form, 'replicas', { type: 'number', min: 0, required: true }),
			volumes.length > 0 && Number(form.replicas) > Math.max(before, 1) && notice('warning',
				`Several tasks then use ${volumes.join(', ')}: two database servers on one volume damage it.`),
		],
		args: () => ['service', 'scale', '--detach', `${Spec.Name}=${form.replicas}`],
	};
}

/** @param {Service} service @returns {Action} */
function update({ ID, Spec }) {
	const { ContainerSpec: { Image, Env = [] }, Resources } = Spec.TaskTemplate, { NanoCPUs, MemoryBytes } = Resources?.Limits ?? {};
	const before = {
		image: imageName(Image), env: Env.filter(pair => !pair.includes('\n')).join('\n'), cpu: NanoCPUs ? String(NanoCPUs / 1e9) : '',
		memory: !MemoryBytes ? '' : MemoryBytes % 2 ** 20 ? String(MemoryBytes) : `${MemoryBytes / 2 ** 20}M`,
	};
	const form = { ...before }, files = filesAtRisk(ID);
	/** @param {string} flag @param {keyof form} name */
	const changed = (flag, name) => form[name].trim() === before[name] ? [] : [flag, form[name].trim() || '0'];
	const flags = () => [...changed('--image', 'image'), ...pairFlags('env', Env, form.env), ...changed('--limit-cpu', 'cpu'), ...changed('--limit-memory', 'memory')];
	return {
		title: `Update ${Spec.Name}`, text: 'Its tasks are replaced step by step.', verb: 'Update', pulls: true, done: `Updating ${Spec.Name}`,
		body: () => [
			field('Image', form, 'image', { required: true }),
			field('Environment, one NAME=VALUE a line', form, 'env', { rows: 4 }),
			h('div.pair', null, field('Limit of CPUs', form, 'cpu', { placeholder: 'none' }), field('Limit of memory', form, 'memory', { placeholder: 'none' })),
			files.notices(), // They come late, and must not move the field in which the user types.
		],
		ready: () => files.known() && flags().length > 0, args: () => ['service', 'update', '--detach', ...flags(), Spec.Name],
	};
}

/** @param {Service} service @param {number} [version] @returns {Action} */
export function rollBack({ ID, Spec: { Name } }, version) {
	const files = filesAtRisk(ID), words = ['service', 'rollback', ...version ? ['--to', String(version)] : []];
	const rollback = previewedRollback(words, Name, async () => (await get(`/services/${ID}`)).Version.Index);
	return {
		...rollback, title: `Roll back ${Name}?`, text: `It gets ${version ? `the spec of version ${version}` : 'its previous spec'} again.`,
		body: () => [rollback.body(), files.notices()], ready: () => files.known() && rollback.ready(),
	};
}

/** @param {Service} service @returns {Action} */
function restart(service) {
	const { Name, TaskTemplate } = service.Spec, image = imageName(TaskTemplate.ContainerSpec.Image), files = filesAtRisk(service.ID);
	let newest = false;
	const common = {
		args: () => ['service', 'update', '--detach', '--force', ...newest ? ['--image', image] : [], Name],
		get pulls() { return newest; },
		ready: files.known,
		body: () => [
			// An image that is named by its digest alone has no tag that could move.
			/:[^/]+$/.test(image) && !image.startsWith('sha256:') &&
				h('label.check', null, h('input', { type: 'checkbox', name: 'newest', onchange: () => { newest = !newest; } }), `Take the image that ${image} names now`),
			files.notices(),
		],
	};
	return Object.assign(common, isJob(service) ? { title: `Run ${Name} now?`, verb: 'Run now', done: `Running ${Name}` }
		: { title: `Restart ${Name}?`, text: 'Its tasks are replaced step by step.', verb: 'Restart', done: `Restarting ${Name}` });
}

/** @param {Service} service */
export const serviceActions = service => [
	service.Spec.Mode.Replicated && actionButton('Scale', () => scale(service), 'primary'),
	actionButton('Update', () => update(service)),
	actionButton(isJob(service) ? 'Run now' : 'Restart', () => restart(service)),
	service.PreviousSpec && actionButton('Roll back', () => rollBack(service)),
	actionButton('Remove', () => removal('service', service.Spec.Name, 'Its tasks stop, and their logs are lost. Its volumes stay.', () => go(['services'])), 'risky'),
];

/** @returns {Action} */
export function create() {
	const form = { name: '', image: '', replicas: '1', publish: '', network: '', host: '', volume: '', path: '', env: '' };
	const optional = (/** @type {'publish' | 'network'} */ name) => form[name].trim() ? [`--${name}`, form[name].trim()] : [];
	const host = () => form.host.trim() ? ['--label', `mesh.http.host=${form.host.trim()}`] : [];
	const hasVolume = () => Boolean(form.volume.trim() || form.path.trim());
	const mount = () => hasVolume() ? ['--mount', `source=${form.volume.trim() || 'VOLUME'},target=${form.path.trim() || 'PATH'}`] : [];
	return {
		title: 'Create a service', verb: 'Create', pulls: true, done: 'Created the service', after: () => go(['services', form.name]),
		body: () => [
			h('div.pair', null, field('Name', form, 'name', { required: true }), field('Tasks', form, 'replicas', { type: 'number', min: 0, required: true })),
			field('Image', form, 'image', { required: true, placeholder: 'nginx:alpine', pattern: '[^\\-].*' }),
			h('div.pair', null, field('Published port', form, 'publish', { placeholder: '8080:80' }), field('Network', form, 'network', { list: 'overlays' })),
			h('datalist', { id: 'overlays' }, cluster.networks.filter(n => n.Scope === 'swarm' && !n.Ingress).map(n => h('option', null, n.Name))),
			field('Host name, served over HTTPS', form, 'host', { placeholder: 'shop.example.com', spaces: true }),
			h('div.pair', null, field('Volume', form, 'volume', { placeholder: 'rows', required: hasVolume(), pattern: '[^,"]*' }),
				field('Mounted at', form, 'path', { placeholder: '/var/lib/postgresql/data', required: hasVolume(), pattern: '/[^,"]*', spaces: true })),
			field('Environment, one NAME=VALUE a line', form, 'env', { rows: 2 }),
		],
		args: () => ['service', 'create', '--detach', '--name', form.name || 'NAME', '--replicas', form.replicas, ...optional('publish'), ...optional('network'),
			...host(), ...mount(), ...pairsOf(form.env).flatMap(pair => ['--env', pair]), form.image.trim() || 'IMAGE'],
	};
}
