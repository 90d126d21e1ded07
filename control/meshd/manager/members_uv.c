/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Makes the managers in the store the members of Raft, and handles the messages of other managers. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "base/core/version.h"
#include "control/manager/swarm/quorum.h"
#include "control/meshd/manager/lost_log.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/replaced.h"
#include "control/meshd/manager/versions.h"
#include "control/migrate/encryption.h"

#define RETRY_NS NS_PER_SEC
#define SILENT_MS 2000 /* a member silent for longer counts as unreachable */
#define HEARD_BEATS 4  /* members answer every heartbeat */

/* ---- changes of members ---- */

bool members_sole(const struct manager *mgr)
{
	const struct raft_conf *c = raft_node_members(mgr->raft);
	return c->n == 1 && c->m[0].id == mgr->member && c->m[0].voter && !lost_log(mgr);
}

bool manager_votes(const struct manager *mgr, uint64_t member)
{
	const struct raft_member *m = raft_member_get(raft_node_members(mgr->raft), member);
	return m && m->voter;
}

static int64_t heard_ms(const struct manager *mgr)
{
	return HEARD_BEATS * (int64_t)mgr->tuning.heartbeat_ms;
}

static const char *where(void *arg, uint64_t member)
{
	struct manager *mgr = arg;
	int64_t silence = raft_node_silence_ms(mgr->raft, member);
	if (member == mgr->member)
		return mgr->m->st.announced;
	bool silent = silence > SILENT_MS && silence > heard_ms(mgr) && silence != INT64_MAX;
	return silent || raft_node_log_lost(mgr->raft, member) ? NULL : peers_where(mgr->peers, member);
}

static bool heard(void *arg, uint64_t member)
{
	struct manager *mgr = arg;
	return member == mgr->member || raft_node_silence_ms(mgr->raft, member) <= heard_ms(mgr);
}

static bool connected(void *arg, const char *node)
{
	const struct manager *mgr = arg;
	return map_get(&mgr->sessions, node) != NULL;
}

static void on_changed(void *arg, int status, uint64_t, const struct mesh_err *err)
{
	struct manager *mgr = arg;
	mgr->member_changes = false;
	mgr->members_at = status ? turns_now() + RETRY_NS : 0;
	if (status && status != MESH_E_NO_LEADER && status != MESH_E_CLOSED)
		log_warn("cannot change the managers, trying again reason=\"%s\"", mesh_err_text(err, status));
	manager_kick(mgr);
}

/*
 * Returns how long a member has not answered, in ns, counted from the first call that found it silent. 0: it answers.
 */
static int64_t silence_of(void *arg, uint64_t member)
{
	struct manager *mgr = arg;
	bool answers = where(mgr, member) != NULL;
	for (size_t i = 0; i < mgr->silent.len; i++) {
		if (mgr->silent.data[i].member != member)
			continue;
		int64_t since = mgr->silent.data[i].since;
		if (answers)
			vec_remove(&mgr->silent, i);
		return answers ? 0 : turns_now() - since;
	}
	if (!answers)
		vec_push(&mgr->silent, ((struct silent_member){ member, turns_now() }));
	return 0;
}

/*
 * Promotes or demotes one node if the number of managers that the swarm's labels ask for needs it (quorum.h). Returns whether there are
 * fewer than that.
 */
static bool heal(struct manager *mgr, struct store_tx *tx, const struct members_view *v)
{
	const struct md_cluster *c = store_cluster(mgr->store);
	struct quorum_want want;
	char why[300];
	if (!c || quorum_want(&c->spec.labels, &want, NULL) || !want.managers)
		return false;
	if (quorum_step(tx, &want, v, silence_of, why, sizeof(why)))
		log_warn("%s", why);
	return v->conf->n < want.managers;
}

/* The cluster's level rises to what all members of Raft understand. While one does not answer, it stays. */
static void raise_level(struct manager *mgr, struct store_tx *tx, const struct raft_conf *conf)
{
	const struct md_cluster *now = store_cluster(mgr->store);
	unsigned level = store_level_known;
	for (unsigned i = 0; i < conf->n; i++) {
		unsigned its = peers_level(mgr->peers, conf->m[i].id);
		if (conf->m[i].id != mgr->member && its < level)
			level = its;
	}
	if (!now || level <= store_level(mgr->store))
		return;
	struct md_cluster *c = store_tx_edit(tx, STORE_CLUSTER, now->meta.id);
	c->level = level;
	migrate_encryption(c);
	log_info("all managers run a version that understands level %u: what it adds can be used, and earlier "
	         "versions cannot manage this swarm any more",
	         level);
}

