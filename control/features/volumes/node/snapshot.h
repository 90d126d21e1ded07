/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: copies volumes of this node as they are at one moment: in passes while their tasks run, and in a last one while
 *       those are frozen. If the folder has an earlier snapshot, only the changes are copied.
 * Loop: the agent's. A callback may free the snapshot.
 */
#pragma once

#include "control/features/volumes/node/copy_int.h"

struct snapshot;
/* What the spec points to must outlast the snapshot. */
struct snapshot_spec {
	struct freeze_spec freeze;
	const struct str_list *paths; /* It has the directory of each volume. */
	const char *folder;           /* This folder gets NAME/_data for each volume. */
	int settled_s;                /* This is as in struct volume_backup_spec. */
	/* If it is set, it is called before and after the freeze, and snapshot_proceed must follow each call. */
	void (*on_step)(void *arg);
	agent_done_fn on_end; /* It is called after the thaw, with the codes of struct volume_job_ops. */
	void *arg;
};

[[nodiscard]] int snapshot_start(struct agent *a, const struct snapshot_spec *spec, struct snapshot **out,
                                 struct mesh_err *err);
/* It may call on_end before it returns. */
void snapshot_proceed(struct snapshot *s);
struct volume_backup_facts snapshot_facts(const struct snapshot *s);
/* Returns when the tasks were frozen, by the wall clock. */
int64_t snapshot_time(const struct snapshot *s);
/* Cancels it if it runs. The files stay. s may be NULL. */
void snapshot_free(struct snapshot *s);
