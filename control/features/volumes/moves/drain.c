/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/moves/drain.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/moves/requests.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/model/objects/node.h"

#define NEW_MOVES_MAX 200 /* One step begins at most this many moves. */
#define REASONS_MAX 3
#define FAILURES_MAX 5 /* A drain tries another target after so many failures in a row. */

/* The groups that this step has sent somewhere. Each takes its room in the scheduler until the step's successors do. */
struct plan {
	struct mover *mv;
	struct VEC(struct mover_id) sums;
	drain_plan_fn dry_run; /* It is set only for a dry run. */
	void *arg;
	struct str_list reasons; /* In a dry run they say why the last group found no node. */
};

static bool is_drained(const struct md_node *n)
{
	return n && n->spec.availability == MD_AVAIL_DRAIN;
}

/* Makes a task that needs what all tasks of the group need together. The caller frees it. */
static struct md_task *sum_of(struct mover *mv, const struct move_group *g)
{
	struct md_task *sum = sch_new(&md_task_schema);
	const struct md_service *first = g->slots.data[0].service;
	mesh_id_make(mv->orch->rng, sum->meta.id);
	mesh_id_set(sum->service.s, first->meta.id);
	sum->slot = g->slots.data[0].slot;
	sum->desired_state = MD_TASK_READY;
	smap_set_all(&sum->service_labels, &first->spec.labels);

	for (size_t i = 0; i < g->slots.len; i++) {
		const struct md_task_spec *t = &g->slots.data[i].service->spec.task;
		pod_add_needs(sum, g->slots.data[i].service);
		for (size_t k = 0; k < t->networks.n; k++)
			sch_copy(&md_network_config_schema, LIST_ADD(&sum->spec.networks), &t->networks.v[k]);
	}

	if (sum->spec.placement && first->spec.task.placement)
		sum->spec.placement->max_replicas = first->spec.task.placement->max_replicas;
	return sum;
}

/* The node with the least load gets a group. The weightiest key comes first. */
struct load {
	uint64_t replicas; /* The tasks of one service should stay apart. */
	uint64_t arriving_moves;
	uint64_t tasks;
};

static struct load load_of(const struct mover *mv, const struct md_task *sum, const struct md_node *n)
{
	struct load l = { .replicas = apart_count(mv->s, mv->orch->sched, sum->service.s, n->meta.id) };

	for (size_t i = 0; i < mv->ids.len; i++) {
		const struct md_move *m = mover_move(mv, i);
		if (md_move_open(m) && streq(m->to.s, n->meta.id))
			l.arriving_moves++;
	}

