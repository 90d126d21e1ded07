/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  keeps as many answering managers as the swarm's labels ask for. Promotes a worker when there are too few, and
 *        demotes a manager that has not answered for a while when enough others vote, or when a majority of the others is
 *        fewer managers and no worker is left. Pure.
 * Order: one change of role at a time; a worker is promoted before a manager is demoted. A manager that answers is
 *        never demoted.
 */
#pragma once

#include "control/manager/swarm/members.h"

#define QUORUM_CANDIDATE "mesh.manager-candidate" /* node label; "false": the node is never promoted */

struct quorum_want {
	unsigned managers; /* how many should answer; 0: no role is changed */
	int64_t after_ns;  /* how long a manager may be silent before it is replaced */
	/* Node label: a worker whose value the fewest managers have is promoted first. NULL: none. Borrowed. */
	const char *spread;
};
/* Reads mesh.managers, mesh.managers.after and mesh.managers.spread. MESH_E_INVALID names the label. */
[[nodiscard]] int quorum_want(const struct str_map *labels, struct quorum_want *out, struct mesh_err *err);

/* Returns how long a member has not answered, in ns; 0: it answers. arg: that of struct members_view. */
typedef int64_t (*quorum_silence_fn)(void *arg, uint64_t member);
/*
 * Changes the role of at most one node in tx. True: it did, and why says which and for what reason. The node's status has the reason,
 * too, until its state changes.
 */
bool quorum_step(struct store_tx *tx, const struct quorum_want *w, const struct members_view *v,
                 quorum_silence_fn silence, char *why, size_t size);
