/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * For tests of moves: a world (orch_world.h) whose nodes have volumes and carry out the orders of moves. The content of a copy
 * is the number of writes that it has, and every running task writes. So a task that finds fewer than were made has lost data.
 */
#pragma once

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/feature.h"
#include "control/features/volumes/moves/orders.h"
#include "control/features/volumes/moves/requests.h"
#include "control/model/pod.h"
#include "tests/support/orch_services.h"

#define NODES 4
#define VOLUMES 8
#define TICK (100 * NS_PER_MS)
#define ID_SIZE (MESH_ID_LEN + 1)

static const char *const volume_names[VOLUMES] = { "data",   "logs",   "cache",  "spool",
	                                           "part-1", "part-2", "part-3", "other" };

struct pass {
	char move[ID_SIZE];
	uint32_t number;
	int ticks_left;
	uint64_t read[VOLUMES]; /* from the source, when the pass began */
	struct wire_moved said;
};
struct move_node {
	char id[ID_SIZE];
	uint64_t has[VOLUMES]; /* 0: no such volume; 1: an empty one */
	uint64_t told[VOLUMES];
	bool cut;   /* it hears no orders and reports nothing, and the leader has yet to notice */
	bool fresh; /* it has to list its volumes */
	struct VEC(struct pass) passes;
};
struct moves {
	struct world w;
	struct move_node nodes[NODES];
	uint64_t writes[VOLUMES];
	int pass_ticks;
	uint64_t sent_bytes;
	const char *error, *last_error; /* of all passes, of last ones */
	const char *rejects;            /* the node that cannot prepare tasks */
	bool slow_image;                /* successors of moves stay in preparation */
	size_t down_ticks;              /* in which no task had the first volume */
};

static inline int volume_number(const char *name)
{
	for (int v = 0; v < VOLUMES; v++)
		if (streq(volume_names[v], name))
			return v;
	fail_msg("no volume %s", name);
	return 0;
}

static inline struct move_node *node_by_id(struct moves *x, const char *id)
{
	for (int k = 0; k < NODES; k++)
		if (streq(x->nodes[k].id, id))
			return &x->nodes[k];
	return NULL;
}

static inline bool is_reachable(const struct moves *x, const struct move_node *n)
{
	const struct md_node *stored = n ? store_get(x->w.s, STORE_NODE, n->id) : NULL;
	return stored && stored->status.state == MD_NODE_READY && !n->cut;
}

static inline void moves_dump(const struct moves *x)
{
	world_dump(&x->w, stderr);
	STORE_EACH(x->w.s, STORE_MOVE, struct md_move, m)
		fprintf(stderr, "move %s %s+%zu %s -> %s %s pass %u%s waits '%s' error '%s'\n", m->meta.id,
		        m->volumes.v[0], m->volumes.n - 1, store_node_name(x->w.s, m->from.s),
		        store_node_name(x->w.s, m->to.s), md_move_state_names.names[m->state], m->pass,
		        m->passed ? " ended" : "", m->waits ? m->waits : "", m->error ? m->error : "");
	STORE_EACH(x->w.s, STORE_VOLUME, struct md_volume, v)
		for (size_t i = 0; i < v->copies.n; i++)
			fprintf(stderr, "volume %s on %s: %zu services%s%s%s\n", v->name, v->copies.v[i].hostname,
			        v->copies.v[i].services.n, v->copies.v[i].old ? " old" : "",
			        v->copies.v[i].moved ? " moved" : "", v->copies.v[i].empty ? " empty" : "");
}

#define assert_that(x, cond)                                                                                           \
	do {                                                                                                           \
		if (!(cond)) {                                                                                         \
			moves_dump(x);                                                                                 \
			fail_msg("%s", #cond);                                                                         \
		}                                                                                                      \
	} while (0)

static inline void list_volumes(struct moves *x, struct move_node *n)
{
	struct wire_volumes report = { 0 };
	for (int v = 0; v < VOLUMES; v++) {
		uint64_t kind = n->has[v] < 2 ? n->has[v] : 2;
		n->fresh = n->fresh || kind != n->told[v];
		n->told[v] = kind;
		if (kind)
			*LIST_ADD(&report.volumes) = (struct wire_volume){ .name = xstrdup(volume_names[v]),
				                                           .empty = kind == 1,
				                                           .size = kind == 1 ? 0 : 1000000000 };
	}
	if (n->fresh)
		volumes_report(x->w.b, n->id, &report);
	n->fresh = false;
	sch_clear(&wire_volumes_schema, &report);
}

static inline bool is_running_on(const struct moves *x, const char *node, const char *volume)
{
	struct store_list l = store_tasks_of_node(x->w.s, node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->status.state == MD_TASK_RUNNING && md_task_mounts(t, volume, false))
			return true;
	}
	return false;
}