int members_all_know(const struct manager *mgr, struct store_tx *tx, struct mesh_err *err)
{
	char who[300] = "";
	if (!store_cluster(mgr->store) || !store_tx_newer(tx)) /* a new swarm has one manager */
		return 0;
	STORE_EACH(mgr->store, STORE_NODE, struct md_node, n) {
		if (!n->manager || n->manager->raft_id == mgr->member ||
		    peers_level(mgr->peers, n->manager->raft_id) >= store_level_known)
			continue;
		size_t used = strlen(who);
		snprintf(who + used, sizeof(who) - used, "%s%s", used ? ", " : "", md_node_name(n));
	}
	return mesh_fail(
		err, MESH_E_VERSION,
		"this needs a version of meshd that not all managers run yet. Upgrade or start these first: %s",
		*who ? who : "none is left, try again");
}

/* A manager says that it has lost its log, or Raft has found that it lacks what it confirmed. */
static void renew_lost(struct manager *mgr, struct store_tx *tx)
{
	STORE_EACH(mgr->store, STORE_NODE, struct md_node, n) {
		uint64_t id = n->manager && n->spec.role == MD_ROLE_MANAGER ? n->manager->raft_id : 0;
		if (!id || (!peers_log_lost(mgr->peers, id) && !raft_node_log_lost(mgr->raft, id)))
			continue;
		log_warn("a manager has lost some of its log, and joins as a new member node=%s member=%llx",
		         n->meta.id, (unsigned long long)id);
		members_renew(tx, n, &mgr->m->rng);
	}
}

void members_pass(struct manager *mgr, struct store_tx *tx)
{
	struct members_view v = { raft_node_members(mgr->raft), mgr->member, where, heard, connected, mgr };
	struct members_change c = members_step(tx, &v, &mgr->m->rng);
	renew_lost(mgr, tx);
	bool few = c.op == MEMBERS_KEEP && !mgr->member_changes && heal(mgr, tx, &v);
	if (c.op == MEMBERS_KEEP && !mgr->member_changes)
		raise_level(mgr, tx, v.conf);
	unsigned long long id = c.member;
	mgr->members_at = v.conf->n > 1 || few ? turns_now() + RETRY_NS : INT64_MAX;
	if (c.op == MEMBERS_KEEP || mgr->member_changes)
		return;
	mgr->member_changes = true;
	switch (c.op) {
	case MEMBERS_KEEP:
		break;
	case MEMBERS_ADD:
		log_info("a manager comes member=%llx", id);
		raft_node_add(mgr->raft, c.member, on_changed, mgr);
		break;
	case MEMBERS_PROMOTE:
		log_info("a manager has caught up and may vote member=%llx", id);
		raft_node_promote(mgr->raft, c.member, on_changed, mgr);
		break;
	case MEMBERS_REMOVE:
		log_info("a manager goes member=%llx", id);
		raft_node_remove(mgr->raft, c.member, on_changed, mgr);
		break;
	case MEMBERS_HAND_OVER:
		log_info("another manager is to lead");
		raft_node_transfer(mgr->raft, 0, on_changed, mgr);
		break;
	}
}

void members_left(struct manager *mgr, const char *node)
{
	const struct md_node *n = store_get(mgr->store, STORE_NODE, node);
	if (!n || n->spec.role != MD_ROLE_MANAGER || members_sole(mgr))
		return;
	struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
	struct md_node *e = store_tx_edit(tx, STORE_NODE, node);
	e->spec.role = MD_ROLE_WORKER;
	store_tx_touch_version(tx, e);
	manager_commit_only(mgr, tx);
}

/* ---- frames of other managers ---- */

