/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The door's hooks on a node: its life, and the events of the leader and the data plane. */
#include "control/features/door/node/door.h"

#include <unistd.h>

#include "base/os/fs.h"
#include "control/features/door/meter/pipe.h"
#include "control/model/wire/tasks.h"
#include "dataplane/state/silence.h"

/* ---- events ---- */

static void follow(void *self, const struct wire_assign *a)
{
	struct door *d = self;
	const struct dp_delta *net = &a->net;
	bool was_unknown = door_is_unknown(d);
	unsigned changed = door_state_apply(&d->state, net, &a->door);
	d->node.self = net->self;

	if (net->snapshot)
		d->acknowledged = 0;
	door_ack_received(&d->ack, net->version, net->snapshot, changed, uv_now(d->loop));

	if (changed && d->saved) {
		door_state_forget(d->dir);
		d->saved = false;
	}
	if (changed & (DOOR_CHANGED_ROUTES | DOOR_CHANGED_ADDRESS))
		door_reconcile(d);
	if (changed)
		door_update_proxy(d, changed);

	if (was_unknown)
		door_notify_changed(d);
	else if (changed & DOOR_CHANGED_ROUTES)
		door_publish_fault(d);
	door_start_polling(d);
	door_acknowledge(d);
}

static void on_leaderless(void *self, bool leaderless)
{
	struct door *d = self;
	d->node.leaderless = leaderless;
	door_update_proxy(d, 0);
}

static void on_dp_opens(void *self)
{
	struct door *d = self;
	if (d->silent.count) {
		map_fini(&d->silent);
		door_update_proxy(d, 0);
	}

	if (d->pid)
		door_attach(d);
	door_publish_fault(d);
	door_handover_forget_sent(&d->handover);
	door_publish_listeners(d);
}

static const char *first_deaf_link(const struct dp_host *host)
{
	LIST_EACH(&host->addresses, const struct dp_address_status, st)
		if (st->fault == DP_FAULT_LINK_DEAF && st->link)
			return st->link;
	return NULL;
}

static void on_host(struct door *d, const struct dp_host *host)
{
	bool encrypts = dp_keys_exist(&host->keys);
	if (encrypts != d->node.encrypts) {
		d->node.encrypts = encrypts;
		door_update_proxy(d, 0);
	}

	str_set(&d->deaf_link, first_deaf_link(host));
	door_update_link_problem(d);
}

static enum silence reported_silence(const struct dp_report *r)
{
	if (r->probed != DP_ANSWER_NONE)
		return SILENCE_NONE;
	return r->late ? SILENCE_LONG : SILENCE_SHORT;
}

static bool on_report(void *self, const struct dp_report *r)
{
	struct door *d = self;

	switch (r->kind) {
	case DP_ATTACHED:
		if (!streq(r->task.s, d->place.node.s))
			return false;
		door_on_attached(d, r->code ? r->text : NULL);
		return true;
	case DP_APPLIED:
		door_ack_kernel(&d->ack, r->version);
		door_acknowledge(d);
		return true;
	case DP_PROXIED:
		door_on_proxied(d);
		return true;
	case DP_HOST:
		on_host(d, r->host);
		return false;
	case DP_SILENT:
		silence_set(&d->silent, &r->node, reported_silence(r));
		door_update_proxy(d, 0);
		return false;
	default:
		return false;
	}
}

/* Clients with kept connections connect again, without a failed request. */
static void dismiss(void *self)
{
	struct door *d = self;
	if (d->proxy)
		door_proxy_renew(d->proxy);
}

static void lower_shares(void *self, struct map *percent)
{
	struct door *d = self;
	map_fini(&d->lowered);
	d->lowered = *percent;
	*percent = (struct map){ 0 };
	door_update_proxy(d, 0);
}

/* ---- life ---- */

static char *dir_of(const char *run_dir)
{
	return xasprintf("%s/door", run_dir);
}

static void *door_open(const struct node_env *env)
{
	uv_loop_t *loop = env->loop;
	struct door *d = XNEW(struct door);
	*d = (struct door){ .loop = loop, .env = env, .dir = dir_of(env->run_dir) };

	/*
	 * Until the data plane reports, the node is assumed to encrypt, so that no task is left out.
	 * The kernel never sends in clear what must be encrypted.
	 */
	d->node = (struct door_node){ .silent = &d->silent,
		                      .lowered = &d->lowered,
		                      .encrypts = true,
		                      .ipv6 = !access("/proc/sys/net/ipv6", F_OK) };
	uv_timer_init(loop, &d->timer);
	d->timer.data = d;

	d->saved = door_state_load(d->dir, &d->state, &d->node.self);
	if (door_place_load(d->dir, &d->place))
		d->supervisor = supervisor_open(loop, d->dir, door_on_supervisor, d);
	if (d->supervisor)
		d->pid = supervisor_pid(d->dir);
	d->node.portless = d->place.ports == DOOR_PORTS_CLOSED;

	door_start_polling(d);
	return d;
}

static void door_end(void *self)
{
	struct door *d = self;
	door_tear_down(d);
	door_state_fini(&d->state);
	d->ack = (struct door_ack){ 0 };
}

static void door_purge(const char *run_dir)
{
	CLEAN_FREE char *dir = dir_of(run_dir);
	CLEAN_FREE char *requests = xasprintf("%s/" DOOR_REQUESTS_FILE, run_dir);

	supervisor_end(dir);
	fs_remove_tree(dir);
	(void)unlink(requests); /* The pipe is missing if no proxy has run. */
}

static void on_closed(uv_handle_t *h)
{
	CLEAN_FREE struct door *d = h->data;
	door_state_fini(&d->state);
	map_fini(&d->silent);
	map_fini(&d->lowered);
	door_handover_fini(&d->handover);
	for (size_t i = 0; i < PROBLEM_MAX; i++)
		free(d->problems[i]);
	free(d->deaf_link);
	free(d->dir);
}

static void door_close(void *self)
{
	struct door *d = self;
	door_save(d);
	door_probe_close(&d->probe);
	door_proxy_close(d->proxy);
	door_webhooks_close(d->webhooks);
	supervisor_close(d->supervisor);
	uv_close((uv_handle_t *)&d->timer, on_closed);
}

const struct node_hooks door_node = {
	.open = door_open,
	.close = door_close,
	.alone = door_end,
	.purge = door_purge,
	.dismiss = dismiss,
	.follow = follow,
	.leaderless = on_leaderless,
	.dp_opens = on_dp_opens,
	.report = on_report,
	.describe = door_hook_describe,
	.check = door_hook_check,
	.listener = door_hook_listener,
	.health = door_hook_health,
	.routes = door_hook_routes,
	.lower_shares = lower_shares,
	.process = door_hook_process,
	.ask_route = door_hook_ask_route,
	.route_answer = door_hook_route_answer,
};
