/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: volumes: the calls of the Engine API, and what tasks need of them. volume_disk.c has their files,
 *       volume_mount_uv.c mounts them.
 */
#pragma once

#include "control/agent/core/agent_state.h"

#define VOLUME_ANONYMOUS "com.docker.volume.anonymous" /* label */
/* Volumes to create (make) and to mount (by name) before a task can start. */
struct volume_needs {
	SCH_LIST(struct agent_volume) make;
	struct str_list mount, names; /* names: all volumes of the task */
	struct str_list paths;        /* the directories of volumes at which something may be mounted */
};
void volume_needs_clear(struct volume_needs *n);
int volume_resolve(struct agent *a, struct volume_needs *needs, const struct md_mount *m, struct oci_volume *out,
                   struct mesh_err *err);
/* Is a share mounted at or in this directory of a volume? Then only WORK_USER may touch it. Any thread. */
bool volume_remote(const struct agent *a, const char *path);
/* Emits the events for volumes that were created. */
void volumes_made(struct agent *a, const struct volume_needs *n);
/* t has ended: unmounts its volumes that no other running task uses. */
void volumes_release(const struct atask *t);
/* t is being deleted: deletes its anonymous volumes, unless docker would keep them. */
void volumes_forget(const struct atask *t);
/* Deletes the files of removed volumes on a thread. */
void volumes_sweep_soon(struct agent *a);
/* At start: reads which volumes services needed when the daemon last ran. */
void volumes_keep_open(struct agent *a);
