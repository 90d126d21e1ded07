/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/swarm/members.h"

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

#define CERT_LIFE_NS (90 * 24 * 3600 * NS_PER_SEC) /* default lifetime of a node's certificate */

static const struct md_node *node_of(const struct store *s, uint64_t member)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->manager && n->manager->raft_id == member)
			return n;
	return NULL;
}

static bool answers(const struct members_view *v, uint64_t member)
{
	return v->where(v->arg, member) != NULL;
}

void members_renew(struct store_tx *tx, const struct md_node *n, struct mesh_rng *rng)
{
	struct md_node *e = store_tx_edit(tx, STORE_NODE, n->meta.id);
	if (!e->manager)
		e->manager = XNEW(struct md_manager_status);
	do
		e->manager->raft_id = mesh_rng_next(rng);
	while (e->manager->raft_id < 2);
	e->manager->leader = false;
	e->manager->reachability = MD_REACH_UNREACHABLE;
}

/* Updates the manager status of a node that is to become, is or was a manager. */
static void describe(struct store_tx *tx, const struct members_view *v, const struct md_node *n, struct mesh_rng *rng)
{
	bool wanted = n->spec.role == MD_ROLE_MANAGER && !n->joining;
	struct md_node *e;
	if (wanted && !n->manager) {
		members_renew(tx, n, rng);
	} else if (!wanted && n->manager && !raft_member_get(v->conf, n->manager->raft_id)) {
		e = store_tx_edit(tx, STORE_NODE, n->meta.id);
		sch_free(&md_manager_status_schema, TAKE(e->manager));
		e->demoted = members_issued(n, store_tx_now(tx));
	} else if (n->manager) {
		const char *addr = v->where(v->arg, n->manager->raft_id);
		int reach = addr ? MD_REACH_REACHABLE : MD_REACH_UNREACHABLE;
		bool leads = n->manager->raft_id == v->self;
		if (n->manager->leader == leads && n->manager->reachability == reach &&
		    (!addr || streq(addr, n->manager->addr)))
			return;
		e = store_tx_edit(tx, STORE_NODE, n->meta.id);
		e->manager->leader = leads;
		e->manager->reachability = reach;
		if (addr)
			str_set(&e->manager->addr, addr);
	}
}

/* Without this member, does a majority of the remaining voters answer? If not, its removal could never be committed. */
static bool majority_without(const struct members_view *v, uint64_t gone)
{
	unsigned voters = 0, here = 0;
	for (unsigned i = 0; i < v->conf->n; i++) {
		const struct raft_member *m = &v->conf->m[i];
		if (!m->voter || m->id == gone)
			continue;
		voters++;
		here += answers(v, m->id) && v->heard(v->arg, m->id);
	}
	return voters && here > voters / 2;
}

static struct members_change addition(const struct store *s, const struct members_view *v)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->spec.role != MD_ROLE_MANAGER || !n->manager || !answers(v, n->manager->raft_id))
			continue;
		const struct raft_member *m = raft_member_get(v->conf, n->manager->raft_id);
		if (!m || !m->voter)
			return (struct members_change){ m ? MEMBERS_PROMOTE : MEMBERS_ADD, n->manager->raft_id };
	}
	return (struct members_change){ MEMBERS_KEEP, 0 };
}

static struct members_change removal(const struct store *s, const struct members_view *v)
{
	for (unsigned i = 0; i < v->conf->n; i++) {
		const struct raft_member *m = &v->conf->m[i];
		const struct md_node *n = node_of(s, m->id);
		if ((n && n->spec.role == MD_ROLE_MANAGER) || (m->voter && !majority_without(v, m->id)))
			continue;
		if (m->id != v->self)
			return (struct members_change){ MEMBERS_REMOVE, m->id };
		for (unsigned k = 0; k < v->conf->n; k++)
			if (v->conf->m[k].voter && k != i && answers(v, v->conf->m[k].id))
				return (struct members_change){ MEMBERS_HAND_OVER, v->conf->m[k].id };
	}
	return (struct members_change){ MEMBERS_KEEP, 0 };
}

