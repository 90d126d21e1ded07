/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  what has to move together: a volume, the other volumes of its tasks and of their pods, the other users of those,
 *        and so on. And whether a node can take all of that.
 * Pure:  reads a transaction. A group borrows its services from it.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/volumes/move.h"

struct move_slot {
	const struct md_service *service;
	uint64_t slot;
};
struct move_group {
	node_id from;
	bool takes_folders;
	struct str_list volumes;
	struct VEC(struct move_slot) slots; /* This includes the slots without a task. */
};

/* Finds the group of these volumes' copies on a node. */
void move_group_init(struct move_group *g, const struct store_tx *tx, const char *from, const struct str_list *volumes);
void move_group_of(struct move_group *g, const struct store_tx *tx, const char *from, const char *volume);
/* Finds the group that fails over with the volume. Folders have no standbys, so they are not in it. */
void move_group_of_standby(struct move_group *g, const struct store_tx *tx, const char *from, const char *volume);
void move_group_fini(struct move_group *g);
/* Returns MESH_E_CONFLICT if the group can go nowhere. */
[[nodiscard]] int move_group_check(const struct move_group *g, const struct store_tx *tx, struct mesh_err *err);
/*
 * Returns MESH_E_CONFLICT if the node cannot take the group, because of its state, constraints, or data of its own. The
 * scheduler checks resources and ports.
 */
[[nodiscard]] int move_group_fits(const struct move_group *g, const struct store_tx *tx, const struct md_node *to,
                                  struct mesh_err *err);
/* Returns MESH_E_CONFLICT if the node's disk has no room for the group beside the bytes that are arriving. */
[[nodiscard]] int move_group_space(const struct move_group *g, const struct store_tx *tx, const struct md_node *to,
                                   int64_t arriving, struct mesh_err *err);
/* Returns the bytes that a move, which may be NULL, has yet to bring to a node. */
int64_t move_arriving(const struct store_tx *tx, const struct md_move *m, const char *node);

/* Does the task mount one of the volumes, or belong to a pod whose slot is bound to one? Its node does not matter. */
bool move_takes(const struct store *s, const struct md_move *m, const struct md_task *t);
/* Is the task's slot, or its pod's, bound to one of the volumes? Such a task can only run where they are. */
bool move_binds(const struct store *s, const struct str_list *volumes, const struct md_task *t);
/* Returns the open move of a volume, or NULL. */
const struct md_move *move_of(const struct store *s, const char *volume);
/* Returns the bytes in the blocks of the volumes' copies on a node, as far as they are measured. */
int64_t move_bytes(const struct store_tx *tx, const struct str_list *volumes, const char *node);
