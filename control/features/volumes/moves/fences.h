/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the leader's side of the nodes' fences (struct md_fence; docs/internals/volumes.md has the argument).
 * Pure: changes in a transaction.
 */
#pragma once

#include "control/features/volumes/moves/mover.h"
#include "control/model/objects/node.h"

#define FENCE_WITNESSES_MIN 2 /* With one witness, neither side of a cut has a majority. */

/* Has the node reported a freeze that the leader has not ended? */
static inline bool fence_frozen(const struct md_fence *f)
{
	return f->frozen && f->frozen != f->released;
}
/* A restored store may not know of a failover. Returns the node whose report the freeze of n waits for, or NULL. */
const struct md_node *fence_rival(const struct store *s, const struct md_node *n);
/* Notes since when a node is proven to run none of its fenced tasks, and forgets that when it is back. */
void fences_judge(struct mover *mv);
/* Do most nodes find the node silent at this moment, and for long enough? */
bool fence_node_gone(const struct mover *mv, const struct md_node *n);
/* Gives each node the fence that it needs, and ends freezes. wanted maps node ids to a struct str_list of volumes. */
void fences_order(struct store_tx *tx, const struct map *wanted);
/* Returns MESH_E_CONFLICT if the node would not freeze the tasks of this volume. */
[[nodiscard]] int fence_check(const struct md_node *n, const char *volume, struct mesh_err *err);
/* Fills the order for the node. */
void fence_order_of(const struct store *s, const struct md_node *n, struct wire_fence *out);
