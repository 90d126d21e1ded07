// SPDX-License-Identifier: GPL-2.0-or-later
// The events of the last hour, and new ones as they come.
import { followLines } from '../core/api.js';
import { serviceNamed } from '../core/cluster.js';
import { redraw } from '../core/dom.js';
import { clock, imageName, plainError } from '../core/format.js';
import { here, setQuery } from '../core/router.js';
import { table } from '../parts/table.js';
import { badge, command, empty, finder, heading, link, matcher, mono, notice, quiet, select } from '../parts/widgets.js';

/** @typedef {{key: string, at: number, type: string, action: string, name: string, details: string}} Entry */

const KEPT = 2000, HOUR_S = 3600;
const TYPES = ['service', 'node', 'container', 'network', 'volume', 'secret', 'config', 'image'];

/** @param {Entry} entry @returns {import('../core/types.js').Tone} */
const toneOf = ({ action }) => /problem|oom|unhealthy|full|missed/.test(action) ? 'error' : /waiting|die|kill|more_open/.test(action) ? 'warning'
	: /create|start|well|healthy/.test(action) ? 'ok' : action === 'update' ? 'info' : 'idle';

/** @param {number} at @param {string} action of the daemon's event that says where its history begins */
const extentSince = (at, action) => `Known since ${clock(at)}${action === 'start' ? ', when this manager\'s daemon started' : ': earlier ones are not kept'}.`;

/** @type {import('../core/types.js').View} */
export function eventsView(_, signal) {
	/** @type {Entry[]} */
	const entries = [];
	let serial = 0, failure = '', extent = '';
	followLines(() => `/events?start=1&since=${Math.floor(Date.now() / 1000) - HOUR_S}`, signal, {
		open() { [entries.length, failure, extent] = [0, '', `Since ${clock(Date.now() - HOUR_S * 1000)}.`]; },
		close(error) { failure = error ?? ''; },
		/** @param {import('../core/types.js').ClusterEvent} event */
		line({ Type, Action, timeNano, Actor }) {
			if (Type === 'daemon') {
				extent = extentSince(timeNano / 1e6, Action);
				return redraw();
			}
			const attributes = Object.entries(Actor.Attributes ?? {}).filter(([key]) => key !== 'name' && !key.startsWith('com.docker.'));
			entries.push({ key: String(serial++), at: timeNano / 1e6, type: Type, action: Action, name: Actor.Attributes?.name?.replace(/\.[a-z0-9]{25}$/, '') ?? Actor.ID.slice(0, 19),
				details: attributes.map(pair => plainError(imageName(pair.join('=')))).join(', ') });
			if (entries.length > KEPT * 1.1) {
				entries.splice(0, entries.length - KEPT);
				extent = extentSince(entries[0].at, 'forgotten');
			}
			redraw();
		},
	});
	return () => {
		const { type = '' } = here().query, matches = matcher();
		const options = TYPES.map(t => /** @type {[string, string]} */ ([t, t]));
		return [
			heading({ title: 'Events', below: `${extent} Those of containers are of the node that meshctl is connected to.`,
				actions: [finder('Filter events'), select('Type', type, [['', 'All types'], ...options], t => setQuery({ type: t }))] }),
			failure && notice('warning', failure),
			entries.length ? table('Events', entries.filter(e => (!type || e.type === type) && matches(e.name, e.action, e.details)).reverse(), e => e.key, [
				{ title: 'Time', cell: e => quiet(mono(clock(e.at))) },
				{ title: 'Type', cell: e => e.type },
				{ title: 'Event', cell: e => badge(toneOf(e), e.action) },
				{ title: 'Name', class: 'long', cell: e => e.type === 'service' && serviceNamed(e.name) ? link(['services', e.name], e.name) : e.name },
				{ title: 'Details', class: 'long', cell: e => e.details && quiet(e.details) },
			]) : empty('events', 'No events in this time', 'Changes of services, nodes and all other objects appear here as they happen.'),
			command('meshctl events --since 1h'),
		];
	};
}