static inline struct pass *pass_for(struct moves *x, struct move_node *n, const struct wire_move *o)
{
	for (size_t i = 0; i < n->passes.len; i++)
		if (streq(n->passes.data[i].move, o->id) && n->passes.data[i].number == o->pass)
			return &n->passes.data[i];
	struct pass p = { .number = o->pass, .ticks_left = x->pass_ticks, .said.pass = o->pass };
	mesh_id_set(p.move, o->id);
	mesh_id_set(p.said.id, o->id);
	memcpy(p.read, node_by_id(x, o->from.s)->has, sizeof(p.read));
	vec_push(&n->passes, p);
	return &n->passes.data[n->passes.len - 1];
}

static inline void follow_order(struct moves *x, struct move_node *n, const struct wire_move *o)
{
	struct pass *p = pass_for(x, n, o);
	const char *error = o->last && x->last_error ? x->last_error : x->error;
	if (!p->said.done && !p->said.error && p->ticks_left-- <= 0) {
		if (!is_reachable(x, node_by_id(x, o->from.s)))
			error = "no connection to the other node";
		for (size_t i = 0; i < o->volumes.n; i++)
			error = p->read[volume_number(o->volumes.v[i])] ? error : "no such volume";
		p->said.error = (char *)(uintptr_t)error;
		p->said.done = !error;
		p->said.sent_bytes = x->sent_bytes;
		for (size_t i = 0; i < o->volumes.n && o->last && !error; i++) {
			assert_that(x, !is_running_on(x, n->id, o->volumes.v[i]));
			n->has[volume_number(o->volumes.v[i])] = p->read[volume_number(o->volumes.v[i])];
		}
	}
	volumes_moved(x->w.b, n->id, &p->said, x->w.now);
}

static inline void nodes_copy(struct moves *x)
{
	struct map orders;
	move_orders_init(&orders, x->w.s);
	for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
		const struct wire_moves *l = map_get(&orders, n->id);
		for (size_t i = 0; l && i < l->moves.n && is_reachable(x, n); i++)
			if (streq(l->moves.v[i].to.s, n->id))
				follow_order(x, n, &l->moves.v[i]);
		if (is_reachable(x, n))
			list_volumes(x, n);
	}
	move_orders_fini(&orders);
}

/* One step of each task towards its desired state. */
static inline void nodes_obey(struct moves *x)
{
	struct str_list ids = { 0 };
	STORE_EACH(x->w.s, STORE_TASK, struct md_task, t)
		if (t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t) &&
		    is_reachable(x, node_by_id(x, t->node.s)))
			strs_add(&ids, t->meta.id);
	for (size_t i = 0; i < ids.n; i++) {
		const struct md_task *t = store_get(x->w.s, STORE_TASK, ids.v[i]);
		struct move_node *n = node_by_id(x, t->node.s);
		if (t->desired_state > MD_TASK_RUNNING) {
			world_status(&x->w, ids.v[i], MD_TASK_SHUTDOWN, 0);
		} else if (t->status.state < MD_TASK_READY && x->rejects &&
		           streq(store_node_name(x->w.s, n->id), x->rejects)) {
			WORLD_EDIT(&x->w, STORE_TASK, ids.v[i], struct md_task, e, {
				e->status.state = MD_TASK_REJECTED;
				str_set(&e->status.err, "No such image: bb:1");
			});
		} else if (t->status.state < MD_TASK_READY && !(x->slow_image && *t->move)) {
			for (int v = 0; v < VOLUMES; v++)
				n->has[v] += !n->has[v] && md_task_mounts(t, volume_names[v], false);
			list_volumes(x, n);
			world_status(&x->w, ids.v[i], MD_TASK_READY, 0);
		} else if (t->status.state == MD_TASK_READY && t->desired_state == MD_TASK_RUNNING) {
			world_status(&x->w, ids.v[i], MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
		}
	}
	strs_clear(&ids);
}

