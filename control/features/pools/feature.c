/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/pools/feature.h"

#include "base/text/prom.h"
#include "control/api/http/http.h"
#include "control/features/pools/drain.h"
#include "control/features/pools/grow.h"
#include "control/features/pools/keep.h"
#include "control/features/pools/provider.h"
#include "control/features/pools/requests.h"
#include "control/features/pools/shrink.h"
#include "control/manager/orchestrator/step/agenda.h"

#define TICK NS_PER_SEC

const struct map *pools_wanted(struct orch *orch)
{
	return &((struct pools *)orch_feature(orch, &pools_feature)->data)->jobs;
}

void pools_job_ended(struct orch *orch, const char *key, const struct pool_result *r)
{
	struct feature_ctx *c = orch_feature(orch, &pools_feature);
	struct pools *all = c->data;
	struct pool_job *job = map_del(&all->jobs, key);
	if (!job)
		return;
	job->result = sch_dup(&pool_result_schema, r);
	c->due = all->review_at = 0;
}

/* ---- following the store ---- */

static void pools_open(struct feature_ctx *c)
{
	((struct pools *)c->data)->orch = c->orch;
}

static void pools_close(struct feature_ctx *c)
{
	struct pools *all = c->data;
	map_fini_with(&all->by_id, pool_free);
	map_fini(&all->jobs);
}

static void on_pool(struct pools *all, const struct md_pool *was, const struct md_pool *is)
{
	if (!is) {
		pool_free(map_del(&all->by_id, was->meta.id));
		return;
	}
	struct pool *p = MAP_ENSURE(&all->by_id, is->meta.id, struct pool);
	if (!was)
		*p = (struct pool){ .all = all, .inherited = is->turns };
	if (was && was->meta.version.index != is->meta.version.index) {
		pool_drop_job(p, &p->list);
		p->list_at = all->review_at = 0;
	}
}

static void on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct pools *all = c->data;
	const struct md_task *was = ev->old, *is = ev->new;
	if (ev->object == STORE_POOL) {
		on_pool(all, ev->old, ev->new);
		c->due = 0;
	}
	/* A job that needs its machine may begin and end between two reviews. */
	if (ev->object == STORE_TASK && all->by_id.count && is && is->job_iteration && !ID_EMPTY(is->node) &&
	    (!was || ID_EMPTY(was->node)))
		c->due = all->review_at = 0;
}

/* The driver's first answer may have been in the refused step. */
static void retry(struct feature_ctx *c)
{
	MAP_FOREACH(&((struct pools *)c->data)->by_id, e) {
		const struct md_pool *md = store_get(c->orch->s, STORE_POOL, e->key);
		if (!md->template && !md->list_error)
			((struct pool *)e->value)->list_at = 0;
	}
}

static void delete_machine(struct md_pool *md, size_t i)
{
	sch_clear(&md_machine_schema, &md->machines.v[i]);
	memmove(&md->machines.v[i], &md->machines.v[i + 1], (--md->machines.n - i) * sizeof(*md->machines.v));
}

/* The machine is the pool's again when its node has reported to this swarm. */
static void doubt_machine(struct store_tx *tx, struct md_pool *md, struct md_machine *m)
{
	struct md_node *n = store_tx_edit(tx, STORE_NODE, m->node.s);
	if (n && n->status.state == MD_NODE_READY)
		n->status.state = MD_NODE_UNKNOWN;
	if (n && (m->state == MD_MACHINE_DRAINING || m->state == MD_MACHINE_STOPPING))
		n->spec.availability = MD_AVAIL_ACTIVE;

	m->state = MD_MACHINE_UNKNOWN;
	m->since = store_tx_now(tx);
	m->turn = ++md->turns;
	str_set(&m->reason, "it has not followed this swarm since the restore");
}

/* The machines may be serving the swarm from which the backup came, and those on their way may have got data since. */
static void restored(struct store_tx *tx, const char *)
{
	STORE_EACH(store_tx_base(tx), STORE_POOL, struct md_pool, stored) {
		struct md_pool *md = store_tx_edit(tx, STORE_POOL, stored->meta.id);
		md->spec.paused = true;
		md->removal = MD_REMOVAL_NONE;
		str_set(&md->message, "it is paused because the swarm was restored");
		for (size_t i = md->machines.n; i-- > 0;) {
			struct md_machine *m = &md->machines.v[i];
			m->removal = MD_REMOVAL_NONE;
			if (m->state < MD_MACHINE_READY || m->state == MD_MACHINE_FAILED)
				delete_machine(md, i);
			else if (m->state != MD_MACHINE_REMOVING)
				doubt_machine(tx, md, m);
		}
	}
}

/* ---- a step ---- */

