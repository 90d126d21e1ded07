/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/tasks.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/log.h"
#include "control/agent/plugin/call.h"
#include "control/agent/plugin/mounts.h"
#include "control/agent/plugin/plugins.h"
#include "control/agent/plugin/table.h"
#include "control/agent/plugin/volumes.h"
#include "control/agent/volume/volume_options.h"
#include "control/model/container/host_config.h"
#include "control/model/volumes/plugins.h"

#define UNMOUNT_SHORT_MS 10000 /* for a container that has no successor on another node */

/* ---- the two passes ---- */

void plugin_needs_clear(struct plugin_needs *n)
{
	sch_list_clear(&agent_volume_schema, &n->volumes);
}

/* --volume-driver is that of the volumes which the container creates, except for those of --mount. */
static void take_default_driver(const struct atask *t, const struct md_mount *m, struct agent_volume *v)
{
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_of(&t->rec.task);
	if (!strs_has(&hc.mount_targets, m->target) && !volume_of_plugin(t->a, v->name))
		str_set(&v->driver, hc.volume_driver);
}

/* False: the volume is local, whatever the plugins have. */
static bool add_need(const struct atask *t, struct plugin_needs *n, const struct md_mount *m)
{
	const struct agent_volume spec = volume_spec_of(m);
	SCH_LOCAL(agent_volume, v);
	if (!md_driver_is_plugin(spec.driver) && volume_is_local(t->a, spec.name))
		return false;
	sch_copy(&agent_volume_schema, &v, &spec);
	if (streq(v.driver, ""))
		take_default_driver(t, m, &v);
	bool certain = md_driver_is_plugin(v.driver) || volume_of_plugin(t->a, v.name);
	if (!certain && smap_get(&v.labels, VOLUME_ANONYMOUS))
		return false;
	plugins_scan(t->a->plugins);
	if (!certain && !t->a->plugins->all.count && !t->a->plugin_volumes.count)
		return false;
	sch_copy(&agent_volume_schema, LIST_ADD(&n->volumes), &v);
	return true;
}

static bool was_provided(const struct plugin_needs *n, const char *name)
{
	LIST_EACH(&n->volumes, const struct agent_volume, v)
		if (streq(v->name, name) && md_driver_is_plugin(v->driver))
			return true;
	return false;
}

int driver_volume_resolve(const struct atask *t, struct plugin_needs *plugins, struct volume_needs *needs,
                          const struct md_mount *m, struct oci_volume *out, struct mesh_err *err)
{
	if (!(plugins->provided ? was_provided(plugins, m->source) : add_need(t, plugins, m)))
		return volume_resolve(t, needs, m, out, err);
	const struct plugin_mount *mount = plugin_mount_get(t, m->source);
	strs_add(&needs->names, m->source);
	if (mount && mount->path) {
		snprintf(out->path, sizeof(out->path), "%s", mount->path);
		out->must_exist = true;
		return 0;
	}
	snprintf(out->path, sizeof(out->path), "%s/" PLUGIN_UNMOUNTED, t->dir);
	out->read_only = true;
	plugins->unmounted = plugins->provided;
	return 0;
}

/* ---- between them, for each volume: find or create it, then mount it ---- */

struct providing {
	struct atask *t;
	struct agent_volume *v, *end;
	agent_done_fn cb;
	void *arg;
};

static void provide(struct providing *p);

static void finish(struct providing *p, const struct mesh_err *err)
{
	p->cb(p->arg, err ? err->code : 0, err);
	free(p);
}

static void fail(struct providing *p, const char *why)
{
	struct mesh_err err = MESH_ERR(MESH_E_RUNTIME, "volume %s: %s", p->v->name, why);
	mesh_about(&err, p->v->name, err.code);
	finish(p, &err);
}

static void next(struct providing *p)
{
	if (++p->v == p->end)
		finish(p, NULL);
	else
		provide(p);
}

static bool is_cancelled(const struct providing *p)
{
	return p->t->a->closing || p->t->sm.phase != TK_PREPARE;
}

static bool is_mounted(struct plugins *, void *arg)
{
	const struct providing *p = arg;
	const struct plugin_mount *m = plugin_mount_get(p->t, p->v->name);
	return !m || m->path || m->err.code;
}

static void on_mounted(void *arg)
{
	struct providing *p = arg;
	const struct plugin_mount *m = plugin_mount_get(p->t, p->v->name);
	CLEAN_FREE char *late = xasprintf("volume plugin %s: VolumeDriver.Mount: timed out", p->v->driver);
	if (m && m->path)
		next(p);
	else
		fail(p, m && m->err.code ? m->err.msg : late);
}

