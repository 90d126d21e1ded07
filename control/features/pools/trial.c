/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/trial.h"

#include <stdio.h>

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/pod.h"

static struct md_task *take(struct trial *tr, struct md_task *t)
{
	snprintf(t->meta.id, sizeof(t->meta.id), "trial%llu", (unsigned long long)++tr->last);
	t->node = (node_id){ 0 };
	sch_list_clear(&md_generic_schema, &t->generic);
	vec_push(&tr->tasks, t);
	return t;
}

struct md_task *trial_add_again(struct trial *tr, const struct md_task *t)
{
	return take(tr, sch_dup(&md_task_schema, t));
}

struct md_task *trial_add(struct trial *tr, const struct md_task *t)
{
	if (!md_pod_name(&t->service_labels))
		return trial_add_again(tr, t);
	CLEAN_FREE char *key = pod_key(t);
	if (map_has(&tr->pods, key))
		return NULL;
	ids_add(&tr->pods, key);
	return take(tr, pod_whole(tr->orch, t));
}

struct md_task *trial_add_new(struct trial *tr, const struct md_service *svc)
{
	const struct md_task like = task_like(svc);
	return trial_add_again(tr, &like);
}

bool trial_place(struct trial *tr, struct md_task *t)
{
	struct sched_batch *batch = sched_batch_new(tr->sched, t, tr->orch->now);
	bool placed = sched_place(batch, t);
	sched_batch_free(batch);
	return placed;
}

void trial_undo(struct trial *tr, size_t n)
{
	while (tr->tasks.len > n) {
		struct md_task *t = tr->tasks.data[--tr->tasks.len];
		sched_task_del(tr->sched, t->meta.id);
		sch_free(&md_task_schema, t);
	}
}

void trial_fini(struct trial *tr)
{
	trial_undo(tr, 0);
	vec_fini(&tr->tasks);
	map_fini(&tr->pods);
}
