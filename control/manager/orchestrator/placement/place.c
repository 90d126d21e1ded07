/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/placement/place.h"

#include "control/manager/allocator/lan.h"
#include "control/manager/orchestrator/placement/home.h"
#include "control/manager/orchestrator/placement/overlap.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/orchestrator/tasks/lost.h"
#include "control/manager/orchestrator/tasks/members.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/manager/scheduler/last_resort.h"
#include "control/manager/store/drill.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/stateful.h"

#define TRIES 5000 /* tasks that one step tries to place, so that it ends soon; the rest waits for the next one */

struct pick {
	const struct md_task *t;
	size_t order;
	bool pod;
};

static bool is_global(const struct md_task *t)
{
	return !t->slot && !ID_EMPTY(t->node);
}

static int by_spec(const void *x, const void *y, void *orch)
{
	const struct pick *a = x, *b = y;
	int d = is_global(b->t) - is_global(a->t); /* those have no other node to go to */
	if (!d && (a->pod || b->pod))
		d = pod_order(orch, a->t, b->t);
	if (!d)
		d = strcmp(a->t->service.s, b->t->service.s);
	if (d)
		return d;
	if (a->t->spec_version.index != b->t->spec_version.index)
		return a->t->spec_version.index < b->t->spec_version.index ? -1 : 1;
	return a->order < b->order ? -1 : a->order > b->order;
}

static bool same_group(const struct orch *orch, const struct md_task *a, const struct md_task *b)
{
	/* Which LAN addresses a task can get as a member, or before it is to run, depends on its slot. */
	bool by_slot = MIN(a->desired_state, b->desired_state) < MD_TASK_RUNNING || md_is_stateful(&a->service_labels);
	if (by_slot && alloc_lan_wanted(orch->alloc, a))
		return false;
	return ID_EQ(a->service, b->service) && a->spec_version.index == b->spec_version.index;
}

/* It goes behind the others that wait. */
static void set_waiting(struct orch *orch, const char *id)
{
	map_del(&orch->fresh, id);
	map_del(&orch->waiting, id);
	ids_add(&orch->waiting, id);
}

void place_wait(struct orch *orch, const struct md_task *t, int state, const char *message, enum cause cause,
                const char *why)
{
	set_waiting(orch, t->meta.id);
	if (t->status.state >= state && streq(t->status.err, why) && streq(t->status.message, message))
		return;
	CLEAN_FREE char *said = xstrdup(message); /* a copy: message may be the task's own */
	struct md_task *e = orch_edit_task(orch, t->meta.id);
	if (e->status.state < state)
		e->status.state = state;
	str_set(&e->status.err, why);
	free(TAKE(e->status.parts));
	e->status.cause = cause;
	str_set(&e->status.message, said);
	home_await(orch, e);
	e->status.timestamp = orch->now;
}

void place_note_parts(struct md_task *t, struct wait_parts parts)
{
	if (!t->status.parts)
		t->status.parts = XNEW(struct wait_parts);
	*t->status.parts = parts;
}

void place_assigned(struct orch *orch, struct md_task *t, const char *message)
{
	if (alloc_lan_wanted(orch->alloc, t)) {
		alloc_lan(orch->alloc, t, sched_node(orch->sched, t->node.s));
		member_follow(orch, t);
	}
	if (restoring_is_drill(orch->s))
		smap_set(&t->labels, MD_LABEL_DRILL, "true");
	t->status.state = MD_TASK_ASSIGNED;
	t->status.timestamp = orch->now;
	str_set(&t->status.err, NULL);
	t->status.cause = CAUSE_NONE;
	free(TAKE(t->status.parts));
	str_set(&t->status.message, message);
	map_del(&orch->fresh, t->meta.id);
	map_del(&orch->waiting, t->meta.id);
}

/* Allocates addresses; false when the task has to wait. */
static bool allocate(struct orch *orch, const struct md_task *t)
{
	struct service_state *v = orch_service(orch, t->service.s);
	if (v->alloc_error) {
		place_wait(orch, t, MD_TASK_NEW, t->status.message, CAUSE_OTHER, v->alloc_error);
		return false;
	}
	if (t->status.state >= MD_TASK_PENDING)
		return true;
	if (member_awaits_namesake(orch, t)) {
		place_wait(orch, t, MD_TASK_NEW, "waiting for the same member of the removed service to end",
		           CAUSE_NONE, NULL);
		return false;
	}
	/* Its status says already that the network is full. */
	if (t->status.err && *t->status.err && !alloc_task_room(orch->alloc, t)) {
		set_waiting(orch, t->meta.id);
		return false;
	}
	struct mesh_err err = { 0 };
	struct md_task *e = orch_edit_task(orch, t->meta.id);
	if (alloc_task(orch->alloc, e, &err)) {
		place_wait(orch, e, MD_TASK_NEW, e->status.message, CAUSE_OTHER, err.msg);
		return false;
	}
	member_follow(orch, e);
	e->status.state = MD_TASK_PENDING;
	e->status.timestamp = orch->now;
	str_set(&e->status.message, "pending task scheduling");
	str_set(&e->status.err, NULL);
	e->status.cause = CAUSE_NONE;
	return true;
}

