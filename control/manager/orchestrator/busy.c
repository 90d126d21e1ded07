/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Before a service loses some of its running tasks, the nodes are asked which of them are at work. */
#include "control/manager/orchestrator/slots.h"

#define ANSWERS_NS (2 * NS_PER_SEC) /* tasks of nodes that answer later count as idle */

struct bquestion {
	int64_t at;
	bool sent, answered;
	struct map busy; /* task id -> enum md_busy, as a pointer */
};

void brain_may_ask(struct brain *b)
{
	b->may_ask = true;
}

void busy_forget(struct brain *b, const char *service)
{
	struct bquestion *q = map_del(&b->questions, service);
	if (q)
		map_fini(&q->busy);
	free(q);
}

bool busy_known(struct look *l)
{
	struct brain *b = l->b;
	if (!b->may_ask)
		return true;
	struct bquestion *q = map_get(&b->questions, l->m->id);
	if (!q) {
		q = XNEW(struct bquestion);
		q->at = b->now;
		map_put(&b->questions, l->m->id, q);
	}
	if (q->answered || b->now < q->at || b->now >= q->at + ANSWERS_NS)
		return true;
	wake_at(l, q->at + ANSWERS_NS);
	return false;
}

enum md_busy busy_of(const struct look *l, const struct md_task *t)
{
	const struct bquestion *q = map_get(&l->b->questions, l->m->id);
	return q ? (enum md_busy)(uintptr_t)map_get(&q->busy, t->meta.id) : MD_BUSY_IDLE;
}

bool brain_next_question(struct brain *b, service_id *service)
{
	MAP_FOREACH(&b->questions, e) {
		struct bquestion *q = e->value;
		if (q->sent)
			continue;
		q->sent = true;
		mesh_id_set(service->s, e->key);
		return true;
	}
	return false;
}

void brain_busy(struct brain *b, const char *service, const char *node, const struct wire_busy *answer)
{
	struct bquestion *q = map_get(&b->questions, service);
	for (size_t i = 0; q && i < answer->tasks.n; i++) {
		const struct wire_busy_task *x = &answer->tasks.v[i];
		const struct md_task *t = store_get(b->s, STORE_TASK, x->task.s);
		/* A node speaks for its own tasks only. */
		if (t && streq(t->node.s, node) && x->busy && x->busy <= MD_BUSY_WORKS)
			map_put(&q->busy, t->meta.id, (void *)(uintptr_t)x->busy);
	}
}

void brain_answered(struct brain *b, const char *service)
{
	struct bquestion *q = map_get(&b->questions, service);
	if (!q)
		return;
	q->answered = true;
	brain_dirty(b, service);
}
