/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: opens and closes the parts of a manager, applies the Raft log to the store, and commits transactions. */
#pragma once

#include "control/meshd/node/meshd.h"

struct seal_key;
/* What a manager needs from the daemon. */
struct manager_ops {
	/* Loads or creates the key that encrypts the log. */
	int (*open_key)(struct meshd *m, const char *keys, const char *log, struct seal_key **out,
	                struct mesh_err *err);
	/* The cluster object has changed, and the store is up to date. */
	void (*on_cluster)(struct meshd *m, struct manager *mgr);
	void (*on_leads)(struct meshd *m);
	void (*on_leads_no_more)(struct meshd *m);
	/* The swarm went on without this manager, from the copy of manager `by`. */
	void (*on_replaced)(struct meshd *m, const struct wire_manager *by);
	void (*on_closing)(struct meshd *m);
};

[[nodiscard]] int manager_open(struct meshd *m, bool bootstrap, struct manager **out, struct mesh_err *err);
void manager_close(struct manager *mgr, void (*cb)(void *arg), void *arg);
/* This node has another address: listens there, and drops all connections. */
void manager_moved(struct manager *mgr, const struct mesh_err *why);
struct store *manager_store(struct manager *mgr);
bool manager_leads(const struct manager *mgr);
/* Does it lead in Raft, but still convert what an earlier version has stored? manager_leads is false until then. */
bool manager_migrates(const struct manager *mgr);
uint64_t manager_leader(const struct manager *mgr); /* the leader's Raft id; 0: not known */
/* Takes tx. */
void manager_commit(struct manager *mgr, struct store_tx *tx, api_done done, void *arg);
/* Sends a message to a node, if that has a session with this manager. */
/* Returns false if the queue of its connection is full now. */
bool manager_send(struct manager *mgr, const char *node, enum wire_kind kind, const void *msg);
/* Its streams to nodes. */
struct mux *manager_mux(struct manager *mgr);
/* As rpc_ask. */
struct rpc_ask *manager_ask(struct manager *mgr, const struct rpc_question *q, const struct rpc_ask_ops *ops,
                            void *arg);
uv_loop_t *manager_loop(const struct manager *mgr);
size_t manager_sessions(const struct manager *mgr);
uint64_t manager_term(const struct manager *mgr);
uint64_t manager_member(const struct manager *mgr);
/* Is this member a voter, by the latest members in the log? */
bool manager_votes(const struct manager *mgr, uint64_t member);
/* Calls done once this store holds all that is committed now. False, without a call: a sole manager always does. */
bool manager_sync(struct manager *mgr, api_done done, void *arg);
/* On the leader: addresses of a network in use and in total. */
bool manager_network_usage(const struct manager *mgr, const char *id, size_t *used, size_t *total);
/* Adds what the jobs of the leader have found. mgr may be NULL. */
void manager_check(const struct manager *mgr, struct findings *out);
void manager_set_synced(struct manager *mgr);
/* Transfers leadership to another manager; false when none is connected. True at once when this one does not lead. */
bool manager_hand_over(struct manager *mgr);
/* Until another manager is known to lead, or nobody has taken over. */
bool manager_hands_over(const struct manager *mgr);
/* Has this manager, as the leader, acted on every change, and have all live nodes acknowledged the result? */
bool manager_delivered(const struct manager *mgr);
/* On the leader, for every node: the last version sent to it and the last it acknowledged. */
void manager_each_session(const struct manager *mgr,
                          void (*fn)(void *arg, const char *node, bool connected, uint64_t sent, uint64_t acked),
                          void *arg);
