/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Connections that others open to a manager: sessions of agents (session_uv.c is their side), other managers, and nodes
 * that want a certificate.
 */
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/loop/loop_time.h"
#include "base/core/mem.h"
#include "control/effects/jobs.h"
#include "control/manager/swarm/recovery.h"
#include "control/manager/store/restoring.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/finds.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/manager_int.h"
#include "control/model/volumes/move.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/run_requests.h"
#include "control/meshd/manager/trust.h"
#include "control/meshd/manager/versions.h"
#include "control/model/wire/hello.h"
#include "control/model/wire/tasks.h"

void agents_host(const struct agent_session *s, char out[64])
{
	uint16_t port;
	if (net_addr_parse(net_peer_of(s->conn)->addr, 0, out, 64, &port, NULL))
		snprintf(out, 64, "?");
}

enum mux_sent agents_send(void *arg, const char *node, uint16_t type, uint32_t id, const void *p, size_t n)
{
	struct manager *mgr = arg;
	struct agent_session *s = map_get(&mgr->sessions, node);
	if (s)
		return mux_send_conn(s->conn, node, type, id, p, n);
	if (mgr->orch || !mgr->raft)
		return MUX_UNREACHABLE;
	/* Only the leader has sessions with nodes; it relays the frame. */
	struct peer_relay f = { .type = type, .stream = id, .data = { (uint8_t *)(uintptr_t)p, n } };
	mesh_id_set(f.node.s, node);
	mgr->relayed_by = raft_node_leader(mgr->raft);
	return peers_send(mgr->peers, mgr->relayed_by, PEER_RELAY, &f) ? MUX_SENT : MUX_UNREACHABLE;
}

bool manager_send(struct manager *mgr, const char *node, enum wire_kind kind, const void *msg)
{
	const struct agent_session *s = map_get(&mgr->sessions, node);
	return !s || rpc_session_send(s->conn, kind, msg);
}

static void fill_welcome(struct manager *mgr, struct wire_welcome *w)
{
	const struct md_cluster *c = store_cluster(mgr->store);
	const struct node_state *st = &mgr->m->st;
	w->heartbeat_ns = disp_beat_ns(manager_heartbeat_ns(mgr));
	w->data_path_port = c ? c->data_path_port : MESH_VXLAN_PORT;
	w->cert_life_ns = c ? c->spec.ca.node_cert_expiry : 0;
	w->level = store_level_known;
	w->finds = w->loads = w->volumes = w->confirms = true;
	if (c) {
		bytes_set(&w->roots, c->root_cert.p, c->root_cert.n);
		mesh_id_set(w->epoch.s, epoch_name(c));
	}
	STORE_EACH(mgr->store, STORE_NODE, struct md_node, n) {
		if (!n->manager || !n->manager->addr || !*n->manager->addr)
			continue;
		/* A node calls a named leader at once, and would spin until the store is converted. */
		if (mgr->raft && !mgr->migrating && n->manager->raft_id == raft_node_leader(mgr->raft))
			mesh_id_set(w->leader.s, n->meta.id);
		struct wire_manager *x = LIST_ADD(&w->managers);
		mesh_id_set(x->node.s, n->meta.id);
		x->addr = xstrdup(n->manager->addr);
	}
	for (size_t i = 0; !c && i < st->managers.n; i++) {
		struct wire_manager *x = LIST_ADD(&w->managers);
		x->node = st->managers.v[i].node;
		x->addr = xstrdup(st->managers.v[i].addr);
	}
}

static void send_welcome(struct agent_session *s)
{
	const struct md_node *n = store_get(s->mgr->store, STORE_NODE, s->node.s);
	struct wire_welcome w = { .role = n && n->manager ? WIRE_ROLE_MANAGER : WIRE_ROLE_WORKER,
		                  .member = n && n->manager ? n->manager->raft_id : 0,
		                  .joining = n && joins_waits(&s->mgr->joins, n) };
	fill_welcome(s->mgr, &w);
	rpc_session_send(s->conn, WIRE_WELCOME, &w);
	sch_clear(&wire_welcome_schema, &w);
}

void manager_welcome_all(struct manager *mgr)
{
	MAP_FOREACH(&mgr->sessions, e)
		send_welcome(e->value);
}

