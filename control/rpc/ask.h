/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a manager makes the same call to all nodes, or to one. It takes each record at once. Records cost no credit,
 *        unless the node sends them with rpc_write_with_credit. The caller gives that back with rpc_ask_consumed.
 * Owner: the caller, which cancels it if it goes before on_end. No callback comes from within rpc_ask.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/rpc/pending.h"

struct mux;
struct rpc_ask;

struct rpc_question {
	const char *name;     /* in the nodes' table of calls */
	struct str_list args; /* "@ID TEXT" goes to that node alone, as TEXT */
	uint64_t timeout_ms;  /* a node that takes longer ends with MESH_E_TIMEOUT */
	const char *node;     /* NULL: all nodes of the store */
};
/* All members are optional. All but on_end may cancel. */
struct rpc_ask_ops {
	/* One record as the node sent it, not checked yet. */
	void (*on_record)(void *arg, const char *node, const char *p, size_t n);
	/* Once for each node. code 0: its answer is complete; else why there is none. */
	void (*on_node_end)(void *arg, const char *node, int code, const struct mesh_err *err);
	/* Called once, last. The struct rpc_ask is freed then. */
	void (*on_end)(void *arg);
};

struct rpc_ask *rpc_ask(uv_loop_t *loop, struct mux *t, const struct store *store, const struct rpc_question *q,
                        const struct rpc_ask_ops *ops, void *arg);
/* The nodes cancel their jobs, and no callback follows. a may be NULL. */
void rpc_ask_cancel(struct rpc_ask *a);
/* These two are for a question to one node. They do nothing once its call has ended. */
void rpc_ask_consumed(struct rpc_ask *a, size_t cost);
/* Sends a few bytes to the node's handler. They cost no credit. */
void rpc_ask_write(struct rpc_ask *a, const void *p, size_t n);