void peers_say_hello(struct manager *mgr, struct net_conn *c)
{
	struct peer_hello h = { .member = mgr->member,
		                .addr = mgr->m->st.announced,
		                .meshd_version = (char *)(uintptr_t)mesh_version,
		                .level = store_level_known,
		                .log_lost = lost_log(mgr) };
	CLEAN_BUF struct buf b = { 0 };
	replaced_fill_hello(mgr, &h);
	peer_encode(PEER_HELLO, &h, &b);
	(void)net_send(c, NET_PEER, 0, b.data, b.len);
}

void manager_on_peer(struct manager *mgr, uint64_t member, bool answers)
{
	mgr->members_at = 0;
	manager_kick(mgr);
	if (!answers && mgr->raft)
		raft_node_lost(mgr->raft, member);
	if (!answers && mgr->forward)
		forward_lost(mgr->forward, member);
	if (mgr->forward)
		forward_kick(mgr->forward);
	if (answers || mgr->orch || member != mgr->relayed_by)
		return;
	/* This node's streams to agents were relayed by that leader and ended with it. */
	mux_lost(mgr->mux, NULL);
}

void manager_on_peer_message(struct manager *mgr, unsigned kind, const void *msg)
{
	const struct peer_relay *r = msg;
	if (kind == PEER_DONE && mgr->forward)
		forward_done(mgr->forward, msg);
	else if (kind == PEER_RELAY)
		(void)mux_frame(mgr->mux, r->node.s, (uint16_t)r->type, r->stream, r->data.p, r->data.n);
}

/* A read or write that another manager sent to this one. */
struct asked {
	const struct manager *mgr;
	struct net_conn *from; /* a reference */
	uint64_t number;
	bool read;
};

static void on_answer(void *arg, int status, uint64_t index, const struct mesh_err *err)
{
	static const struct mesh_err migrates = { MESH_E_NO_LEADER, "the leader converts the stored state" };
	CLEAN_FREE struct asked *a = arg;
	if (a->read && a->mgr->migrating) { /* The other manager asks again. */
		status = migrates.code;
		err = &migrates;
	}

	struct peer_done d = { .number = a->number, .code = status, .index = index };
	struct buf b = { 0 };
	if (status)
		d.text = (char *)(uintptr_t)mesh_err_text(err, status);
	peer_encode(PEER_DONE, &d, &b);
	/* The sender of a write sees it applied in its own store, and needs an answer only on failure. */
	if (status || a->read)
		(void)net_send(a->from, NET_PEER, 0, b.data, b.len);
	buf_fini(&b);
	net_unref(a->from);
}

static void answer(struct agent_session *s, const struct peer_request *r, bool read)
{
	/* An earlier leader had it too, and its sender has seen that it was applied, or will see it. */
	if (!read && forward_knows(s->mgr->forward, r->command.p, r->command.n))
		return;
	struct asked *a = XNEW(struct asked);
	*a = (struct asked){ s->mgr, net_ref(s->conn), r->number, read };
	if (read)
		raft_node_read(s->mgr->raft, on_answer, a);
	else
		raft_node_propose(s->mgr->raft, r->command.p, r->command.n, on_answer, a);
}

/*
 * A new leader has applied all entries of earlier leaders only when its own first entry is committed. Until then it
 * must also accept managers that its store does not list yet: it may need them for that commit.
 */
bool members_known(const struct manager *mgr)
{
	uint64_t leader = mgr->raft ? raft_node_leader(mgr->raft) : 0;
	return store_cluster(mgr->store) && leader && (leader != mgr->member || raft_node_leads(mgr->raft));
}

/*
 * May this connection speak for a Raft member? Its certificate must say manager, and the member id must not belong to
 * another node. The store must list the node as a manager too, except while the store may be behind, or when the peer
 * is the leader, whose promotion may not have been applied here yet.
 */
static bool may_manage(const struct agent_session *s, uint64_t member)
{
	const struct manager *mgr = s->mgr;
	const struct net_peer *peer = net_peer_of(s->conn);
	if (!peer->manager || members_past(mgr->store, s->node.s, peer->not_before + CA_EARLY_NS))
		return false;
	STORE_EACH(mgr->store, STORE_NODE, struct md_node, other)
		if (member && other->manager && other->manager->raft_id == member && !streq(other->meta.id, s->node.s))
			return false;
	if (!members_known(mgr) || member == raft_node_leader(mgr->raft))
		return true;
	const struct md_node *n = store_get(mgr->store, STORE_NODE, s->node.s);
	return n && n->manager && (!member || n->manager->raft_id == member);
}

