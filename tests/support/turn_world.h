/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of mesh.stateful and mesh.ready in the orchestrator: nodes whose programs take time to start and to be ready. */
#pragma once

#include <sys/param.h>

#include "control/manager/orchestrator/step/serving.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "tests/support/orch_services.h"

#define EDIT_NODE(w, name, change) WORLD_EDIT(w, STORE_NODE, world_node(w, name)->meta.id, struct md_node, n, change)
#define START_S 3
#define WARM_S 12

static struct program {
	bool elects;        /* Only its primary is ready; otherwise each task is, after WARM_S. */
	bool needs_quorum;  /* A task is healthy only when two of its image have started. */
	uint64_t sick_slot; /* Tasks of this slot do not become healthy. */
	int stop_s;         /* A task that runs takes this long to stop. */
	task_id primary;
	size_t elections, least_up, least_ready;
} program;

static inline size_t count_tasks(const struct world *w, bool (*is)(const struct md_task *))
{
	size_t n = 0;
	STORE_EACH(w->s, STORE_TASK, struct md_task, t)
		n += is(t);
	return n;
}

static inline bool becomes_healthy(const struct world *w, const struct md_task *t)
{
	const char *image = t->spec.container->image;
	size_t started = 0;
	STORE_EACH(w->s, STORE_TASK, struct md_task, o)
		started += task_started(o) && streq(o->spec.container->image, image);

	if (streq(image, "bb:sick") || (t->slot && t->slot == program.sick_slot) ||
	    (program.needs_quorum && started < 2))
		return false;
	return w->now - t->status.timestamp >= START_S * NS_PER_SEC;
}

static inline void run_check(struct world *w, const struct md_task *t)
{
	const struct md_task *primary = store_get(w->s, STORE_TASK, program.primary.s);
	if (program.elects && (!primary || md_task_ended(primary))) {
		mesh_id_set(program.primary.s, t->meta.id);
		program.elections++;
	}

	bool ready = w->now - t->status.timestamp >= WARM_S * NS_PER_SEC && !streq(t->spec.container->image, "bb:cold");
	if (program.elects)
		ready = streq(program.primary.s, t->meta.id);
	if (!md_ready_command(&t->service_labels) || (t->status.readiness && t->status.readiness->ready == ready))
		return;

	WORLD_EDIT(w, STORE_TASK, t->meta.id, struct md_task, e, {
		e->status.readiness = e->status.readiness ?: XNEW(struct md_readiness);
		e->status.readiness->ready = ready;
		e->status.readiness->since = w->now;
	});
}

static inline void advance_task(struct world *w, const char *id)
{
	const struct md_task *t = store_get(w->s, STORE_TASK, id);
	if (t->desired_state > MD_TASK_RUNNING && w->now - t->meta.updated_at < program.stop_s * NS_PER_SEC)
		return;

	if (t->desired_state > MD_TASK_RUNNING)
		world_status(w, id, MD_TASK_SHUTDOWN, MD_TRAFFIC_NONE);
	else if (t->desired_state < MD_TASK_RUNNING)
		world_status(w, id, MD_TASK_READY, MD_TRAFFIC_NONE);
	else if (t->status.state < MD_TASK_STARTING)
		world_status(w, id, MD_TASK_STARTING, MD_TRAFFIC_NONE);
	else if (t->status.state == MD_TASK_RUNNING)
		run_check(w, t);
	else if (becomes_healthy(w, t))
		world_status(w, id, MD_TASK_RUNNING, MD_TRAFFIC_SERVING);
}

static inline void run_s(struct world *w, int seconds)
{
	for (int i = 0; i < seconds; i++) {
		w->now += NS_PER_SEC;
		world_settle(w);
		program.least_up = MIN(program.least_up, count_tasks(w, task_up));
		program.least_ready = MIN(program.least_ready, count_tasks(w, task_ready));

		CLEAN_STRS struct str_list ids = { 0 };
		STORE_EACH(w->s, STORE_TASK, struct md_task, t)
			if (t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t))
				strs_add(&ids, t->meta.id);
		for (size_t k = 0; k < ids.n; k++)
			advance_task(w, ids.v[k]);
	}
}

/* Lets the services come up, and begins to count. */
static inline void warm_up(struct world *w)
{
	run_s(w, 30);
	program.elections = 0;
	program.least_up = program.least_ready = SIZE_MAX;
}

static inline void open_cluster(struct world *w, uint64_t seed, int nodes)
{
	program = (struct program){ 0 };
	world_open(w, seed);

	for (int i = 1; i < nodes; i++) {
		CLEAN_FREE char *name = xasprintf("n%d", i);
		world_add_node(w, name);
	}
}

static inline void checked(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_READY, "check");
}

static inline void stateful(struct md_service_spec *s)
{
	smap_set(&s->labels, MD_LABEL_STATEFUL, "true");
	md_service_spec_defaults(s);
	s->update->parallelism = 0;
}

static inline void database(struct md_service_spec *s)
{
	stateful(s);
	checked(s);
	smap_set(&s->labels, MD_LABEL_STACK, "app");
}

static inline void assert_update(const struct world *w, const char *name, int state, const char *part)
{
	const struct md_update_status *u = world_service(w, name)->update_status;
	if (u && u->state == state && strstr(u->message, part))
		return;

	world_dump(w, stderr);
	fail_msg("%s is not %s with '%s'", name, md_update_state_names.names[state], part);
}
