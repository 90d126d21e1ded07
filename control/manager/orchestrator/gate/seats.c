/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/seats.h"

#include "control/manager/orchestrator/step/view.h"

static int rank_of(const struct seat *seat)
{
	if (seat->is.up)
		return 2 + seat->is.healthy + 2 * task_ready(seat->task);
	return md_task_wanted(seat->task);
}

/* A slot whose newest task has ended gets its next one on some node, or on the same one if its service is global. */
static bool gets_node(const struct store *s, const struct md_service *svc, const struct md_task *newest)
{
	const struct md_node *n = store_get(s, STORE_NODE, newest->node.s);
	return newest->slot || (node_usable(n) && sched_node_matches(&svc->spec.task, n));
}

struct found {
	struct seat seat;
	size_t order;
};

static int by_slot(const void *x, const void *y)
{
	const struct found *a = x, *b = y;
	const struct md_task *p = a->seat.task, *q = b->seat.task;

	if (p->slot != q->slot)
		return p->slot < q->slot ? -1 : 1;
	if (!md_task_same_slot(p, q))
		return strcmp(p->node.s, q->node.s);
	return a->order < b->order ? -1 : a->order > b->order;
}

/* The n tasks are those of one slot, oldest first. */
static struct seat merge(const struct store *s, const struct md_service *svc, const struct found *tasks, size_t n)
{
	const struct seat *newest = &tasks[n - 1].seat;
	struct seat best = tasks[0].seat;
	bool has_node = newest->is.present && gets_node(s, svc, newest->task);

	for (size_t i = 0; i < n; i++) {
		const struct seat *seat = &tasks[i].seat;
		has_node |= seat->is.present && md_task_wanted(seat->task);
		if (rank_of(seat) >= rank_of(&best))
			best = *seat;
	}
	best.has_node = has_node;
	return best;
}

struct seats seats_of(const struct store_tx *tx, const struct md_service *svc)
{
	const struct store *s = store_tx_base(tx);
	struct store_list stored = store_tasks_of_service(s, svc->meta.id);
	CLEAN_FREE struct found *all = xcalloc(stored.n + 1, sizeof(*all));
	size_t n = 0;

	for (size_t i = 0; i < stored.n; i++) {
		const struct md_task *t = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)stored.v[i])->id);
		if (t && t->desired_state < MD_TASK_REMOVE)
			all[n++] = (struct found){ { t, task_availability(s, t) }, i };
	}
	qsort(all, n, sizeof(*all), by_slot);

	struct seats seats = { 0 };
	for (size_t begin = 0, end = 1; begin < n; end++) {
		if (end < n && md_task_same_slot(all[begin].seat.task, all[end].seat.task))
			continue;

		vec_push(&seats, merge(s, svc, all + begin, end - begin));
		begin = end;
	}
	return seats;
}
