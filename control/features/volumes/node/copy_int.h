/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the files of this folder share, and the agent's calls at its start and end. */
#pragma once

#include "control/agent/core/agent_state.h"
#include "control/features/volumes/helpers/program.h"
#include "control/features/volumes/node/copy.h"

/* ---- job_uv.c ---- */

/* args: those after the program's name, ending with NULL. */
int volume_job_start(struct agent *a, const char *const *args, const struct volume_job_ops *ops, void *arg,
                     struct volume_job **out, struct mesh_err *err) MESH_MUST_CHECK;
/* Sends last as the end of its input, and lets it end by itself. No callback follows. */
void volume_job_dismiss(struct volume_job *j, const char *last);

/* ---- staging_uv.c ---- */

#define STAGING_BACKUP ".backup-"
#define STAGING_RESTORE ".restore-"

/* Creates a folder of volumes/ that only root may enter; a NULL id gets a new one. The caller frees the path. */
char *staging_make(struct agent *a, const char *prefix, const char *id, struct mesh_err *err);
/* Deletes such a folder in the background. path may be NULL. */
void staging_discard(struct agent *a, const char *path);
/* Discards all folders with this prefix, but those whose id is in keep. */
void staging_discard_all(struct agent *a, const char *prefix, const struct str_list *keep);
/* The files that a copy may replace. */
enum replace { REPLACE_NONE, REPLACE_LEFT_BY_MOVE, REPLACE_ALL };
/*
 * MESH_E_CONFLICT unless the copy may replace the volume of its name: no container runs with that, its files are in its own
 * directory, and replace covers them. A missing volume may be replaced.
 */
int staging_may_install(struct agent *a, const struct agent_volume *copy, enum replace replace,
                        struct mesh_err *err) MESH_MUST_CHECK;
/* Makes each FOLDER/NAME, whose files are on disk, the volume NAME. The volume that it replaces is discarded with folder. */
struct volume_install *staging_install(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       enum replace replace, agent_done_fn cb, void *arg);

/* ---- freeze_uv.c ---- */

struct freeze;
/*
 * Freezes the running tasks that may write the volume, and holds back those that would start with it. cb is called when
 * they are frozen or cannot be, and again with MESH_E_TIMEOUT if they were thawed after max_s. Starts are held
 * no longer than that.
 */
struct freeze *freeze_start(struct agent *a, const char *volume, int max_s, agent_done_fn cb, void *arg);
unsigned freeze_count(const struct freeze *f);
/* Has nobody thawed a task, for example to stop it? */
bool freeze_intact(const struct freeze *f);
/* Thaws the tasks and frees f, which may be NULL. No callback follows. */
void freeze_end(struct freeze *f);
