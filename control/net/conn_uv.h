/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shared by net_uv.c (connections) and listen_uv.c (listeners). Internal to control/net. */
#pragma once

#include "control/net/net.h"

/* Called once the peer's certificate is verified: fills ops and arg, or refuses with a code. */
typedef int (*conn_accept_fn)(struct net_listener *l, const struct net_peer *peer, const struct net_conn_ops **ops,
                              void **arg);
struct conn_owner_ops {
	conn_accept_fn accept;
	/* A connection has ended before accept returned 0 for it; err->code is 0 when the listener closed it. */
	void (*gone)(struct net_listener *l, struct net_conn *c, const struct mesh_err *err);
};

/* Accepts one connection from the listening socket. */
int conn_accept(uv_loop_t *loop, uv_stream_t *server, struct net_identity *id, struct net_listener *l,
                const struct conn_owner_ops *owner, struct net_conn **out) MESH_MUST_CHECK;
/* Closes at once, without telling the other end. */
void conn_abort(struct net_conn *c);
