/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Tasks on absent nodes: when they count as lost, and what the restart policy allows then. */
#include "control/manager/orchestrator/slots.h"
#include "control/model/pod.h"

/* ---- absent nodes ---- */

struct babsence {
	int64_t since;
	struct md_absence last;
};

/* A node of which the dispatcher has said nothing is silent from now on. */
static struct babsence *absence_of(struct brain *b, const char *node, int64_t now)
{
	struct babsence *a = map_get(&b->absent, node);
	if (!a) {
		a = XNEW(struct babsence);
		a->since = now;
		map_put(&b->absent, node, a);
	}
	return a;
}

void brain_absent(struct brain *b, const char *node, const struct md_absence *is, int64_t now)
{
	struct babsence *a = absence_of(b, node, now);
	bool news = a->last.unreached != is->unreached || a->last.excused != is->excused || a->last.left != is->left;
	*a = (struct babsence){ now - is->silent_ns, *is };
	struct store_list tasks = news ? store_tasks_of_node(b->s, node) : (struct store_list){ 0 };
	for (size_t i = 0; i < tasks.n; i++)
		brain_dirty(b, ((const struct md_task *)tasks.v[i])->service.s);
}
