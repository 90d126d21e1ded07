/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what managers do for each other: connections (peers_uv.c), writes and reads through the leader
 *         (forward_uv.c), and frames between a manager and nodes, which are connected to the leader only (control/rpc/relay.h).
 * Owner:  struct manager owns one of each; all end with it.
 */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/model/wire/peer.h"
#include "control/manager/raft/raft_node.h"

/* ---- peers_uv.c ---- */

/*
 * One connection to each other manager, reconnected whenever it ends. While its send queue is full, Raft's messages to
 * that manager are dropped; Raft repeats them.
 */
struct peers;
struct peers *peers_new(struct manager *mgr);
/* Makes no more calls into mgr. Calls cb once all connections are closed. */
void peers_close(struct peers *ps, void (*cb)(void *arg), void *arg);
/* Connects to the managers in the store, and closes connections to those that are gone. */
void peers_follow(struct peers *ps);
/*
 * Is the hello from another address than the one where that manager answers? Then it may be a clone's. The connection
 * there is tried, and ends within two seconds if the manager has moved.
 */
bool peers_elsewhere(struct peers *ps, const char *node, const struct peer_hello *h);
/* Another manager said hello: connects to the address it gave. True: it had another one. */
bool peers_found(struct peers *ps, const char *node, const struct peer_hello *h);
/* Drops all connections; they are opened again. */
void peers_again(struct peers *ps, const struct mesh_err *why);
/* Another manager's Raft was heard. After a silence, their link may have healed: connects at once if it did not answer. */
void peers_heard(struct peers *ps, uint64_t member);
/* host:port of a connected member; NULL for others, and for one that has lost its log. */
const char *peers_where(const struct peers *ps, uint64_t member);
/* Did the member's last hello say so? */
bool peers_log_lost(const struct peers *ps, uint64_t member);
/* What a connected member understands (store_level_known); 0 when it is not connected. */
unsigned peers_level(const struct peers *ps, uint64_t member);
/* False when the member is not connected. */
bool peers_send(struct peers *ps, uint64_t member, enum peer_kind kind, const void *msg);
void peers_send_raft(struct peers *ps, uint64_t member, const void *p, size_t n);
/* Sends PEER_HELLO. */
void peers_say_hello(struct manager *mgr, struct net_conn *c);

/* ---- forward_uv.c ---- */

/*
 * A write is done once its command is applied in this store; a read, once this store has applied all that was committed
 * when it began. Both go to the leader, and again to the next one if it changes. A write cannot take effect twice: its
 * command names the revisions of the objects it changes, and is refused once they have changed. One that made an object which
 * was removed since is known to the leader (forward_knows).
 */
struct forward;
struct forward *forward_new(struct manager *mgr, struct rpc_pending *pending);
void forward_close(struct forward *f);
/* Takes cmd. */
void forward_write(struct forward *f, struct buf *cmd, api_done done, void *arg);
void forward_read(struct forward *f, api_done done, void *arg);
/* Sends what waits, after a change of leader or connections. */
void forward_kick(struct forward *f);
/* The connection to a member ended, and with it what was asked of it: that is asked again. */
void forward_lost(struct forward *f, uint64_t member);
void forward_applied(struct forward *f, const void *cmd, size_t n, int rc, const struct mesh_err *err);
/* Was this command applied lately? */
bool forward_knows(const struct forward *f, const void *cmd, size_t n);
void forward_done(struct forward *f, const struct peer_done *d);
/* The store was replaced by a snapshot. */
void forward_restored(struct forward *f);

/* ---- manager_uv.c and members_uv.c, for these ---- */
struct meshd *manager_daemon(struct manager *mgr);
struct raft_node *manager_raft(struct manager *mgr);
struct peers *manager_peers(struct manager *mgr);
/* A manager said hello, or its connection ended. */
void manager_on_peer(struct manager *mgr, uint64_t member, bool answers);
/* A message over this manager's own connection to another one. */
void manager_on_peer_message(struct manager *mgr, unsigned kind, const void *msg);
