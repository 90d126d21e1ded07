/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  a call between two nodes, and the table by which a node answers calls. NET_CALL opens it, each NET_DATA is a
 *        record or a piece of a stream, and NET_END from either end closes it.
 * Owner: the connection's table (mux.h). A call is freed by rpc_end, or after its on_end or cancel. The caller
 *        keeps the deadline: when it gives up, or its connection ends, the handler's job is cancelled.
 */
#pragma once

#include "control/model/wire/wire.h"
#include "control/net/net.h"
#include "control/rpc/pending.h"

struct rpc_call;
struct jw;

enum rpc_flags {
	RPC_JSON = 1,      /* records are JSON, not the binary encoding */
	RPC_NODE_PORT = 2, /* any node calls it at the node port; without this flag, only a manager on the session */
};
/* A row of the table of calls. The last row has no name. */
struct rpc_method {
	const char *name;
	const struct schema *schema;            /* of the answer's records; NULL: the handler writes them itself */
	void (*handler)(struct rpc_call *call); /* ends the call, or gives it a job with rpc_defer */
	unsigned flags;
};
struct rpc_server {
	const struct rpc_method *methods;
	void *context;
	bool node_port;
	/* Nullable. Finds a call that methods lacks, and may change its context. */
	const struct rpc_method *(*other)(struct rpc_call *call, bool node_port);
};

/* A callback may open and end any call. All members are optional. */
struct rpc_call_ops {
	/* False: the sender gets no credit until mux_resume. What is in flight still arrives. */
	bool (*on_data)(void *arg, const uint8_t *p, size_t n);
	/* There is room again after a send returned false. */
	void (*on_room)(void *arg);
	/* The other end closed the call, was lost or is late. code 0: it closed after all its data. */
	void (*on_end)(void *arg, int code, const struct mesh_err *err);
	/* Gets NET_DATA and NET_WINDOW as they are, and the call keeps no account of credit. */
	void (*on_frame)(void *arg, uint16_t type, const uint8_t *p, size_t n);
	const char *lost; /* the error's text when the connection is lost */
};

struct rpc_call {
	struct rpc_request pending;
	/* For handlers: */
	const struct wire_call *request; /* valid until the handler returns */
	void *context;                   /* the server's */
	struct net_conn *conn;
	const struct rpc_call_ops *ops; /* a handler may set them; they get its job */
	uint32_t data_stream;           /* of NET_DATA: the call's number, unless the handler sets another */
	bool waits;                     /* a send returned false, and on_room has not followed yet */
	/* Private: */
	struct mux *mux;
	const struct rpc_method *method;
	node_id node;
	void (*cancel)(void *job);
	void *arg;
	int64_t credit;
	size_t consumed; /* since the last NET_WINDOW */
	bool full;       /* the send queue is full, until mux_drain */
	bool paused;     /* on_data returned false, until mux_resume */
};

/* The row that answers the call, or NULL. */
const struct rpc_method *rpc_method_of(const struct rpc_method *methods, const struct rpc_call *call, bool node_port);
/* Takes a frame of a connection on which this node answers calls. Nonzero: it is a call that cannot be read. */
[[nodiscard]] int rpc_serve(const struct rpc_server *s, struct mux *t, struct net_conn *conn, uint16_t type,
                            uint32_t id, const uint8_t *p, size_t n);

/* The answer comes later. cancel(job) is called if the caller goes before rpc_end. */
void rpc_defer(struct rpc_call *call, void (*cancel)(void *job), void *job);
/* Sends bytes that cost no credit. False: the send queue is full until on_room. */
bool rpc_write(struct rpc_call *call, const void *p, size_t n);
/* Sends bytes that cost one credit each (rpc_ask_consumed). False: pause until on_room. */
bool rpc_write_with_credit(struct rpc_call *call, const void *p, size_t n);
/* Sends a record of the method's schema. */
void rpc_send(struct rpc_call *call, const void *record);
/* Send the last record and end the call. The second takes what w holds. */
void rpc_answer(struct rpc_call *call, const void *record);
void rpc_answer_json(struct rpc_call *call, struct jw *w);
/* Sends NET_END and frees the call, without a callback. code 0: all was sent, else err (nullable) says what failed. */
void rpc_end(struct rpc_call *call, int code, const struct mesh_err *err);
void rpc_fail(struct rpc_call *call, int code, const char *why);