static void explain_node(struct orch *orch, struct md_task *t)
{
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	enum cause cause = sched_explain(orch->sched, t, text, detail);
	CLEAN_FREE char *message = xasprintf("pending task scheduling%s%s", detail[0] ? ": " : "", detail);
	place_wait(orch, t, MD_TASK_PENDING, message, cause, text);

	struct wait_parts parts = { .fact_len = (uint32_t)strlen(text) };
	if (detail[0])
		parts.detail_at = (uint32_t)(strlen(message) - strlen(detail));
	place_note_parts(t, parts);
}

static void confirm(struct orch *orch, const struct md_task *t)
{
	struct md_task *e = orch_edit_task(orch, t->meta.id);
	if (sched_confirm(orch->sched, e) == SCHED_OK)
		place_assigned(orch, e, "scheduler confirmed task can run on preassigned node");
	else
		explain_node(orch, e);
}

static bool placed_by_feature(struct orch *orch, const struct md_task *t)
{
	CONTEXT_EACH(orch, c, place)
		if (c->feature->place(c, t))
			return true;
	return false;
}

/* The task gets no node meanwhile, so that it can go to the absent one when that is back. No advice about its volumes would start it. */
static bool waits_for_member(struct orch *orch, const struct md_task *t)
{
	CLEAN_FREE char *why = member_wait_reason(orch, t);
	if (!why)
		return false;

	place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling", CAUSE_AWAITS_MEMBER, why);
	return true;
}

static bool waits_in_drill(struct orch *orch, const struct md_task *t)
{
	CLEAN_FREE char *way = drill_way_out(orch->s, t);
	if (!way)
		return false;

	CLEAN_FREE char *why = xasprintf("a drill starts no task that could reach outside: %s", way);
	place_wait(orch, t, MD_TASK_PENDING, "pending task scheduling", CAUSE_OTHER, why);
	return true;
}

static void wait_for_namesake(struct orch *orch, const struct md_service *svc, const struct md_task *t,
                              const struct md_task *old)
{
	const struct md_node *n = store_get(orch->s, STORE_NODE, old->node.s);
	CLEAN_FREE char *why = NULL;
	if (n && md_node_answers(n))
		why = md_replace_why(svc, old, n, store_node_ref(orch->s, n->meta.id, NULL));
	place_wait(orch, t, MD_TASK_PENDING, "waiting for the task of the removed service to end",
	           CAUSE_AWAITS_NAMESAKE, why);
}

/* Places v[0..n), tasks of one spec. Returns how many of them the budget has let it try. */
static size_t place_group(struct orch *orch, const struct pick *v, size_t n)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, v[0].t->service.s);
	const struct md_task *namesake = is_global(v[0].t) ? NULL : lost_namesake(orch, svc);
	struct sched_batch *batch = NULL;
	bool full = false;
	enum cause cause = CAUSE_OTHER;
	char text[SCHED_TEXT_MAX] = "", detail[SCHED_TEXT_MAX] = "";
	CLEAN_FREE char *message = NULL;
	size_t i = 0;
	for (; i < n && budget_covers(orch, v[i].t); i++) {
		const char *id = v[i].t->meta.id;
		if (!allocate(orch, store_tx_get(orch->tx, STORE_TASK, id)))
			continue;
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, id);
		if (waits_in_drill(orch, t))
			continue;
		if (namesake) {
			wait_for_namesake(orch, svc, t, namesake);
			continue;
		}
		if (ID_EMPTY(t->node) && waits_for_member(orch, t))
			continue;
		if (placed_by_feature(orch, t) || (ID_EMPTY(t->node) && home_place(orch, t))) {
			sched_batch_free(TAKE(batch)); /* its counts of tasks are out of date */
			continue;
		}
		t = store_tx_get(orch->tx, STORE_TASK, id);
		if (!ID_EMPTY(t->node)) {
			confirm(orch, t);
			continue;
		}
		if (md_pod_name(&t->service_labels)) {
			struct md_task *e = orch_edit_task(orch, id);
			if (pod_place(orch, e, text))
				place_assigned(orch, e, "scheduler assigned task to the node of its pod");
			else
				place_wait(orch, e, MD_TASK_PENDING,
				           "pending task scheduling: all tasks of a pod need one node", CAUSE_OTHER,
				           text);
			continue;
		}
		if (!full) {
			struct md_task *e = orch_edit_task(orch, id);
			if (!batch)
				batch = apart_batch_new(orch, v[0].t);
			if (sched_place(batch, e)) {
				place_assigned(orch, e, "scheduler assigned task to node");
				continue;
			}
			full = true;
			cause = sched_explain(orch->sched, e, text, detail);
			message = xasprintf("pending task scheduling%s%s", detail[0] ? ": " : "", detail);
		}
		place_wait(orch, store_tx_get(orch->tx, STORE_TASK, id), MD_TASK_PENDING, message, cause, text);
	}
	sched_batch_free(batch);
	return i;
}

