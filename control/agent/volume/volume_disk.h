/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   volumes on disk: DIR/<name>/{_data, meta}; meta is the encoded struct agent_volume.
 * Crash:  a volume exists completely or not at all: it is created and removed under a temporary name, and synced before
 *         it is renamed.
 * Blocks: on the disk. No loop and no state, so any thread may call. Two threads can create the same volume at once:
 *         both succeed.
 */
#pragma once

#include "control/agent/core/callback.h"

struct agent_volume {
	char *name, *driver; /* driver: only "local" */
	struct str_map labels, options;
	int64_t created_at;
	char *mountpoint;
};
extern const struct schema agent_volume_schema;

/* An empty file beside _data: the volume has the image's files, for a task that waits for a move to replace them. */
#define VOLUME_PLACEHOLDER "placeholder"

bool volume_name_ok(const char *name);
/* MESH_E_NOT_FOUND, MESH_E_CORRUPT. The caller clears out (agent_volume_schema), which includes the mountpoint. */
int volume_read(const char *dir, const char *name, struct agent_volume *out) MESH_MUST_CHECK;
/* Creates a volume from v, which has a name. An existing volume is not changed. */
int volume_make(const char *dir, const struct agent_volume *v, struct mesh_err *err) MESH_MUST_CHECK;
/* Replaces the labels and options of an existing volume. */
int volume_rewrite(const char *dir, const struct agent_volume *v, struct mesh_err *err) MESH_MUST_CHECK;
/* Removes a volume by renaming it; volumes_sweep deletes its files. */
int volume_hide(const char *dir, const char *name, struct mesh_err *err) MESH_MUST_CHECK;
/* Deletes the files of removed volumes. */
void volumes_sweep(const char *dir);
/*
 * At start: deletes volumes that were not created completely. A volume without a readable meta file gets a new one,
 * without labels and options.
 */
void volumes_recover(const char *dir);

/* Is the directory missing, or without entries? One that cannot be read is not empty. */
bool volume_empty(const char *path);
/* Is a file system mounted at path? */
bool volume_mounted(const char *path);
