/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A cluster in virtual time: the queue of events, and invariants that are checked after every change of the store. All
 * functions are static; the test includes cmocka.
 */
#pragma once

#include "control/manager/scheduler/scheduler.h"
#include "tests/sim/holdings.h"
#include "tests/sim/queue.h"
#include "tests/support/orch_world.h"
#include "tests/support/test.h"

#define MS NS_PER_MS
#define SEC NS_PER_SEC

enum kind { EV_APPLY, EV_TASK, EV_CRASH, EV_NODE_DOWN, EV_NODE_HEAL, EV_CHAOS, EV_KIND_MAX };

/* What must hold for a service while an update is the only change. */
struct promise {
	char id[MESH_ID_LEN + 1];
	bool on, stop_first;
	size_t serving_min, busy_max, wanted_max;
};

struct sim {
	struct world w;
	uint64_t seed;
	bool faults, trace, quiet; /* quiet: no more faults */
	struct queue queue;
	struct map cut; /* ids of nodes that cannot be reached */
	struct holdings holdings;
	struct promise promises[8];
	size_t n_promises;
	struct buf proposal;
	uint64_t decided; /* the store's index when the proposal was made */
	struct map moved; /* node id -> index of its last change */
	bool in_flight;
	size_t refused, steps;
};

static struct sim *watched; /* for failures in the watch callback */

#define check(sm, cond, ...)                                                                                           \
	do {                                                                                                           \
		if (!(cond)) {                                                                                         \
			fprintf(stderr, "seed %llu at %.3f s: ", (unsigned long long)(sm)->seed,                       \
			        (double)(sm)->w.now / 1e9);                                                            \
			fprintf(stderr, __VA_ARGS__);                                                                  \
			fprintf(stderr, "\n");                                                                         \
			world_dump(&(sm)->w, stderr);                                                                  \
			fail_msg("seed %llu: " #cond, (unsigned long long)(sm)->seed);                                 \
		}                                                                                                      \
	} while (0)

static uint64_t rnd(struct sim *s, uint64_t n)
{
	return mesh_rng_below(&s->w.rng, n);
}

/* ---- the queue ---- */

static void at(struct sim *s, int64_t when, enum kind kind, const char *id)
{
	struct event e = { .at = when, .kind = kind };
	mesh_id_set(e.id, id);
	queue_put(&s->queue, e);
}

/* ---- invariants for a single change ---- */

static bool is_cut(const struct sim *s, const char *node)
{
	return map_has(&s->cut, node);
}

/*
 * A task is assigned to an existing, ready and active node that satisfies its service's constraints; except when the
 * node changed after the decision, which the next step corrects.
 */
static void check_placed(struct sim *s, const struct md_task *old, const struct md_task *t)
{
	if (!t || t->status.state < MD_TASK_ASSIGNED || (old && old->status.state >= MD_TASK_ASSIGNED))
		return;
	const struct md_node *n = store_get(s->w.s, STORE_NODE, t->node.s);
	check(s, !ID_EMPTY(t->node), "task %s assigned to no node", t->meta.id);
	if (!n || (uintptr_t)map_get(&s->moved, t->node.s) > s->decided)
		return;
	check(s, n->status.state == MD_NODE_READY && n->spec.availability == MD_AVAIL_ACTIVE,
	      "task %s assigned to %s, which is %s, %s", t->meta.id, n->description.hostname,
	      md_node_state_names.names[n->status.state], md_availability_names.names[n->spec.availability]);
	check(s, sched_node_matches(&t->spec, n), "task %s assigned to %s against its constraints", t->meta.id,
	      n->description.hostname);
}

static const char *wanted_image(const struct sim *s, const struct md_task *t)
{
	const struct md_service *v = store_get(s->w.s, STORE_SERVICE, t->service.s);
	return v ? v->spec.task.container->image : NULL;
}

static bool rolls_back(const struct sim *s, const struct md_task *t)
{
	const struct md_service *v = store_get(s->w.s, STORE_SERVICE, t->service.s);
	return v && v->update_status && v->update_status->state == MD_UPDATE_ROLLBACK_STARTED;
}

/* When an update becomes completed, every slot that the service wants runs the new spec. */
static void check_completed(struct sim *s, const struct md_service *old, const struct md_service *v)
{
	if (!old || !v || !v->update_status || v->update_status->state != MD_UPDATE_COMPLETED ||
	    (old->update_status && old->update_status->state == MD_UPDATE_COMPLETED) || s->faults)
		return;
	struct store_list l = store_tasks_of_service(s->w.s, v->meta.id);
	size_t run = 0;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		run += t->known && streq(t->spec.container->image, v->spec.task.container->image);
	}
	check(s, run >= md_service_replicas(&v->spec), "%s is completed, and %zu tasks have run its spec", v->spec.name,
	      run);
}

/* While an update is the only change, a slot's only serving task is stopped only for a prepared successor. */
static void check_stopped(struct sim *s, const struct md_task *t)
{
	struct store_list l = store_tasks_of_service(s->w.s, t->service.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = l.v[i];
		bool prepared = o->status.state >= MD_TASK_READY && o->status.state != MD_TASK_REJECTED;
		bool follows = o->meta.created_at >= t->meta.created_at && prepared;
		if (o != t && o->slot == t->slot && (follows || (o->known && md_task_wanted(o))))
			return;
	}
	for (size_t i = 0; i < s->n_promises; i++)
		check(s, !s->promises[i].on || !streq(s->promises[i].id, t->service.s) || !t->known,
		      "task %s is stopped before its successor is prepared", t->meta.id);
}

static int64_t delay(struct sim *s)
{
	return (int64_t)(1 + rnd(s, rnd(s, 10) ? 200 : 3000)) * MS;
}