/* A task that is only prepared mounts nothing, because its predecessor may still have the device. */
static void mount_if_starting(struct providing *p)
{
	struct plugins *ps = p->t->a->plugins;
	if (is_cancelled(p) || p->t->sm.desired != MD_TASK_RUNNING) {
		next(p);
		return;
	}
	plugin_mount_add(p->t, p->v->name, p->v->driver);
	plugins_await(ps, is_mounted, ps->timeout_ms, on_mounted, p);
}

static void on_created(void *arg, const struct plugin_result *r)
{
	struct providing *p = arg;
	p->t->preparing = NULL;
	if (r->err.code) {
		fail(p, r->err.msg);
		return;
	}
	const struct plugin_volume *v = plugin_table_put(p->t->a->plugins, p->v, &r->answer);
	if (p->v->options.n && !volume_options_same(&p->v->options, &v->v.options))
		log_warn("a plugin's volume keeps the options that it was created with volume=%s", p->v->name);
	mount_if_starting(p);
}

static bool is_external(const struct providing *p)
{
	return md_task_external(&p->t->rec.task, p->v->name);
}

/* A plugin that has failed its last List is not waited for. */
static bool is_looked_up(struct plugins *ps, void *arg)
{
	const struct providing *p = arg;
	if (is_cancelled(p) || !is_external(p) || volume_of_plugin(ps->a, p->v->name))
		return true;
	MAP_FOREACH(&ps->all, e) {
		const struct plugin *o = e->value;
		if (o->listing && !o->err.code)
			return false;
	}
	return true;
}

static void on_looked_up(void *arg)
{
	struct providing *p = arg;
	CLEAN_STRS struct str_list faults = { 0 };
	if (volume_of_plugin(p->t->a, p->v->name)) {
		provide(p);
		return;
	}
	if (is_external(p))
		plugins_faults(p->t->a, &faults);
	if (!faults.n) {
		next(p);
		return;
	}
	CLEAN_FREE char *why =
		xasprintf("it is external, and a plugin that may have it cannot be asked (%s). Start the "
	                  "plugin, or create a local volume: docker volume create %s",
	                  faults.v[0], p->v->name);
	fail(p, why);
}

static void on_refreshed(void *arg)
{
	struct plugins *ps = ((struct providing *)arg)->t->a->plugins;
	plugins_await(ps, is_looked_up, ps->timeout_ms, on_looked_up, arg);
}

static void provide(struct providing *p)
{
	struct agent *a = p->t->a;
	const struct plugin_request create = { PLUGIN_CREATE, p->v->driver, p->v->name, .options = &p->v->options };
	const struct plugin_volume *known = volume_of_plugin(a, p->v->name);
	struct mesh_err err = { 0 };
	if (is_cancelled(p)) {
		fail(p, "cancelled");
	} else if (driver_volume_check(a, p->v, &err)) {
		finish(p, &err);
	} else if (md_driver_is_plugin(p->v->driver)) {
		p->t->preparing = plugin_call(a->plugins, &create, on_created, p);
	} else if (known) {
		str_set(&p->v->driver, known->v.driver);
		mount_if_starting(p);
	} else {
		plugins_refresh(a, on_refreshed, p);
	}
}

void plugin_needs_provide(struct atask *t, struct plugin_needs *n, agent_done_fn cb, void *arg)
{
	struct providing *p = XNEW(struct providing);
	*p = (struct providing){ t, n->volumes.v, n->volumes.v + n->volumes.n, cb, arg };
	n->provided = true;
	provide(p);
}

/* ---- the end of a task ---- */

bool plugin_task_mounted(const struct atask *t)
{
	return plugin_mounts_pending(t->a->plugins, t->rec.task.meta.id, NULL);
}

static bool is_unmounted(struct plugins *, void *arg)
{
	return !plugin_task_mounted(arg);
}

void plugin_task_unmount(struct atask *t, void (*then)(void *arg))
{
	struct plugins *ps = t->a->plugins;
	bool alone = atask_standalone(t) || t->sm.remove;
	plugin_mounts_release(t);
	plugins_await(ps, is_unmounted, alone ? MIN(ps->timeout_ms, UNMOUNT_SHORT_MS) : ps->timeout_ms, then, t);
}

static void on_forgotten(void *, int code, const struct mesh_err *err)
{
	if (code)
		log_warn("an anonymous volume stays reason=\"%s\"", err->msg);
}

void plugin_task_forget(const struct atask *t)
{
	for (size_t i = 0; i < t->rec.volumes.n; i++) {
		const struct plugin_volume *v = volume_of_plugin(t->a, t->rec.volumes.v[i]);
		if (v && volume_goes_with(t, &v->v))
			driver_volume_remove(t->a, v->v.name, false, on_forgotten, NULL);
	}
}