/* Sends this manager's hello before closing, so that the other manager also sees that the clusters differ. */
static void refuse_other_epoch(struct agent_session *s)
{
	struct mesh_err err = MESH_ERR(MESH_E_FORBIDDEN,
	                               "the swarm went on from one manager's copy, and this one is not of the same");
	peers_say_hello(s->mgr, s->conn);
	net_close(s->conn, &err);
}

bool members_too_old(struct manager *mgr, const struct net_peer *peer, const struct peer_hello *h, struct mesh_err *err)
{
	if (!versions_check_manager(mgr->store, h, peer->node.s, err)) {
		versions_accepted(mgr, peer->node.s);
		return false;
	}
	versions_refused(mgr, peer->node.s, peer->addr, err);
	return true;
}

/* Connections from a manager's former address would stay until a timeout, and delay the stop of this daemon. */
static void drop_former(const struct agent_session *s)
{
	struct mesh_err why = MESH_ERR(MESH_E_CLOSED, "the manager has another address");
	for (size_t i = 0; i < s->mgr->open.len; i++) {
		const struct agent_session *other = s->mgr->open.data[i];
		if (other != s && other->member && ID_EQ(other->node, s->node))
			net_give_up(other->conn, &why);
	}
}

/* Raft must not hear two machines as one member. A manager that has moved calls again. */
static void refuse_second(struct agent_session *s)
{
	struct mesh_err err = MESH_ERR(MESH_E_CONFLICT, "manager %s still answers at another address", s->node.s);
	net_close(s->conn, &err);
}

static int on_peer_frame(struct agent_session *s, const uint8_t *p, size_t n)
{
	const struct schema *schema = n ? peer_schema(p[0]) : NULL;
	struct manager *mgr = s->mgr;
	if (!schema)
		return 0; /* a kind that a later version added */
	void *msg = sch_new(schema);
	int rc = sch_decode(schema, msg, p + 1, n - 1);
	const struct peer_hello *h = msg;
	struct mesh_err err = { 0 };
	if (rc)
		;
	else if (p[0] == PEER_HELLO && replaced_by(mgr, net_peer_of(s->conn), h))
		refuse_other_epoch(s);
	else if (p[0] == PEER_HELLO && !may_manage(s, h->member))
		rc = MESH_E_FORBIDDEN;
	else if (p[0] == PEER_HELLO && members_too_old(mgr, net_peer_of(s->conn), h, &err))
		net_close(s->conn, &err);
	else if (p[0] == PEER_HELLO && peers_elsewhere(mgr->peers, s->node.s, h))
		refuse_second(s);
	else if (p[0] == PEER_HELLO) {
		s->member = h->member;
		s->log_lost = h->log_lost;
		mgr->members_at = 0;
		manager_kick(mgr);
		peers_say_hello(mgr, s->conn);
		if (peers_found(mgr->peers, s->node.s, h))
			drop_former(s);
		raft_node_found(mgr->raft, h->member);
	} else if (!s->member || !may_manage(s, s->member))
		rc = MESH_E_FORBIDDEN;
	else if (p[0] == PEER_READ || p[0] == PEER_WRITE)
		answer(s, msg, p[0] == PEER_READ);
	else if (p[0] == PEER_TOUR)
		tours_pass(mgr, msg);
	else if (p[0] == PEER_RELAY && mgr->orch)
		relay_from_manager(&mgr->relay, s->conn, msg);
	sch_free(schema, msg);
	return rc;
}

int members_frame(struct agent_session *s, uint16_t type, const uint8_t *p, size_t n)
{
	if (type == NET_PEER)
		return on_peer_frame(s, p, n);
	if (!s->member || !may_manage(s, s->member))
		return MESH_E_FORBIDDEN;
	if (s->log_lost)
		return 0; /* Its id must not count any more. */
	if (s->mgr->peers)
		peers_heard(s->mgr->peers, s->member);
	raft_node_receive(s->mgr->raft, s->member, p, n);
	if (s->mgr->forward)
		forward_kick(s->mgr->forward);
	return 0;
}