static void on_change(void *arg, const struct store_event *ev)
{
	struct sim *s = arg;
	const char *wrong = holdings_follow(&s->holdings, ev);
	check(s, !wrong, "%s", wrong);
	if (ev->object == STORE_TASK) {
		const struct md_task *t = ev->new;
		struct mesh_err err = { 0 };
		if (t)
			check(s, task_check(ev->old, t, &err) == 0, "%s", err.msg);
		check_placed(s, ev->old, t);
		const struct md_task *old = ev->old;
		if (old && t && md_task_wanted(old) && t->desired_state > MD_TASK_RUNNING && !md_task_ended(t) &&
		    !streq(t->spec.container->image, wanted_image(s, t)) && !rolls_back(s, t))
			check_stopped(s, t);
		if (t && t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t) && !is_cut(s, t->node.s))
			at(s, s->w.now + delay(s), EV_TASK, t->meta.id);
	} else if (ev->object == STORE_SERVICE) {
		check_completed(s, ev->old, ev->new);
	} else if (ev->object == STORE_NODE) {
		map_put(&s->moved, ((const struct md_meta *)(ev->new ? ev->new : ev->old))->id,
		        (void *)(uintptr_t)s->w.index);
	}
}

/* ---- invariants for the whole state ---- */

static bool has_successor(const struct store_list *tasks, size_t i)
{
	const struct md_task *t = tasks->v[i];
	while (++i < tasks->n)
		if (((const struct md_task *)tasks->v[i])->slot == t->slot && md_task_wanted(tasks->v[i]))
			return true;
	return false;
}

static void check_promises(struct sim *s)
{
	for (size_t i = 0; i < s->n_promises; i++) {
		struct promise *p = &s->promises[i];
		const struct md_service *svc = store_get(s->w.s, STORE_SERVICE, p->id);
		if (!p->on || !svc)
			continue;
		struct store_list l = store_tasks_of_service(s->w.s, p->id);
		size_t serving = 0, busy = 0, wanted = 0;
		for (size_t j = 0; j < l.n; j++) {
			const struct md_task *t = l.v[j];
			if (!md_task_wanted(t))
				continue;
			bool up = t->status.state == MD_TASK_RUNNING && t->status.traffic >= MD_TRAFFIC_SERVING;
			wanted++;
			serving += up;
			busy += !up && !has_successor(&l, j);
		}
		/* Stop-first: a task starts only after its predecessor has ended. */
		for (size_t j = 0; j < l.n && p->stop_first; j++)
			for (size_t k = 0; k < j; k++) {
				const struct md_task *x = l.v[j], *y = l.v[k];
				check(s,
				      x->slot != y->slot || x->status.state != MD_TASK_RUNNING ||
				              y->status.state != MD_TASK_RUNNING,
				      "%s.%llu runs twice", svc->spec.name, (unsigned long long)x->slot);
			}
		check(s, serving >= p->serving_min, "%s: %zu serving, %zu promised", svc->spec.name, serving,
		      p->serving_min);
		check(s, busy <= p->busy_max, "%s: %zu being replaced, %zu allowed", svc->spec.name, busy, p->busy_max);
		check(s, wanted <= p->wanted_max, "%s: %zu wanted, %zu allowed", svc->spec.name, wanted, p->wanted_max);
		if (svc->update_status && svc->update_status->state == MD_UPDATE_COMPLETED)
			p->on = false;
	}
}

static void check_nodes(struct sim *s)
{
	STORE_EACH(s->w.s, STORE_NODE, struct md_node, n) {
		struct store_list l = store_tasks_of_node(s->w.s, n->meta.id);
		int64_t memory = 0;
		size_t host_port = 0;
		for (size_t i = 0; i < l.n; i++) {
			const struct md_task *t = l.v[i];
			/* A task that only waits may have the room of its predecessor. */
			bool starts = t->desired_state == MD_TASK_RUNNING || t->status.state > MD_TASK_READY;
			if (md_task_ended(t) || t->status.state < MD_TASK_ASSIGNED || !starts)
				continue;
			const struct md_resources *r = t->spec.resources ? t->spec.resources->reservations : NULL;
			memory += r ? r->memory_bytes : 0;
			for (size_t j = 0; j < t->endpoint.ports.n; j++)
				host_port += t->endpoint.ports.v[j].mode == MD_PUBLISH_HOST;
		}
		check(s, memory <= n->description.resources.memory_bytes, "node %s: over its memory",
		      n->description.hostname);
		check(s, host_port <= 1, "node %s: host port given %zu times", n->description.hostname, host_port);
	}
}

static void check_services(struct sim *s)
{
	STORE_EACH(s->w.s, STORE_SERVICE, struct md_service, v) {
		if (md_service_mode_of(&v->spec) != MD_MODE_REPLICATED)
			continue;
		struct store_list l = store_tasks_of_service(s->w.s, v->meta.id);
		for (size_t i = 0; i < l.n; i++) {
			const struct md_task *a = l.v[i];
			size_t wanted = 0, history = 0;
			for (size_t j = 0; j < l.n; j++) {
				const struct md_task *t = l.v[j];
				if (t->slot != a->slot)
					continue;
				wanted += md_task_wanted(t);
				history += md_task_ended(t) && t->desired_state < MD_TASK_REMOVE;
			}
			check(s, wanted <= 2, "%s.%llu: %zu tasks wanted", v->spec.name, (unsigned long long)a->slot,
			      wanted);
			check(s, history <= 7, "%s.%llu: %zu ended tasks kept", v->spec.name,
			      (unsigned long long)a->slot, history);
		}
	}
}

static void check_all(struct sim *s)
{
	check_promises(s);
	if (s->steps % 8 == 0) {
		check_nodes(s);
		check_services(s);
	}
}