void manager_welcome(struct manager *mgr, const char *node)
{
	struct agent_session *s = map_get(&mgr->sessions, node);
	if (s)
		send_welcome(s);
}

static void name_leader(struct agent_session *s)
{
	struct wire_welcome w = { 0 };
	fill_welcome(s->mgr, &w);
	rpc_session_send(s->conn, WIRE_ELSEWHERE, &w);
	sch_clear(&wire_welcome_schema, &w);
}

/* Names the leader, then closes the connection. */
static void send_elsewhere(struct agent_session *s)
{
	name_leader(s);
	/* The connection may take seconds to close. Its end must not count against the node's next session. */
	if (s->hello) {
		s->hello = false;
		map_del(&s->mgr->sessions, s->node.s);
		mux_lost(s->mgr->mux, s->node.s);
		runs_node_gone(s->mgr, s->node.s);
	}
	net_close(s->conn, NULL);
}

void agents_send_elsewhere(struct manager *mgr)
{
	while (mgr->sessions.count)
		MAP_FOREACH(&mgr->sessions, e) {
			send_elsewhere(e->value);
			break;
		}
}

/* The availability asked for at join applies until the node has been READY once. It does not end the pause of a restore. */
static void first_availability(struct agent_session *s, int availability)
{
	const struct md_node *n = store_get(s->mgr->store, STORE_NODE, s->node.s);
	if (!n || n->status.state != MD_NODE_UNKNOWN || availability == n->spec.availability ||
	    (availability == MD_AVAIL_ACTIVE && smap_get(&n->spec.labels, MD_LABEL_RESTORE)))
		return;
	struct store_tx *tx = store_tx_new(s->mgr->store, clock_wall_ns());
	struct md_node *e = store_tx_edit(tx, STORE_NODE, s->node.s);
	e->spec.availability = availability;
	store_tx_touch_version(tx, e);
	manager_commit_only(s->mgr, tx);
}

void agents_admit(struct agent_session *s, const struct wire_hello *h)
{
	struct manager *mgr = s->mgr;
	struct agent_session *old = map_put(&mgr->sessions, s->node.s, s);
	if (old && old != s) {
		struct mesh_err err = MESH_ERR(MESH_E_CONFLICT, "a newer session of node %s took over", s->node.s);
		old->hello = false;
		mux_lost(mgr->mux, s->node.s);
		net_close(old->conn, &err);
	}
	s->hello = true;
	if (h->description.level >= store_level(mgr->store)) /* Otherwise it is still refused as a manager. */
		versions_accepted(mgr, s->node.s);
	mgr->moves_changed = true;
	char host[64];
	agents_host(s, host);
	first_availability(s, h->availability);
	send_welcome(s);
	FEATURE_CALL(on_connected, mgr->orch, s->node.s);
	disp_connect(mgr->disp, s->node.s, host, &h->description, turns_now());
	manager_kick(mgr);
	log_info("node connected node=%s hostname=%s addr=%s version=%s", s->node.s,
	         h->description.hostname ? h->description.hostname : "?", host,
	         h->meshd_version ? h->meshd_version : "?");
}

/*
 * A node logs each attempt whose reason differs from the last one, and would try all managers in turn. So it is sent back
 * to this leader, which it calls at once. The delay slows that down, and is shorter than the node's patience.
 */
constexpr uint64_t REFUSAL_DELAY_MS = 1000;

struct late_refusal {
	struct rpc_request delay;
	struct agent_session *s;
	struct mesh_err why;
};

static void on_refusal_due(struct rpc_request *delay, const struct mesh_err *)
{
	const struct late_refusal *r = CONTAINER_OF(delay, struct late_refusal, delay);
	name_leader(r->s);
	net_close(r->s->conn, &r->why);
}

static void refuse_late(struct agent_session *s, const struct mesh_err *why)
{
	static const struct rpc_request_ops ops = { on_refusal_due };
	s->refusal = XNEW(struct late_refusal);
	*s->refusal = (struct late_refusal){ .s = s, .why = *why };
	rpc_request_start(&s->mgr->refusals, &s->refusal->delay, &ops, REFUSAL_DELAY_MS);
}

