/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the agent's session with a manager, reconnected whenever it ends. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/model/volumes/move.h"
#include "dataplane/dp.h"

/* What a session tells the daemon. A welcome calls the first three, in this order. */
struct session_ops {
	void (*on_roots)(struct meshd *m, const struct bytes *roots);
	void (*on_first_welcome)(struct meshd *m); /* the first one after which the node is not joining */
	void (*on_role)(struct meshd *m, const struct wire_welcome *w);
	/* The leader has removed the node while it was joining. The callee may close the session. */
	void (*on_refused)(struct meshd *m, const struct mesh_err *why);
};

struct session *session_open(struct meshd *m);
/* say_leave: sends WIRE_LEAVE, so that the manager marks the node as left. */
void session_close(struct session *s, bool say_leave, void (*cb)(void *arg), void *arg);
void session_status(struct session *s, const char *task, const struct md_task_status *st);
void session_applied(struct session *s, uint64_t version);
/* A sleeping service has clients here: the leader starts a task. */
void session_called(struct session *s, const char *service);
/* What the probes say of a node that the leader misses; sent now and with each heartbeat. node NULL: forgets all. */
void session_probed(struct session *s, const char *node, enum dp_answer is);
/* Sends the node's description if it changed. */
void session_describe(struct session *s);
bool session_welcomed(const struct session *s);
/* The epoch of the leader that the node is connected to, or "". s may be NULL. */
const char *session_epoch(const struct session *s);
/* Has the manager been heard within the last two heartbeats? */
bool session_alive(const struct session *s);
/* Asks the manager for a sign of life. */
void session_ping(struct session *s);
/* When the leader was last heard (uv_now); 0 without a session. */
uint64_t session_heard(const struct session *s);
/* host:port of the manager it is connected to or tries. */
const char *session_addr(const struct session *s);
/* Closes the connection; the session reconnects. */
void session_again(struct session *s);
/* One end has another address: drops the connection at once. to (nullable) is the manager to try next. */
void session_move(struct session *s, const node_id *to, const struct mesh_err *why);
/* Node id of the connected manager, or NULL. */
const char *session_manager(const struct session *s);
/* Sends a request (enum wire_run_op) to the manager. MESH_E_NO_LEADER at once when none is connected. */
void session_run(struct session *s, unsigned op, const struct md_task *t, agent_done_fn done, void *arg);