/* True: the machine has changed its state to agree with its node. */
static bool follow_node(struct pool *p, struct md_machine *m)
{
	const struct md_node *n = pool_node(p, m);
	bool drains = m->state == MD_MACHINE_DRAINING || m->state == MD_MACHINE_STOPPING;
	if (m->state == MD_MACHINE_UNKNOWN && (n = store_by_name(p->all->orch->s, STORE_NODE, m->instance.name)) &&
	    n->status.state == MD_NODE_READY) {
		mesh_id_set(m->node.s, n->meta.id);
		pool_enter(p, m, MD_MACHINE_READY, "it has joined again");
	} else if (!drains && m->state != MD_MACHINE_READY && m->state != MD_MACHINE_DOWN) {
		return false;
	} else if (!n) {
		pool_enter(p, m, MD_MACHINE_UNKNOWN, "its node was removed");
	} else if (m->state == MD_MACHINE_DOWN && n->status.state == MD_NODE_READY) {
		pool_enter(p, m, MD_MACHINE_READY, "it is back");
	} else if (m->state != MD_MACHINE_DOWN && n->status.state == MD_NODE_DOWN) {
		if (drains)
			drain_cancel(p, m, NULL);
		pool_enter(p, m, MD_MACHINE_DOWN, NULL);
	}
	return !pool_memory(p, m);
}

static void evict(struct pool *p, struct md_machine *m)
{
	CLEAN_FREE char *kept = keep_for_role(pool_node(p, m));
	if (kept)
		str_set(&m->reason, kept);
	else
		drain_begin(p, m, "a user has asked for its removal");
}

/* False: its record is to be deleted. */
static bool step_machine(struct pool *p, struct md_machine *m)
{
	struct machine_memory *mem = pool_memory(p, m);
	m->removal = MAX(m->removal, p->md->removal);
	if (!mem || follow_node(p, m))
		return true;
	if (m->state == MD_MACHINE_DRAINING || m->state == MD_MACHINE_STOPPING)
		drain_step(p, m, mem);
	else if (m->state != MD_MACHINE_READY)
		return provider_step(p, m, mem);
	else if (m->removal)
		evict(p, m);
	return true;
}

static void step_pool(struct pool *p, const char *id)
{
	pool_begin_step(p, id);
	if (provider_list(p)) {
		store_tx_delete(p->all->orch->tx, STORE_POOL, id);
		p->md = NULL;
		return;
	}
	for (size_t i = p->md->machines.n; i-- > 0;)
		if (!step_machine(p, &p->md->machines.v[i]))
			delete_machine(p->md, i);
}

static void step(struct feature_ctx *c)
{
	struct pools *all = c->data;
	all->clock += MIN(MAX(c->orch->now - all->stepped, 0), 2 * TICK);
	all->stepped = c->orch->now;
	if (!all->by_id.count)
		c->due = NEVER;
}

/* The tasks that can have a node have one by now. */
static void after_step(struct feature_ctx *c)
{
	struct pools *all = c->data;
	if (c->due > c->orch->now)
		return;
	c->due = c->orch->now + TICK;
	MAP_FOREACH(&all->by_id, e)
		step_pool(e->value, e->key);
	grow_decide(all);
	shrink_decide(all);
}

static void prom(const struct store *s, int64_t, struct buf *out)
{
	prom_family(out, "mesh_pool_machines", "gauge", "Machines of a pool.");
	STORE_EACH(s, STORE_POOL, struct md_pool, p) {
		uint64_t n[MD_MACHINE_STATE_MAX] = { 0 };
		LIST_EACH(&p->machines, const struct md_machine, m)
			n[m->state]++;
		for (size_t i = 0; i < ARRAY_SIZE(n); i++)
			prom_u64(out, "mesh_pool_machines", n[i], "pool", p->spec.name, "state",
			         md_machine_state_names.names[i], PROM_END);
	}
	prom_family(out, "mesh_pool_blocked", "gauge",
	            "Does its provider, its maximum or a restore keep the pool from growing?");
	STORE_EACH(s, STORE_POOL, struct md_pool, p)
		prom_u64(out, "mesh_pool_blocked", p->error || p->list_error || p->message, "pool", p->spec.name,
		         PROM_END);
}

extern const struct route pools_routes[];
extern const struct feature_findings pools_findings;
extern const struct feature_jobs pools_jobs;

const struct feature pools_feature = {
	.size = sizeof(struct pools),
	.open = pools_open,
	.close = pools_close,
	.on_event = on_event,
	.retry = retry,
	.restored = restored,
	.step = step,
	.after_step = after_step,
	.check_secret_removal = pool_check_unused,
	.prom = prom,
	.routes = pools_routes,
	.findings = &pools_findings,
	.jobs = &pools_jobs,
};
