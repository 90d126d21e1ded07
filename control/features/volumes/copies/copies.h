/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   changes to stored volumes: which copies there are, and which of them a service is bound to.
 * Pure:   changes in a transaction. The caller checks that the store has MD_VOLUMES_LEVEL.
 * Owner:  a pointer to a copy is valid until a copy is added to its volume or removed from it.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/volumes.h"

/* By name, with the transaction's changes; NULL: managers know no such volume. */
const struct md_volume *volume_get(const struct store_tx *tx, const char *name);
/* The volume to change; it is created if managers do not know it. */
struct md_volume *volume_edit(struct store_tx *tx, const char *name);

/* The node's copy; if there is none, one that is not reported yet is added. */
struct md_volume_copy *volume_copy_add(struct md_volume *v, const struct md_node *node);
/* Removes the node's copy, and with the last copy the volume. Then v is invalid. */
void volume_copy_drop(struct store_tx *tx, struct md_volume *v, const char *node);
/* Binds the service to the node's copy, and to no other. */
void volume_bind(struct md_volume *v, const char *service, const struct md_node *node);
/* The copy on `to` takes the place of the one on `from`: it gets its services, and the one on `from` is old. */
void volume_switch(struct md_volume *v, const char *from, const struct md_node *to);

/* A task on the node that mounts the volume and has not ended, or NULL. */
const struct md_task *volume_user(const struct store *s, const char *name, const char *node);

/* ---- changes that requests make. MESH_E_NOT_FOUND; MESH_E_CONFLICT: a task runs on a copy that would become old. ---- */

/*
 * Lets the next task start on an empty volume: the copies become old. from (nullable) names the node of the copy to give
 * up, if several are in use; the other ones in use stay.
 */
int volume_forget(struct store_tx *tx, const char *name, const char *from, struct mesh_err *err) MESH_MUST_CHECK;
/* Makes the node's copy the one in use, in place of all others; or, with from, in place of that node's. */
int volume_use(struct store_tx *tx, const char *name, const struct md_node *node, const char *from,
               struct mesh_err *err) MESH_MUST_CHECK;
