/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A manager asks all nodes what they use: every ten seconds, and every two while somebody watches. With more than 500
 * nodes both take longer. On a worker nothing happens.
 */
#include "control/effects/node.h"
#include "control/features/usage/usage.h"
#include "control/loop/handle_uv.h"
#include "control/model/nodes/replace.h"
#include "control/rpc/ask.h"

#define TICK_MS 2000
#define NODES_A_STEP 500 /* so many are asked in SERIES_STEP */
#define WATCH_NS (10 * NS_PER_SEC)
#define ANSWER_MS 30000 /* then the node is asked anew */

struct sampler {
	const struct node_env *env;
	uv_timer_t timer;
	struct usage usage;
	struct map open; /* node id -> struct rpc_ask */
	int64_t asked_at, watched_until;
	unsigned rounds;
	bool to_record; /* nodes were asked, or have answered, since the last record */
};

static void on_record(void *arg, const char *node, const char *p, size_t n)
{
	struct sampler *s = arg;
	struct wire_usage answer = { 0 };
	const struct store *store = s->env->manager(s->env->arg, NULL);
	if (store && !sch_decode(&wire_usage_schema, &answer, p, n))
		usage_heard(&s->usage, store, node, &answer, clock_mono_ns());
	sch_clear(&wire_usage_schema, &answer);
	s->to_record = true;
}

static void on_node_end(void *arg, const char *node, int, const struct mesh_err *)
{
	map_del(&((struct sampler *)arg)->open, node);
}

static void ask(struct sampler *s, const struct md_node *n)
{
	static const struct rpc_ask_ops ops = { on_record, on_node_end };
	const struct rpc_question q = { WIRE_USAGE, .timeout_ms = ANSWER_MS, .node = n->meta.id };
	struct mux *mux = NULL;
	const struct store *store = s->env->manager(s->env->arg, &mux);
	if (!md_node_absent(n) && !map_has(&s->open, q.node))
		map_put(&s->open, q.node, rpc_ask(s->timer.loop, mux, store, &q, &ops, s));
}

static void on_tick(uv_timer_t *t)
{
	struct sampler *s = CONTAINER_OF(t, struct sampler, timer);
	const struct store *store = s->env->manager(s->env->arg, NULL);
	int64_t now = clock_mono_ns();
	if (!store) {
		usage_fini(&s->usage);
		return;
	}
	int64_t slower = 1 + (int64_t)(store_count(store, STORE_NODE) / (NODES_A_STEP + 1));
	/* Rates need two answers, so the second round comes soon. */
	int64_t pause = slower * (now < s->watched_until || s->rounds < 2 ? TICK_MS * NS_PER_MS : SERIES_STEP);
	if (s->to_record)
		usage_record(&s->usage, store, now, slower * SERIES_STEP);
	s->to_record = false;
	if (now - s->asked_at < pause - TICK_MS * NS_PER_MS / 2)
		return;
	s->asked_at = now;
	s->rounds++;
	s->to_record = true;
	STORE_EACH(store, STORE_NODE, struct md_node, n)
		ask(s, n);
}

static void *on_open(const struct node_env *env)
{
	struct sampler *s = XNEW(struct sampler);
	s->env = env;
	(void)uv_timer_init(env->loop, &s->timer); /* cannot fail */
	(void)uv_timer_start(&s->timer, on_tick, TICK_MS, TICK_MS);
	return s;
}

static void on_close(void *self)
{
	struct sampler *s = self;
	map_fini_with(&s->open, rpc_ask_cancel);
	usage_fini(&s->usage);
	handle_close_free(&s->timer, s);
}

static const struct usage *watch(void *self)
{
	struct sampler *s = self;
	s->watched_until = clock_mono_ns() + WATCH_NS;
	return &s->usage;
}

const struct node_hooks usage_agent = { on_open, on_close, .usage = watch };