static void on_hello(struct agent_session *s, const struct wire_hello *h)
{
	struct manager *mgr = s->mgr;
	struct mesh_err why = { 0 };
	if (s->refusal)
		return;

	if (versions_check_node(h, s->node.s, &why)) {
		versions_refused(mgr, s->node.s, net_peer_of(s->conn)->addr, &why);
		disp_refuse(mgr->disp, s->node.s, turns_now());
		refuse_late(s, &why);
	} else if (joins_greet(&mgr->joins, mgr->store, s->node.s, &h->description, turns_now(), &why)) {
		versions_refused(mgr, s->node.s, net_peer_of(s->conn)->addr, &why);
		refuse_late(s, &why);
	} else {
		clones_hello(s, h);
	}
}

static int on_session_message(struct agent_session *s, const uint8_t *p, size_t n, struct mesh_err *err)
{
	union {
		struct wire_hello hello;
		struct md_node_description description;
		struct wire_status status;
		struct wire_ack ack;
		struct wire_run run;
		struct wire_find find;
		struct wire_loads loads;
		struct wire_moved moved;
		struct wire_volumes volumes;
		char none;
	} msg = { 0 };
	struct manager *mgr = s->mgr;
	if (!n || p[0] > WIRE_MOVED || !wire_schema(p[0]) || (p[0] == WIRE_HELLO) == s->hello)
		return MESH_E_PROTOCOL;
	if (!mgr->disp) {
		send_elsewhere(s);
		return 0;
	}
	const struct schema *schema = wire_schema(p[0]);
	int64_t now = turns_now();
	int rc = sch_decode(schema, &msg, p + 1, n - 1);
	if (!rc && p[0] == WIRE_STATUS)
		rc = trust_status(s, &msg.status, err);
	if (!rc) {
		/* Before the message is handled: a beat after WIRE_LEAVE would keep the node alive. */
		if (s->hello)
			disp_beat(mgr->disp, s->node.s, now);
		switch ((enum wire_kind)p[0]) {
		case WIRE_HELLO:
			on_hello(s, &msg.hello);
			break;
		case WIRE_HEARTBEAT:
			rpc_session_send(s->conn, WIRE_HEARTBEAT, NULL);
			break;
		case WIRE_DESCRIBE:
			disp_describe(mgr->disp, s->node.s, &msg.description);
			break;
		case WIRE_STATUS:
			disp_status(mgr->disp, s->node.s, &msg.status);
			disp_probed(mgr->disp, s->node.s, &msg.status, now);
			jobs_status(mgr->jobs, &msg.status);
			if (msg.status.farewell)
				disp_farewell(mgr->disp, s->node.s);
			if (msg.status.called.n) {
				FEATURE_CALL(on_called, mgr->orch, &msg.status.called, clock_wall_ns());
				manager_kick(mgr);
			}
			break;
		case WIRE_ACK:
			disp_ack(mgr->disp, s->node.s, msg.ack.version, now);
			break;
		case WIRE_LEAVE:
			disp_leave(mgr->disp, s->node.s, now);
			members_left(mgr, s->node.s);
			break;
		case WIRE_RUN:
			runs_request(mgr, s->node.s, &msg.run);
			break;
		case WIRE_FIND:
			finds_ask(mgr, s->node.s, &msg.find);
			break;
		case WIRE_VOLUMES:
			FEATURE_CALL(on_volumes, mgr->orch, s->node.s, &msg.volumes);
			manager_kick(mgr);
			break;
		case WIRE_MOVED:
			FEATURE_CALL(on_moved, mgr->orch, s->node.s, &msg.moved, clock_wall_ns());
			manager_kick(mgr);
			break;
		case WIRE_LOAD:
			FEATURE_EACH(f, on_loads)
				manager_wake_at(mgr, f->on_loads(mgr->orch, s->node.s, &msg.loads, clock_wall_ns()));
			break;
		default:
			break;
		}
		if (disp_pending(mgr->disp))
			manager_kick(mgr);
	}
	sch_clear(schema, &msg);
	return rc;
}

static void refuse_removed(struct agent_session *s)
{
	const struct net_peer *peer = net_peer_of(s->conn);
	struct mesh_err err = MESH_ERR(
		MESH_E_FORBIDDEN, "node %s was removed from the swarm; leave it (swarm leave --force) and join again",
		peer->node.s);
	log_warn("refused a node node=%s addr=%s reason=\"%s\"", peer->node.s, peer->addr, err.msg);
	net_close(s->conn, &err);
}

