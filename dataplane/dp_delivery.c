/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/dp_delivery.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/param.h>

#include "base/clock.h"
#include "base/log.h"
#include "dataplane/dp_int.h"

#define LOOK_MIN_NS (2 * NS_PER_MS)
#define LOOK_MAX_NS (200 * NS_PER_MS)
#define RESET_NS (500 * NS_PER_MS) /* a reset waits in the queue of a bandwidth limit, and its peer may ask back */
#define DATA_TIMEOUTS 4            /* three seconds or more */
#define FIN_TIMEOUTS 2
#define FIRST_WINDOW 14600 /* bytes that TCP sends without waiting for an answer */
/* mesh-proxy and the other tasks of a pod have sockets that are still open. */
#define SENDING_STATES                                                                                                 \
	(1u << TCP_ESTABLISHED | 1u << TCP_CLOSE_WAIT | 1u << TCP_FIN_WAIT1 | 1u << TCP_LAST_ACK | 1u << TCP_CLOSING)

static bool peer_answers(const struct sd_sock *s)
{
	return s->retransmits < (s->unacked > 1 ? DATA_TIMEOUTS : FIN_TIMEOUTS);
}

/* The connections that lose something with the task's interfaces. */
static void find_unfinished(struct dp *d, const struct dp_task *t, struct sd_socks *out)
{
	CLEAN_VEC struct sd_socks all = { 0 };
	int64_t began = clock_mono_ns();
	int rc = sd_dump(t->sd, IPPROTO_TCP, SENDING_STATES, &all);
	dp_walked(d, began);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));

	VEC_EACH(&all, const struct sd_sock, s)
		if (s->unacked && dp_is_reached(t, s) && !dp_stuck_in(d, t, &s->peer))
			vec_push(out, *s);
}

static void finish(struct dp *d, struct dp_task *t)
{
	t->delivery.look_at = 0;
	dp_report_task(d, DP_DELIVERED, &t->id, 0, "");
}

static void reset_all(struct dp *d, struct dp_task *t, const struct sd_socks *left)
{
	uint64_t lost = 0;
	VEC_EACH(left, const struct sd_sock, s) {
		(void)!sd_destroy(t->sd, s); /* it has just ended, or the kernel cannot */
		lost += s->unacked - 1;
	}
	if (!lost) {
		finish(d, t);
		return;
	}

	log_warn("a task has ended, and its last data did not arrive in time task=%s connections=%zu bytes=%llu",
	         t->id.s, left->len, (unsigned long long)lost);
	t->delivery.reset = true;
	t->delivery.look_at = clock_mono_ns() + RESET_NS;
}

static void follow(struct dp *d, struct dp_task *t, const struct sd_socks *left)
{
	int64_t now = clock_mono_ns();
	VEC_EACH(left, const struct sd_sock, s)
		if (peer_answers(s)) {
			t->delivery.look_at = now + MIN(LOOK_MIN_NS + (now - t->delivery.began) / 4, LOOK_MAX_NS);
			return;
		}
	reset_all(d, t, left);
}

/* Do nodes still send it new connections, which it refuses until it is detached? */
static bool is_called(const struct dp *d, const struct dp_task *t)
{
	char key[DESIRED_KEY_MAX];
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		snprintf(key, sizeof(key), "%s/%s", t->id.s, n->network.s);
		const struct dp_endpoint *e = map_get(&d->desired.endpoints, key);
		if (e && e->state == DP_SERVING && t->listens.n)
			return true;
	}
	return false;
}

static bool has_backlog(const struct sd_socks *left)
{
	VEC_EACH(left, const struct sd_sock, s)
		if (s->unacked > FIRST_WINDOW)
			return true;
	return false;
}

void delivery_begin(struct dp *d, const task_id *task, bool reset)
{
	CLEAN_VEC struct sd_socks left = { 0 };
	struct dp_task *t = map_get(&d->tasks, task->s);
	if (!t) {
		dp_report_task(d, DP_DELIVERED, task, 0, "");
		return;
	}

	t->watch_listen = t->watch_flows = false;
	find_unfinished(d, t, &left);
	if (reset) {
		reset_all(d, t, &left);
		return;
	}
	/* A server has crashed. Its short answers are on their way, and to wait for them would cost new connections. */
	if (!left.len || (is_called(d, t) && !has_backlog(&left))) {
		finish(d, t);
		return;
	}

	map_put(&d->ended, task->s, d);
	dp_touch_named(d, task);
	d->dirty = true;
	t->delivery.began = clock_mono_ns();
	follow(d, t, &left);
}

int64_t delivery_at(const struct dp *d, const struct dp_task *t)
{
	return t->delivery.look_at ? MAX(t->delivery.look_at, d->walk_at) : 0;
}

static struct dp_task *longest_due(const struct dp *d)
{
	struct dp_task *first = NULL;
	MAP_FOREACH(&d->tasks, e) {
		struct dp_task *t = e->value;
		if (t->delivery.look_at && (!first || t->delivery.look_at < first->delivery.look_at))
			first = t;
	}
	return first && clock_mono_ns() >= delivery_at(d, first) ? first : NULL;
}

void delivery_step(struct dp *d)
{
	CLEAN_VEC struct sd_socks left = { 0 };
	struct dp_task *t = longest_due(d);
	if (!t)
		return;
	if (t->delivery.reset) {
		finish(d, t);
		return;
	}
	find_unfinished(d, t, &left);
	follow(d, t, &left);
}
