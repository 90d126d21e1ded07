/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/busy.h"
#include "control/manager/orchestrator/services/slots.h"
#include "control/manager/orchestrator/step/agenda.h"

#define ANSWERS_NS (2 * NS_PER_SEC) /* tasks of nodes that answer later count as idle */

struct busy_question {
	int64_t at;
	bool sent, answered;
	struct map busy; /* task id -> enum md_busy, as a pointer */
};

void orch_may_ask(struct orch *orch)
{
	orch->may_ask = true;
}

void busy_forget(struct orch *orch, const char *service)
{
	struct busy_question *q = map_del(&orch->questions, service);
	if (q)
		map_fini(&q->busy);
	free(q);
}

bool busy_known(struct reconcile *rec)
{
	struct orch *orch = rec->orch;
	if (!orch->may_ask)
		return true;
	struct busy_question *q = map_get(&orch->questions, rec->m->id);
	if (!q) {
		q = XNEW(struct busy_question);
		q->at = orch->now;
		map_put(&orch->questions, rec->m->id, q);
	}
	if (q->answered || orch->now < q->at || orch->now >= q->at + ANSWERS_NS)
		return true;
	wake_at(rec, q->at + ANSWERS_NS);
	return false;
}

enum md_busy busy_of(const struct reconcile *rec, const struct md_task *t)
{
	const struct busy_question *q = map_get(&rec->orch->questions, rec->m->id);
	return q ? (enum md_busy)(uintptr_t)map_get(&q->busy, t->meta.id) : MD_BUSY_IDLE;
}

bool orch_next_question(struct orch *orch, service_id *service)
{
	MAP_FOREACH(&orch->questions, e) {
		struct busy_question *q = e->value;
		if (q->sent)
			continue;
		q->sent = true;
		mesh_id_set(service->s, e->key);
		return true;
	}
	return false;
}

void orch_busy(struct orch *orch, const char *service, const char *node, const struct wire_busy *answer)
{
	struct busy_question *q = map_get(&orch->questions, service);
	for (size_t i = 0; q && i < answer->tasks.n; i++) {
		const struct wire_busy_task *x = &answer->tasks.v[i];
		const struct md_task *t = store_get(orch->s, STORE_TASK, x->task.s);
		/* A node speaks for its own tasks only. */
		if (t && streq(t->node.s, node) && x->busy && x->busy <= MD_BUSY_WORKS)
			map_put(&q->busy, t->meta.id, (void *)(uintptr_t)x->busy);
	}
}

void orch_answered(struct orch *orch, const char *service)
{
	struct busy_question *q = map_get(&orch->questions, service);
	if (!q)
		return;
	q->answered = true;
	orch_dirty(orch, service);
}
