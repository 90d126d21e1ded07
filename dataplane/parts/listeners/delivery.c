/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/listeners/delivery.h"

#include <netinet/in.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/sockets.h"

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
static void find_unfinished(struct node *node, const struct dp_task *t, struct sd_socks *out)
{
	CLEAN_VEC struct sd_socks all = { 0 };
	int64_t began = clock_mono_ns();

	int rc = sd_dump(t->sd, IPPROTO_TCP, SENDING_STATES, &all);
	sockets_walked(node, began);
	if (rc)
		log_debug("sock_diag task=%s error=%s", t->id.s, mesh_code_text(rc));

	VEC_EACH(&all, const struct sd_sock, s)
		if (s->unacked && task_is_reached(t, s) && !peer_gone_from(node, t, &s->peer))
			vec_push(out, *s);
}

static void finish(struct node *node, struct dp_task *t)
{
	t->watch.delivery.look_at = 0;
	node_report_task(node, DP_DELIVERED, &t->id, 0, "");
}

static void reset_all(struct node *node, struct dp_task *t, const struct sd_socks *left)
{
	uint64_t lost = 0;
	VEC_EACH(left, const struct sd_sock, s) {
		(void)sd_destroy(t->sd, s); /* it has just ended, or the kernel cannot */
		lost += s->unacked - 1;
	}

	if (!lost) {
		finish(node, t);
		return;
	}

	log_warn("a task has ended, and its last data did not arrive in time task=%s connections=%zu bytes=%llu",
	         t->id.s, left->len, (unsigned long long)lost);
	t->watch.delivery.reset = true;
	t->watch.delivery.look_at = clock_mono_ns() + RESET_NS;
}

static void follow(struct node *node, struct dp_task *t, const struct sd_socks *left)
{
	int64_t now = clock_mono_ns();
	VEC_EACH(left, const struct sd_sock, s)
		if (peer_answers(s)) {
			t->watch.delivery.look_at =
				now + MIN(LOOK_MIN_NS + (now - t->watch.delivery.began) / 4, LOOK_MAX_NS);
			return;
		}
	reset_all(node, t, left);
}

/* Do nodes still send it new connections, which it refuses until it is detached? */
static bool is_called(const struct node *node, const struct dp_task *t)
{
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		const struct dp_endpoint *e = peer_endpoint(node, &t->id, &n->network);
		if (e && e->state == DP_SERVING && t->watch.listens.n)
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

void listeners_deliver(struct node *node, const task_id *task, bool reset)
{
	CLEAN_VEC struct sd_socks left = { 0 };
	struct dp_task *t = map_get(&node->tasks, task->s);
	if (!t) {
		node_report_task(node, DP_DELIVERED, task, 0, "");
		return;
	}

	t->watch.listen = t->watch.flows = false;
	find_unfinished(node, t, &left);
	if (reset) {
		reset_all(node, t, &left);
		return;
	}
	/* A server has crashed. Its short answers are on their way, and to wait for them would cost new connections. */
	if (!left.len || (is_called(node, t) && !has_backlog(&left))) {
		finish(node, t);
		return;
	}

	map_put(&node->ended, task->s, node);
	node_touch_named(node, task);
	node->dirty = true;
	t->watch.delivery.began = clock_mono_ns();
	follow(node, t, &left);
}

int64_t delivery_at(const struct node *node, const struct dp_task *t)
{
	return t->watch.delivery.look_at ? MAX(t->watch.delivery.look_at, node->walk_at) : 0;
}

static struct dp_task *longest_due(const struct node *node)
{
	struct dp_task *first = NULL;
	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		if (t->watch.delivery.look_at && (!first || t->watch.delivery.look_at < first->watch.delivery.look_at))
			first = t;
	}
	return first && clock_mono_ns() >= delivery_at(node, first) ? first : NULL;
}

void delivery_step(struct node *node)
{
	CLEAN_VEC struct sd_socks left = { 0 };
	struct dp_task *t = longest_due(node);
	if (!t)
		return;
	if (t->watch.delivery.reset) {
		finish(node, t);
		return;
	}
	find_unfinished(node, t, &left);
	follow(node, t, &left);
}
