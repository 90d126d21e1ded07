/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   changes to stored volumes: which copies there are, and which of them a service is bound to.
 * Pure:   changes in a transaction.
 * Owner:  a pointer to a copy is valid until a copy is added to its volume or removed from it.
 */
#pragma once

#include "control/features/volumes/copies/users.h"

/* Returns the volume for editing, and creates it if the managers do not know it. */
struct md_volume *volume_edit(struct store_tx *tx, const char *name);

/* Returns the node's copy. If there is none, it adds one that is not reported yet. */
struct md_volume_copy *volume_copy_add(struct md_volume *v, const struct md_node *node);
/* Notes that the node has the folder of a use, or will have it. */
void volume_add_folder(struct store_tx *tx, const struct md_volume_use *use, const struct md_node *node);
/* Removes the node's copy. Removing the last one may delete the volume, which makes v invalid. */
void volume_copy_drop(struct store_tx *tx, struct md_volume *v, const char *node);
/* Returns the node's copy, or NULL. */
struct md_volume_copy *volume_copy_edit(struct md_volume *v, const char *node);

/* ---- generations (control/model/volumes/stamp.h) ---- */

/*
 * Returns a generation later than those of all copies of v. Generations count milliseconds, so it is also later than
 * those of copies that the store has forgotten.
 */
uint64_t volume_next_generation(const struct store_tx *tx, const struct md_volume *v);
/* Gives the copy the next generation, after a change that its node has to write down. */
void volume_restamp(const struct store_tx *tx, struct md_volume *v, struct md_volume_copy *c);
/* Adds the copy's stamp to the list. */
void volume_stamp_add(struct md_stamps *l, const struct store *s, const char *name, const struct md_volume_copy *c);

/* ---- what a copy is ---- */

/* Gives the copy a role, but no new generation. Only a current copy keeps its services and members. */
void volume_copy_set(struct md_volume_copy *c, enum copy_role role);
/* Returns false if the service was not bound to the copy. */
bool volume_unbind(struct md_volume_copy *c, const char *service);
/* Binds the service to the node's copy, and to no other. */
void volume_bind(struct store_tx *tx, const char *name, const char *service, const struct md_node *node);
/* The copy on `to` takes the place and the services of the one on `from`, which gets this role. */
void volume_switch(struct store_tx *tx, const char *name, const char *from, const struct md_node *to,
                   enum copy_role role);

/* Has the node go on with whatever is at the path of its folder, which is missing. */
void volume_accept_path(struct store_tx *tx, const char *name, const char *node);
/* Gives up the copies of a folder that were deleted, if no service has it or would get it again. */
void volume_give_up_deleted(struct store_tx *tx, const char *name);

/* ---- changes that requests make ---- */

/* Both may return MESH_E_NOT_FOUND, or MESH_E_CONFLICT if, for example, a task runs on a copy that would become old. */

/*
 * Lets the next task start on an empty volume: the copies become old. from (nullable) names the node of the copy to give
 * up, if several are in use; the other ones in use stay.
 */
[[nodiscard]] int volume_forget(struct store_tx *tx, const char *name, const char *from, struct mesh_err *err);
/* Makes the node's copy the one in use, in place of all others; or, with from, in place of that node's. */
[[nodiscard]] int volume_use(struct store_tx *tx, const char *name, const struct md_node *node, const char *from,
                             struct mesh_err *err);
