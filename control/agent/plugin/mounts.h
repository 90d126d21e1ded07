/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  sends one Unmount for each Mount. A task has one mount of each of its volumes, with an id of its own. The calls for
 *        one volume run in turn, Unmount first, because some plugins count them and ignore the ids.
 * Crash: a mount is in a file from before its Mount until after its Unmount, so the next daemon goes on.
 */
#pragma once

#include "control/agent/plugin/state.h"

struct plugin_mount {
	char *id, *task, *volume, *driver, *boot_id;
	char *path;  /* NULL: it is not mounted yet */
	bool owed;   /* Mount was sent and not refused, and Unmount has not succeeded */
	bool unsure; /* the plugin may not have it */
	/* Not in the file: */
	struct plugins *ps;
	struct mesh_err err; /* of Mount */
	bool released;       /* its task has ended */
	bool calling;
	unsigned refusals; /* of Unmount */
	uint64_t retry_at;
};

void plugin_mounts_open(struct plugins *ps);
void plugin_mounts_close(struct plugins *ps);
/* Starts the calls that are due. */
void plugin_mounts_step(struct plugins *ps);

/* Has the volume mounted for the task, unless it is already. The mount then gets its path or its error. */
void plugin_mount_add(const struct atask *t, const char *volume, const char *driver);
/* NULL: the task has none, or has released it. */
const struct plugin_mount *plugin_mount_get(const struct atask *t, const char *volume);
void plugin_mounts_release(const struct atask *t);
/* Is an Unmount to come that is worth waiting for? Either task or volume is NULL. */
bool plugin_mounts_pending(const struct plugins *ps, const char *task, const char *volume);
