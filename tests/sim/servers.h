/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the tasks of one service as servers with a queue and workers, in virtual time. The nodes' detector, the leader's
 *       ejection and the updater are the real ones. All functions are static.
 */
#pragma once

#include <math.h>
#include <sys/param.h>

#include "control/model/labels/labels.h"
#include "dataplane/parts/outliers/detect.h"
#include "tests/support/orch_services.h"

#define TICK (10 * NS_PER_MS)
#define SECONDS(s) ((int64_t)((s) * (double)NS_PER_SEC))
#define PORT 80
#define SLOTS_MAX 6
#define WORKERS_MAX 8
#define BACKLOG_MAX 2048
#define CLIENTS 12

struct call {
	int64_t came, takes;
	int client; /* -1: a probe */
};
struct server {
	struct site *site;
	char task[MESH_ID_LEN + 1];
	uint64_t slot;
	bool serves, refuses, probed;
	int64_t still_until; /* it accepts nothing before */
	int64_t busy_until[WORKERS_MAX];
	struct call queue[BACKLOG_MAX]; /* a ring */
	uint64_t came, taken, counted, resets;
	struct detect detect;
};
struct program {
	uint64_t replicas, workers, backlog;
	int64_t takes, loads, timeout; /* a request on average, the start of an updated task, a client's patience */
	bool even;                     /* all requests take the same time */
	bool resets;                   /* a client that gives up resets its connection */
	bool affinity;
};
struct site {
	struct world w;
	struct program p;
	struct mesh_rng rng; /* of the calls */
	double rate;         /* a second */
	struct {
		struct server data[2 * SLOTS_MAX]; /* for one update */
		size_t len;
	} servers;
	struct server *chosen[CLIENTS],
		*session[CLIENTS]; /* with affinity: where a client goes, and who has answered it */
	uint64_t turn, calls, answered, moves;
};

static double uniform(struct mesh_rng *rng)
{
	return ((double)mesh_rng_below(rng, 1 << 30) + 1) / (1 << 30);
}

/* ---- a server ---- */

static int64_t queued(void *arg)
{
	const struct server *v = arg;
	return v->refuses ? -1 : (int64_t)(v->came - v->taken);
}

static void arrive(struct server *v, struct call c)
{
	v->resets += v->refuses;
	if (!v->refuses && v->came - v->taken < v->site->p.backlog)
		v->queue[v->came++ % BACKLOG_MAX] = c;
}

static uint64_t resets(void *arg)
{
	return ((struct server *)arg)->resets;
}

static bool is_reset(const struct site *x, const struct call *c)
{
	return x->p.resets && c->client >= 0 && x->w.now - c->came > x->p.timeout;
}

static bool count(void *arg, struct detect_queue *out)
{
	struct server *v = arg;
	*out = (struct detect_queue){ .all = queued(v) };
	for (uint64_t i = v->taken; i < v->came; i++) {
		const struct call *c = &v->queue[i % BACKLOG_MAX];
		if (is_reset(v->site, c))
			continue;
		out->fresh += i >= v->counted;
		out->waited = MAX(out->waited, v->site->w.now - c->came);
	}
	v->counted = v->came;
	return true;
}

static bool probe(void *arg)
{
	struct server *v = arg;
	if (!v->probed)
		arrive(v, (struct call){ v->site->w.now, 0, -1 });
	v->probed = true;
	return queued(v);
}

static void work(struct site *x, struct server *v)
{
	int64_t now = x->w.now;
	for (size_t i = 0; i < x->p.workers && now >= v->still_until && !v->refuses; i++)
		while (v->busy_until[i] < now + TICK && v->taken < v->came) {
			const struct call *c = &v->queue[v->taken++ % BACKLOG_MAX];
			v->busy_until[i] = MAX(v->busy_until[i], now) + (is_reset(x, c) ? 0 : c->takes);
			if (c->client < 0 || v->busy_until[i] - c->came > x->p.timeout)
				continue;
			x->answered++;
			if (!v->serves)
				continue;
			x->moves +=
				x->session[c->client] && x->session[c->client] != v && x->session[c->client]->serves;
			x->session[c->client] = v;
		}
}

/* ---- the cluster ---- */

static const struct md_task *stored(const struct server *v)
{
	return store_get(v->site->w.s, STORE_TASK, v->task);
}

static struct server *server_in(struct site *x, uint64_t slot)
{
	for (size_t i = x->servers.len; i-- > 0;)
		if (x->servers.data[i].slot == slot && x->servers.data[i].serves)
			return &x->servers.data[i];
	return NULL;
}

