/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  the table of requests to other nodes that have not ended. It numbers them, repeats them and keeps their deadlines.
 * Owner: a table is a member of its owner, which fails the requests before it goes. A request is a member of its caller's
 *        struct, and may be freed as soon as it is out of the table.
 */
#pragma once

#include <uv.h>

#include "base/core/err.h"
#include "base/core/map.h"

#define RPC_NO_DEADLINE UINT64_MAX /* for a stream that lasts as long as its reader */

struct rpc_request;
struct rpc_request_ops {
	/* The deadline has passed (MESH_E_TIMEOUT), or the owner fails the request. r is out of the table. */
	void (*on_fail)(struct rpc_request *r, const struct mesh_err *why);
	/* Optional: called every repeat_ms, if the request has a deadline. */
	void (*on_repeat)(struct rpc_request *r);
	uint64_t repeat_ms;
};
struct rpc_request {
	uint32_t number;           /* on the wire */
	struct rpc_pending *table; /* NULL: it has ended */
	const struct rpc_request_ops *ops;
	uint64_t deadline; /* uv_now */
	uv_timer_t *timer;
};
/* It is ready when loop is set, and holds no memory while it is empty. */
struct rpc_pending {
	uv_loop_t *loop;
	struct VEC(struct rpc_request *) v; /* by number */
	uint32_t last;
};

/* Enters r, with a new number if it has none. No callback comes from within. */
void rpc_request_start(struct rpc_pending *t, struct rpc_request *r, const struct rpc_request_ops *ops,
                       uint64_t timeout_ms);
/* Moves the deadline of a request that has one. */
void rpc_request_extend(struct rpc_request *r, uint64_t timeout_ms);
/* Takes r out of its table, if it is in one: it was answered or is cancelled. No callback follows. */
void rpc_request_stop(struct rpc_request *r);

/* Takes a number that no request in the table has. */
uint32_t rpc_pending_number(struct rpc_pending *t);
/* NULL: no request has this number. */
struct rpc_request *rpc_pending_get(const struct rpc_pending *t, uint64_t number);
/* Fails all requests, also those that the callbacks start. */
void rpc_pending_fail(struct rpc_pending *t, const struct mesh_err *why);

/* Visits the requests that were there at the start. type begins with its request. The body may stop and start any. */
#define RPC_EACH(t, type, x)                                                                                           \
	for (struct rpc_cursor x##_at = rpc_pending_cursor(t); x##_at.table; x##_at.table = NULL)                      \
		for (type * x; (x = (type *)rpc_cursor_next(&x##_at));)
struct rpc_cursor {
	const struct rpc_pending *table;
	uint64_t next, last;
};
struct rpc_cursor rpc_pending_cursor(const struct rpc_pending *t);
struct rpc_request *rpc_cursor_next(struct rpc_cursor *c);