	struct store_list tasks = store_tasks_of_node(mv->s, n->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (md_task_wanted(tasks.v[i]))
			l.tasks++;
	return l;
}

static bool is_less(const struct load *a, const struct load *b)
{
	if (a->replicas != b->replicas)
		return a->replicas < b->replicas;
	if (a->arriving_moves != b->arriving_moves)
		return a->arriving_moves < b->arriving_moves;
	return a->tasks < b->tasks;
}

/* Returns false if the node has no room for sum. Otherwise sum has that room until sched_task_del. */
static bool reserve_room(struct mover *mv, struct md_task *sum, const struct md_node *n)
{
	mesh_id_set(sum->node.s, n->meta.id);
	return sched_confirm(mv->orch->sched, sum) == SCHED_OK;
}

static int check_space(const struct mover *mv, const struct move_group *g, const struct md_node *n,
                       struct mesh_err *err)
{
	int64_t arriving = 0;
	for (size_t i = 0; i < mv->ids.len; i++)
		arriving += move_arriving(mv->tx, mover_move(mv, i), n->meta.id);
	return move_group_space(g, mv->tx, n, arriving, err);
}

static void note_reason(struct plan *p, const char *text)
{
	if (p->dry_run && p->reasons.n <= REASONS_MAX)
		strs_add(&p->reasons, p->reasons.n < REASONS_MAX ? text : "...");
}

static void note_no_room(struct plan *p, const struct md_task *sum, const struct md_node *n)
{
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	sched_explain(p->mv->orch->sched, sum, text, detail);
	CLEAN_FREE char *reason =
		xasprintf("node %s does not take the tasks: %s", md_node_name(n), *detail ? detail : text);
	note_reason(p, reason);
}

/* Returns the node with the least load that can take the group, or NULL. It leaves no room reserved. */
static const struct md_node *least_loaded(struct plan *p, const struct move_group *g, struct md_task *sum,
                                          const char *except)
{
	struct mover *mv = p->mv;
	struct mesh_err err = { 0 };
	const struct md_node *best = NULL;
	struct load least = { 0 };

	STORE_EACH(mv->s, STORE_NODE, struct md_node, n) {
		if (streq(n->meta.id, except))
			continue;
		if (move_group_fits(g, mv->tx, n, &err) || check_space(mv, g, n, &err)) {
			note_reason(p, err.msg);
			continue;
		}

		struct load l = load_of(mv, sum, n);
		bool better = !best || is_less(&l, &least);
		if (better && reserve_room(mv, sum, n)) {
			best = n;
			least = l;
		} else if (!best && p->dry_run) {
			note_no_room(p, sum, n);
		}
		sched_task_del(mv->orch->sched, sum->meta.id);
	}
	return best;
}

/* Returns the best node for the group other than `except`, and reserves room on it. Returns NULL if none will do. */
static const struct md_node *choose_target(struct plan *p, const struct move_group *g, const char *except)
{
	struct mover *mv = p->mv;
	struct mesh_err err = { 0 };
	if (!g->slots.len || move_check_source(mv->tx, g, &err)) {
		note_reason(p, err.msg);
		return NULL;
	}

	struct md_task *sum = sum_of(mv, g);
	const struct md_node *best = least_loaded(p, g, sum, except);
	if (best && reserve_room(mv, sum, best)) {
		struct mover_id id = { 0 };
		mesh_id_set(id.s, sum->meta.id);
		vec_push(&p->sums, id);
	}

	sch_free(&md_task_schema, sum);
	return best;
}

static void begin_move(struct mover *mv, const struct move_group *g, const struct md_node *to)
{
	struct mover_id id = { 0 };
	mesh_id_make(mv->orch->rng, id.s);
	move_create(mv->tx, id.s, g, to)->drain = true;
	vec_push(&mv->ids, id);
}

/* A move whose target is lost or keeps failing gets another one, if there is one. */
static void review(struct plan *p, const struct md_move *m)
{
	struct mover *mv = p->mv;
	const struct md_node *to = store_get(mv->s, STORE_NODE, m->to.s);
	struct move_group g;

	if (!is_drained(store_get(mv->s, STORE_NODE, m->from.s))) {
		move_cancel(mv->tx, m->meta.id, "its node is not drained any more");
		return;
	}

	bool usable = to && to->status.state != MD_NODE_DOWN && to->spec.availability == MD_AVAIL_ACTIVE;
	if (usable && (m->failures < FAILURES_MAX || m->state == MD_MOVE_PAUSED))
		return;

	move_group_init(&g, mv->tx, m->from.s, &m->volumes);
	const struct md_node *other = choose_target(p, &g, m->to.s);
	if (other) {
		CLEAN_FREE char *why = xasprintf("it goes to %s instead", other->description.hostname);
		move_cancel(mv->tx, m->meta.id, why);
		begin_move(mv, &g, other);
	}
	move_group_fini(&g);
}

static void report_dry_run(struct plan *p, const struct move_group *g, const struct md_node *to)
{
	CLEAN_BUF struct buf reasons = { 0 };
	strs_put(&reasons, &p->reasons, "; ");

	const char *why = reasons.len ? buf_str(&reasons) : "there is no other node";
	p->dry_run(p->arg, g, move_bytes(p->mv->tx, &g->volumes, g->from.s), to, why);
}

/* Begins the move of the volume's group, unless one is under way. Adds the group's volumes to seen. */
static void drain_group(struct plan *p, const struct md_node *from, const char *volume, struct map *seen)
{
	struct mover *mv = p->mv;
	struct move_group g;
	move_group_of(&g, mv->tx, from->meta.id, volume);

	const struct md_move *moving = NULL;
	for (size_t i = 0; i < g.volumes.n; i++) {
		map_put(seen, g.volumes.v[i], mv);
		if (!moving)
			moving = mover_moving(mv, g.volumes.v[i]);
	}

	const struct md_node *to;
	if (moving) {
		to = store_get(mv->s, STORE_NODE, moving->to.s);
	} else {
		to = choose_target(p, &g, from->meta.id);
		if (to)
			begin_move(mv, &g, to);
	}

	if (p->dry_run && g.slots.len)
		report_dry_run(p, &g, to);
	strs_clear(&p->reasons);
	move_group_fini(&g);
}

static void drain_node(struct plan *p, const struct md_node *n)
{
	struct mover *mv = p->mv;
	CLEAN_MAP struct map seen = { 0 };

	STORE_EACH(mv->s, STORE_VOLUME, struct md_volume, v) {
		const struct md_volume_copy *c = md_volume_copy_on(v, n->meta.id);
		if (!c || !md_volume_copy_in_use(c) || c->shared || map_has(&seen, v->name))
			continue;
		if (folder_is_name(v->name)) /* A drain takes a folder only along with a named volume. */
			continue;
		if (p->sums.len >= NEW_MOVES_MAX && !p->dry_run)
			return;

		/* A task that was sent there may have failed before it made the volume. */
		if (!c->reported && !volume_user(mv->s, v->name, n->meta.id))
			continue;
		if (p->dry_run || !mover_moving(mv, v->name))
			drain_group(p, n, v->name, &seen);
	}
}

void drain_decide(struct mover *mv)
{
	struct plan p = { .mv = mv };

	/* A review may add moves, which need none themselves. */
	size_t n_moves = mv->ids.len;
	for (size_t i = 0; i < n_moves; i++) {
		const struct md_move *m = mover_move(mv, i);
		if (m->drain && md_move_open(m) && !md_move_holds(m))
			review(&p, m);
	}

	if (store_count(mv->s, STORE_VOLUME))
		STORE_EACH(mv->s, STORE_NODE, struct md_node, n)
			if (is_drained(n) && n->status.state == MD_NODE_READY && !n->description.leaving)
				drain_node(&p, n);

	for (size_t i = 0; i < p.sums.len; i++)
		sched_task_del(mv->orch->sched, p.sums.data[i].s);
	vec_fini(&p.sums);
}

void drain_plan(const struct store *s, const struct md_node *n, int64_t now, drain_plan_fn fn, void *arg)
{
	struct mesh_rng rng;
	mesh_rng_seed(&rng, (uint64_t)now);
	struct orch orch = { .rng = &rng, .sched = sched_new(&rng) };
	struct mover mv = { .orch = &orch };
	struct plan p = { .mv = &mv, .dry_run = fn, .arg = arg };

	orch_sched_reads(orch.sched, s);
	STORE_EACH(s, STORE_NODE, struct md_node, node)
		sched_node_put(orch.sched, node);
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		sched_task_put(orch.sched, t);

	mover_begin(&mv, store_tx_new(s, now));
	drain_node(&p, n);

	store_tx_free(mv.tx);
	mover_fini(&mv);
	sched_free(orch.sched);
	vec_fini(&p.sums);
}
