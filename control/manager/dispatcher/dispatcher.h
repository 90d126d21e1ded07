/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the leader's side of all agent sessions: which nodes are alive, what each must run and route to, and which
 *          version each has applied. Turns changes of the store into an ordered stream for each node, and reports of
 *          nodes into changes of the store.
 * Pure:    no sockets, no clock. The shell feeds it sessions, heartbeats, acknowledgements and statuses with the
 *          time, calls disp_step with a transaction, and sends what disp_next gives.
 * Drain:   a task that must stop is first DRAINING on every node that may route to it. When all live ones have
 *          acknowledged that version, the task becomes `drained`, and only then may its agent stop it.
 * Serve:   a task that serves becomes `known` when all live nodes have acknowledged that they send it traffic; only
 *          then does start-first stop the task it replaces.
 * Alive:   after suspect_ns without a message a node's tasks get no new traffic, unless other nodes reach it. After away_ns
 *          it is DISCONNECTED, after down_ns DOWN. If its connection was closed, the machine may still run: its tasks keep
 *          their traffic, and it is DISCONNECTED after closed_ns. While most nodes are missed, none becomes DOWN, for
 *          doubt_ns at most. presence.h has the rules.
 * Too old: a node that is refused for its version cannot be told to stop its tasks. So it is DISCONNECTED, and none of them
 *          is replaced, while it calls or other nodes reach it. Draining it ends that.
 * Times:   of a clock that stops while the leader does not run (control/loop/loop_time.h), so that a pause of the leader makes no
 *          node DOWN.
 */
#pragma once

#include "control/model/nodes/replace.h"
#include "control/model/wire/wire.h"
#include "control/manager/store/store.h"

struct disp;

struct disp_config {
	int64_t suspect_ns, away_ns, closed_ns, down_ns, doubt_ns;
};
/* The timeouts for a cluster's heartbeat period. */
struct disp_config disp_config_of(int64_t heartbeat_period_ns);
/* How often agents send a heartbeat. */
int64_t disp_beat_ns(int64_t heartbeat_period_ns);

/* Watches s. Nodes that the store calls READY have closed_ns to connect. disp_learn must end before the first step. */
struct disp *disp_new(struct store *s, const struct disp_config *c, int64_t now_ns);
/* Prepares the next n tasks or messages about them, so that many of them do not hold up other work. True: that was all. */
bool disp_learn(struct disp *d, size_t n);
void disp_free(struct disp *d);

/*
 * Changes the timeouts. For connected nodes they start now, since agents have yet to learn the new period; the caller
 * tells them.
 */
void disp_configure(struct disp *d, const struct disp_config *c, int64_t now_ns);

/* A session opened; it replaces an older one of the node. The next disp_next sends the node's whole state. */
void disp_connect(struct disp *d, const char *node, const char *addr, const struct md_node_description *desc,
                  int64_t now_ns);
/* closed: the other end closed or reset the connection; false: it timed out. */
void disp_disconnect(struct disp *d, const char *node, bool closed, int64_t now_ns);
/* The node ends its session on purpose, as when its daemon is stopped. */
void disp_farewell(struct disp *d, const char *node);
/* The node has called, and was refused because its version is too old. */
void disp_refuse(struct disp *d, const char *node, int64_t now_ns);
/* The node leaves the swarm: it is DOWN at once. */
void disp_leave(struct disp *d, const char *node, int64_t now_ns);
void disp_beat(struct disp *d, const char *node, int64_t now_ns);
void disp_describe(struct disp *d, const char *node, const struct md_node_description *desc);
void disp_ack(struct disp *d, const char *node, uint64_t version, int64_t now_ns);
void disp_status(struct disp *d, const char *node, const struct wire_status *st);
/* What a node's probes say of the nodes that the leader misses. */
void disp_probed(struct disp *d, const char *node, const struct wire_status *st, int64_t now_ns);

/* Is there something to write or to send? */
bool disp_pending(const struct disp *d);
/*
 * Puts what nodes reported into tx (statuses, node states, drained). Returns the next deadline on the same clock,
 * INT64_MAX for none. disp_settled must follow before the next step.
 */
int64_t disp_step(struct disp *d, struct store_tx *tx, int64_t now_ns);
/* After disp_step, with its time: calls fn for each node that is absent or missed, or has just come back. */
void disp_each_absent(const struct disp *d, int64_t now_ns,
                      void (*fn)(void *arg, const char *node, const struct md_absence *a), void *arg);
/* Does the leader suspect its own network, as of the last step? */
bool disp_doubts(const struct disp *d);
/* Whether the last step's transaction was applied; if not, the next step writes it again. */
void disp_settled(struct disp *d, bool applied);

/* The next message for a node, or false. The caller sends it and clears it (sch_clear). */
bool disp_next(struct disp *d, node_id *node, struct wire_assign *out);
/* The queue of the node's connection is full, so its next message waits for disp_drained. */
void disp_congested(struct disp *d, const char *node);
/* The node's connection has sent its queue. */
void disp_drained(struct disp *d, const char *node);

/* Have all live nodes acknowledged everything that they are to have? */
bool disp_delivered(const struct disp *d);

/* For /metrics and inspection. */
void disp_each_session(const struct disp *d,
                       void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked),
                       void *arg);

/* ---- for features; world.h has the kinds and their keys ---- */

const struct store *disp_store(const struct disp *d);
/* Notes that an object must be rebuilt. net may be NULL. */
void disp_mark(struct disp *d, char kind, const char *id, const char *net);
/* For a kind with one object for each stored one: marks that of the event, or all if ev is NULL. */
void disp_mark_stored(struct disp *d, char kind, enum store_kind stored, const struct store_event *ev);
/* The node of the VPN's gateway gets the objects of these networks, as if it had tasks there. node "": none does. */
void disp_set_gateway(struct disp *d, const char *node, const struct str_list *networks);
/* Marks the services whose labels name others. */
void disp_mark_naming(struct disp *d);
/* Have all live nodes acknowledged the present state of an object that is on no network? */
bool disp_acknowledged(const struct disp *d, char kind, const char *id);
