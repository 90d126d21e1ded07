/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells a plugin's volume from a local one. It has no directory and no stamp; control/agent/plugin keeps its record. */
#pragma once

#include "control/agent/volume/volume_disk.h"

struct plugin_volume {
	struct agent_volume v; /* created_at: when this node first saw it */
	bool global;           /* the plugin's scope */
	bool created;          /* by a request to this node, whose labels and options it has */
	bool unlisted;         /* the plugin's last list lacks it */
};

/* NULL: no plugin is known to have the name, or a local volume has it too. Borrowed until the loop goes on. */
const struct plugin_volume *volume_of_plugin(const struct agent *a, const char *name);
/* For what works only on local volumes. MESH_E_CONFLICT: it is a plugin's. */
[[nodiscard]] int volume_check_local(const struct agent *a, const char *name, struct mesh_err *err);
/* Does the disk have the name, if only as a volume that is missing? */
bool volume_is_local(const struct agent *a, const char *name);
