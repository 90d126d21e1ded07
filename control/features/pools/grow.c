/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/grow.h"

#include <stdio.h>

#include "control/features/autoscale/autoscaler.h"
#include "control/features/pools/drain.h"
#include "control/features/pools/template.h"
#include "control/features/pools/trial.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/volumes/volumes.h"

#define WAITED (2 * NS_PER_SEC) /* a task that has waited for less may get the room of one that stops */
#define AT_ONCE 10              /* machines of a pool that are on their way */
#define OF_SERVICE_MAX 500      /* tasks that one step considers */

struct growth {
	struct pools *all;
	struct trial trial;
	uint64_t nodes;
};

/* ---- new machines ---- */

/* After a failure one machine at a time tries again. */
static bool may_add(const struct pool *p)
{
	const struct md_pool *md = p->md;
	size_t coming = pool_count(p, MD_MACHINE_CREATING) + pool_count(p, MD_MACHINE_JOINING);
	return md->machines.n < md->spec.max && md->retry_at <= p->all->orch->now &&
	       coming < (md->failures ? 1 : AT_ONCE);
}

static bool is_active(const struct pool *p)
{
	return p->md->template && !p->md->spec.paused && !p->md->removal;
}

/* Names are random, because a restored store would count to one that exists. */
static void add_machine(struct pool *p, const char *reason)
{
	struct mesh_rng *rng = p->all->orch->rng;
	struct md_machine *m = pool_add(p, MD_MACHINE_CREATING, reason);
	char suffix[8];
	mesh_base36_make(rng, suffix, sizeof(suffix) - 1);
	unsigned long long high = mesh_rng_next(rng), low = mesh_rng_next(rng);
	m->instance.name = xasprintf("%s-%s", p->md->spec.name, suffix);
	m->instance.token = xasprintf("%016llx%016llx", high, low);
}

/* A machine that is down counts for a while, so that a reboot costs no new one. */
static bool lacks_minimum(const struct pool *p)
{
	size_t n = 0;
	LIST_EACH(&p->md->machines, const struct md_machine, m) {
		const struct machine_memory *mem = pool_memory(p, m);
		bool may_return = !mem || p->all->clock - mem->since < (p->md->spec.replace_after ?: POOL_REBOOT);
		n += !m->removal && (m->state <= MD_MACHINE_STOPPING || (m->state == MD_MACHINE_DOWN && may_return));
	}
	return n < p->md->spec.min;
}

/* ---- the tasks that wait ---- */

static bool waits_for_room(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = t ? store_get(orch->s, STORE_SERVICE, t->service.s) : NULL;
	return svc && md_task_wanted(t) && t->status.state == MD_TASK_PENDING && ID_EMPTY(t->node) && !*t->move &&
	       llabs(orch->now - t->meta.created_at) >= WAITED && !md_task_awaits_volume(t) &&
	       !task_is(orch, svc, t, TASK_BOUND);
}

static void on_lacking(void *trial, const struct md_service *svc, uint64_t tasks)
{
	for (uint64_t i = 0; i < MIN(tasks, OF_SERVICE_MAX); i++)
		(void)trial_add_new(trial, svc);
}

static struct md_resources reserved(const struct md_task *t)
{
	const struct md_resources *r = t->spec.resources ? t->spec.resources->reservations : NULL;
	return r ? *r : (struct md_resources){ 0 };
}

static int largest_first(const void *x, const void *y)
{
	const struct md_task *s = *(struct md_task *const *)x, *t = *(struct md_task *const *)y;
	struct md_resources a = reserved(s), b = reserved(t);
	if (a.memory_bytes != b.memory_bytes)
		return a.memory_bytes > b.memory_bytes ? -1 : 1;
	if (a.nano_cpus != b.nano_cpus)
		return a.nano_cpus > b.nano_cpus ? -1 : 1;
	return strcmp(s->service.s, t->service.s);
}

static void collect(struct trial *tr)
{
	CLEAN_MAP struct map counts = { 0 };
	MAP_FOREACH(&tr->orch->waiting, e) {
		const struct md_task *t = store_get(tr->orch->s, STORE_TASK, e->key);
		uintptr_t n = t ? (uintptr_t)map_get(&counts, t->service.s) : 0;
		if (n < OF_SERVICE_MAX && waits_for_room(tr->orch, t) && trial_add(tr, t))
			map_put(&counts, t->service.s, (void *)(n + 1));
	}
	autoscaler_each_lacking(tr->orch, on_lacking, tr);
	if (tr->tasks.len)
		qsort(tr->tasks.data, tr->tasks.len, sizeof(*tr->tasks.data), largest_first);
}

/* ---- the machines that would take them ---- */

