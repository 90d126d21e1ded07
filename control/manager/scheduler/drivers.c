/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/scheduler/drivers.h"

#include "control/model/objects/node.h"
#include "control/model/volumes/plugins.h"

void driver_needs_of(const struct md_task *t, sched_volume_fn find, void *arg, struct driver_needs *out)
{
	if (!t->spec.container || ID_EMPTY(t->service))
		return;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		CLEAN_FREE char *name = md_task_mount_name(t, m);
		const struct md_driver *d = m->volume ? m->volume->driver : NULL;
		struct driver_need need = { .volume = name && find ? find(arg, name) : NULL,
			                    .creates = d && (!streq(d->name, "") || d->options.n) };
		need.driver = need.creates ? md_mount_plugin(m) : md_volume_plugin(need.volume, t->service_name);
		if (need.driver)
			vec_push(out, need);
	}
}

enum sched_filter driver_needs_check(const struct driver_needs *needs, const struct md_node *n, struct mesh_err *why)
{
	for (size_t i = 0; i < needs->len; i++) {
		const struct driver_need *need = &needs->data[i];
		const struct md_volume_copy *c = md_volume_copy_on(need->volume, n->meta.id);
		if (!md_node_has_plugin(n, need->driver)) {
			(void)mesh_fail(why, MESH_E_NOT_FOUND, "volume plugin %.100s is missing or does not answer",
			                need->driver);
			return SCHED_PLUGIN;
		}
		if (c && c->reported && !c->shared) {
			(void)mesh_fail(why, MESH_E_CONFLICT, "a local volume has the name %.100s", need->volume->name);
			return SCHED_PLUGIN_VOLUME;
		}
		if (!need->creates && !(c && md_driver_is_plugin(c->driver))) {
			(void)mesh_fail(why, MESH_E_NOT_FOUND, "plugin %.100s has no volume %.100s", need->driver,
			                need->volume->name);
			return SCHED_PLUGIN_VOLUME;
		}
	}
	return SCHED_OK;
}
