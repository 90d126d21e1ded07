/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/store/kept_tasks.h"
#include "control/manager/store/size.h"

static bool unplaced(const struct md_task *t)
{
	return t->desired_state <= MD_TASK_RUNNING && t->status.state < MD_TASK_ASSIGNED;
}

void orch_put_task(struct orch *orch, const struct md_task *t)
{
	sched_task_put(orch->sched, t);
	alloc_task_put(orch->alloc, t);
	if (unplaced(t)) {
		if (!map_has(&orch->waiting, t->meta.id))
			ids_add(&orch->fresh, t->meta.id);
	} else {
		map_del(&orch->fresh, t->meta.id);
		map_del(&orch->waiting, t->meta.id);
	}
}

void orch_drop_task(struct orch *orch, const char *id)
{
	sched_task_del(orch->sched, id);
	alloc_task_del(orch->alloc, id);
	map_del(&orch->fresh, id);
	map_del(&orch->waiting, id);
}

void orch_touch(struct orch *orch, enum store_kind kind, const char *id, const char *service)
{
	struct touched t = { .kind = kind };
	mesh_id_set(t.id, id);
	mesh_id_set(t.service, service);
	vec_push(&orch->touched, t);
	map_put(&orch->touched_ids, id, orch);
	orch->budget--;
}

struct md_task *orch_edit_task(struct orch *orch, const char *id)
{
	bool again = map_has(&orch->touched_ids, id);
	struct md_task *t = store_tx_edit(orch->tx, STORE_TASK, id);
	if (again)
		return t;

	orch_touch(orch, STORE_TASK, id, t->service.s);
	budget_charge(orch, store_object_bytes(orch->s, STORE_TASK, id));
	return t;
}

void orch_delete_task(struct orch *orch, const char *which)
{
	char id[MESH_ID_LEN + 1]; /* a copy: the argument may point into the task */
	mesh_id_set(id, which);
	const struct md_task *t = store_tx_get(orch->tx, STORE_TASK, id);
	const struct md_release *keeper = task_keeper(orch->tx, t);
	if (keeper && task_is_kept(orch->s, t))
		return;

	if (!map_has(&orch->touched_ids, id))
		orch_touch(orch, STORE_TASK, id, t->service.s);
	if (keeper) {
		budget_charge(orch, store_object_bytes(orch->s, STORE_TASK, id));
		task_keep(store_tx_edit(orch->tx, STORE_TASK, id), keeper);
	} else {
		store_tx_delete(orch->tx, STORE_TASK, id);
	}
	orch_drop_task(orch, id);
}

struct md_service *orch_edit_service(struct orch *orch, const char *id)
{
	if (!map_has(&orch->touched_ids, id))
		orch_touch(orch, STORE_SERVICE, id, "");
	return store_tx_edit(orch->tx, STORE_SERVICE, id);
}