/* Two requests at once may have demoted the last two managers: neither saw the other one's change. */
static void keep_one(struct store_tx *tx, const struct members_view *v)
{
	const struct store *s = store_tx_base(tx);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n->spec.role == MD_ROLE_MANAGER && !n->joining)
			return;
	const struct md_node *self = node_of(s, v->self);
	if (!self)
		return;
	struct md_node *e = store_tx_edit(tx, STORE_NODE, self->meta.id);
	e->spec.role = MD_ROLE_MANAGER;
	store_tx_touch_version(tx, e);
}

struct members_change members_step(struct store_tx *tx, const struct members_view *v, struct mesh_rng *rng)
{
	const struct store *s = store_tx_base(tx);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		describe(tx, v, n, rng);
	keep_one(tx, v);
	struct members_change c = addition(s, v);
	return c.op == MEMBERS_KEEP ? removal(s, v) : c;
}

int64_t members_issued(const struct md_node *n, int64_t now)
{
	return now > n->demoted ? now : n->demoted + NS_PER_SEC;
}

bool members_past(const struct store *s, const char *node, int64_t issued)
{
	const struct md_cluster *c = store_cluster(s);
	const struct md_node *n = store_get(s, STORE_NODE, node);
	if (n)
		return !n->manager && n->demoted && issued <= n->demoted;
	for (size_t i = 0; c && i < c->past_managers.n; i++)
		if (streq(c->past_managers.v[i].node.s, node))
			return true;
	return false;
}

/* The last former managers are remembered whatever the clock says, because it may be wrong. */
#define PAST_KEPT 64

void members_remove_node(struct store_tx *tx, const struct md_node *n)
{
	const struct md_cluster *now = store_cluster(store_tx_base(tx));
	store_tx_delete(tx, STORE_NODE, n->meta.id);
	if (!n->demoted || !now)
		return;
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, now->meta.id);
	size_t kept = 0;
	for (size_t i = 0; i < c->past_managers.n; i++)
		if (c->past_managers.v[i].until > store_tx_now(tx) || i + PAST_KEPT >= c->past_managers.n)
			c->past_managers.v[kept++] = c->past_managers.v[i];
	c->past_managers.n = kept;
	int64_t life = c->spec.ca.node_cert_expiry > CERT_LIFE_NS ? c->spec.ca.node_cert_expiry : CERT_LIFE_NS;
	struct md_past_manager *p = LIST_ADD(&c->past_managers);
	mesh_id_set(p->node.s, n->meta.id);
	p->until = n->demoted + life;
}

int members_may_come(const struct store *s, const struct md_node *n, struct mesh_err *err)
{
	const struct md_node_description *d = &n->description;
	if (underlay_text_is_behind_nat(d->data_path_addr))
		return mesh_fail(
			err, MESH_E_INVALID,
			"%s is behind NAT, and nodes must be able to connect to a manager. Forward its ports at "
			"the router, and let it join again with the public address as --advertise-addr",
			d->hostname ? d->hostname : n->meta.id);
	/* A node without a name was never there, and says its version when it comes. */
	if (!d->hostname || d->level >= store_level(s))
		return 0;
	return mesh_fail(
		err, MESH_E_VERSION,
		"%s runs a version of meshd that is older than what the managers store, and would lose some of "
		"it. Upgrade meshd there first",
		d->hostname);
}

int members_may_go(const struct store *s, const struct md_node *leaving, struct mesh_err *err)
{
	unsigned all = 0, here = 0;
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (n->spec.role != MD_ROLE_MANAGER || n == leaving || streq(n->meta.id, leaving->meta.id))
			continue;
		all++;
		here += n->manager && n->manager->reachability == MD_REACH_REACHABLE;
	}
	if (!all)
		return mesh_fail(err, MESH_E_IN_USE, "attempting to demote the last manager of the swarm");
	if (here > all / 2)
		return 0;
	return mesh_fail(err, MESH_E_IN_USE,
	                 "can't remove member from the raft: this would result in a loss of quorum: %u of the %u other "
	                 "managers answer. Start them again, or promote a worker (node promote) first",
	                 here, all);
}
