/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/table.h"

#include "base/os/clock.h"
#include "base/os/log.h"
#include "control/agent/volume/volume.h"

struct stored {
	SCH_LIST(struct plugin_volume) volumes;
};

#define T plugin_volume
static SCHEMA(SF_OBJ(1, "volume", v, agent_volume, 0),
              SF(2, BOOL, "global", global, 0),
              SF(3, BOOL, "created", created, 0));
#undef T
#define T stored
static SCHEMA(SF_LIST(1, "volumes", volumes, plugin_volume, 0));
#undef T

static void volume_free(struct plugin_volume *v)
{
	sch_free(&plugin_volume_schema, v);
}

void plugin_table_open(struct plugins *ps)
{
	SCH_LOCAL(stored, s);
	plugins_load(ps, "volumes", &stored_schema, &s);
	LIST_EACH(&s.volumes, const struct plugin_volume, v)
		if (v->v.name && v->v.driver)
			volume_free(map_put(&ps->a->plugin_volumes, v->v.name, sch_dup(&plugin_volume_schema, v)));
}

void plugin_table_close(struct plugins *ps)
{
	map_fini_with(&ps->a->plugin_volumes, volume_free);
}

static void save(struct plugins *ps)
{
	SCH_LOCAL(stored, s);
	struct mesh_err err = { 0 };
	MAP_FOREACH(&ps->a->plugin_volumes, e)
		sch_copy(&plugin_volume_schema, LIST_ADD(&s.volumes), e->value);
	if (plugins_store(ps, "volumes", &stored_schema, &s, &err))
		log_warn("cannot record the volumes of plugins reason=\"%s\"", err.msg);
	plugins_changed(ps);
}

static struct plugin_volume *ensure(struct plugins *ps, const char *name, const char *driver)
{
	struct plugin_volume *v = MAP_ENSURE(&ps->a->plugin_volumes, name, struct plugin_volume);
	if (!v->v.name)
		v->v = (struct agent_volume){ xstrdup(name), xstrdup(driver), .created_at = clock_wall_ns() };
	return v;
}

void plugin_table_set_path(struct plugins *ps, const char *name, const char *mountpoint)
{
	struct plugin_volume *v = map_get(&ps->a->plugin_volumes, name);
	if (v && mountpoint && *mountpoint)
		str_set(&v->v.mountpoint, mountpoint);
}

/* Some plugins forget their volumes when they restart. Only with the scope global can another node have removed one. */
static bool outlasts_list(struct agent *a, const struct plugin_volume *v)
{
	return (v->created && !v->global) || agent_volume_in_use(a, v->v.name);
}

void plugin_table_merge(const struct plugin *p, const struct plugin_answer *list)
{
	struct map *all = &p->ps->a->plugin_volumes;
	CLEAN_MAP struct map paths = { 0 };
	size_t before = all->count;
	for (size_t i = 0; i < list->names.n; i++)
		map_put(&paths, ensure(p->ps, list->names.v[i], p->name)->v.name, list->mountpoints.v[i]);
	size_t most = all->count;
	MAP_FOREACH(all, e) {
		struct plugin_volume *v = e->value;
		if (plugin_of(p->ps, v->v.driver) != p)
			continue;
		v->global = p->global;
		v->unlisted = !map_has(&paths, e->key);
		plugin_table_set_path(p->ps, e->key, map_get(&paths, e->key));
		if (v->unlisted && !outlasts_list(p->ps->a, v))
			volume_free(map_del(all, e->key));
	}
	if (before != most || most != all->count)
		save(p->ps);
}

const struct plugin_volume *plugin_table_put(struct plugins *ps, const struct agent_volume *spec,
                                             const struct plugin_answer *answer)
{
	struct plugin_volume *v = ensure(ps, spec->name, spec->driver);
	const struct plugin *p = plugin_of(ps, spec->driver);
	plugin_table_set_path(ps, spec->name, answer->mountpoint);
	v->unlisted = false;
	if (v->created && answer->found)
		return v;
	v->created = true;
	v->global = p && p->global;
	str_set(&v->v.driver, spec->driver);
	smap_set_all(&v->v.labels, &spec->labels);
	smap_clear(&v->v.options);
	smap_set_all(&v->v.options, &spec->options);
	save(ps);
	volume_emit(ps->a, "create", &v->v);
	return v;
}

void plugin_table_drop(struct plugins *ps, const char *name)
{
	struct plugin_volume *v = map_del(&ps->a->plugin_volumes, name);
	if (!v)
		return;
	save(ps);
	volume_emit(ps->a, "destroy", &v->v);
	volume_free(v);
}
