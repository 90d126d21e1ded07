/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  finds out whether a manager runs 0.4.0 or 0.5.0, whose sessions look the same to a node. Both name their version
 *        when they get a call that they do not know, so it makes such a call at the node port. This can go with 0.5.0.
 * Doubt: the node port may be closed, and that must not keep a node from a manager of 0.5.0. So a manager that does not
 *        answer is accepted, unless its last answer was too old.
 */
#pragma once

#include "control/meshd/node/meshd.h"

/* why is NULL if the manager is accepted. */
typedef void (*manager_version_fn)(void *arg, const struct mesh_err *why);

/* It is zeroed at first, and outlasts its questions. */
struct manager_version {
	struct rpc_dial *dial;
	node_id asked;
	struct str_map too_old; /* node id -> version */
	manager_version_fn done;
	void *arg;
};

/* Calls done once, possibly before it returns, unless the question is cancelled. */
void manager_version_ask(struct manager_version *v, struct meshd *m, const struct net_peer *manager,
                         manager_version_fn done, void *arg);
void manager_version_cancel(struct manager_version *v);
void manager_version_fini(struct manager_version *v);

/* Decides by the text of the manager's answer, which is NULL if there was none. */
[[nodiscard]] int manager_version_judge(struct manager_version *v, const char *node, const char *answer,
                                        struct mesh_err *err);
