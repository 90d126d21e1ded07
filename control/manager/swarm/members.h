/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  makes the nodes with the role manager the members of Raft: updates their status in a transaction, and names
 *        the next change of members. Pure.
 * Order: new members are added and promoted before old ones are removed; one change at a time. A member is not removed
 *        if less than a majority of the others answers, and has done so a moment ago.
 */
#pragma once

#include "control/manager/raft/raft.h"
#include "control/manager/store/store.h"

enum members_op {
	MEMBERS_KEEP,
	MEMBERS_ADD,     /* as a learner */
	MEMBERS_PROMOTE, /* the learner becomes a voter */
	MEMBERS_REMOVE,
	MEMBERS_HAND_OVER, /* this leader must be removed; the named member takes over first */
};
struct members_change {
	enum members_op op;
	uint64_t member;
};
struct members_view {
	const struct raft_conf *conf;
	uint64_t self;
	/* Address (host:port) of a member that answers, also of itself; NULL for others. */
	const char *(*where)(void *arg, uint64_t member);
	/* Has it been heard a moment ago? A member that was just lost still counts as one that answers. */
	bool (*heard)(void *arg, uint64_t member);
	/* Is this node connected to the leader? A new leader's store may list nodes as ready that are lost. */
	bool (*connected)(void *arg, const char *node);
	void *arg;
};
struct members_change members_step(struct store_tx *tx, const struct members_view *v, struct mesh_rng *rng);
/*
 * Gives the node a new id in Raft. The next steps add that member and remove the former one. Each promotion gets a new id, and so
 * does a manager that has lost its log: it has forgotten its votes and must not count as the old member.
 */
void members_renew(struct store_tx *tx, const struct md_node *n, struct mesh_rng *rng);

/*
 * Did the node get this manager certificate, issued at that time (ns), before it was demoted or removed? Needed without a leader: then
 * this store may lack new managers, but it still knows the former ones.
 */
bool members_past(const struct store *s, const char *node, int64_t issued);
/*
 * The time of issue for a manager's certificate: after the node was last demoted, even if the clocks of two managers differ. Else
 * one that has not heard of the new promotion would refuse it.
 */
int64_t members_issued(const struct md_node *n, int64_t now);
/* Deletes a node. A former manager is remembered until its manager certificates have expired. */
void members_remove_node(struct store_tx *tx, const struct md_node *n);

/* May this node become a manager? MESH_E_VERSION: its meshd is too old for the state that managers store. */
int members_may_come(const struct store *s, const struct md_node *n, struct mesh_err *err);
/* May this manager be removed or demoted? MESH_E_IN_USE says what would be lost and what to do. */
[[nodiscard]] int members_may_go(const struct store *s, const struct md_node *n, struct mesh_err *err);