/* ---- successors of tasks that still run ---- */

/* Notes the slot of a task that waits to run. */
static void note_waiting(struct map *slots, const struct md_task *t)
{
	char key[SLOT_KEY_MAX];
	if (t && t->desired_state < MD_TASK_RUNNING && !md_task_ended(t))
		ids_add(slots, slot_key(t->slot, t->node.s, key));
}

/* The outdated or restarted tasks of v's service that stop before their successors start, by slot. They are borrowed. */
static void find_predecessors(struct orch *orch, const struct pick *v, size_t n, struct map *out)
{
	struct map waiting = { 0 };
	char key[SLOT_KEY_MAX];
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, v[0].t->service.s);
	if (!svc || update_starts_first(svc))
		return;
	for (size_t i = 0; i < n; i++)
		note_waiting(&waiting, v[i].t);
	struct store_list all =
		waiting.count ? store_tasks_of_service(orch->s, svc->meta.id) : (struct store_list){ 0 };
	for (size_t i = 0; i < all.n; i++)
		note_waiting(&waiting, all.v[i]);
	for (size_t i = 0; i < all.n; i++) {
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, ((const struct md_meta *)all.v[i])->id);
		if (t && task_started(t) && map_has(&waiting, slot_key(t->slot, t->node.s, key)) &&
		    (t->replacement == MD_REPLACEMENT_RESTART || !orch_task_current(orch, svc, t)))
			map_put(out, key, (void *)t);
	}
	map_fini(&waiting);
}

static bool limited_per_node(const struct md_task *t)
{
	return t->spec.placement && t->spec.placement->max_replicas;
}

/* Records old as if it were stopping, so that like is spread as after the update. A limit for each node still counts it. */
static void put_leaving(struct orch *orch, const struct md_task *old, const struct md_task *like)
{
	struct md_task leaving = *old;
	if (!limited_per_node(like))
		leaving.desired_state = MD_TASK_SHUTDOWN;
	sched_task_put(orch->sched, &leaving);
}

/* As place_group. A successor may take the room of its own predecessor, since the two never run together. */
static size_t place_spec(struct orch *orch, const struct pick *v, size_t n)
{
	CLEAN_MAP struct map olds = { 0 };
	char key[SLOT_KEY_MAX];
	const struct md_task *like = v[0].t;
	find_predecessors(orch, v, n, &olds);
	MAP_FOREACH(&olds, e)
		put_leaving(orch, e->value, like);
	size_t tried = 0;
	if (!olds.count || !task_needs_room(like))
		tried = place_group(orch, v, n);
	else
		for (size_t i = 0; i < n && tried == i; i++) {
			const struct md_task *old = map_get(&olds, slot_key(v[i].t->slot, v[i].t->node.s, key));
			if (old)
				sched_task_del(orch->sched, old->meta.id);
			tried += place_group(orch, v + i, 1);
			if (old)
				put_leaving(orch, old, like);
		}
	MAP_FOREACH(&olds, e)
		sched_task_put(orch->sched, e->value);
	return tried;
}

/* Tries tasks of one spec that have found no node again, with the nodes that are a last resort. */
static void place_last_resort(struct orch *orch, const struct pick *v, size_t n)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, v[0].t->service.s);
	if (!svc || !sched_has_last_resort(orch->sched) || orch->pods_move)
		return;
	CLEAN_FREE struct pick *left = xcalloc(n, sizeof(*left));
	struct map slots = { 0 };
	size_t count = 0;
	last_resort_slots(orch->s, v[0].t->service.s, &slots);
	for (size_t i = 0; i < n; i++) {
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, v[i].t->meta.id);
		if (t && t->status.state == MD_TASK_PENDING &&
		    (last_resort_follows(svc, t, &slots) || task_is(orch, svc, t, TASK_BOUND)))
			left[count++] = v[i];
	}
	map_fini(&slots);
	sched_last_resort(orch->sched, true);
	if (count)
		place_spec(orch, left, count);
	sched_last_resort(orch->sched, false);
}

