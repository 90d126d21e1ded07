/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of silent nodes: the dispatcher and the orchestrator together. The heartbeat period is 5 s. */
#pragma once

#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/model/wire/tasks.h"
#include "tests/support/orch_services.h"

#define SEC NS_PER_SEC
#define TICK (100 * NS_PER_MS)
#define NODES 5

enum link {
	WORKS,
	CUT,       /* nobody hears it */
	NO_LEADER, /* only the leader does not */
};

struct cluster {
	struct world w;
	struct disp *d;
	int64_t stopped; /* for how long the leader's clock has stood still */
	int nodes;
	enum link link[NODES];
	node_id id[NODES];
	bool mute[NODES];   /* it says nothing about probes */
	bool probed[NODES]; /* as n0 was told last */
	int traffic[NODES]; /* the state of the node's endpoint that n0 was told last; -1: removed */
};

static inline int64_t leader_now(const struct cluster *c)
{
	return c->w.now - c->stopped;
}

static inline int number_of(const struct cluster *c, const char *node)
{
	for (int i = 0; i < c->nodes; i++)
		if (streq(c->id[i].s, node))
			return i;
	return -1;
}

static inline void on_absent(void *arg, const char *node, const struct md_absence *a)
{
	struct cluster *c = arg;
	orch_absent(c->w.b, node, a, c->w.now);
}

static inline void take_change(struct cluster *c, const struct dp_change *x)
{
	const struct md_task *t = x->endpoint ? store_get(c->w.s, STORE_TASK, x->endpoint->task.s) : NULL;
	if (x->node && !x->del)
		c->probed[number_of(c, x->node->id.s)] = x->node->missed;
	if (t)
		c->traffic[number_of(c, t->node.s)] = x->del ? -1 : x->endpoint->state;
}

static inline void pass(struct cluster *c)
{
	struct store_tx *tx = store_tx_new(c->w.s, c->w.now);
	(void)disp_step(c->d, tx, leader_now(c));
	disp_each_absent(c->d, leader_now(c), on_absent, c);
	(void)orch_step(c->w.b, tx);
	if (store_tx_changes(tx))
		assert_int_equal(world_commit(&c->w, tx), 0);
	else
		store_tx_free(tx);
	disp_settled(c->d, true);
	node_id to;
	for (struct wire_assign a; disp_next(c->d, &to, &a); sch_clear(&wire_assign_schema, &a))
		for (size_t i = 0; ID_EQ(to, c->id[0]) && i < a.net.changes.n; i++)
			take_change(c, &a.net.changes.v[i]);
}

static inline void beat(struct cluster *c, int k)
{
	struct wire_status st = { 0 };
	for (int i = 0; i < c->nodes && !c->mute[k]; i++)
		if (c->probed[i] && i != k)
			strs_add(c->link[i] == CUT ? &st.unreached : &st.reached, c->id[i].s);
	disp_beat(c->d, c->id[k].s, leader_now(c));
	disp_probed(c->d, c->id[k].s, &st, leader_now(c));
	sch_clear(&wire_status_schema, &st);
}

static inline void run(struct cluster *c, int64_t ns)
{
	for (int64_t end = c->w.now + ns; c->w.now < end;) {
		c->w.now += TICK;
		for (int k = 0; k < c->nodes; k++)
			if (c->link[k] == WORKS)
				beat(c, k);
		do
			pass(c);
		while (world_obey(&c->w) || orch_pending(c->w.b) || disp_pending(c->d));
	}
}

static inline void connect_node(struct cluster *c, int k)
{
	const struct md_node *n = store_get(c->w.s, STORE_NODE, c->id[k].s);
	c->link[k] = WORKS;
	disp_connect(c->d, c->id[k].s, n->status.addr, &n->description, leader_now(c));
}

static inline void lead(struct cluster *c)
{
	struct disp_config config = disp_config_of(5 * SEC);
	disp_free(c->d);
	world_new_leader(&c->w);
	c->d = disp_new(c->w.s, &config, leader_now(c));
	while (!disp_learn(c->d, 100))
		;
	for (int k = 0; k < c->nodes; k++)
		if (c->link[k] == WORKS)
			connect_node(c, k);
}

static struct cluster the;

static inline int teardown(void **)
{
	disp_free(the.d);
	world_close(&the.w);
	return 0;
}

static inline struct cluster *cluster(int nodes)
{
	struct cluster *c = &the;
	*c = (struct cluster){ .nodes = nodes };
	world_open(&c->w, 1);
	mesh_id_set(c->id[0].s, world_node(&c->w, "n0")->meta.id);
	for (int k = 1; k < nodes; k++)
		mesh_id_set(c->id[k].s, world_add_node(&c->w, (char[]){ 'n', (char)('0' + k), 0 }));
	lead(c);
	return c;
}

static inline void set_available(struct cluster *c, int k, int how)
{
	WORLD_EDIT(&c->w, STORE_NODE, c->id[k].s, struct md_node, n, n->spec.availability = how);
}

/* Starts a service whose tasks are on n1 to n<replicas>. */
static inline void start(struct cluster *c, const char *name, int replicas, void (*set)(struct md_service_spec *))
{
	for (int k = 0; k < c->nodes; k++)
		set_available(c, k, k && k <= replicas ? MD_AVAIL_ACTIVE : MD_AVAIL_PAUSE);
	world_add_service(&c->w, name, (uint64_t)replicas, set);
	run(c, SEC);
	for (int k = 0; k < c->nodes; k++)
		set_available(c, k, MD_AVAIL_ACTIVE);
}

static inline void label(struct cluster *c, const char *service, const char *key, const char *value)
{
	WORLD_EDIT(&c->w, STORE_SERVICE, world_service(&c->w, service)->meta.id, struct md_service, s,
	           smap_set(&s->spec.labels, key, value));
}

/* How many tasks the service has had. */
static inline size_t tasks(const struct cluster *c, const char *service)
{
	return store_tasks_of_service(c->w.s, world_service(&c->w, service)->meta.id).n;
}

static inline const struct md_node_status *status(const struct cluster *c, int k)
{
	return &((const struct md_node *)store_get(c->w.s, STORE_NODE, c->id[k].s))->status;
}

/* The service gets its next task within a second before or after this time. */
#define assert_replaced_after(c, service, ns)                                                                          \
	do {                                                                                                           \
		size_t before_ = tasks(c, service);                                                                    \
		run(c, (ns) - SEC);                                                                                    \
		assert_int_equal(tasks(c, service), before_);                                                          \
		run(c, 2 * SEC);                                                                                       \
		assert_true(tasks(c, service) > before_);                                                              \
	} while (0)

static inline void in_pod(struct md_service_spec *s)
{
	smap_set(&s->labels, "mesh.pod", "p");
}
