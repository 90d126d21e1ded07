/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: volumes: the calls of the Engine API, and what tasks need of them. volume_disk.c has their files,
 *       volume_mount_uv.c mounts them.
 */
#pragma once

#include "control/agent/core/callback.h"
#include "control/agent/oci/spec.h"
#include "control/agent/volume/volume_disk.h"

/* In the order of their names; v is borrowed. It leaves out folders, which are bind mounts for the Engine API. */
void agent_each_volume(struct agent *a, bool (*fn)(void *arg, const struct agent_volume *v), void *arg);
/* out is cleared by the caller (agent_volume_schema). MESH_E_NOT_FOUND "get x: no such volume". */
[[nodiscard]] int agent_volume_get(struct agent *a, const char *name, struct agent_volume *out, struct mesh_err *err);
typedef void (*agent_volume_fn)(void *arg, int code, const struct agent_volume *v, const struct mesh_err *err);
/*
 * Without a name, one is generated. An existing volume is returned unchanged; MESH_E_CONFLICT: it has other options.
 * Calls cb once, possibly before it returns; v is borrowed.
 */
void agent_volume_create(struct agent *a, const struct agent_volume *spec, agent_volume_fn cb, void *arg);
/* MESH_E_CONFLICT: a container uses it, even with force. force: a volume that does not exist is no error. */
[[nodiscard]] int agent_volume_remove(struct agent *a, const char *name, bool force, struct mesh_err *err);
/* Removes an old copy, if the disk has that one. */
[[nodiscard]] int agent_volume_remove_old(struct agent *a, const struct md_stamp *expected, struct mesh_err *err);
/* Does a container have it, or a service need it? Then no prune takes it. */
bool agent_volume_in_use(struct agent *a, const char *name);

/* For the volumes of plugins too: */

/* 64 hex digits, which the caller frees. */
char *volume_random_name(struct agent *a);
/* Gives a volume without a name one, and the label of anonymous volumes. */
void volume_name_anonymous(struct agent *a, struct agent_volume *v);
/* What the mount asks for; it borrows from m. */
struct agent_volume volume_spec_of(const struct md_mount *m);
/* Before a removal. MESH_E_CONFLICT: a container or a hold has it. */
[[nodiscard]] int volume_check_unused(struct agent *a, const char *name, struct mesh_err *err);
/* Is it deleted with t? */
bool volume_goes_with(const struct atask *t, const struct agent_volume *v);
void volume_emit(struct agent *a, const char *action, const struct agent_volume *v);

/* Volumes to create (make) and to mount (by name) before a task can start. */
struct volume_needs {
	SCH_LIST(struct agent_volume) make;
	struct str_list mount, names; /* names: all volumes of the task */
	struct str_list arriving; /* the directories that a move has yet to bring, so nothing is made or filled there */
	struct str_list paths;    /* the directories of volumes at which something may be mounted */
};
void volume_needs_clear(struct volume_needs *n);
int volume_resolve(const struct atask *t, struct volume_needs *needs, const struct md_mount *m, struct oci_volume *out,
                   struct mesh_err *err);
/* Is a share mounted at or in this directory of a volume? Then only WORK_USER may touch it. Any thread. */
bool volume_remote(const struct agent *a, const char *path);
/* Emits the events for volumes that were created. */
void volumes_made(struct agent *a, const struct volume_needs *n);
/* The node rejects t. Deletes the volumes that were made for it, because their image's files would bind its service. */
void volumes_unmake(const struct atask *t, const struct volume_needs *n);
/* t has ended: unmounts its volumes that no other running task uses. */
void volumes_release(const struct atask *t);
/* t is being deleted: deletes its anonymous volumes, unless docker would keep them, or they are a service's data. */
void volumes_forget(const struct atask *t);
/* Deletes the files of removed volumes on a thread. */
void volumes_sweep_soon(struct agent *a);