/* Makes the task a successor as with stop-first, if it has room without old. Otherwise it goes on waiting. */
static bool take_room(struct orch *orch, const char *id, const struct md_task *old)
{
	struct md_task *t = orch_edit_task(orch, id);
	const struct pick one = { .t = t };
	CLEAN_FREE char *why = xstrdup(t->status.err ? t->status.err : "no suitable node");
	int desired = t->desired_state;
	t->desired_state = MD_TASK_READY;
	if (!overlap_lacks_address(orch, t, old)) {
		sched_task_del(orch->sched, old->meta.id);
		place_group(orch, &one, 1);
		place_last_resort(orch, &one, 1);
		sched_task_put(orch->sched, old);
		if (t->status.state < MD_TASK_ASSIGNED) {
			t->desired_state = desired;
			return false;
		}
	}
	str_set(&t->no_room, why);
	return true;
}

/* With start-first: lets one of the tasks of one spec that have found no room take that of its predecessor. */
static void place_stop_first(struct orch *orch, const struct pick *v, size_t n)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, v[0].t->service.s);
	if (!svc || !update_starts_first(svc))
		return;
	struct overlap o = { 0 };
	bool surveyed = false;
	for (size_t i = 0; i < n && budget_covers(orch, v[i].t); i++) {
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, v[i].t->meta.id);
		if (t->status.state >= MD_TASK_ASSIGNED)
			continue;
		if (!surveyed)
			overlap_init(&o, orch, svc);
		surveyed = true;
		const struct md_task *old = overlap_predecessor(&o, t);
		if (old && take_room(orch, t->meta.id, old))
			break;
	}
	overlap_fini(&o);
}

/* ---- a step ---- */

/* Adds the first tasks of the set to v, at most max. */
static void collect(struct orch *orch, struct map *from, size_t max, struct pick *v, size_t *n)
{
	size_t end = *n + max;
	MAP_FOREACH(from, e) {
		if (*n == end)
			return;
		const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, e->key);
		if (!t || t->desired_state > MD_TASK_RUNNING || t->status.state >= MD_TASK_ASSIGNED) {
			map_del(from, e->key);
			continue;
		}
		v[*n] = (struct pick){ t, *n, md_pod_name(&t->service_labels) != NULL };
		(*n)++;
	}
}

/* Gives tasks of one spec their share of the step. Returns how many of them it has tried. */
static size_t place_share(struct orch *orch, const struct pick *v, size_t n)
{
	if (!budget_covers(orch, v[0].t))
		return 0;

	const struct share share = share_begin(orch);
	size_t tried = place_spec(orch, v, n);
	place_last_resort(orch, v, tried);
	place_stop_first(orch, v, tried);
	share_end(orch, &share);
	return tried;
}

void orch_place(struct orch *orch)
{
	bool asked = orch->retry_waiting;
	orch->retry_waiting = false;
	if (asked)
		orch->retries = orch->waiting.count;
	size_t fresh = MIN(orch->fresh.count, TRIES), again = MIN(orch->retries, TRIES - fresh), n = 0;
	bool all = asked && again == orch->waiting.count;
	orch->retries -= again;
	if (!fresh && !again)
		return;
	CLEAN_FREE struct pick *v = xcalloc(fresh + again, sizeof(*v));
	orch->budget = STEP_BUDGET; /* a new budget, so that tasks created in this step are placed in it */
	collect(orch, &orch->fresh, fresh, v, &n);
	size_t first_waiting = n;
	collect(orch, &orch->waiting, again, v, &n);
	qsort_r(v, n, sizeof(*v), by_spec, orch);

	size_t unplaced = orch->fresh.count + orch->waiting.count;
	bool cut_short = false;
	for (size_t i = 0, j; i < n; i = j) {
		for (j = i + 1; j < n && same_group(orch, v[i].t, v[j].t); j++)
			;
		size_t end = i + place_share(orch, v + i, j - i);
		cut_short |= end < j;
		for (size_t k = end; k < j; k++)
			if (v[k].order >= first_waiting)
				orch->retries++; /* It is still among the first that wait. */
	}
	bool placed_some = orch->fresh.count + orch->waiting.count < unplaced;

	bool pods = orch->pods.count > 0;
	map_fini(&orch->pods);
	/* All are tried again while the budget holds placements up, and if a pod's first task has left others behind. */
	orch->retry_waiting =
		(again && placed_some && (cut_short || orch->budget <= 0)) || (pods && !all) || orch->pods_move;
	orch->pods_move = false;
}
