/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The loop: commands, a pass if one is due, then what descriptors and timers ask for. */
#include <sys/epoll.h>

#include "base/os/clock.h"
#include "dataplane/parts/gateway/part.h"
#include "dataplane/parts/host/part.h"
#include "dataplane/parts/listeners/part.h"
#include "dataplane/parts/outcomes/part.h"
#include "dataplane/parts/proxied/part.h"
#include "dataplane/parts/refusals/part.h"
#include "dataplane/parts/trace/part.h"
#include "dataplane/thread/thread.h"

#define OBSERVE_RETRY_NS (100 * NS_PER_MS)
#define DETACH_BATCH 64

static void do_delta(struct dp *d, struct dp_delta *delta)
{
	bool services = false;

	for (size_t i = 0; i < delta->changes.n; i++)
		services |= delta->changes.v[i].kind == DP_SERVICE;
	if (services) {
		/* A service is refused a port that the host listens on: look at the ports as they are now. */
		host_look_ports(d->parts.host);
		/* The calls so far are explained by the rules that they have met. */
		outcomes_take(d->parts.outcomes);
	}
	refusals_take(d->parts.refusals);
	d->node.heard |= delta->version != 0;
	gateway_take_key(d->parts.gateway, delta);
	journal_apply(&d->journal, &d->node.desired, delta);
	d->node.dirty = d->version_due = true;
}

static void do_leaderless(struct node *node, bool leaderless)
{
	node->leaderless = leaderless;
	DESIRED_EACH_ENDPOINT(&node->desired, e)
		LIST_EACH(&e->ports, const struct dp_port_state, p)
			if (p->fault) {
				desired_touch_task(&node->desired, &e->task, &e->network);
				node->dirty = true;
			}
}

static void do_proxied(struct dp *d, const struct dp_proxied_list *list)
{
	proxied_set(d->parts.proxied, list);
	if (d->node.dirty)
		pass_run(d);
	node_report(&d->node, &(struct dp_report){ .kind = DP_PROXIED });
}

static void run_cmd(struct dp *d, struct cmd *c)
{
	task_id ids[DETACH_BATCH];
	size_t n = 0;
	int64_t now = clock_mono_ns();

	switch (c->kind) {
	case CMD_DELTA:
		do_delta(d, TAKE(c->delta));
		break;
	case CMD_ATTACH:
		tasks_attach(d, TAKE(c->attach), now);
		break;
	case CMD_DETACH:
		ids[n++] = c->task;
		n += queue_pop_detaches(d, ids + n, DETACH_BATCH - n);
		tasks_detach(d, ids, n);
		break;
	case CMD_ATTACH_DONE:
		tasks_attach_done(d);
		break;
	case CMD_LEADERLESS:
		do_leaderless(&d->node, c->leaderless);
		break;
	case CMD_PROXIED:
		do_proxied(d, &c->proxied);
		break;
	case CMD_REFUSED:
		VEC_EACH(&c->refused, const struct dp_refused, r)
			refusals_add_requests(d->parts.refusals, r);
		break;
	case CMD_WATCH_LISTEN:
		listeners_watch(d->parts.listeners, &c->task, c->ports, c->n_ports, now);
		break;
	case CMD_WATCH_FLOWS:
		listeners_watch_flows(&d->node, &c->task, now);
		break;
	case CMD_DELIVER:
	case CMD_RESET:
		listeners_deliver(&d->node, &c->task, c->kind == CMD_RESET);
		break;
	case CMD_WATCH:
		trace_watch(d->parts.trace, c->watcher, &c->filter);
		break;
	case CMD_UNWATCH:
		trace_unwatch(d->parts.trace, c->watcher);
		break;
	case CMD_STATS:
		stats_collect(d);
		break;
	}
	cmd_free(c);
}

/* Returns false when the thread has to stop. */
static bool run_queue(struct dp *d)
{
	bool stop = false;
	for (struct cmd *c; !stop && (c = queue_pop(d, &stop));) {
		if (stop)
			cmd_free(c);
		else
			run_cmd(d, c);
	}
	return !stop;
}

static int timeout_ms(const struct dp *d, int64_t second_at)
{
	int64_t now = clock_mono_ns(), at = earliest(second_at, d->retry_at);

	if (d->node.observe_again)
		at = earliest(at, now + OBSERVE_RETRY_NS);
	VEC_EACH(&d->node.waiting, const struct dp_waiting, w)
		at = earliest(at, w->deadline);
	PARTS_EACH(d, row)
	if (row->part->due)
		at = earliest(at, row->part->due(row->self));
	return at <= now ? 0 : (int)((at - now + NS_PER_MS - 1) / NS_PER_MS);
}

static struct turn await_turn(const struct dp *d, int64_t second_at)
{
	struct turn turn = { 0 };
	struct epoll_event ev[ARRAY_SIZE(turn.fds)];
	uint64_t count;

	int n = epoll_wait(d->node.epfd, ev, ARRAY_SIZE(ev), timeout_ms(d, second_at));
	for (int i = 0; i < n; i++)
		turn.fds[turn.n_fds++] = ev[i].data.fd;
	if (turn_has(&turn, d->node.wakefd))
		(void)!read(d->node.wakefd, &count, sizeof(count)); /* only empties it */
	return turn;
}

static bool machine_changed(const struct dp *d, const struct turn *turn)
{
	const struct wire *w = &d->node.wire;
	const char *const repaired[] = { w->vxlan_name, w->wireguard_name[0], w->wireguard_name[1], NULL };
	return turn_has(turn, d->monitor) && kern_monitor_drain(d->monitor, w->mark, repaired, WIRE_PROTOCOL);
}

static void poll_all(struct dp *d, const struct turn *turn)
{
	PARTS_EACH(d, row)
	if (row->part->poll)
		row->part->poll(row->self, turn);
	if (!turn->second)
		return;

	d->node.driver->poll(&d->node);
	stats_note_fills(d);
	parts_keep(d);
}

void loop_run(struct dp *d)
{
	struct node *node = &d->node;
	int64_t second_at = clock_mono_ns() + NS_PER_SEC;

	parts_observe(d);
	host_look_ports(d->parts.host);
	poll_all(d, &(struct turn){ .now = clock_mono_ns() }); /* the first pass needs the state of the firewall */
	if (node->desired.whole) /* else what an earlier daemon left in the kernel stays */
		pass_run(d);
	gateway_follow(d); /* before tasks_attach_done(), which would delete their interfaces */
	parts_keep(d);

	while (run_queue(d)) {
		tasks_retry_waiting(d, clock_mono_ns());
		gateway_follow(d);
		if (node->dirty)
			pass_run(d);

		struct turn turn = await_turn(d, second_at);
		if (machine_changed(d, &turn) || node->observe_again)
			parts_observe(d);

		turn.now = clock_mono_ns();
		turn.second = turn.now >= second_at;
		if (turn.second)
			second_at = turn.now + NS_PER_SEC;
		node->dirty |= d->retry_at && turn.now >= d->retry_at;
		poll_all(d, &turn);
	}
}