/* A task on a node that is away goes on writing. */
static inline void tasks_write(struct moves *x)
{
	for (int v = 0; v < VOLUMES; v++) {
		size_t nodes = 0;
		for (struct move_node *n = x->nodes; n < x->nodes + NODES; n++) {
			if (!is_running_on(x, n->id, volume_names[v]))
				continue;
			assert_that(x, n->has[v] == x->writes[v] + 1);
			n->has[v]++;
			x->writes[v]++;
			nodes++;
		}
		assert_that(x, nodes <= 1);
		x->down_ticks += !v && !nodes;
	}
}

static inline void tick(struct moves *x)
{
	x->w.now += TICK;
	world_settle(&x->w);
	assert_that(x, !orch_pending(x->w.b));
	nodes_obey(x);
	tasks_write(x);
	nodes_copy(x);
}

static inline void run_s(struct moves *x, int seconds)
{
	for (int i = 0; i < seconds * 10; i++)
		tick(x);
}

static inline void new_leader(struct moves *x)
{
	world_new_leader(&x->w);
	for (int k = 0; k < NODES; k++)
		x->nodes[k].fresh = true;
}

#define EDIT_NODE(x, k, change) WORLD_EDIT(&(x)->w, STORE_NODE, (x)->nodes[k].id, struct md_node, n, change)

/* Nodes n0 to n3, of which only n0 takes tasks until moves_spread. */
static inline void moves_open(struct moves *x, uint64_t seed)
{
	*x = (struct moves){ .pass_ticks = 5 };
	world_open(&x->w, seed);
	WORLD_EDIT(&x->w, STORE_CLUSTER, store_cluster(x->w.s)->meta.id, struct md_cluster, c,
	           c->level = MD_MOVES_LEVEL);
	for (int k = 0; k < NODES; k++) {
		char name[8];
		snprintf(name, sizeof(name), "n%d", k);
		mesh_id_set(x->nodes[k].id, k ? world_add_node(&x->w, name) : world_node(&x->w, name)->meta.id);
		x->nodes[k].fresh = true;
		EDIT_NODE(x, k, {
			n->description.level = MD_MOVES_LEVEL;
			n->spec.availability = k ? MD_AVAIL_PAUSE : MD_AVAIL_ACTIVE;
		});
	}
	run_s(x, 1);
}

static inline void moves_spread(struct moves *x)
{
	run_s(x, 1);
	for (int k = 1; k < NODES; k++)
		EDIT_NODE(x, k, n->spec.availability = MD_AVAIL_ACTIVE);
	run_s(x, 1);
	x->down_ticks = 0;
}

static inline void moves_close(struct moves *x)
{
	for (int k = 0; k < NODES; k++)
		vec_fini(&x->nodes[k].passes);
	world_close(&x->w);
}

/* What the API does. node < 0: cancel. */
static inline int request(struct moves *x, const char *volume, int node, struct mesh_err *err)
{
	char id[ID_SIZE];
	struct store_tx *tx = store_tx_new(x->w.s, x->w.now);
	mesh_id_make(&x->w.rng, id);
	int rc = node < 0 ? move_request_cancel(tx, volume, id, err)
	                  : move_request(tx, volume, store_get(x->w.s, STORE_NODE, x->nodes[node].id), id, err);
	if (rc)
		store_tx_free(tx);
	else
		assert_int_equal(world_commit(&x->w, tx), 0);
	return rc;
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
	const char *volumes[2], *pod, *constraint;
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
	md_service_spec_defaults(s);
	s->task.resources->reservations->memory_bytes = shape.memory;
	if (shape.constraint)
		strs_add(&s->task.placement->constraints, shape.constraint);
}

#define add_service(x, name, replicas, ...)                                                                            \
	(shape = (struct shape){ __VA_ARGS__ }, (void)world_add_service(&(x)->w, (name), (replicas), with_shape))
