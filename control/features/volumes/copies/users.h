/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  who uses the copy of a volume on a node, or will. Placement, moves and deletions ask here. The node adds its
 *        standalone containers: it reports them (md_volume_copy.containers), and looks at them before it deletes or freezes.
 * Pure:  what is returned is borrowed from the store.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/volumes/volumes.h"

struct volume_services VEC(const struct md_service *);

#define CLEAN_VOLUME_USES __attribute__((cleanup(md_volume_uses_fini)))

/*
 * These three add the folders of a task or a slot to its uses. A bind mount is a folder if its label asks for backups, or if
 * managers know its path. A folder binds nobody if it is only watched, only read, or has only the files of a release.
 */
void volume_add_task_folders(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                             struct md_volume_uses *out);
void volume_add_slot_folders(const struct store_tx *tx, const struct md_service *svc, uint64_t slot,
                             struct md_volume_uses *out);
void volume_add_stored_task_folders(const struct store *s, const struct md_service *svc, const struct md_task *t,
                                    struct md_volume_uses *out);

/* Returns the volume with the transaction's changes, or NULL if the managers know no such volume. */
const struct md_volume *volume_get(const struct store_tx *tx, const char *name);
/* Returns the word for the volume in a message or a command, which is the path of a folder. */
const char *volume_word(const struct store_tx *tx, const char *name);

/* Adds the services whose specs would mount the volume on the node, whether or not they have a task. */
void volume_services(const struct store *s, const char *name, const struct md_node *node, struct volume_services *out);
/* Does a slot keep this anonymous volume? */
bool volume_kept_by_slot(const struct store *s, const char *name);
/* Returns a task on the node that mounts the volume and has not ended, or NULL. Its service may be gone. */
const struct md_task *volume_user(const struct store *s, const char *name, const char *node);
/* Returns a task on the node that mounts the volume and should keep running, or NULL. The node may be silent. */
const struct md_task *volume_wanted_user(const struct store *s, const char *name, const char *node);
/* Does a task without a node want the volume? */
bool volume_awaited(const struct store *s, const char *name);
/* Counts the services that are bound to the copy and still exist. */
size_t volume_bound_services(const struct store *s, const struct md_volume_copy *c);
/* Is there such a service, or does one exist whose member has the copy? */
bool volume_is_bound(const struct store *s, const struct md_volume_copy *c);
/* Returns the name of a service that is bound to the copy and runs only where its volumes are, or NULL. */
const char *volume_tied_service(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c);
/* Is the copy missing, other than a folder that was deleted while no service mounts it? */
bool volume_is_missed(const struct store *s, const struct md_volume *v, const struct md_volume_copy *c);
/* Adds "SERVICE:TARGET" for each mount that writes the folder, unless it was told to follow its file. */
void volume_guarded_mounts(const struct store *s, const struct md_volume *v, struct str_list *out);
/* Is a service bound to the copy, or does a spec name it? */
bool volume_needed(const struct store *s, const char *name, const struct md_volume_copy *c);