static struct server *server_of(struct site *x, const struct md_task *t)
{
	VEC_EACH(&x->servers, struct server, v)
		if (streq(v->task, t->meta.id))
			return v;

	assert_true(x->servers.len < ARRAY_SIZE(x->servers.data));
	struct server *v = &x->servers.data[x->servers.len++];
	v->site = x;
	v->slot = t->slot;
	v->detect = (struct detect){ .state.port = PORT, .listened = true };
	v->still_until = streq(t->spec.container->image, "bb:1") ? 0 : x->w.now + x->p.loads;
	mesh_id_set(v->task, t->meta.id);
	return v;
}

/* The nodes look at their ports, the leader decides, and tasks start and stop. One that stops still answers its queue. */
static void look(struct site *x)
{
	static const struct detect_ops ops = { queued, resets, count, probe };
	VEC_EACH(&x->servers, struct server, v) {
		if (!v->serves)
			continue;
		detect_look(&v->detect, &ops, v, x->w.now);
		v->probed &= dp_port_refuses(v->detect.state.fault) && !v->refuses;
		const struct dp_port_states *was = &stored(v)->status.faults;
		if (!was->n || was->v->fault != v->detect.state.fault)
			WORLD_EDIT(&x->w, STORE_TASK, v->task, struct md_task, t,
			           (void)dp_port_states_set(&t->status.faults, &v->detect.state, 1));
	}

	world_run(&x->w);
	VEC_EACH(&x->servers, struct server, v)
		v->serves = false;
	for (size_t i = 0; task_of(&x->w, "web", i); i++) {
		const struct md_task *t = task_of(&x->w, "web", i);
		if (md_task_wanted(t) && t->status.state == MD_TASK_RUNNING)
			server_of(x, t)->serves = true;
	}
}

static bool takes_new(const struct server *v)
{
	return v && v->serves && !stored(v)->ejected.n;
}

static void call(struct site *x)
{
	int client = (int)mesh_rng_below(&x->rng, CLIENTS);
	double size = -log(uniform(&x->rng));
	struct server *to = x->p.affinity ? x->chosen[client] : NULL;
	for (size_t n = 0; !takes_new(to); n++) {
		assert_true(n < x->servers.len);
		to = &x->servers.data[x->turn++ % x->servers.len];
	}

	x->chosen[client] = to;
	x->calls++;
	arrive(to, (struct call){ x->w.now, (int64_t)((x->p.even ? 1 : size) * (double)x->p.takes), client });
}

static size_t ejected(struct site *x)
{
	size_t n = 0;
	VEC_EACH(&x->servers, struct server, v)
		n += v->serves && !takes_new(v);
	return n;
}

/* Returns the most tasks that were ejected at once. Clients come as a Poisson process. */
static size_t run(struct site *x, double seconds)
{
	size_t most = 0;
	for (int64_t end = x->w.now + SECONDS(seconds); x->w.now < end; x->w.now += TICK) {
		if (x->w.now % DETECT_EVERY_NS == 0) {
			look(x);
			most = MAX(most, ejected(x));
		}
		for (double at = -log(uniform(&x->rng)); at < x->rate * TICK / NS_PER_SEC; at -= log(uniform(&x->rng)))
			call(x);
		VEC_EACH(&x->servers, struct server, v)
			work(x, v);
	}
	return most;
}

/* The calls that have failed since the last time. No new ones come until all have their answer. */
static uint64_t failed(struct site *x)
{
	double rate = x->rate;
	x->rate = 0;
	run(x, (double)x->p.timeout / NS_PER_SEC);
	x->rate = rate;
	uint64_t n = x->calls - x->answered;
	x->calls = x->answered = 0;
	return n;
}

/* The calls a second that keep all workers busy. */
static double capacity(const struct program *p)
{
	return (double)(p->replicas * p->workers) * NS_PER_SEC / (double)p->takes;
}

static void set_label(struct site *x, const char *key, const char *value)
{
	WORLD_EDIT(&x->w, STORE_SERVICE, world_service(&x->w, "web")->meta.id, struct md_service, s,
	           smap_set(&s->spec.labels, key, value));
}

static struct site *site_new(uint64_t seed, struct program p)
{
	struct site *x = XNEW(struct site);
	x->p = p;
	mesh_rng_seed(&x->rng, seed);
	three_nodes(&x->w);
	world_add_service(&x->w, "web", p.replicas, NULL);
	if (p.affinity)
		set_label(x, MD_LABEL_AFFINITY, "client");
	look(x);
	return x;
}

static void site_free(struct site *x)
{
	world_close(&x->w);
	free(x);
}
