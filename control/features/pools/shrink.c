/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/shrink.h"

#include "control/features/pools/drain.h"
#include "control/features/pools/keep.h"
#include "control/features/pools/trial.h"

#define REVIEW_MAX (10 * NS_PER_SEC)
#define REVIEWS 20 /* at least, in the time for which a machine must be spare */

struct candidate {
	struct pool *pool;
	struct md_machine *machine;
	struct machine_memory *mem;
	size_t tasks;
};
struct candidates VEC(struct candidate);

/* ---- which machines are needed ---- */

/* Those that have been spare for longest stay so, or else their times would never end. */
static int least_needed_first(const void *x, const void *y)
{
	const struct candidate *a = x, *b = y;
	if (!a->mem->found != !b->mem->found)
		return a->mem->found ? 1 : -1;
	if (a->mem->spare != b->mem->spare)
		return a->mem->spare ? -1 : 1;
	if (a->mem->spare && a->mem->needed != b->mem->needed)
		return a->mem->needed < b->mem->needed ? -1 : 1;
	if (a->tasks != b->tasks)
		return a->tasks < b->tasks ? -1 : 1;
	return strcmp(a->machine->instance.name, b->machine->instance.name);
}

/* The orchestrator places tasks in this order. */
static int by_service(const void *x, const void *y)
{
	return strcmp((*(struct md_task *const *)x)->service.s, (*(struct md_task *const *)y)->service.s);
}

/* Adds the node's tasks to the trial, with those that the trial has put there. */
static char *add_tasks(struct trial *tr, const struct md_node *n)
{
	struct store_list tasks = store_tasks_of_node(tr->orch->s, n->meta.id);
	char *why = NULL;
	for (size_t i = 0, before = tr->tasks.len; i < before; i++)
		if (streq(tr->tasks.data[i]->node.s, n->meta.id))
			(void)trial_add_again(tr, tr->tasks.data[i]);
	for (size_t i = 0; i < tasks.n && !why; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *svc = drain_tenant(tr->orch->s, t);
		if (svc && md_task_wanted(t) && !(why = keep_for_task(svc)))
			(void)trial_add(tr, t);
	}
	return why;
}

/* Takes the node out of the scheduler, and places its tasks on the others. If it returns a reason, nothing has changed. */
static char *do_without(struct trial *tr, const struct md_node *n)
{
	size_t before = tr->tasks.len;
	char *why = add_tasks(tr, n);
	sched_node_del(tr->sched, n->meta.id);
	if (tr->tasks.len > before)
		qsort(tr->tasks.data + before, tr->tasks.len - before, sizeof(*tr->tasks.data), by_service);
	for (size_t i = before; i < tr->tasks.len && !why; i++)
		if (!trial_place(tr, tr->tasks.data[i]))
			why = xasprintf("service %s has no room elsewhere", tr->tasks.data[i]->service_name);
	if (why) {
		trial_undo(tr, before);
		sched_node_put(tr->sched, n);
	}
	return why;
}

/* before: the candidates that this review has judged already. */
static char *why_needed(struct trial *tr, const struct candidate *c, const struct candidate *before)
{
	const struct md_pool *md = c->pool->md;
	const struct md_node *n = store_get(tr->orch->s, STORE_NODE, c->machine->node.s);
	size_t left = pool_count(c->pool, MD_MACHINE_READY);
	for (; before < c; before++)
		left -= before->pool == c->pool && before->mem->spare;
	if (md->spec.paused)
		return xstrdup("the pool is paused");
	if (md->list_error && c->mem->stopped)
		return xstrdup("the provider does not list it");
	if (n->status.state != MD_NODE_READY || md_node_available(n) != MD_AVAIL_ACTIVE)
		return xstrdup("its node is not active");
	if (left <= md->spec.min)
		return xstrdup("the pool has its minimum");
	if (md->waiting.n)
		return xstrdup("tasks wait for room");
	return keep_for_data(tr->orch, n, NULL, DESPITE_NO_ANSWER) ?: do_without(tr, n);
}

static void review(struct pools *all, struct candidates *v)
{
	struct trial tr = { all->orch, all->orch->sched };
	VEC_EACH(v, struct candidate, c)
		c->tasks = drain_tenants(all->orch->s, c->machine->node.s);
	qsort(v->data, v->len, sizeof(*v->data), least_needed_first);
	all->review_at = all->clock + REVIEW_MAX;
	VEC_EACH(v, struct candidate, c) {
		CLEAN_FREE char *why = why_needed(&tr, c, v->data);
		if (why || !c->mem->spare)
			c->mem->needed = all->clock;
		c->mem->spare = !why;
		str_set(&c->machine->reason, why ?: c->mem->found ?: "it is not needed");
		all->review_at = MIN(all->review_at, all->clock + c->pool->md->spec.down / REVIEWS);
	}
	trial_fini(&tr);
	VEC_EACH(v, struct candidate, c)
		if (c->mem->spare)
			sched_node_put(tr.sched, store_get(all->orch->s, STORE_NODE, c->machine->node.s));
}

/* ---- when one goes ---- */

/* The node looks at its disk first, so that no task moves for a machine that has to stay. */
static void drain_if_due(const struct candidate *c)
{
	struct pool *p = c->pool;
	struct machine_memory *mem = c->mem;
	bool too_many = pool_count(p, MD_MACHINE_READY) > p->md->spec.max && !mem->found;
	bool due = mem->spare && (too_many || p->all->clock - mem->needed >= p->md->spec.down);
	CLEAN_FREE char *busy = due ? drain_awaited(p->all->orch->s, c->machine->node.s) : NULL;
	if (busy)
		str_set(&c->machine->reason, busy);
	if (!due || busy)
		pool_drop_job(p, &mem->job);
	else if (drain_survey(p, c->machine, mem))
		drain_begin(p, c->machine, "it is not needed");
}

void shrink_decide(struct pools *all)
{
	CLEAN_VEC struct candidates v = { 0 };
	POOL_EACH(all, p)
		LIST_EACH(&p->md->machines, struct md_machine, m) {
			struct candidate c = { p, m, pool_memory(p, m) };
			if (c.mem && m->state == MD_MACHINE_READY && !m->removal)
				vec_push(&v, c);
		}
	if (!v.len || all->review_at > all->clock)
		return;
	review(all, &v);
	VEC_EACH(&v, const struct candidate, c)
		drain_if_due(c);
}
