// SPDX-License-Identifier: GPL-2.0-or-later
// The repository that a stack follows, with the log of its last build.
import { h } from '../core/dom.js';
import { plainError } from '../core/format.js';
import { watch } from '../core/watch.js';
import { actionButton } from '../parts/dialog.js';
import { badge, card, facts, link, mono, notice, row, time } from '../parts/widgets.js';

/**
 * @typedef {object} Follow
 * @property {string} Stack
 * @property {string} Webhook
 * @property {{URL: string, Branch: string}} [Repository]
 * @property {{State: string, Since: string, Commit: string, Message: string, Log: string, FetchError: string}} Status
 * @property {{URL: string, Error: string}} [Notify]
 */

/** @param {Follow} follow */
const stateOf = ({ Status: { State, FetchError } }) =>
	FetchError ? badge('warning', 'cannot fetch') : badge(State === 'failed' ? 'error' : State === 'deployed' ? 'ok' : 'warning', State);

/** @param {string} name */
const actions = name => row(
	actionButton('Deploy now', () => ({
		title: `Deploy the branch of ${name}`, verb: 'Deploy', text: 'The newest commit is built and deployed, and so is each later push.',
		args: () => ['stack', 'follow', '--detach', name], done: `${name} follows its branch`,
	})),
	actionButton('Unfollow', () => ({
		title: `Stop following for ${name}`, verb: 'Unfollow', text: 'The stack runs on, and pushes no longer change it.',
		args: () => ['stack', 'unfollow', name], done: `${name} follows no repository`,
	})));

/** @param {Follow} follow */
function panel(follow) {
	const { Stack, Repository, Status, Webhook, Notify } = follow;
	if (!Repository) return card('Webhook', facts([['Releases go to', Notify?.URL], ['Last post', Notify?.Error]]));
	const failed = Status.State === 'failed', problem = plainError(Status.FetchError || Status.Message);
	return card('Repository', h('div.flow', null,
		problem && notice(failed ? 'error' : 'warning', problem),
		facts([
			['URL', mono(Repository.URL)], ['Branch', Repository.Branch || 'the default one'],
			['Commit', row(mono(Status.Commit.slice(0, 12)), stateOf(follow), time(Status.Since))],
			['Webhook', Webhook && mono(Webhook)], ['Releases go to', Notify?.URL], ['Last post', Notify?.Error],
		]),
		Status.Log && (failed ? h('pre', null, Status.Log) : h('details', null, h('summary', null, 'Log'), h('pre', null, Status.Log))),
	), actions(Stack));
}

/**
 * Returns what renders the panel of one stack, or without a name the list of all that follow a repository.
 * @param {AbortSignal} signal @param {string} [name]
 */
export function following(signal, name) {
	const answer = watch('/_mesh/follows', signal, { on: ['follow', 'service'], every: 5000 });
	return () => {
		const all = /** @type {Follow[]} */ (answer.value ?? []), one = all.find(f => f.Stack === name), listed = all.filter(f => f.Repository);
		if (name) return one && panel(one);
		return listed.length > 0 && card('Repositories', facts(listed.map(f => [f.Stack, row(link(['stacks', f.Stack], f.Repository?.URL), stateOf(f))])));
	};
}
