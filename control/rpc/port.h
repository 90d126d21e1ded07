/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  calls between any two nodes, at the node port. Each has a connection of its own, with the swarm's certificates.
 * Owner: the daemon has one, which outlasts its connections.
 */
#pragma once

#include "control/rpc/call.h"

/* The owner sets dials.loop and the four members after it. */
struct rpc_port {
	struct rpc_pending dials;
	struct net_identity *const *identity; /* it changes when the node joins a swarm */
	struct rpc_server server;
	/* May this peer call before rpc_port_follow has named any node? */
	bool (*knows)(void *context, const struct net_peer *peer);
	uint16_t number;
	struct net_listener *listener;
	struct map nodes; /* node id -> struct dp_node */
	struct VEC(struct rpc_caller *) callers;
};

/* Listens at this address instead of the last one. */
[[nodiscard]] int rpc_port_listen(struct rpc_port *p, const char *addr, struct mesh_err *err);
/* Closes the listener, ends the calls in both directions, and forgets the nodes. */
void rpc_port_stop(struct rpc_port *p, const struct mesh_err *why);
/* Follows which nodes are in the swarm, and where. The calls of one that was removed are cancelled. */
void rpc_port_follow(struct rpc_port *p, const struct dp_delta *d);
/* Only in a swarm. */
node_id rpc_port_self(const struct rpc_port *p);
/* NULL: it is not known. */
const char *rpc_port_addr(const struct rpc_port *p, const char *node);
/* The node's hostname, or else its id. */
const char *rpc_port_name(const struct rpc_port *p, const char *node);

/* ---- a call to another node ---- */

enum rpc_dial_state { RPC_CONNECTING, RPC_CONNECTED, RPC_ANSWERED /* by NET_END */ };
struct rpc_dial_ops {
	/* Gets all frames but NET_END. It may cancel the call. */
	void (*on_frame)(void *arg, uint16_t type, uint32_t stream, const uint8_t *p, size_t n);
	/* Called once, last. err->code 0: the answer is complete. */
	void (*on_end)(void *arg, enum rpc_dial_state state, const struct mesh_err *err);
	uint64_t connect_ms, silent_ms; /* deadlines: for the connection, and for each frame */
};
struct rpc_dial {
	struct rpc_request pending;
	struct net_conn *conn; /* for further frames, on stream 1 */
	enum rpc_dial_state state;
	struct buf request;
	const struct rpc_dial_ops *ops; /* NULL: it has ended, and is freed when the connection has closed */
	void *arg;
};

/* addr NULL: the one that the port knows. Returns NULL and fills err if no connection can be begun. */
struct rpc_dial *rpc_dial(struct rpc_port *p, const char *node, const char *addr, const struct wire_call *request,
                          const struct rpc_dial_ops *ops, void *arg, struct mesh_err *err);
/* No callback follows. d may be NULL. */
void rpc_dial_cancel(struct rpc_dial *d);
