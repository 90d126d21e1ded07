/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/rpc/relay.h"

struct relay_route {
	struct relay *relay;
	struct net_conn *manager; /* the manager that opened the stream */
	uint32_t id;              /* its number for the stream */
	node_id node;
	struct rpc_call *stream;
};

static void to_manager(void *arg, uint16_t type, const uint8_t *p, size_t n)
{
	const struct relay_route *r = arg;
	struct peer_relay f = {
		.node = r->node, .type = type, .stream = r->id, .data = { (uint8_t *)(uintptr_t)p, n }
	};
	CLEAN_BUF struct buf b = { 0 };
	peer_encode(PEER_RELAY, &f, &b);
	(void)net_send(r->manager, NET_PEER, 0, b.data, b.len); /* the stream's credit limits the queue */
}

static void route_free(struct relay_route *r)
{
	vec_remove_item(&r->relay->routes, r);
	free(r);
}

static void route_close(struct relay_route *r)
{
	rpc_end(r->stream, 0, NULL);
	route_free(r);
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	CLEAN_BUF struct buf b = { 0 };
	mux_end_encode(code, err, &b);
	to_manager(arg, NET_END, b.data, b.len);
	route_free(arg);
}

static void route_open(struct relay *relay, struct net_conn *from, const struct peer_relay *f)
{
	static const struct rpc_call_ops ops = { .on_frame = to_manager, .on_end = on_end };
	static const struct mesh_err absent = { MESH_E_CLOSED, "the node is not connected to the leader of the swarm" };
	struct relay_route *r = XNEW(struct relay_route);
	*r = (struct relay_route){ .relay = relay, .manager = from, .id = f->stream, .node = f->node };
	vec_push(&relay->routes, r);
	r->stream = mux_open_encoded(relay->mux, f->node.s, f->data.p, f->data.n, RPC_NO_DEADLINE, &ops, r);
	if (!r->stream)
		on_end(r, absent.code, &absent);
}

void relay_from_manager(struct relay *r, struct net_conn *from, const struct peer_relay *f)
{
	struct relay_route *known = NULL;
	for (size_t i = 0; i < r->routes.len && !known; i++)
		if (r->routes.data[i]->manager == from && r->routes.data[i]->id == f->stream)
			known = r->routes.data[i];
	if (known && f->type == NET_END)
		route_close(known);
	else if (known)
		mux_forward(known->stream, (uint16_t)f->type, f->data.p, f->data.n);
	else if (f->type == NET_CALL)
		route_open(r, from, f);
}

void relay_manager_gone(struct relay *r, const struct net_conn *from)
{
	for (size_t i = r->routes.len; i-- > 0;)
		if (r->routes.data[i]->manager == from)
			route_close(r->routes.data[i]);
}

void relay_fini(struct relay *r)
{
	vec_fini(&r->routes);
}
