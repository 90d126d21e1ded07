/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: creates, inspects and removes volumes of any driver; local ones are passed on to volume.h.
 * Life: each function calls cb once, possibly before it returns.
 */
#pragma once

#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"

/* As agent_volume_create. Like inspect, it first asks the plugins about a name that is not local. */
void driver_volume_create(struct agent *a, const struct agent_volume *spec, agent_volume_fn cb, void *arg);
/* force also forgets the volume of a plugin that cannot be reached; its data stays. */
void driver_volume_remove(struct agent *a, const char *name, bool force, agent_done_fn cb, void *arg);
/* v is NULL if there is none. status: a JSON object from its plugin, or NULL. */
typedef void (*driver_inspect_fn)(void *arg, const struct agent_volume *v, const char *status);
void driver_volume_inspect(struct agent *a, const char *name, driver_inspect_fn cb, void *arg);

/* As agent_each_volume, for the volumes of plugins. */
void plugin_each_volume(struct agent *a, bool (*fn)(void *arg, const struct agent_volume *v), void *arg);
/* May the volume be made, or taken, with the driver that spec names? */
[[nodiscard]] int driver_volume_check(struct agent *a, const struct agent_volume *spec, struct mesh_err *err);
