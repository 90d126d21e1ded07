/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/drain.h"

#include "control/features/pools/keep.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/store/size.h"
#include "control/model/network/address.h"
#include "control/model/labels/pod.h"
#include "control/model/volumes/volumes.h"

#define PATIENCE (1800 * NS_PER_SEC)
#define FORCED_PATIENCE (30 * NS_PER_SEC)
#define LINGER (10 * NS_PER_SEC) /* for connections that only pass through the node */

/* ---- the node's tasks ---- */

const struct md_service *drain_tenant(const struct store *s, const struct md_task *t)
{
	const struct md_service *svc = md_task_ended(t) ? NULL : store_get(s, STORE_SERVICE, t->service.s);
	return svc && !svc->spec.mode.global && !svc->spec.mode.global_job ? svc : NULL;
}

size_t drain_tenants(const struct store *s, const char *node)
{
	struct store_list tasks = store_tasks_of_node(s, node);
	size_t n = 0;
	for (size_t i = 0; i < tasks.n; i++)
		n += drain_tenant(s, tasks.v[i]) != NULL;
	return n;
}

static bool runs_once(const struct md_task *t)
{
	return t->job_iteration || (t->spec.restart && t->spec.restart->condition == MD_RESTART_NONE);
}

char *drain_awaited(const struct store *s, const char *node)
{
	struct store_list tasks = store_tasks_of_node(s, node);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
		if (!svc || svc->spec.mode.global || !md_task_wanted(t) || t->status.state < MD_TASK_ASSIGNED)
			continue;
		if (runs_once(t))
			return xasprintf("it waits for the end of a task of %s", svc->spec.name);
		if (svc->update_status && svc->update_status->state != MD_UPDATE_COMPLETED &&
		    svc->update_status->state != MD_UPDATE_ROLLBACK_COMPLETED)
			return xasprintf("it waits for the update of service %s", svc->spec.name);
	}
	return NULL;
}

static const struct md_task *successor_of(const struct store *s, const struct md_task *t)
{
	struct store_list all = store_tasks_of_service(s, t->service.s);
	for (size_t i = all.n; i-- > 0 && all.v[i] != t;)
		if (md_task_same_slot(all.v[i], t) && md_task_wanted(all.v[i]))
			return all.v[i];
	return NULL;
}

/* ---- beginning and cancelling ---- */

void drain_begin(struct pool *p, struct md_machine *m, const char *reason)
{
	bool drained = pool_node(p, m)->spec.availability == MD_AVAIL_DRAIN;
	if (!drained)
		(void)pool_set_node(p, m, MD_AVAIL_PAUSE);
	pool_enter(p, m, drained ? MD_MACHINE_STOPPING : MD_MACHINE_DRAINING, reason);
}

/* A pod that has a task on its next node goes on, or it would be in two places. */
static void stop_moves(struct orch *orch, const char *node)
{
	struct store_list tasks = store_tasks_of_node(orch->s, node);
	CLEAN_STRS struct str_list staying = { 0 };
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i], *next = t->replacement ? successor_of(orch->s, t) : NULL;
		bool goes_on =
			md_pod_name(&t->service_labels) && ((next && !ID_EMPTY(next->node)) || pod_has_node(orch, t));
		if (t->replacement == MD_REPLACEMENT_MOVE && md_task_wanted(t) && !goes_on)
			strs_add(&staying, t->meta.id);
	}
	for (size_t i = 0; i < staying.n; i++)
		if (store_tx_get(orch->tx, STORE_TASK, staying.v[i]))
			orch_edit_task(orch, staying.v[i])->replacement = MD_REPLACEMENT_NONE;
}

static int availability_of(const struct md_machine *m)
{
	return m->state == MD_MACHINE_DRAINING ? MD_AVAIL_PAUSE : MD_AVAIL_DRAIN;
}

void drain_cancel(struct pool *p, struct md_machine *m, const char *reason)
{
	stop_moves(p->all->orch, m->node.s);
	if (pool_node(p, m)->spec.availability == availability_of(m))
		(void)pool_set_node(p, m, MD_AVAIL_ACTIVE);
	pool_enter(p, m, MD_MACHINE_READY, reason);
}

bool drain_cancel_one(struct pool *p, const char *reason)
{
	LIST_EACH(&p->md->machines, struct md_machine, m)
		if ((m->state == MD_MACHINE_DRAINING || m->state == MD_MACHINE_STOPPING) && !m->removal) {
			drain_cancel(p, m, reason);
			return true;
		}
	return false;
}

/* ---- steps ---- */

