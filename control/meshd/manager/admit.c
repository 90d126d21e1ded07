/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Issues certificates to nodes that join with a token, and renews those of the cluster's nodes. */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "control/manager/swarm/joins.h"
#include "control/manager/swarm/members.h"
#include "control/manager/raft/raft.h"
#include "control/manager/store/restoring.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/model/network/encryption.h"

struct joining {
	struct manager *mgr;
	struct ca_join_pending *pending;
	struct bytes csr;
	node_id node;
	char addr[64];
	struct net_peer old; /* the certificate that is renewed; zeroed for a join */
	bool worker;         /* it renews a worker's certificate */
};

/*
 * Is the node a voting member of Raft? Then it has a manager certificate already. On the disk of a locked manager only a worker
 * certificate is readable, and it must not be enough to get a manager certificate.
 */
static bool votes(const struct manager *mgr, const struct md_node *n)
{
	return n->manager && manager_votes(mgr, n->manager->raft_id);
}

static void ca_root_bytes(void *arg, struct bytes *out)
{
	struct manager *mgr = arg;
	const struct md_cluster *c = store_cluster(mgr->store);
	if (c)
		bytes_set(out, c->root_cert.p, c->root_cert.n);
}

/* Signs only for a node in the store; one that was removed gets no certificate. */
static void sign(struct joining *j, int code, const struct mesh_err *why)
{
	struct mesh_err err = { 0 };
	struct bytes cert = { 0 };
	const struct md_cluster *c = store_cluster(j->mgr->store);
	const struct md_node *n = store_get(j->mgr->store, STORE_NODE, j->node.s);
	if (!code && (!c || !n))
		code = mesh_fail(&err, MESH_E_NOT_FOUND, "node %s was removed from the swarm", j->node.s);
	else if (code && why)
		err = *why;
	struct ca_issue what = { .node = j->node, .addr = j->addr[0] ? j->addr : NULL };
	if (!code) {
		mesh_id_set(what.cluster.s, c->meta.id);
		what.manager = n->spec.role == MD_ROLE_MANAGER && !(j->worker && votes(j->mgr, n));
		int64_t now = clock_wall_ns();
		/* After a demotion by a clock that was far ahead, a certificate from then would not have begun. */
		if (what.manager && members_issued(n, now) < now + CA_EARLY_NS)
			now = members_issued(n, now);
		what.not_before = now - CA_EARLY_NS;
		what.not_after = ca_not_after(&j->old, now, c->spec.ca.node_cert_expiry);
		code = ca_issue(&c->root_cert, &c->root_key, &j->csr, &what, &cert, &err);
	}
	ca_join_answer(j->pending, code, &what, &cert, &err);
	bytes_set(&cert, NULL, 0);
	bytes_set(&j->csr, NULL, 0);
	free(j);
}

static void on_known(void *arg, int code, const char *, const struct mesh_err *err)
{
	sign(arg, code, err);
}

/*
 * Tunnels lead from each node to all others, so all of them use the same protocol. And where packets have no room for an
 * IPv6 address they have its name, which must be the node's own (base/net/underlay.h).
 */
static int check_underlay(const struct store *s, const char *addr, struct mesh_err *err)
{
	struct ip_addr own, own_name, other, name;
	if (underlay_parse(addr, &own_name, &own))
		return 0; /* The request names no address. */
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *who = md_node_name(n);
		if (underlay_parse(n->description.data_path_addr, &name, &other) ||
		    memcmp(&own, &other, sizeof(own)) == 0)
			continue;
		if (ip_addr_is_v4(&own) != ip_addr_is_v4(&other))
			return mesh_fail(err, MESH_E_INVALID,
			                 "the tunnels of this swarm use %s (node %s: %s), and this node would have %s: "
			                 "choose with --data-path-addr",
			                 ip_addr_is_v4(&other) ? "IPv4" : "IPv6", who, n->description.data_path_addr,
			                 addr);
		if (memcmp(&own_name, &name, sizeof(name)) == 0)
			return mesh_fail(err, MESH_E_CONFLICT,
			                 "packets cannot tell the address %s from %s of node %s: choose another one "
			                 "with --data-path-addr",
			                 addr, n->description.data_path_addr, who);
	}
	return 0;
}

