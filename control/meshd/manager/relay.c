/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Nodes have one session, with the leader. Other managers' streams to nodes (logs, exec, doctor, ...) pass through the
 * leader, which gives each a stream number of its own. It forwards credit unchanged, so the reader sets the pace.
 */
#include "base/mem.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/manager/peers.h"
#include "control/meshd/manager/streams.h"

struct route {
	struct net_conn *manager; /* the manager that opened the stream */
	node_id node;
	uint32_t theirs, ours;
};
struct relay {
	struct manager *mgr;
	struct VEC(struct route) routes;
};

static void to_manager(const struct route *r, uint32_t type, const uint8_t *p, size_t n)
{
	struct peer_relay f = {
		.node = r->node, .type = type, .stream = r->theirs, .data = { (uint8_t *)(uintptr_t)p, n }
	};
	struct buf b = { 0 };
	peer_encode(PEER_RELAY, &f, &b);
	(void)net_send(r->manager, NET_PEER, 0, b.data, b.len); /* the stream's credit limits the queue */
	buf_fini(&b);
}

static void end_at_manager(const struct route *r, const char *why)
{
	struct buf b = { 0 };
	stream_end_encode(MESH_E_CLOSED, why, &b);
	to_manager(r, NET_END, b.data, b.len);
	buf_fini(&b);
}

void relay_from_manager(struct relay *r, struct net_conn *from, const struct peer_relay *f)
{
	struct buf b = { .data = f->data.p, .len = f->data.n };
	struct route new = { from, f->node, f->stream, 0 };
	struct route *known = NULL;
	for (size_t i = 0; i < r->routes.len && !known; i++)
		if (r->routes.data[i].manager == from && r->routes.data[i].theirs == f->stream)
			known = &r->routes.data[i];
	if (!known && f->type != NET_CALL)
		return; /* the stream has ended */
	if (!known) {
		new.ours = manager_new_stream(r->mgr);
		vec_push(&r->routes, new);
		known = &r->routes.data[r->routes.len - 1];
	}
	if (manager_send(r->mgr, f->node.s, (uint16_t)f->type, known->ours, &b) && f->type != NET_END)
		return;
	if (f->type != NET_END)
		end_at_manager(known, "the node is not connected to the leader of the swarm");
	vec_remove(&r->routes, (size_t)(known - r->routes.data));
}

bool relay_from_node(struct relay *r, const char *node, uint32_t type, uint32_t stream, const uint8_t *p, size_t n)
{
	for (size_t i = 0; i < r->routes.len; i++) {
		if (r->routes.data[i].ours != stream || !streq(r->routes.data[i].node.s, node))
			continue;
		to_manager(&r->routes.data[i], type, p, n);
		if (type == NET_END)
			vec_remove(&r->routes, i);
		return true;
	}
	return false;
}

void relay_node_gone(struct relay *r, const char *node)
{
	for (size_t i = r->routes.len; i-- > 0;) {
		if (!streq(r->routes.data[i].node.s, node))
			continue;
		end_at_manager(&r->routes.data[i], "the node's connection ended");
		vec_remove(&r->routes, i);
	}
}

void relay_manager_gone(struct relay *r, const struct net_conn *from)
{
	struct buf none = { 0 };
	for (size_t i = r->routes.len; i-- > 0;) {
		struct route x = r->routes.data[i];
		if (x.manager != from)
			continue;
		vec_remove(&r->routes, i);
		(void)manager_send(r->mgr, x.node.s, NET_END, x.ours, &none);
	}
}

struct relay *relay_new(struct manager *mgr)
{
	struct relay *r = XNEW(struct relay);
	r->mgr = mgr;
	return r;
}

void relay_free(struct relay *r)
{
	if (r)
		vec_fini(&r->routes);
	free(r);
}
