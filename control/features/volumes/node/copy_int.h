/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of this folder share. */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/features/volumes/helpers/program.h"
#include "control/features/volumes/node/copy.h"

/* ---- job_uv.c ---- */

/* args has the arguments after the program's name, and ends with NULL. */
[[nodiscard]] int volume_job_start(struct agent *a, const char *const *args, const struct volume_job_ops *ops,
                                   void *arg, struct volume_job **out, struct mesh_err *err);
/* Sends last as the end of its input, and lets it end by itself. No callback follows. */
void volume_job_dismiss(struct volume_job *j, const char *last);

/* ---- staging_uv.c ---- */

#define STAGING_BACKUP ".backup-"
#define STAGING_RESTORE ".restore-"
#define STAGING_STANDBY ".standby-"

/* Creates a folder of volumes/ that only root may enter. Returns its path, which the caller frees, or NULL. */
char *staging_make(struct agent *a, const char *prefix, const char *id, struct mesh_err *err);
/* Creates such a folder with a random id. */
char *staging_make_unique(struct agent *a, const char *prefix, struct mesh_err *err);
/*
 * Returns the directory in which mesh-volume makes the copy of a volume for a staging folder, or NULL. That of a folder is
 * at its path, and is discarded with the staging folder. The caller frees it.
 */
char *staging_work(const char *folder, const struct agent_volume *v, struct mesh_err *err);
/* Fails with MESH_E_INVALID unless the id and the volume of an order are safe in a path. */
[[nodiscard]] int staging_check_names(const char *id, const char *name, struct mesh_err *err);
/* Deletes a staging folder, or one in it, in the background. path may be NULL. */
void staging_discard(struct agent *a, const char *path);
/* Discards all folders with this prefix, but those whose id is in keep. */
void staging_discard_all(struct agent *a, const char *prefix, const struct str_list *keep);
/* Fails with MESH_E_CONFLICT if a container runs with the volume. */
[[nodiscard]] int staging_check_stopped(struct agent *a, const char *name, struct mesh_err *err);
/* This says which files a copy may replace. */
enum replace {
	REPLACE_NONE,
	REPLACE_LEFT_BY_MOVE,
	REPLACE_STANDBY, /* It replaces what REPLACE_LEFT_BY_MOVE does, but keeps that in the copy's folder. */
	REPLACE_ALL
};
/*
 * Fails with MESH_E_CONFLICT unless the copy may replace the volume of its name: no container runs with that, its files
 * are in its own directory, and replace covers them. A missing volume may be replaced.
 */
[[nodiscard]] int staging_may_install(struct agent *a, const struct agent_volume *copy, enum replace replace,
                                      struct mesh_err *err);
/* Makes each FOLDER/NAME, whose files are on disk, the volume NAME. The volume that it replaces is discarded with folder. */
struct volume_install *staging_install(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       enum replace replace, agent_done_fn cb, void *arg);
/* Installs nothing, but fails as an install would if a folder has files that its copy lacks. */
struct volume_install *staging_compare(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       agent_done_fn cb, void *arg);
/* Call it before a spare tree changes: no later daemon completes an install of this folder that has failed. */
[[nodiscard]] int staging_forget_renames(const char *folder, struct mesh_err *err);

/* ---- move_uv.c ---- */

/*
 * Describes a volume that the order lets this node send, with its next pass, if the disk has the copy that the order names.
 * The caller clears meta.
 */
[[nodiscard]] int move_source_get(struct agent *a, const struct wire_move *o, const char *name,
                                  struct agent_volume *meta, struct mesh_err *err);

/* ---- freeze_uv.c ---- */

struct freeze;
struct freeze_spec {
	const struct str_list *volumes;
	int max_s;
	const char *advice; /* This constant text tells the user what to do if max_s was too short. */
};
/*
 * Freezes the running tasks that may write the volumes, and holds back those that would start with one. cb is called when
 * they are frozen or cannot be, and again with MESH_E_TIMEOUT if they were thawed after max_s. Starts are held
 * no longer than that.
 */
struct freeze *freeze_start(struct agent *a, const struct freeze_spec *spec, agent_done_fn cb, void *arg);
unsigned freeze_count(const struct freeze *f);
/* Fails with MESH_E_OUT_OF_SEQUENCE if somebody has thawed a task, for example to stop it. */
[[nodiscard]] int freeze_check(const struct freeze *f, struct mesh_err *err);
/* Thaws the tasks and frees f, which may be NULL. No callback follows. */
void freeze_end(struct freeze *f);