static void on_open(void *arg, struct net_conn *c, const struct net_peer *peer)
{
	struct agent_session *s = arg;
	s->conn = c;
	s->node = peer->node;
	struct mesh_err err = { 0 };
	s->removed = members_known(s->mgr) && !store_get(s->mgr->store, STORE_NODE, peer->node.s);
	/* A former manager says first of which epoch it is, and may have to learn of a later one. */
	if (s->removed && !peer->manager) {
		refuse_removed(s);
	} else if (trust_open(s, &err)) {
		log_warn("refused a node node=%s addr=%s reason=\"%s\"", peer->node.s, peer->addr, err.msg);
		net_close(c, &err);
	}
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct agent_session *s = arg;
	struct mesh_err err = { 0 };
	struct turn_piece piece;
	int rc = 0;
	if (s->removed && type != NET_PEER) {
		refuse_removed(s);
		return;
	}
	turn_begin(&piece, "hear a node", NULL);
	if (type == NET_END && clones_answered(s, stream))
		;
	else if (mux_frame(s->mgr->mux, s->node.s, type, stream, p, n))
		;
	else if ((rc = trust_hear(s, type, p, n, &err)))
		;
	else if (type == NET_SESSION)
		rc = on_session_message(s, p, n, &err);
	else if (type == NET_RAFT || type == NET_PEER)
		rc = members_frame(s, type, p, n);
	else if (type == NET_RENEW_CSR)
		ca_server_renew_frame(s->mgr->ca, c, stream, p, n);
	turn_end(&piece);
	if (rc) {
		if (rc == MESH_E_FORBIDDEN && !err.code)
			mesh_fail(&err, rc, "node %s is no manager of this swarm", s->node.s);
		else if (!err.code)
			mesh_fail(&err, rc, "node %s sent a message this manager cannot read (type %u)", s->node.s,
			          type);
		log_warn("closing a session node=%s reason=\"%s\"", s->node.s, mesh_err_text(&err, rc));
		net_close(c, &err);
	}
}

static void on_conn_closed(void *arg, struct net_conn *c, const struct mesh_err *err)
{
	struct agent_session *s = arg;
	struct manager *mgr = s->mgr;
	clones_closed(s);
	if (s->refusal)
		rpc_request_stop(&s->refusal->delay);
	free(s->refusal);
	if (s->member)
		relay_manager_gone(&mgr->relay, c);
	if (s->hello) {
		if (map_get(&mgr->sessions, s->node.s) == s)
			map_del(&mgr->sessions, s->node.s);
		mux_lost(mgr->mux, s->node.s);
		runs_node_gone(mgr, s->node.s);
		/* A connection that was closed or reset comes from a running machine; a timeout does not. */
		bool alive = !err || err->code != -ETIMEDOUT;
		if (mgr->disp) {
			disp_disconnect(mgr->disp, s->node.s, alive, turns_now());
			manager_kick(mgr);
		}
		log_info("node disconnected node=%s reason=\"%s\"", s->node.s, mesh_err_text(err, MESH_E_CLOSED));
	}
	for (size_t i = mgr->open.len; i-- > 0;)
		if (mgr->open.data[i] == s)
			vec_remove(&mgr->open, i);
	free(s);
	if (mgr->closing)
		manager_gone(mgr);
}

static void on_drain(void *arg, struct net_conn *)
{
	struct agent_session *s = arg;
	if (!s->hello)
		return;
	if (s->mgr->disp) {
		disp_drained(s->mgr->disp, s->node.s);
		manager_kick(s->mgr);
	}
	mux_drain(s->mgr->mux, s->node.s);
}

static const struct net_conn_ops session_ops = { on_open, on_frame, on_drain, on_conn_closed };

int agents_accept(void *arg, const struct net_peer *peer, const struct net_conn_ops **ops, void **conn_arg)
{
	struct manager *mgr = arg;
	if (mgr->closing)
		return -1;
	if (peer->anonymous) {
		*ops = ca_server_conn_ops(mgr->ca, conn_arg);
		return 0;
	}
	struct agent_session *s = XNEW(struct agent_session);
	s->mgr = mgr;
	s->conn = NULL;
	vec_push(&mgr->open, s);
	*ops = &session_ops;
	*conn_arg = s;
	return 0;
}
