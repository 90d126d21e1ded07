/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/recovery.h"

#include "base/core/mem.h"
#include "control/manager/feature/feature.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/manager/orchestrator/gate/stop.h"

static void set_role(struct store_tx *tx, struct md_node *n, int role)
{
	if (n->spec.role == role)
		return;
	n->spec.role = role;
	store_tx_touch_version(tx, n);
}

bool alone_awaits_report(const struct md_task *t)
{
	return t->status.cause == CAUSE_AWAITS_REPORT;
}

void alone_orphan(struct md_task *t, int64_t now)
{
	t->status.state = MD_TASK_ORPHANED;
	t->status.timestamp = now;
	str_set(&t->status.message, "orphaned");
	t->status.cause = CAUSE_NONE;
	str_set(&t->status.err,
	        "outcome unknown: it may have run after the state was saved from which the swarm went on");
}

static void doubt_task(struct store_tx *tx, const struct md_task *t)
{
	if (!md_task_wanted(t) || ID_EMPTY(t->service) || (!t->job_iteration && t->status.state >= MD_TASK_STARTING))
		return;
	struct md_task *e = store_tx_edit(tx, STORE_TASK, t->meta.id);
	if (!e->job_iteration) {
		(void)gate_stop(tx, &(struct stop){ MD_STOP_SPARE, e }, MD_TASK_SHUTDOWN); /* a new task replaces it */
	} else if (e->status.state < MD_TASK_ASSIGNED) {
		alone_orphan(e, store_tx_now(tx));
	} else {
		if (e->status.state < MD_TASK_STARTING)
			e->status.state = MD_TASK_STARTING; /* a node starts no such task that it does not have */
		str_set(&e->status.message, "waiting for its node to say what became of it");
		e->status.cause = CAUSE_AWAITS_REPORT;
	}
}

static void doubt_runs(struct store_tx *tx)
{
	STORE_EACH(store_tx_base(tx), STORE_TASK, struct md_task, t)
		doubt_task(tx, t);
	/* Times that have passed may have had their runs: without its schedule, a job counts from now. */
	STORE_EACH(store_tx_base(tx), STORE_SERVICE, struct md_service, s)
		if (s->job_status && s->job_status->schedule) {
			struct md_service *e = store_tx_edit(tx, STORE_SERVICE, s->meta.id);
			str_set(&e->job_status->schedule, NULL);
		}
}

void alone_begin(struct store_tx *tx, const struct alone *a, struct mesh_rng *rng)
{
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, store_cluster(store_tx_base(tx))->meta.id);
	cluster_id epoch;
	mesh_id_make(rng, epoch.s);
	strs_add(&c->epochs, epoch.s);
	doubt_runs(tx);
	FEATURE_CALL(restored, tx, a->node);
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n) {
		bool self = streq(n->meta.id, a->node);
		if (!self && n->spec.role != MD_ROLE_MANAGER && !n->manager)
			continue;
		struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
		sch_free(&md_manager_status_schema, TAKE(e->manager));
		set_role(tx, e, self ? MD_ROLE_MANAGER : MD_ROLE_WORKER);
		if (!self)
			continue;
		e->manager = XNEW(struct md_manager_status);
		e->manager->leader = true;
		e->manager->reachability = MD_REACH_REACHABLE;
		e->manager->raft_id = a->member;
		str_set(&e->manager->addr, a->addr);
	}
}

void alone_demote(struct store_tx *tx, const char *node)
{
	const struct md_cluster *c = store_cluster(store_tx_base(tx));
	/* Or workers would take their places. */
	if (c && smap_get(&c->spec.labels, "mesh.managers")) {
		struct md_cluster *e = store_tx_edit(tx, STORE_CLUSTER, c->meta.id);
		smap_set(&e->spec.labels, "mesh.managers", "off");
		store_tx_touch_version(tx, e);
	}
	STORE_EACH(store_tx_base(tx), STORE_NODE, struct md_node, n)
		if (n->spec.role == MD_ROLE_MANAGER && !streq(n->meta.id, node))
			set_role(tx, store_tx_edit(tx, STORE_NODE, n->meta.id), MD_ROLE_WORKER);
}

bool alone_is(const struct store *s, const char *node)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if ((n->spec.role == MD_ROLE_MANAGER || n->manager) && !streq(n->meta.id, node))
			return false;
	return true;
}

const char *epoch_name(const struct md_cluster *c)
{
	return c->epochs.n ? c->epochs.v[c->epochs.n - 1] : c->meta.id;
}

enum epoch epoch_compare(const struct str_list *ours, const struct str_list *theirs)
{
	size_t both = ours->n < theirs->n ? ours->n : theirs->n;
	for (size_t i = 0; i < both; i++)
		if (!streq(ours->v[i], theirs->v[i]))
			return EPOCH_APART;
	return ours->n > theirs->n ? EPOCH_FORMER : ours->n < theirs->n ? EPOCH_LATER : EPOCH_SAME;
}
