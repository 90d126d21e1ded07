/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: how moves begin and end early, for requests on any manager and for the leader.
 * Pure: changes in a transaction. They change only the move and its volumes; the leader sees to the tasks.
 */
#pragma once

#include "control/features/volumes/moves/group.h"

/* Returns MESH_E_CONFLICT if the group can go nowhere, or its node does not answer. */
[[nodiscard]] int move_check_source(const struct store_tx *tx, const struct move_group *g, struct mesh_err *err);
/* Creates the move of a group that has passed its checks. id must be new. */
struct md_move *move_create(struct store_tx *tx, const char *id, const struct move_group *g, const struct md_node *to);
/* Ends an open move. The copy on its source stays in use. */
void move_cancel(struct store_tx *tx, const char *id, const char *why);

/*
 * Begins or resumes a move. The caller puts a new id into id. That gets the id of the move if it was under way already,
 * or "" if the volume is on that node. from is the id of the node with the copy, or NULL if one copy is in use.
 * The errors are MESH_E_NOT_FOUND and MESH_E_CONFLICT.
 */
[[nodiscard]] int move_request(struct store_tx *tx, const char *volume, const char *from, const struct md_node *to,
                               char id[MESH_ID_LEN + 1], struct mesh_err *err);
/*
 * Cancels the volume's move, and puts its id into id. Returns MESH_E_NOT_FOUND if none is open, and MESH_E_CONFLICT if a
 * drain would begin it again.
 */
[[nodiscard]] int move_request_cancel(struct store_tx *tx, const char *volume, char id[MESH_ID_LEN + 1],
                                      struct mesh_err *err);
