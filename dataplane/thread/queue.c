/* SPDX-License-Identifier: GPL-2.0-or-later */
/* How other threads talk with the data plane's: commands go in by a queue, statistics and reports come out. */
#include <stdio.h>

#include "base/os/clock.h"
#include "dataplane/thread/thread.h"

#define STATS_WAIT_NS (500 * NS_PER_MS)

static void push(struct dp *d, struct cmd c)
{
	struct cmd *p = xmemdup(&c, sizeof(c));
	pthread_mutex_lock(&d->lock);
	*(d->tail ? &d->tail->next : &d->head) = p;
	d->tail = p;
	pthread_cond_broadcast(&d->changed);
	pthread_mutex_unlock(&d->lock);
	node_wake(&d->node);
}

struct cmd *queue_pop(struct dp *d, bool *stop)
{
	pthread_mutex_lock(&d->lock);
	struct cmd *c = d->head;
	if (c) {
		d->head = c->next;
		if (!d->head)
			d->tail = NULL;
	}
	*stop = d->stop;
	pthread_mutex_unlock(&d->lock);
	return c;
}

const struct cmd *queue_peek(struct dp *d, const struct cmd *c)
{
	pthread_mutex_lock(&d->lock);
	while (d->tail == c && !d->is_loaded)
		pthread_cond_wait(&d->changed, &d->lock);
	const struct cmd *next = c ? c->next : d->head;
	pthread_mutex_unlock(&d->lock);
	return next;
}

size_t queue_pop_detaches(struct dp *d, task_id *out, size_t n)
{
	size_t got = 0;
	pthread_mutex_lock(&d->lock);
	while (got < n && d->head && d->head->kind == CMD_DETACH) {
		struct cmd *c = d->head;
		out[got++] = c->task;
		d->head = c->next;
		if (!d->head)
			d->tail = NULL;
		free(c);
	}
	pthread_mutex_unlock(&d->lock);
	return got;
}

void cmd_free(struct cmd *c)
{
	if (c->delta)
		dp_delta_free(c->delta);
	dp_attach_free(c->attach);
	dp_filter_fini(&c->filter);
	vec_fini(&c->proxied);
	vec_fini(&c->refused);
	free(c->ports);
	free(c);
}

void cmd_refuse(struct dp *d, struct cmd *c, const char *why)
{
	struct dp_report r = { 0 };
	switch (c->kind) {
	case CMD_DELTA:
		/* Nothing here sends clients to a task: a version need not be waited for. */
		r = (struct dp_report){ .kind = DP_APPLIED, .version = c->delta->version };
		if (r.version)
			node_report(&d->node, &r);
		break;
	case CMD_PROXIED:
		node_report(&d->node, &(struct dp_report){ .kind = DP_PROXIED });
		break;
	case CMD_ATTACH:
		node_report_task(&d->node, DP_ATTACHED, &c->attach->task, MESH_E_UNSUPPORTED, why);
		break;
	case CMD_DETACH:
		node_report_task(&d->node, DP_DETACHED, &c->task, 0, "");
		break;
	case CMD_WATCH_FLOWS:
		node_report_task(&d->node, DP_FLOWS_ENDED, &c->task, 0, "");
		break;
	case CMD_DELIVER:
	case CMD_RESET:
		node_report_task(&d->node, DP_DELIVERED, &c->task, 0, "");
		break;
	case CMD_WATCH:
		r = (struct dp_report){ .kind = DP_EVENTS, .version = c->watcher, .code = MESH_E_UNSUPPORTED };
		snprintf(r.text, sizeof(r.text), "%s", why);
		node_report(&d->node, &r);
		break;
	default:
		break;
	}
	cmd_free(c);
}

/* ---- for other threads ---------------------------------------------------------------------------- */

void dp_submit(struct dp *d, struct dp_delta *delta)
{
	push(d, (struct cmd){ .kind = CMD_DELTA, .delta = delta });
}

void dp_attach_task(struct dp *d, struct dp_attach *a)
{
	push(d, (struct cmd){ .kind = CMD_ATTACH, .attach = a });
}

void dp_detach_task(struct dp *d, task_id task)
{
	push(d, (struct cmd){ .kind = CMD_DETACH, .task = task });
}

void dp_attach_done(struct dp *d)
{
	push(d, (struct cmd){ .kind = CMD_ATTACH_DONE });
}

void dp_set_leaderless(struct dp *d, bool leaderless)
{
	push(d, (struct cmd){ .kind = CMD_LEADERLESS, .leaderless = leaderless });
}

void dp_set_proxied(struct dp *d, struct dp_proxied_list *list)
{
	push(d, (struct cmd){ .kind = CMD_PROXIED, .proxied = *list });
	*list = (struct dp_proxied_list){ 0 };
}

void dp_watch_listen(struct dp *d, task_id task, const struct dp_port *ports, size_t n)
{
	struct cmd c = { .kind = CMD_WATCH_LISTEN, .task = task, .n_ports = n };
	c.ports = n ? xmemdup(ports, n * sizeof(*ports)) : NULL;
	push(d, c);
}

void dp_watch_flows(struct dp *d, task_id task)
{
	push(d, (struct cmd){ .kind = CMD_WATCH_FLOWS, .task = task });
}

void dp_deliver(struct dp *d, task_id task, bool reset)
{
	push(d, (struct cmd){ .kind = reset ? CMD_RESET : CMD_DELIVER, .task = task });
}

void dp_add_refused(struct dp *d, struct dp_refused_list *list)
{
	push(d, (struct cmd){ .kind = CMD_REFUSED, .refused = *list });
	*list = (struct dp_refused_list){ 0 };
}

void dp_watch(struct dp *d, unsigned watcher, struct dp_filter *f)
{
	push(d, (struct cmd){ .kind = CMD_WATCH, .watcher = watcher, .filter = *f });
	*f = (struct dp_filter){ 0 };
}

void dp_unwatch(struct dp *d, unsigned watcher)
{
	push(d, (struct cmd){ .kind = CMD_UNWATCH, .watcher = watcher });
}

void dp_stats_get(struct dp *d, struct dp_stats *out)
{
	struct timespec until;
	clock_gettime(CLOCK_MONOTONIC, &until);
	until.tv_nsec += STATS_WAIT_NS;
	until.tv_sec += until.tv_nsec / NS_PER_SEC;
	until.tv_nsec %= NS_PER_SEC;
	pthread_mutex_lock(&d->lock);
	unsigned round = d->stats_round;
	pthread_mutex_unlock(&d->lock);
	push(d, (struct cmd){ .kind = CMD_STATS });
	pthread_mutex_lock(&d->lock);
	/* When the thread is busy, the last figures have to do. */
	while (d->stats_round == round && pthread_cond_timedwait(&d->changed, &d->lock, &until) == 0)
		;
	sch_copy(&dp_stats_schema, out, &d->stats);
	pthread_mutex_unlock(&d->lock);
}
