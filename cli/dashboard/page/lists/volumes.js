// SPDX-License-Identifier: GPL-2.0-or-later
// The named volumes of all nodes, and their moves.
import { serviceNamed } from '../core/cluster.js';
import { h } from '../core/dom.js';
import { ago, bytes } from '../core/format.js';
import { watch } from '../core/watch.js';
import { actionButton, removal } from '../parts/dialog.js';
import { table } from '../parts/table.js';
import { nodeLink } from '../parts/tasks.js';
import { badge, bar, card, command, empty, finder, heading, loaded, matcher, notice, quiet, row, tag } from '../parts/widgets.js';
import { serviceLinks } from '../services/list.js';

/**
 * @typedef {{NodeID: string, Hostname: string, NodeState: string, State: string, Size: number, Shared: boolean, Services: string[], Containers: string[],
 *   AgeSeconds?: number, Error?: string}} Copy
 * @typedef {{ID: string, Volumes: string[], FromHostname: string, ToHostname: string, State: string, TotalBytes: number, DoneBytes: number, Error?: string}} Move
 */

/** @param {Copy} copy */
function stateBadge({ NodeState, State, Error }) {
	if (NodeState !== 'ready') return [badge('error', `node ${NodeState}`), State !== 'in use' && quiet(State)];
	if (State === 'missing' || Error) return badge('warning', State);
	return badge(State === 'in use' ? 'ok' : 'idle', State);
}

/** @param {Copy} copy */
const state = copy => row(stateBadge(copy), copy.AgeSeconds !== undefined && quiet(`${copy.AgeSeconds} s ago`));

/** @param {Move} move */
const progress = move => h('div.flow', { key: move.ID },
	row(h('b', null, move.Volumes.join(', ')), quiet(`${move.FromHostname} → ${move.ToHostname}`), badge('info', move.State), move.Error && h('span.error-text', null, move.Error)),
	bar('Copied', move.DoneBytes / (move.TotalBytes || 1)));

/** @type {import('../core/types.js').View} */
export function volumesView(_, signal) {
	/** @type {import('../core/watch.js').Answer<{Volumes: {Name: string, Path?: string, Copies: Copy[], BackupAt?: string}[], Backups?: boolean, Warnings: string[]}>} */
	const volumes = watch('/_mesh/volumes', signal, { on: ['volume', 'service', 'node'], every: 10000 });
	/** @type {import('../core/watch.js').Answer<Move[]>} */
	const moves = watch('/_mesh/moves', signal, { on: ['volume'], every: 3000 });
	const local = watch('/_mesh/node', signal);
	return () => {
		const moving = moves.value?.filter(m => m.State !== 'done' && m.State !== 'cancelled') ?? [], matches = matcher();
		return [
			heading({ title: 'Volumes', actions: Boolean(volumes.value?.Volumes.length) && finder('Filter volumes') }),
			moving.length > 0 && card('Moves', h('div.flow', null, moving.map(progress))),
			loaded(volumes, ({ Volumes, Backups, Warnings }) => [
				Warnings.map(text => notice('warning', text)),
				Volumes.length ? table('Volumes', Volumes.flatMap(({ Name, Path, Copies, BackupAt }) => Copies.map(copy => ({ Name: Path ?? Name, Path, BackupAt, ...copy })))
					.filter(c => !(c.Path && c.Shared) && matches(c.Name, c.Hostname)),
					c => `${c.Name} ${c.NodeID}`, [
						{ title: 'Volume', order: c => c.Name, class: 'long', cell: c => row(h('b', null, c.Name), c.Shared && tag('shared')) },
						{ title: 'Node', order: c => c.Hostname, cell: c => nodeLink(c.NodeID) },
						{ title: 'State', order: c => c.State, cell: c => row(state(c), Backups && quiet(c.BackupAt ? `backup ${ago(c.BackupAt)}` : 'no backup')) },
						{ title: 'Services', cell: c => serviceLinks(c.Services.flatMap(name => serviceNamed(name) ?? [])) },
						{ title: 'Size', class: 'number', order: c => c.Size, cell: c => c.Size >= 0 && bytes(c.Size) },
						// `volume rm` works on the node that meshctl is connected to.
						{ title: '', class: 'number', cell: c => c.NodeID === local.value?.NodeID && !c.Path && !c.Services.length && !c.Containers.length &&
							actionButton('Remove', () => removal('volume', c.Name, `Its files on ${c.Hostname} are deleted for good.`), 'small risky') },
					]) : empty('volume', 'No volumes yet', 'A volume keeps a task\'s files when the task is replaced. The task then runs on the node that has them.',
					command('meshctl service create --name db --mount source=rows,target=/data redis')),
			]),
		];
	};
}
