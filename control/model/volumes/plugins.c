/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/model/volumes/plugins.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"

bool md_driver_is_plugin(const char *driver)
{
	return driver && *driver && !streq(driver, "local");
}

char *md_driver_plugin(const char *driver)
{
	const char *slash = strrchr(driver, '/'), *name = slash ? slash + 1 : driver;
	return xstrndup(name, strcspn(name, ":@"));
}

const char *md_mount_plugin(const struct md_mount *m)
{
	const struct md_driver *d = m->volume ? m->volume->driver : NULL;
	return d && md_driver_is_plugin(d->name) ? d->name : NULL;
}

bool md_node_has_plugin(const struct md_node *n, const char *driver)
{
	CLEAN_FREE char *name = driver ? md_driver_plugin(driver) : NULL;
	LIST_EACH(&n->description.engine.plugins, const struct md_plugin, p)
		if (streq(p->type, "Volume") && md_driver_is_plugin(p->name) && (!name || streq(p->name, name)))
			return true;
	return false;
}

const char *md_volume_plugin(const struct md_volume *v, const char *service)
{
	const struct md_volume_copy *first = NULL;
	for (size_t i = 0; v && i < v->copies.n; i++) {
		const struct md_volume_copy *c = &v->copies.v[i];
		bool local = c->reported && c->role == COPY_CURRENT && md_volume_copy_has_data(c);
		if (local && service && strs_has(&c->services, service))
			return NULL;
		if ((local || md_driver_is_plugin(c->driver)) && (!first || c->created_at < first->created_at))
			first = c;
	}
	return first && md_driver_is_plugin(first->driver) ? first->driver : NULL;
}

/* Clients give all other volumes of a stack its label. */
bool md_task_external(const struct md_task *t, const char *name)
{
	if (!t->spec.container || !smap_get(&t->service_labels, MD_LABEL_STACK))
		return false;
	LIST_EACH(&t->spec.container->mounts, const struct md_mount, m) {
		CLEAN_FREE char *own = md_task_mount_name(t, m);
		if (streq(own, name) && (!m->volume || (!m->volume->driver && !m->volume->labels.n)))
			return true;
	}
	return false;
}
