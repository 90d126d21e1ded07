/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/store/drill.h"

#include "control/manager/store/restoring.h"
#include "control/model/network/lan.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/volumes.h"

static char *way_by_network(const struct store *s, const struct md_network_config *on)
{
	if (streq(on->target, "host"))
		return xstrdup("it is on the host's network");

	const struct md_network *n = store_get(s, STORE_NETWORK, on->target);
	if (n && md_network_lan(&n->spec))
		return xasprintf("it is on the %s network %s", n->spec.driver.name, n->spec.name);
	return NULL;
}

static bool is_engine_socket(const char *path)
{
	const char *name = path ? strrchr(path, '/') : NULL;
	return streq(name, "/docker.sock") || streq(name, "/mesh.sock");
}

static bool is_on_server(const struct str_map *options)
{
	const char *type = smap_get(options, "type");
	return md_volume_options_shared(options) && !streq(type, "tmpfs") && !streq(type, "ramfs");
}

static char *way_by_mount(const struct md_mount *m)
{
	if (m->type == MD_MOUNT_BIND && is_engine_socket(m->source))
		return xasprintf("it can start containers through %s", m->source);

	const struct md_driver *driver = m->volume ? m->volume->driver : NULL;
	if (!driver)
		return NULL;
	if (driver->name && *driver->name && !streq(driver->name, "local"))
		return xasprintf("its volume at %s is one of the plugin %s", m->target, driver->name);
	if (is_on_server(&driver->options))
		return xasprintf("its volume at %s is on a file server", m->target);
	return NULL;
}

/* An earlier version ignores MD_LABEL_DRILL. */
static char *way_by_node(const struct store *s)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		bool takes_tasks = n->status.state == MD_NODE_READY && n->spec.availability == MD_AVAIL_ACTIVE;
		if (takes_tasks && n->description.level < STORE_LEVEL_DATA)
			return xasprintf("node %s has an earlier meshd, which would let it out", md_node_name(n));
	}
	return NULL;
}

char *drill_way_out(const struct store *s, const struct md_task *t)
{
	if (!restoring_is_drill(s))
		return NULL;

	LIST_EACH(&t->spec.networks, const struct md_network_config, on) {
		char *way = way_by_network(s, on);
		if (way)
			return way;
	}
	for (size_t i = 0; t->spec.container && i < t->spec.container->mounts.n; i++) {
		char *way = way_by_mount(&t->spec.container->mounts.v[i]);
		if (way)
			return way;
	}
	return way_by_node(s);
}
