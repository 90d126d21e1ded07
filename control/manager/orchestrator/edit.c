/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Changes of a step: into the transaction, and into what scheduler and allocator record. */
#include "control/manager/orchestrator/brain_impl.h"

static bool unplaced(const struct md_task *t)
{
	return t->desired_state <= MD_TASK_RUNNING && t->status.state < MD_TASK_ASSIGNED;
}

void brain_put_task(struct brain *b, const struct md_task *t)
{
	sched_task_put(b->sched, t);
	alloc_task_put(b->alloc, t);
	if (unplaced(t)) {
		if (!map_has(&b->waiting, t->meta.id))
			ids_add(&b->fresh, t->meta.id);
	} else {
		map_del(&b->fresh, t->meta.id);
		map_del(&b->waiting, t->meta.id);
	}
}

void brain_drop_task(struct brain *b, const char *id)
{
	sched_task_del(b->sched, id);
	alloc_task_del(b->alloc, id);
	map_del(&b->fresh, id);
	map_del(&b->waiting, id);
}

void brain_touch(struct brain *b, enum store_kind kind, const char *id, const char *service)
{
	struct btouch t = { .kind = kind };
	mesh_id_set(t.id, id);
	mesh_id_set(t.service, service);
	vec_push(&b->touched, t);
	map_put(&b->touched_ids, id, b);
	b->budget--;
}

struct md_task *brain_edit_task(struct brain *b, const char *id)
{
	bool again = map_has(&b->touched_ids, id);
	struct md_task *t = store_tx_edit(b->tx, STORE_TASK, id);
	if (!again)
		brain_touch(b, STORE_TASK, id, t->service.s);
	return t;
}

void brain_delete_task(struct brain *b, const char *which)
{
	char id[MESH_ID_LEN + 1]; /* a copy: the argument may point into the task */
	mesh_id_set(id, which);
	const struct md_task *t = store_tx_get(b->tx, STORE_TASK, id);
	if (!map_has(&b->touched_ids, id))
		brain_touch(b, STORE_TASK, id, t->service.s);
	store_tx_delete(b->tx, STORE_TASK, id);
	brain_drop_task(b, id);
}

struct md_service *brain_edit_service(struct brain *b, const char *id)
{
	if (!map_has(&b->touched_ids, id))
		brain_touch(b, STORE_SERVICE, id, "");
	return store_tx_edit(b->tx, STORE_SERVICE, id);
}

void brain_stop_task(struct brain *b, const char *id, int desired)
{
	struct md_task *t = brain_edit_task(b, id);
	t->desired_state = desired;
	t->meta.updated_at = b->now;
	brain_put_task(b, t);
}
