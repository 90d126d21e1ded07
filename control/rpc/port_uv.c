/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/port.h"

#include "control/net/ca.h"
#include "control/rpc/mux.h"

struct rpc_caller {
	struct rpc_port *port;
	struct net_conn *conn;
	struct mux *mux;
	bool called;
};

/* ---- the nodes of the swarm ---- */

static void forget_nodes(struct rpc_port *p)
{
	MAP_FOREACH(&p->nodes, e)
		sch_free(&dp_node_schema, e->value);
	map_fini(&p->nodes);
}

static void drop_strangers(struct rpc_port *p, const struct mesh_err *why)
{
	for (size_t i = 0; i < p->callers.len; i++) {
		struct rpc_caller *c = p->callers.data[i];
		if (map_has(&p->nodes, net_peer_of(c->conn)->node.s))
			continue;
		net_close(c->conn, why);
		mux_lost(c->mux, NULL);
	}
}

void rpc_port_follow(struct rpc_port *p, const struct dp_delta *d)
{
	bool gone = d->snapshot;
	if (d->snapshot)
		forget_nodes(p);
	LIST_EACH(&d->changes, const struct dp_change, c) {
		if (c->kind != DP_NODE)
			continue;
		sch_free(&dp_node_schema, map_del(&p->nodes, c->node->id.s));
		if (!c->del)
			map_put(&p->nodes, c->node->id.s, sch_dup(&dp_node_schema, c->node));
		gone |= c->del;
	}
	if (gone)
		drop_strangers(p, &(struct mesh_err){ MESH_E_FORBIDDEN, "this node was removed from the swarm" });
}

node_id rpc_port_self(const struct rpc_port *p)
{
	return net_identity_self(*p->identity)->node;
}

const char *rpc_port_addr(const struct rpc_port *p, const char *node)
{
	const struct dp_node *n = map_get(&p->nodes, node);
	return n ? n->addr : NULL;
}

const char *rpc_port_name(const struct rpc_port *p, const char *node)
{
	const struct dp_node *n = map_get(&p->nodes, node);
	return n && n->hostname ? n->hostname : node;
}

/* ---- calls of other nodes ---- */

static void on_caller_open(void *arg, struct net_conn *conn, const struct net_peer *)
{
	struct rpc_caller *c = arg;
	c->conn = conn;
	c->mux = mux_new(c->port->dials.loop, mux_send_conn, conn);
	vec_push(&c->port->callers, c);
}

static void on_caller_frame(void *arg, struct net_conn *conn, uint16_t type, uint32_t id, const uint8_t *p, size_t n)
{
	struct rpc_caller *c = arg;
	bool in_order = c->called != (type == NET_CALL);
	c->called = true;
	if (!in_order || rpc_serve(&c->port->server, c->mux, conn, type, id, p, n))
		net_close(conn,
		          &(struct mesh_err){ MESH_E_PROTOCOL, "a connection to the node port carries one call" });
}

static void on_caller_drain(void *arg, struct net_conn *)
{
	mux_drain(((struct rpc_caller *)arg)->mux, NULL);
}

static void on_caller_closed(void *arg, struct net_conn *, const struct mesh_err *)
{
	CLEAN_FREE struct rpc_caller *c = arg;
	vec_remove_item(&c->port->callers, c);
	if (c->mux)
		mux_free(c->mux, NULL);
}

static int on_accept(void *arg, const struct net_peer *peer, const struct net_conn_ops **ops, void **conn_arg)
{
	static const struct net_conn_ops caller_ops = { on_caller_open, on_caller_frame, on_caller_drain,
		                                        on_caller_closed };
	struct rpc_port *p = arg;
	bool known = p->nodes.count ? map_has(&p->nodes, peer->node.s) : p->knows(p->server.context, peer);
	if (peer->anonymous || !known)
		return MESH_E_FORBIDDEN;
	struct rpc_caller *c = *conn_arg = XNEW(struct rpc_caller);
	c->port = p;
	*ops = &caller_ops;
	return 0;
}

int rpc_port_listen(struct rpc_port *p, const char *addr, struct mesh_err *err)
{
	if (p->listener)
		net_listener_close(TAKE(p->listener), NULL, NULL);
	return net_listen(p->dials.loop, *p->identity, addr, on_accept, p, &p->listener, err);
}

void rpc_port_stop(struct rpc_port *p, const struct mesh_err *why)
{
	if (p->listener)
		net_listener_close(TAKE(p->listener), NULL, NULL);
	forget_nodes(p);
	drop_strangers(p, why);
	rpc_pending_fail(&p->dials, why);
}

/* ---- calls to other nodes ---- */

static void hang_up(struct rpc_request *r, const struct mesh_err *why)
{
	net_give_up(((struct rpc_dial *)r)->conn, why);
}

void rpc_dial_cancel(struct rpc_dial *d)
{
	if (!d)
		return;
	d->ops = NULL;
	hang_up(&d->pending, &(struct mesh_err){ MESH_E_CLOSED, "closed by this node" });
}

static void on_open(void *arg, struct net_conn *conn, const struct net_peer *)
{
	struct rpc_dial *d = arg;
	d->state = RPC_CONNECTED;
	rpc_request_extend(&d->pending, d->ops->silent_ms);
	(void)net_send(conn, NET_CALL, 1, d->request.data, d->request.len);
}

static void on_frame(void *arg, struct net_conn *, uint16_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	struct rpc_dial *d = arg;
	const struct rpc_dial_ops *ops = d->ops;
	struct mesh_err err;
	if (type != NET_END) {
		rpc_request_extend(&d->pending, ops->silent_ms);
		ops->on_frame(d->arg, type, stream, p, n);
		return;
	}
	(void)mux_end_decode(p, n, &err);
	rpc_dial_cancel(d);
	ops->on_end(d->arg, RPC_ANSWERED, &err);
}

static void on_closed(void *arg, struct net_conn *, const struct mesh_err *err)
{
	static const struct mesh_err closed = { MESH_E_CLOSED, "the connection ended" };
	struct rpc_dial *d = arg;
	rpc_request_stop(&d->pending);
	if (d->ops)
		d->ops->on_end(d->arg, d->state, err && err->code ? err : &closed);
	buf_fini(&d->request);
	free(d);
}

struct rpc_dial *rpc_dial(struct rpc_port *p, const char *node, const char *addr, const struct wire_call *request,
                          const struct rpc_dial_ops *ops, void *arg, struct mesh_err *err)
{
	static const struct net_conn_ops conn_ops = { on_open, on_frame, NULL, on_closed };
	static const struct rpc_request_ops request_ops = { hang_up };
	CLEAN_FREE struct rpc_dial *d = XNEW(struct rpc_dial);
	*d = (struct rpc_dial){ .ops = ops, .arg = arg };
	if (!addr && !(addr = rpc_port_addr(p, node))) {
		(void)mesh_fail(err, MESH_E_NOT_FOUND, "its address is not known");
		return NULL;
	}
	if (net_connect(p->dials.loop, *p->identity, addr, p->number, node, &conn_ops, d, &d->conn, err))
		return NULL;
	sch_encode(&wire_call_schema, request, &d->request);
	rpc_request_start(&p->dials, &d->pending, &request_ops, ops->connect_ms);
	return TAKE(d);
}
