// SPDX-License-Identifier: GPL-2.0-or-later
// One service: its heading, its tabs, and the tabs that only show things.
import { mayChange } from '../core/api.js';
import { cluster, isJob, networksOf, serviceNamed, serviceState, stackOf } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { bytes, memory, number, percent } from '../core/format.js';
import { address } from '../core/router.js';
import { watch } from '../core/watch.js';
import { serviceRoutes } from '../door/door.js';
import { charts } from '../parts/chart.js';
import { actionButton } from '../parts/dialog.js';
import { changes, finding, fold, foldedFinding } from '../parts/findings.js';
import { icon } from '../parts/icons.js';
import { taskList } from '../parts/tasks.js';
import { badge, card, command, empty, facts, heading, link, loaded, loading, mono, quiet, row, tabs, tag, time } from '../parts/widgets.js';
import { rollBack, serviceActions } from './actions.js';
import { imageOf, portsOf, replicasOf, waysIn } from './list.js';
import { logsTab } from './logs.js';
import { splitTab } from './split.js';
import { terminalTab } from './terminal.js';

/**
 * @typedef {import('../core/types.js').Service} Service
 * @typedef {(first: Service, signal: AbortSignal) => (service: Service) => import('../core/dom.js').Content} Tab
 */

/** @type {import('../parts/chart.js').Graph[]} */
const GRAPHS = [
	{ title: 'CPU', series: [['CPU']], format: percent, least: 0.1 },
	{ title: 'Memory', series: [['Memory']], format: memory, least: 2 ** 20, base: 1024 },
	{ title: 'Running tasks', series: [['Tasks']], format: number, least: 2 },
	{ title: 'Connections', series: [['Connections']], format: n => `${number(n)}/s`, least: 1 },
	{ title: 'Traffic', series: [['BytesIn', 'in'], ['BytesOut', 'out']], format: n => `${bytes(n)}/s`, least: 1000 },
	{ title: 'Resets', series: [['Resets']], format: n => `${number(n)}/s`, least: 1 },
];

/** @param {import('../core/types.js').Why} why */
const headline = ({ Summary, State, Reason }) => h('p', null, State ? `${Summary}; ${State}: ${Reason}` : Summary);

/**
 * The last line of a service's Checked is its strongest evidence.
 * @param {import('../core/types.js').Why} why
 */
function wellSummary(why) {
	const { Kind, Traffic, Checked = [], Untried = [], Unknown = [], Services = [] } = why;
	const serves = why.State ? why.State === 'serving' : Services.every(s => s.State === 'serving');
	const lines = (/** @type {string} */ mark, /** @type {string[]} */ list) => list.map(line => h('p.quiet', null, mark + line));
	const shown = Kind === 'service' ? Checked.slice(-1) : [], rest = Checked.slice(0, Checked.length - shown.length);
	return h('div.finding.summary', { class: serves ? 'ok' : 'idle' }, icon(serves ? 'ok' : 'info'), h('div', null, headline(why), lines('checked: ', shown),
		fold(quiet('Details'), [lines('', Traffic), lines('checked: ', rest), lines('not tried: ', Untried), lines('unknown: ', Unknown)])));
}

/** @param {import('../core/types.js').Why} why */
export function explanation(why) {
	const show = why.Well ? foldedFinding : finding;
	return h('div.flow', null, why.Well ? wellSummary(why) : headline(why),
		why.Findings.map(f => show(f, f.Name && f.Name !== why.Name && link(['services', f.Name], f.Name))));
}

/** @type {Record<string, [import('../core/types.js').Tone, string]>} */
const CHANGE_STATES = {
	running: ['info', 'In progress'], verifying: ['info', 'Verifying'], paused: ['error', 'Paused'], rolled_back: ['warning', 'Rolled back'],
	failed: ['error', 'Failed'], superseded: ['idle', 'Superseded'],
};

/**
 * The leader's word on the last change, unless that has completed.
 * @param {{State: string, Message: string, Wanted: number, Running: number, Complete: number, Job?: object, WaitsFor?: string} | undefined} change
 */
function changeLine(change) {
	if (!change || !(change.State in CHANGE_STATES)) return h('p', { hidden: true });
	const { State, Message, Wanted, Running, Complete, Job, WaitsFor } = change;
	return h('p.row.change-state', null, h('b', null, 'Last change'), badge(...CHANGE_STATES[State]),
		Job ? `${Complete} of ${Wanted} complete` : `${Running} of ${Wanted} tasks`, quiet(WaitsFor ? `waits for ${WaitsFor}` : Message));
}

/** @type {Tab} */
function overviewTab({ ID }, signal) {
	const why = watch(`/_mesh/why?kind=service&name=${ID}`, signal, { on: ['service', 'task'], every: 10000 });
	const hour = watch(`/_mesh/usage/services/${ID}`, signal, { every: 10000 }), tasks = taskList('service', ID, signal);
	const names = serviceRoutes(ID, signal);
	const change = watch(`/_mesh/services/${ID}/change`, signal, { on: ['service', 'task'], every: 2500 });
	return service => [
		changeLine(change.value),
		card(why.value?.Well === false ? 'What is wrong' : 'Diagnosis', loaded(why, explanation),
			h('a', { href: address(['traffic'], { to: service.Spec.Name }) }, 'Follow its packets')),
		names(service),
		loaded(hour, value => charts(value, GRAPHS)),
		tasks(),
	];
}