/* Any worker may turn out to be behind NAT, and then needs a name that no other node has. */
static void make_id(struct manager *mgr, node_id *out)
{
	for (bool taken = true; taken;) {
		mesh_id_make(&mgr->m->rng, out->s);
		struct ip_addr own = underlay_nat_name(out->s);
		taken = false;
		STORE_EACH(mgr->store, STORE_NODE, struct md_node, n) {
			struct ip_addr other = underlay_nat_name(n->meta.id);
			taken |= memcmp(&own, &other, sizeof(own)) == 0;
		}
	}
}

static void refuse(struct ca_join_pending *p, int code, const char *text, const char *from)
{
	struct mesh_err err = MESH_ERR(code, "%s", text);
	log_warn("refused a node that wants to join from=%s reason=\"%s\"", from ? from : "?", text);
	ca_join_answer(p, code, NULL, NULL, &err);
}

static const char no_cluster[] = "this manager has not heard of the swarm's leader yet; try again";

static int ca_check_token(void *arg, const char *token, struct mesh_err *err)
{
	const struct md_cluster *c = store_cluster(((struct manager *)arg)->store);
	if (!c)
		return mesh_fail(err, MESH_E_NO_LEADER, no_cluster);
	if (ca_token_equal(token, c->tokens.manager) || ca_token_equal(token, c->tokens.worker))
		return 0;
	return mesh_fail(err, MESH_E_UNAUTHORIZED,
	                 "a valid join token is necessary to join this cluster; it may have been rotated (swarm "
	                 "join-token worker)");
}

static bool may_wait(const struct store *s, const struct ca_join_request *r)
{
	char seen[64];
	uint16_t port;
	bool has_source = r->remote_addr && !net_addr_parse(r->remote_addr, 0, seen, sizeof(seen), &port, NULL);
	return joins_may_wait(s, r->self.advertise, r->self.data_path, has_source ? seen : NULL);
}

static void ca_decide(void *arg, const struct ca_join_request *r, struct ca_join_pending *p)
{
	struct manager *mgr = arg;
	const struct md_cluster *c = store_cluster(mgr->store);
	if (!c) {
		refuse(p, MESH_E_NO_LEADER, no_cluster, r->remote_addr);
		return;
	}
	bool manager = r->token && ca_token_equal(r->token, c->tokens.manager);
	struct mesh_err err = { 0 };
	int rc = r->token ? check_underlay(mgr->store, r->self.data_path, &err) : 0;
	if (rc) {
		refuse(p, rc, err.msg, r->remote_addr);
		return;
	}
	struct joining *j = XNEW(struct joining);
	j->mgr = mgr;
	j->pending = p;
	bytes_set(&j->csr, r->csr->p, r->csr->n);
	snprintf(j->addr, sizeof(j->addr), "%s", r->self.advertise ? r->self.advertise : "");
	if (!r->token) {
		/* First catch up with the leader: the node may have been removed or demoted. */
		j->node = r->peer->node;
		j->old = *r->peer;
		j->worker = !r->peer->manager;
		if (!manager_sync(mgr, on_known, j))
			sign(j, 0, NULL);
		return;
	}
	struct store_tx *tx = store_tx_new(mgr->store, clock_wall_ns());
	make_id(mgr, &j->node);
	struct md_node *n = store_tx_create(tx, STORE_NODE, j->node.s);
	n->spec.role = manager ? MD_ROLE_MANAGER : MD_ROLE_WORKER;
	str_set(&n->status.addr, j->addr);
	n->joined_turn = md_encrypt_turn(store_cluster(mgr->store));
	n->joining = may_wait(mgr->store, r);
	if (restoring_is_unfinished(mgr->store))
		restoring_pause(n);
	manager_commit(mgr, tx, on_known, j);
}

static const char *ca_data_path(void *arg)
{
	const struct manager *mgr = arg;
	return state_data_path(&mgr->m->st);
}

const struct ca_server_ops admit_ops = { ca_root_bytes, ca_check_token, ca_decide, ca_data_path };