/* Gives the tasks successors. Returns what the drain waits for, or NULL. *stuck: a successor has found no node. */
static char *move_tasks(struct orch *orch, const char *node, bool *stuck)
{
	struct store_list tasks = store_tasks_of_node(orch->s, node);
	const char *service = NULL;
	const struct md_task *waiting = NULL;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i], *next = t->replacement ? successor_of(orch->s, t) : NULL;
		const struct md_service *svc = drain_tenant(orch->s, t);
		if (!svc || runs_once(t) || service_is(svc, SERVICE_BOUND) || task_is(orch, svc, t, TASK_BOUND) ||
		    !store_tx_get(orch->tx, STORE_TASK, t->meta.id))
			continue;
		if (!t->replacement && md_task_wanted(t) &&
		    store_tx_takes(orch->tx, store_object_bytes(orch->s, STORE_TASK, t->meta.id)))
			orch_edit_task(orch, t->meta.id)->replacement = MD_REPLACEMENT_MOVE;
		if (t->stop_wait)
			waiting = t;
		if (!*stuck)
			service = svc->spec.name;
		*stuck |= next && ID_EMPTY(next->node) && !streq(next->status.err, "");
	}
	if (*stuck)
		return xasprintf("service %s has no room elsewhere", service);
	if (waiting)
		return xasprintf("service %s waits for %s", waiting->service_name, waiting->stop_wait->text);
	return drain_awaited(orch->s, node) ?: service ? xasprintf("service %s is moving", service) : NULL;
}

static void step_draining(struct pool *p, struct md_machine *m)
{
	bool stuck = false;
	CLEAN_FREE char *waits = m->removal == MD_REMOVAL_FORCED ? NULL : move_tasks(p->all->orch, m->node.s, &stuck);
	if (stuck && !m->removal) {
		drain_cancel(p, m, waits);
	} else if (waits) {
		str_set(&m->reason, waits);
	} else {
		(void)pool_set_node(p, m, MD_AVAIL_DRAIN);
		pool_enter(p, m, MD_MACHINE_STOPPING, NULL);
	}
}

static char *in_use(const struct store *s, const char *node)
{
	struct store_list tasks = store_tasks_of_node(s, node);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!md_task_ended(t) && !ID_EMPTY(t->service) && t->status.state >= MD_TASK_ASSIGNED)
			return xasprintf("a task of %s has not ended", t->service_name);
	}
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a)
		if (streq(a->holder.s, node))
			return xasprintf("it holds the address %s", a->addr);
	return NULL;
}

bool drain_survey(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	const struct pool_result *r = pool_await(p, &mem->job, POOL_SURVEY, m);
	if (!r)
		return false;
	free(mem->found);
	mem->found = r->error ? xasprintf("it does not say what its disk has: %s", r->error)
	                      : keep_for_data(p->all->orch, pool_node(p, m), &r->disk, DESPITE_NOTHING);
	pool_drop_job(p, &mem->job);
	if (mem->found) {
		mem->needed = p->all->clock;
		str_set(&m->reason, mem->found);
	}
	return !mem->found;
}

/* The machine is deleted soon, so a task that no other node takes had better end in order. */
static void force_drain(struct pool *p, const struct md_machine *m)
{
	if (streq(smap_get(&pool_node(p, m)->spec.labels, MD_LABEL_DRAIN), MD_DRAIN_STOP))
		return;

	struct md_node *n = pool_set_node(p, m, MD_AVAIL_DRAIN);
	smap_set(&n->spec.labels, MD_LABEL_DRAIN, MD_DRAIN_STOP);
}

static void step_stopping(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	const struct store *s = p->all->orch->s;
	int64_t clock = p->all->clock;
	bool forced = m->removal == MD_REMOVAL_FORCED;
	CLEAN_FREE char *waits = (forced ? NULL : keep_for_data(p->all->orch, pool_node(p, m), NULL, DESPITE_NO_ANSWER))
	                                 ?: in_use(s, m->node.s);
	str_set(&m->reason, waits ?: mem->found);
	if (forced) {
		force_drain(p, m);
		if (!waits || clock - mem->since >= FORCED_PATIENCE)
			pool_give_back(p, m, NULL);
	} else if (waits) {
		mem->needed = clock;
		pool_drop_job(p, &mem->job);
	} else if (clock - mem->needed >= MIN(LINGER, p->md->spec.down) && drain_survey(p, m, mem)) {
		pool_give_back(p, m, m->removal ? NULL : "it is not needed");
	}
}

static char *why_cancel(const struct pool *p, const struct md_machine *m, const struct machine_memory *mem)
{
	const struct md_node *n = pool_node(p, m);
	if (n->spec.availability != availability_of(m))
		return xstrdup("a user has changed its availability");
	if (m->removal)
		return keep_for_role(n);
	if (p->md->spec.paused)
		return xstrdup("the pool is paused");
	if (pool_count(p, MD_MACHINE_READY) < p->md->spec.min)
		return xstrdup("the pool has its minimum");
	if (p->all->clock - mem->since >= PATIENCE)
		return xasprintf("its drain did not end: %s", m->reason ?: "");
	return xstrdup(mem->found) ?: keep_for_data(p->all->orch, n, NULL, DESPITE_NO_ANSWER);
}

void drain_step(struct pool *p, struct md_machine *m, struct machine_memory *mem)
{
	CLEAN_FREE char *why = why_cancel(p, m, mem);
	if (pool_node(p, m)->spec.availability == MD_AVAIL_ACTIVE)
		m->removal = MD_REMOVAL_NONE;
	if (why)
		drain_cancel(p, m, why);
	else if (m->state == MD_MACHINE_DRAINING)
		step_draining(p, m);
	else
		step_stopping(p, m, mem);
}
