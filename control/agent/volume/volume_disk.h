/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   volumes on disk: DIR/<name>/{_data, meta}; meta is the encoded struct agent_volume. DIR.known has an empty file for
 *         each named volume. It is outside DIR, so the node notices if the disk of its volumes is not mounted.
 * Crash:  a volume exists completely or not at all: it is created and removed under a temporary name, and synced before
 *         it is renamed.
 * Blocks: on the disk. No loop and no state, so any thread may call. Two threads can create the same volume at once:
 *         both succeed.
 */
#pragma once

#include "control/agent/core/callback.h"
#include "control/agent/volume/folder_proof.h"
#include "control/model/volumes/stamp.h"

struct agent_volume {
	char *name, *driver; /* driver: "local" in these files */
	struct str_map labels, options;
	int64_t created_at;
	char *mountpoint;
	char *path; /* A folder (folder.h) has its files here, and this is also its mountpoint. It is NULL for other volumes. */
	struct folder_proof proof;
	bool restored; /* A restore has made it, so managers hear of it even if it is anonymous. */
	struct md_stamp stamp;
	/* As in struct md_volume_copy: */
	int64_t taken_at;
	struct md_pass pass;
	struct md_passes passes;
};
struct agent_volumes {
	struct agent_volume *v;
	size_t n;
};
extern const struct schema agent_volume_schema;

/* Returns the word by which users know the volume: the path of a folder, or else the name. */
static inline const char *agent_volume_title(const struct agent_volume *v)
{
	return v->path ?: v->name;
}
/* The same by the description on the disk. The caller frees it. */
char *volume_title(const char *dir, const char *name);
/* Has the volume data that is not where it belongs? */
bool volume_is_missing(const struct agent_volume *v);
/* Fails if a file stands in place of a volume's directory. Only a folder may be a single file. */
[[nodiscard]] int volume_check_directory(const struct agent_volume *v, struct mesh_err *err);

#define VOLUME_ANONYMOUS "com.docker.volume.anonymous" /* label */

bool volume_name_ok(const char *name);
/* MESH_E_NOT_FOUND, MESH_E_CORRUPT. The caller clears out (agent_volume_schema), which includes the mountpoint. */
[[nodiscard]] int volume_read(const char *dir, const char *name, struct agent_volume *out);
/* What the disk has under a name, without a look at its files. Returns out, which the caller clears, or NULL for nothing. */
struct wire_volume *volume_find(const char *dir, const char *name, struct wire_volume *out);
/* The names of all volumes, also of the missing ones, sorted. False: a directory cannot be read. */
bool volumes_list(const char *dir, struct str_list *out);
/* MESH_E_CONFLICT: the disk with the node's volumes is absent, so its mount would hide a new volume. */
[[nodiscard]] int volumes_check_disk(const char *dir, struct mesh_err *err);
/* Notes that the node has the volume, which volume_make does by itself. */
[[nodiscard]] int volume_remember(const char *dir, const struct agent_volume *v, struct mesh_err *err);
/* Takes that back. False: it was not noted. */
bool volume_disown(const char *dir, const char *name);
/* Writes the stamp if it applies. A missing copy that was given up is disowned, and a missing folder may accept its path. */
[[nodiscard]] int volume_write_stamp(const char *dir, const struct md_stamp *stamp, struct mesh_err *err);
/* Notes that the volume with this id has made the pass. */
[[nodiscard]] int volume_write_pass(const char *dir, const char *name, int64_t id, struct md_pass pass,
                                    struct mesh_err *err);
/* Takes its passes from a volume that has no files. No other thread may be changing it. */
void volume_forget_passes(const char *dir, const char *name);
/* Creates a volume from v, which has a name. An existing volume is not changed. Fails while the disk is absent. */
[[nodiscard]] int volume_make(const char *dir, const struct agent_volume *v, struct mesh_err *err);
/* Replaces the description of an existing volume. */
[[nodiscard]] int volume_rewrite(const char *dir, const struct agent_volume *v, struct mesh_err *err);
/* Replaces its options by those of v. */
[[nodiscard]] int volume_write_options(const char *dir, const struct agent_volume *v, struct mesh_err *err);
/* Removes a volume by renaming it; volumes_sweep deletes its files. */
[[nodiscard]] int volume_hide(const char *dir, const char *name, struct mesh_err *err);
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
