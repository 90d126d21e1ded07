/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what is done when managers are lost. A surviving one goes on alone (force_new_cluster_uv.c), or a backup becomes the swarm again (backup.h);
 *       managers of before learn that they are replaced (replaced_uv.c).
 */
#ifndef CONTROL_MESHD_CLUSTER_DISASTER_H
#define CONTROL_MESHD_CLUSTER_DISASTER_H

#include "control/meshd/manager/peers.h"

/* ---- refound.c: a log whose only member is this node ---- */

/* Of this manager's own log. The manager role must be closed. On error the log is what it was. */
int refound_from_log(struct meshd *m, struct mesh_err *err) MESH_MUST_CHECK;

/* ---- force_new_cluster_uv.c ---- */

/*
 * This manager becomes the only one, and the swarm stays what it is. While a majority of the managers answers, the others are
 * demoted as by "node demote"; otherwise this manager's copy is what the swarm goes on from. text of done: the node id.
 */
void force_new_cluster(struct meshd *m, const struct api_init_request *r, api_done done, void *arg);

/* ---- replaced_uv.c ---- */

/* Puts the eras that this manager knows into its first message. Borrowed. */
void replaced_fill_hello(const struct manager *mgr, struct peer_hello *h);
/*
 * Another manager said hello. True: it is of another era of the swarm and not one of our managers. When ours is the former one, this
 * node becomes a worker of the other's swarm, soon.
 */
bool replaced_by(struct manager *mgr, const struct net_peer *peer, const struct peer_hello *h);

/* ---- probe_uv.c ---- */

#define PROBE_MAX 32
/*
 * Does a manager that s names answer, beside the one at self (host:port)? cb once, from the loop: what it is called, or NULL. s is
 * read at once.
 */
void probe_managers(struct meshd *m, struct net_identity *id, const struct store *s, const char *self,
                    void (*cb)(void *arg, const char *found), void *arg);

#endif