/** @type {Tab} */
function historyTab({ ID }, signal) {
	/** @type {import('../core/watch.js').Answer<{Version: number, CreatedAt: string, Current: boolean, Restarts: boolean, Changes: import('../core/types.js').Change[]}[]>} */
	const history = watch(`/_mesh/services/${ID}/history`, signal, { on: ['service'] });
	return service => loaded(history, list => [
		h('ol.card.versions', null, list.map((v, i) => h('li', { key: v.Version },
			h('div.row', null, h('b', null, `Version ${v.Version}`), v.Current && badge('ok', 'Current'), v.Restarts && tag('replaced the tasks'),
				v.CreatedAt && quiet(time(v.CreatedAt)), !v.Current && actionButton('Return to this', () => rollBack(service, v.Version), 'small last')),
			v.Changes.length ? changes(v.Changes) : quiet(i === list.length - 1 ? 'The oldest spec that is kept.' : 'Nothing changed.')))),
		command(['service', 'history', service.Spec.Name]),
	]);
}

/** @param {import('../core/types.js').Amounts | undefined} given */
const amountsText = given => [given?.NanoCPUs && `${given.NanoCPUs / 1e9} CPUs`, given?.MemoryBytes && memory(given.MemoryBytes)].filter(Boolean).join(', ');

/** @type {Tab} */
const specTab = () => service => {
	const { Spec, Autoscale, JobStatus, UpdateStatus } = service, { ContainerSpec: c, Resources, Placement } = Spec.TaskTemplate;
	const lines = (/** @type {string[]} */ list = []) => list.map(line => h('div.mono', null, line));
	return [
		card('Spec', facts([
			['Image', mono(c.Image)], ['Command', lines([[...c.Command ?? [], ...c.Args ?? []].join(' ')].filter(Boolean))], ['Ports', lines(portsOf(service))],
			['Networks', networksOf(service).map(n => h('div', null, h('a', { href: address(['networks'], { find: n.Name }) }, n.Name)))],
			['Environment', lines(c.Env)], ['Mounts', lines(c.Mounts?.map(m => `${m.Source ?? m.Type} → ${m.Target}${m.ReadOnly ? ' (read-only)' : ''}`))],
			['Secrets', lines(c.Secrets?.map(s => s.SecretName))], ['Configs', lines(c.Configs?.map(s => s.ConfigName))],
			['Limits', amountsText(Resources?.Limits)], ['Reserved', amountsText(Resources?.Reservations)], ['Constraints', lines(Placement?.Constraints)],
			['Autoscaling', Autoscale && `${Autoscale.Min} to ${Autoscale.Max} tasks. ${Autoscale.Withheld ?? Autoscale.Why}`],
			['Next run', JobStatus?.NextExecution && time(JobStatus.NextExecution)], ['Last update', UpdateStatus?.Message],
			['Labels', lines(Object.entries(Spec.Labels ?? {}).map(pair => pair.join('=')))], ['Created', time(service.CreatedAt)], ['ID', mono(service.ID)],
		])),
		h('details.card', null, h('summary', null, 'As JSON'), h('pre', null, JSON.stringify(Spec, null, 2))),
		command(['service', 'inspect', Spec.Name]),
	];
};

/** @param {Service} service @returns {[string, string, Tab][]} */
const tabsOf = service => /** @type {[string, string, Tab][]} */ ([
	['', 'Overview', overviewTab], ['logs', 'Logs', logsTab], mayChange() && ['terminal', 'Terminal', terminalTab],
	['history', 'History', historyTab], !isJob(service) && ['split', 'Split', splitTab], ['spec', 'Spec', specTab],
].filter(Boolean));

/** @type {import('../core/types.js').View} */
export function serviceView([name, tab = ''], signal) {
	/** @type {{id: string, stop: AbortController, render: ReturnType<Tab>} | undefined} The name may pass to another service. */
	let open;
	const asked = watch(`/services/${encodeURIComponent(name)}`, signal, { on: ['service create', 'service remove'] });
	signal.addEventListener('abort', () => open?.stop.abort());
	return () => {
		const service = serviceNamed(name) ?? cluster.services.get(asked.value?.ID);
		if (open && open.id !== service?.ID) {
			open.stop.abort();
			open = undefined;
		}
		if (!service) return asked.error ? empty('service', `There is no service ${name}`, 'It may have been removed.', link(['services'], 'Show all services')) : loading();
		const list = tabsOf(service), [part, , make] = list.find(([p]) => p === tab) ?? list[0], stack = stackOf(service);
		if (!open) {
			const stop = new AbortController();
			open = { id: service.ID, stop, render: make(service, stop.signal) };
		}
		return [
			heading({
				title: service.Spec.Name, above: [link(['services'], 'Services'), stack && [' / ', link(['stacks', stack], stack)]], beside: badge(...serviceState(service)),
				below: row(isJob(service) ? replicasOf(service) : `${replicasOf(service)} tasks`, tag(mono(imageOf(service))), waysIn(service).map(tag)),
				actions: serviceActions(service),
			}),
			tabs(['services', name], list.map(([p, title]) => [p, title]), part),
			h('div.view', { key: service.ID }, open.render(service)),
		];
	};
}
