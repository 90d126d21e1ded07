/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/of_plugin.h"

#include "control/agent/core/agent_state.h"

bool volume_is_local(const struct agent *a, const char *name)
{
	SCH_LOCAL(wire_volume, found);
	return volume_find(a->volumes_dir, name, &found);
}

const struct plugin_volume *volume_of_plugin(const struct agent *a, const char *name)
{
	const struct plugin_volume *v = name ? map_get(&a->plugin_volumes, name) : NULL;
	return v && !volume_is_local(a, name) ? v : NULL;
}

int volume_check_local(const struct agent *a, const char *name, struct mesh_err *err)
{
	const struct plugin_volume *v = volume_of_plugin(a, name);
	if (!v)
		return 0;
	return mesh_fail(
		err, MESH_E_CONFLICT,
		"volume %s belongs to the plugin %s: use the tools of its storage, or a container that mounts it", name,
		v->v.driver);
}