/* Adds a new machine of the pool to the trial, with the tasks of global services. */
static node_id imagine(struct growth *g, const struct pool *p)
{
	node_id id;
	snprintf(id.s, sizeof(id.s), "new%llu", (unsigned long long)++g->nodes);
	struct md_node *n = template_node(p->md, id.s);
	sched_node_put(g->trial.sched, n);
	sch_free(&md_node_schema, n);
	STORE_EACH(g->all->orch->s, STORE_SERVICE, struct md_service, svc)
		if (svc->spec.mode.global) {
			struct md_task *t = trial_add_new(&g->trial, svc);
			t->node = id;
			(void)sched_confirm(g->trial.sched, t);
		}
	return id;
}

/* An empty machine counts as one to come: if the tasks do not go there, they would not go to another one either. */
static bool is_coming(const struct pool *p, const struct md_machine *m)
{
	const struct md_node *n = pool_node(p, m);
	if (m->removal || m->state != MD_MACHINE_READY)
		return !m->removal && m->state < MD_MACHINE_READY;
	return n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE && !n->description.disk &&
	       !drain_tenants(p->all->orch->s, m->node.s);
}

static void say_full(struct pool *p, const char *need)
{
	if (!p->md->message && p->md->machines.n >= p->md->spec.max)
		p->md->message = xasprintf("%s, but the pool has its maximum", need);
}

/* Has the pool a machine for the service: one that was about to go, a new one, or one after those that are on their way? */
static bool supply(struct pool *p, const struct md_service *svc)
{
	CLEAN_FREE char *need = xasprintf("service %s needs room", svc->spec.name);
	strs_add_once(&p->md->waiting, svc->meta.id);
	if (!is_active(p))
		return false;
	if (drain_cancel_one(p, need))
		return true;
	if (may_add(p)) {
		add_machine(p, need);
		return true;
	}
	say_full(p, need);
	return !p->md->failures && p->md->machines.n < p->md->spec.max;
}

static bool provide(struct growth *g, struct pool *p, const struct md_task *t)
{
	size_t before = g->trial.tasks.len;
	node_id node = imagine(g, p);
	if (trial_place(&g->trial, trial_add_again(&g->trial, t)) &&
	    supply(p, store_get(g->all->orch->s, STORE_SERVICE, t->service.s)))
		return true;
	trial_undo(&g->trial, before);
	sched_node_del(g->trial.sched, node.s);
	return false;
}

static bool find_room(struct growth *g, struct md_task *t)
{
	if (trial_place(&g->trial, t)) {
		const struct md_node *n = sched_node(g->trial.sched, t->node.s);
		POOL_EACH(g->all, p)
			if (streq(smap_get(&n->spec.labels, MD_LABEL_POOL), p->md->spec.name))
				strs_add_once(&p->md->waiting, t->service.s);
		return true;
	}
	POOL_EACH(g->all, p)
		if (p->md->template && provide(g, p, t))
			return true;
	return false;
}

static void place_all(struct growth *g)
{
	CLEAN_MAP struct map hopeless = { 0 };
	size_t waiting = g->trial.tasks.len;
	orch_sched_reads(g->trial.sched, g->all->orch->s);
	STORE_EACH(g->all->orch->s, STORE_NETWORK, struct md_network, n)
		sched_network_put(g->trial.sched, n->meta.id, md_network_closed(&n->spec));
	POOL_EACH(g->all, p)
		LIST_EACH(&p->md->machines, const struct md_machine, m)
			if (is_coming(p, m))
				(void)imagine(g, p);
	for (size_t i = 0; i < waiting; i++) {
		struct md_task *t = g->trial.tasks.data[i];
		if (!map_has(&hopeless, t->service.s) && !find_room(g, t))
			ids_add(&hopeless, t->service.s);
	}
}

/* ---- a step ---- */

static void fill_minimum(struct pool *p)
{
	strs_clear(&p->md->waiting);
	if (!is_active(p))
		return;
	free(TAKE(p->md->message));
	while (lacks_minimum(p) && may_add(p))
		add_machine(p, "the pool is below its minimum");
	if (lacks_minimum(p))
		say_full(p, "too few machines work");
}

/* A failure is over when no machine is needed at the time for the next attempt. */
static void forget_failure(struct pool *p)
{
	if (p->md->waiting.n || lacks_minimum(p) || p->md->retry_at > p->all->orch->now ||
	    pool_count(p, MD_MACHINE_CREATING) || pool_count(p, MD_MACHINE_JOINING))
		return;
	free(TAKE(p->md->error));
	p->md->failures = 0;
	p->md->retry_at = 0;
}

void grow_decide(struct pools *all)
{
	struct growth g = { all, { all->orch, sched_new(all->orch->rng) } };
	POOL_EACH(all, p)
		fill_minimum(p);
	collect(&g.trial);
	if (g.trial.tasks.len)
		place_all(&g);
	trial_fini(&g.trial);
	sched_free(g.trial.sched);
	POOL_EACH(all, p)
		forget_failure(p);
}
