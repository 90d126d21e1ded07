/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of volumes: what a test asks of the world of move_world.h, and what it looks at. */
#pragma once

#include "tests/support/move_world.h"

/* What the API does. node < 0: cancel. */
static inline int request(struct moves *x, const char *volume, int node, struct mesh_err *err)
{
	char id[ID_SIZE];
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	mesh_id_make(&x->w.rng, id);
	int rc = node < 0 ? move_request_cancel(tx, volume, id, err)
	                  : move_request(tx, volume, NULL, store_get(x->w.s, STORE_NODE, x->nodes[node].id), id, err);
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(&x->w, tx), 0);
	return rc;
}

/* volume use; node < 0: volume forget. */
static inline int choose(struct moves *x, const char *volume, int node)
{
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	int v = volume_number(volume);
	int rc = node < 0 ? volume_forget(tx, volume, NULL, NULL)
	                  : volume_use(tx, volume, store_get(x->w.s, STORE_NODE, x->nodes[node].id), NULL, NULL);
	if (rc) {
		store_tx_free(tx);
		return rc;
	}
	uint64_t has = node < 0 ? EMPTY : copy_of(&x->nodes[node], v)->has;
	history_choose(&x->heads[v], node, MAX(has, EMPTY));
	return world_commit(&x->w, tx);
}

static inline const struct md_move *last_move(const struct moves *x)
{
	struct store_list l = store_all(x->w.s, STORE_MOVE);
	return l.n ? l.v[l.n - 1] : NULL;
}

static inline void run_until(struct moves *x, int state)
{
	for (int i = 0; i < 3000 && !(last_move(x) && last_move(x)->state == state); i++)
		tick(x);
	assert_that(x, last_move(x) && last_move(x)->state == state);
}

/* The number of the node with the copy in use; -1: none. */
static inline int data_on(struct moves *x, const char *volume)
{
	const struct md_volume_copy *c = md_volume_current(store_by_name(x->w.s, STORE_VOLUME, volume));
	return c ? (int)(node_by_id(x, c->node.s) - x->nodes) : -1;
}

/* The number of the node where the slot's task runs; -1: none. */
static inline int runs_on(struct moves *x, const char *service, uint64_t slot)
{
	struct store_list l = store_tasks_of_service(x->w.s, world_service(&x->w, service)->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->slot == slot && md_task_wanted(t) && t->status.state == MD_TASK_RUNNING)
			return (int)(node_by_id(x, t->node.s) - x->nodes);
	}
	return -1;
}

static struct shape {
	const char *volumes[2], *pod, *constraint, *stack;
	const char *failover; /* not NULL: its volumes have a standby */
	int64_t memory;
	bool job;
} shape;

static inline void with_shape(struct md_service_spec *s)
{
	if (shape.job)
		s->mode.replicated_job = XNEW(struct md_replicated_job);
	if (shape.pod)
		smap_set(&s->labels, MD_LABEL_POD, shape.pod);
	for (size_t i = 0; i < ARRAY_SIZE(shape.volumes) && shape.volumes[i]; i++)
		*LIST_ADD(&s->task.container->mounts) = (struct md_mount){ .type = MD_MOUNT_VOLUME,
			                                                   .source = xstrdup(shape.volumes[i]),
			                                                   .target = xasprintf("/%zu", i) };
	for (size_t i = 0; shape.failover && i < s->task.container->mounts.n; i++) {
		struct md_volume_options *o = s->task.container->mounts.v[i].volume = XNEW(struct md_volume_options);
		smap_set(&o->labels, MD_LABEL_COPIES, "2");
		smap_set(&o->labels, MD_LABEL_COPIES_EVERY, EVERY);
		smap_set(&o->labels, MD_LABEL_COPIES_FAILOVER, shape.failover);
	}
	if (shape.stack)
		smap_set(&s->labels, MD_LABEL_STACK, shape.stack);
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = shape.memory;
	if (shape.constraint)
		strs_add(&s->task.placement->constraints, shape.constraint);
}

#define add_service(x, name, replicas, ...)                                                                            \
	(shape = (struct shape){ __VA_ARGS__ }, (void)world_add_service(&(x)->w, (name), (replicas), with_shape))

static inline void with_database(struct moves *x)
{
	moves_open(x, 1);
	add_service(x, "db", 1, .volumes = { "data" });
	moves_spread(x);
	assert_that(x, runs_on(x, "db", 1) == 0);
}

static inline void assert_refused(struct moves *x, const char *volume, int node, const char *text)
{
	struct mesh_err err = { 0 };
	assert_int_not_equal(request(x, volume, node, &err), 0);
	if (!strstr(err.msg, text))
		fail_msg("'%s' lacks '%s'", err.msg, text);
}

/* What the node may do with the volume in a prune: "kept", "old" or "". */
static inline const char *told_about(const struct moves *x, int node, const char *volume)
{
	struct map orders;
	move_orders_init(&orders, x->w.s);
	const struct wire_moves *l = map_get(&orders, x->nodes[node].id);
	const char *what = "";
	if (l && strs_has(&l->kept, volume))
		what = "kept";
	else if (l && strs_has(&l->old, volume))
		what = "old";
	wire_moves_map_fini(&orders);
	return what;
}

static inline bool doctor_says(const struct moves *x, const char *text)
{
	struct findings found = { 0 };
	bool said = false;
	volumes_findings.of_cluster(x->w.s, x->w.now, &found);
	for (size_t i = 0; i < found.n; i++)
		said = said || strstr(found.v[i].text, text);
	findings_fini(&found);
	return said;
}

static inline void force_update(struct md_service_spec *s)
{
	s->task.force_update++;
}

static inline void refuse_a_step(struct moves *x)
{
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	(void)orch_step(x->w.b, tx);
	store_tx_free(tx);
	orch_retry(x->w.b);
}

static inline void crash_a_task(struct moves *x, const char *service)
{
	const struct md_task *t = newest(&x->w, service);
	if (t && t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t))
		world_status(&x->w, t->meta.id, MD_TASK_FAILED, 0);
}
