/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the plugins' volumes of a task. Only a plugin knows the path, so the task's configuration is made twice: the first
 *       pass lists what to ask, plugin_needs_provide asks, and the second pass has the paths.
 */
#pragma once

#include "control/agent/volume/volume.h"

/* In a task's directory. It is empty on the host, and stands in for a volume that is not mounted. */
#define PLUGIN_UNMOUNTED "files"

struct plugin_needs {
	SCH_LIST(struct agent_volume) volumes; /* one without a driver may turn out to be local */
	bool provided;
	bool unmounted; /* after the second pass: the task was not to start yet, and must be prepared again */
};
void plugin_needs_clear(struct plugin_needs *n);
/* As volume_resolve, for any driver. */
int driver_volume_resolve(const struct atask *t, struct plugin_needs *plugins, struct volume_needs *needs,
                          const struct md_mount *m, struct oci_volume *out, struct mesh_err *err);
/* Creates the volumes, and mounts them if the task is to run. Calls cb once; t and n must last until then. */
void plugin_needs_provide(struct atask *t, struct plugin_needs *n, agent_done_fn cb, void *arg);

/* Does a plugin have a volume mounted for the task? */
bool plugin_task_mounted(const struct atask *t);
/* t has ended. Calls then(t) when its volumes are unmounted, or that takes too long; possibly before it returns. */
void plugin_task_unmount(struct atask *t, void (*then)(void *arg));
/* As volumes_forget. */
void plugin_task_forget(const struct atask *t);
