/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a node's reports and requests to the leader, on its session.
 * Owner: the daemon has one, which outlasts its sessions. A request calls back once, unless it is cancelled.
 */
#pragma once

#include "control/rpc/call.h"

/* It is ready when pending.loop is set. */
struct rpc_leader {
	struct rpc_pending pending;
	struct net_conn *conn;  /* NULL: no leader has welcomed this node */
	bool has_ordered_moves; /* This leader has sent WIRE_MOVES, so it takes WIRE_MOVED. */
};

/* ---- for the session ---- */

void rpc_leader_welcomed(struct rpc_leader *l, struct net_conn *conn);
void rpc_leader_lost(struct rpc_leader *l);
void rpc_leader_ran(struct rpc_leader *l, const struct wire_ran *answer);
void rpc_leader_found(struct rpc_leader *l, const struct wire_found *answer);
/* Sends a message of a session, from either end. */
/* Returns false if the queue is full now, as net_send does. */
bool rpc_session_send(struct net_conn *conn, enum wire_kind kind, const void *msg);

/* ---- for everyone ---- */

/* False: no leader that takes this kind is connected. */
bool rpc_leader_send(struct rpc_leader *l, enum wire_kind kind, const void *msg);

/* A request about an address lease. Without a leader it fails at once, unless it is to wait for the coming welcome. */
typedef void (*rpc_ran_fn)(void *arg, int code, const struct mesh_err *err);
void rpc_leader_run(struct rpc_leader *l, const struct wire_run *run, bool wait, rpc_ran_fn done, void *arg);

/* Sends a report, and waits until it is stored. */
void rpc_leader_volumes(struct rpc_leader *l, const struct wire_volumes *report, rpc_ran_fn done, void *arg);

/* Which nodes have an image? Without an answer, done gets none. NULL, without a callback: no leader can be asked. */
typedef void (*rpc_found_fn)(void *arg, const struct wire_found *found);
struct rpc_request *rpc_leader_find(struct rpc_leader *l, const char *image, rpc_found_fn done, void *arg);

/* What has a service in place of the volume with this name or path? It answers and returns as rpc_leader_find. */
struct rpc_request *rpc_leader_successor(struct rpc_leader *l, const char *volume, rpc_found_fn done, void *arg);

/* Which images do services need? It asks for some seconds, also the next leader; then done gets NULL. */
typedef void (*rpc_needs_fn)(void *arg, const struct wire_needs *needs);
struct rpc_request *rpc_leader_needs(struct rpc_leader *l, rpc_needs_fn done, void *arg);

/* r may be NULL. */
void rpc_leader_cancel(struct rpc_request *r);
