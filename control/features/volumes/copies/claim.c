/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/claim.h"

#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/manager/scheduler/scheduler.h"

const struct md_node *claim_node(const struct store_tx *tx, const char *id)
{
	return store_tx_get(tx, STORE_NODE, id);
}

const char *claim_hostname(const struct store_tx *tx, const struct md_volume *v, const char *node)
{
	const struct md_node *n = claim_node(tx, node);
	if (n)
		return n->description.hostname ?: node;

	const struct md_volume_copy *c = md_volume_copy_on(v, node);
	return c && c->hostname ? c->hostname : node;
}

size_t claim_copies(const struct claimed_volume *cv)
{
	return cv->v ? cv->v->copies.n : 0;
}

bool claim_node_is_unknown(const struct claimed_volume *cv, const struct md_node *n)
{
	return generations_unknown(store_tx_base(cv->tx), cv->v, n) && sched_node_matches(&cv->claim->task->spec, n);
}

/* ---- earlier tasks ---- */

/* Returns the newest earlier task with the volume that got a node, or NULL. */
static const struct md_task *last_assigned(const struct claimed_volume *cv)
{
	for (size_t i = cv->claim->earlier.n; i-- > 0;) {
		const struct md_task *t = cv->claim->earlier.v[i];
		if (t->status.state >= MD_TASK_ASSIGNED && md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

const struct md_task *claim_last_started(const struct claimed_volume *cv)
{
	for (size_t i = cv->claim->earlier.n; i-- > 0;) {
		const struct md_task *t = cv->claim->earlier.v[i];
		bool started = t->status.state >= MD_TASK_STARTING && t->status.state != MD_TASK_REJECTED;
		if (started && md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			return t;
	}
	return NULL;
}

size_t claim_failures_on(const struct claimed_volume *cv, const char *node)
{
	size_t n = 0;
	for (size_t i = 0; i < cv->claim->earlier.n; i++) {
		const struct md_task *t = cv->claim->earlier.v[i];
		if (streq(t->node.s, node) && md_task_failed(t))
			n++;
	}
	return n;
}

/* ---- the copy that binds ---- */

bool claim_can_check(const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY;
}

bool claim_never_filled(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	if (c->reported && !c->empty)
		return false;

	const struct md_task *last = last_assigned(cv);
	if (!last || !ID_EQ(last->node, c->node))
		return false;

	const struct md_node *n = claim_node(cv->tx, c->node.s);
	if (!n || !n->volumes_known || volume_user(store_tx_base(cv->tx), cv->name, c->node.s))
		return false;

	if (!c->reported)
		return last->status.state == MD_TASK_REJECTED && !claim_last_started(cv);
	return claim_can_check(n) && md_task_failed(last) && claim_failures_on(cv, c->node.s) >= CLAIM_FAILURES_MAX;
}

bool claim_leaves_own_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *bound = md_volume_copy_of(cv->v, cv->claim->service->spec.name);
	return bound && claim_never_filled(cv, bound);
}

/* Has the node listed no such volume, and rejected all tasks with it, whatever their service? */
static bool never_made(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	if (c->reported)
		return false;

	struct store_list here = store_tasks_of_node(store_tx_base(cv->tx), c->node.s);
	bool rejected = false;
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *t = here.v[i];
		if (!md_task_mounts(t, cv->name, MD_MOUNTS_ALL))
			continue;
		if (t->status.state != MD_TASK_REJECTED)
			return false;
		rejected = true;
	}
	return rejected;
}

/* Returns the node on which the service last ran with the volume, or NULL if that is known to have no data in it. */
static const char *last_node(const struct claimed_volume *cv)
{
	const struct md_task *t = claim_last_started(cv);
	const struct md_node *n = t ? claim_node(cv->tx, t->node.s) : NULL;
	if (!n)
		return NULL;

	const struct md_volume_copy *c = md_volume_copy_on(cv->v, n->meta.id);
	if (c && (c->role != COPY_CURRENT || c->shared || claim_never_filled(cv, c)))
		return NULL;

	bool may_have_data = c && (md_volume_copy_has_data(c) || !claim_can_check(n));
	if (!n->volumes_known || !md_task_ended(t) || may_have_data)
		return n->meta.id;
	return NULL;
}

bool claim_used_by_another(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	for (size_t i = 0; i < c->services.n; i++)
		if (!streq(c->services.v[i], cv->claim->service->spec.name) &&
		    store_by_name(store_tx_base(cv->tx), STORE_SERVICE, c->services.v[i]))
			return true;
	return false;
}

/* These keys say how well a copy suits a service that is bound to none. The weightiest comes first. */
struct rank {
	bool used_by_another;
	bool allowed; /* The task's constraints allow its node, or another service uses it. */
	bool bound;   /* A service is bound to it, if only one that was removed. */
	bool has_data;
};

static bool ranks_higher(const struct rank *a, const struct rank *b)
{
	if (a->used_by_another != b->used_by_another)
		return a->used_by_another;
	if (a->allowed != b->allowed)
		return a->allowed;
	if (a->bound != b->bound)
		return a->bound;
	return a->has_data && !b->has_data;
}

/* Returns false if the copy does not suit the service at all. */
static bool rank_copy(const struct claimed_volume *cv, const struct md_volume_copy *c, struct rank *out)
{
	if (c->role != COPY_CURRENT || !md_volume_copy_has_data(c) || claim_never_filled(cv, c))
		return false;
	/* Two services whose tasks are rejected would each go to the other's node. */
	if (claim_leaves_own_copy(cv) && never_made(cv, c))
		return false;

	const struct md_node *n = claim_node(cv->tx, c->node.s);
	bool matches = n && sched_node_matches(&cv->claim->task->spec, n);
	bool another = claim_used_by_another(cv, c);
	/* Constraints that keep two services apart give each a copy of its own. */
	if (n && !matches && another)
		return false;

	*out = (struct rank){
		.used_by_another = another,
		.allowed = matches || another,
		.bound = c->services.n > 0,
		.has_data = md_volume_copy_is_written(cv->v, c),
	};
	return true;
}

const struct md_volume_copy *claim_best_copy(const struct claimed_volume *cv)
{
	const struct md_volume_copy *best = NULL;
	struct rank best_rank = { 0 };

	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		struct rank rank;
		if (!rank_copy(cv, c, &rank))
			continue;
		if (!best || ranks_higher(&rank, &best_rank)) {
			best = c;
			best_rank = rank;
		}
	}
	return best;
}

/* Returns the node on which the store knows the service to have its data, or NULL. */
static const char *known_home(const struct claimed_volume *cv)
{
	const struct md_volume_copy *written =
		cv->together ? replicas_written_copy(store_tx_base(cv->tx), cv->claim->service, cv->v) : NULL;
	if (written)
		return written->node.s;

	const struct md_volume_copy *bound = md_volume_copy_of(cv->v, cv->claim->service->spec.name);
	if (bound && !bound->shared && !claim_never_filled(cv, bound))
		return bound->node.s;
	if (cv->v && cv->v->forgotten)
		return NULL;
	return last_node(cv);
}

const char *claim_home(const struct claimed_volume *cv)
{
	const char *known = known_home(cv);
	if (known || (cv->v && cv->v->forgotten))
		return known;

	const struct md_volume_copy *best = claim_best_copy(cv);
	return best ? best->node.s : NULL;
}

bool claim_is_candidate(const struct claimed_volume *cv, const struct md_volume_copy *c)
{
	struct rank rank, best;
	if (cv->v->forgotten || known_home(cv) || !rank_copy(cv, c, &rank) || !rank.has_data)
		return false;
	return rank_copy(cv, claim_best_copy(cv), &best) && !ranks_higher(&best, &rank);
}
