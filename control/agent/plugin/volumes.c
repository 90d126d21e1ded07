/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/volumes.h"

#include "control/agent/plugin/call.h"
#include "control/agent/plugin/mounts.h"
#include "control/agent/plugin/plugins.h"
#include "control/agent/plugin/table.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/volume_options.h"
#include "control/model/volumes/plugins.h"
#include "control/model/volumes/standby.h"

struct request {
	struct agent *a;
	struct agent_volume v;
	bool force;
	agent_volume_fn created;
	agent_done_fn removed;
	driver_inspect_fn inspected;
	void *arg;
};

static void request_free(struct request *q)
{
	sch_clear(&agent_volume_schema, &q->v);
	free(q);
}

/* Takes the members of settings. */
static void request_start(struct request settings, void (*then)(void *arg))
{
	struct request *q = xmemdup(&settings, sizeof(settings));
	if (volume_is_local(q->a, q->v.name))
		then(q);
	else
		plugins_refresh(q->a, then, q);
}

void plugin_each_volume(struct agent *a, bool (*fn)(void *arg, const struct agent_volume *v), void *arg)
{
	MAP_FOREACH(&a->plugin_volumes, e) {
		const struct plugin_volume *v = volume_of_plugin(a, e->key);
		if (v && !fn(arg, &v->v))
			return;
	}
}

/* ---- create ---- */

/* A spec file can give a plugin a second name. */
static bool is_same_plugin(const struct plugins *ps, const char *driver, const char *other)
{
	CLEAN_FREE char *x = md_driver_plugin(driver), *y = md_driver_plugin(other);
	const struct plugin *p = plugin_of(ps, driver), *o = plugin_of(ps, other);
	return streq(x, y) || (p && o && streq(p->file.address.host, o->file.address.host) &&
	                       p->file.address.port == o->file.address.port);
}

static int refuse_name(const char *name, const char *driver, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_CONFLICT,
	                 "volume %s exists on this node with the driver %s: remove it first, or take another name",
	                 name, driver);
}

int driver_volume_check(struct agent *a, const struct agent_volume *spec, struct mesh_err *err)
{
	const struct plugin_volume *old = volume_of_plugin(a, spec->name);
	bool chooses = !streq(spec->driver, "") || spec->options.n;
	struct md_standby standby;
	if (old && volume_held(a, spec->name))
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s %s", spec->name, volume_held(a, spec->name));
	if (!md_driver_is_plugin(spec->driver))
		return old && chooses ? refuse_name(spec->name, old->v.driver, err) : 0;
	if (!plugin_volume_name_ok(spec->name))
		return mesh_fail(err, MESH_E_INVALID,
		                 "\"%.64s\" is no name for a volume: only \"[a-zA-Z0-9][a-zA-Z0-9_./-]\" are allowed",
		                 spec->name);
	if (old && !is_same_plugin(a->plugins, spec->driver, old->v.driver))
		return refuse_name(spec->name, old->v.driver, err);
	if (plugin_of(a->plugins, spec->driver) && volume_is_local(a, spec->name))
		return refuse_name(spec->name, "local", err);
	if (md_standby_parse(&spec->labels, &standby, NULL) || standby.every_ns)
		return mesh_fail(err, MESH_E_INVALID,
		                 "volume %s: a plugin's volume can have no standby: remove the labels mesh.copies",
		                 spec->name);
	return 0;
}

static void on_created(void *arg, const struct plugin_result *r)
{
	struct request *q = arg;
	struct mesh_err err = r->err;
	const struct plugin_volume *v = err.code ? NULL : plugin_table_put(q->a->plugins, &q->v, &r->answer);
	if (v && q->v.options.n && !volume_options_same(&q->v.options, &v->v.options))
		(void)mesh_fail(&err, MESH_E_CONFLICT,
		                "the volume exists with other driver options: take another name");
	if (err.code)
		q->created(q->arg, mesh_wrap(&err, err.code, "create %s", q->v.name), NULL, &err);
	else
		q->created(q->arg, 0, &v->v, &err);
	request_free(q);
}

static void create(void *arg)
{
	struct request *q = arg;
	const struct plugin_request call = { PLUGIN_CREATE, q->v.driver, q->v.name, .options = &q->v.options };
	const struct plugin_volume *old = volume_of_plugin(q->a, q->v.name);
	struct mesh_err err = { 0 };
	if (driver_volume_check(q->a, &q->v, &err)) {
		q->created(q->arg, err.code, NULL, &err);
	} else if (md_driver_is_plugin(q->v.driver)) {
		plugin_call(q->a->plugins, &call, on_created, q);
		return;
	} else if (old) {
		q->created(q->arg, 0, &old->v, &err);
	} else {
		agent_volume_create(q->a, &q->v, q->created, q->arg);
	}
	request_free(q);
}

void driver_volume_create(struct agent *a, const struct agent_volume *spec, agent_volume_fn cb, void *arg)
{
	struct request q = { .a = a, .created = cb, .arg = arg };
	sch_copy(&agent_volume_schema, &q.v, spec);
	volume_name_anonymous(a, &q.v);
	request_start(q, create);
}

/* ---- remove ---- */

static void finish_removal(struct request *q, int code, const struct mesh_err *err)
{
	volume_holds_drop(q->a, q);
	q->removed(q->arg, code, err);
	request_free(q);
}

static void on_removed(void *arg, const struct plugin_result *r)
{
	struct request *q = arg;
	const struct plugin_volume *v = volume_of_plugin(q->a, q->v.name);
	bool down = r->outcome == PLUGIN_NOT_SENT && !q->a->closing;
	bool unknown = r->outcome == PLUGIN_REFUSED && (!v || v->unlisted);
	struct mesh_err err = { 0 };
	if (!r->err.code || unknown || (down && q->force))
		plugin_table_drop(q->a->plugins, q->v.name);
	else
		(void)mesh_fail(
			&err, MESH_E_RUNTIME, "remove %s: %s%s", q->v.name, r->err.msg,
			down ? ". Start the plugin, or use --force, which forgets the volume and leaves its data" : "");
	finish_removal(q, err.code, &err);
}

static bool is_unmounted(struct plugins *ps, void *arg)
{
	const struct request *q = arg;
	const struct plugin *p = plugin_of(ps, q->v.driver);
	return !p || !p->answers || !plugin_mounts_pending(ps, NULL, q->v.name);
}

static void send_remove(void *arg)
{
	struct request *q = arg;
	plugin_call(q->a->plugins, &(struct plugin_request){ PLUGIN_REMOVE, q->v.driver, q->v.name }, on_removed, q);
}

/* The data is the same on all nodes, so a service counts wherever its tasks run. */
static int check_unused(struct agent *a, const char *name, struct mesh_err *err)
{
	if (volume_check_unused(a, name, err))
		return err->code;
	if (agent_volume_in_use(a, name))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "remove %s: volume is in use by a service: see meshctl volume ls", name);
	return 0;
}

void driver_volume_remove(struct agent *a, const char *name, bool force, agent_done_fn cb, void *arg)
{
	struct request *q = XNEW(struct request);
	*q = (struct request){ a, { xstrdup(name) }, force, .removed = cb, .arg = arg };
	const struct plugin_volume *v = volume_of_plugin(q->a, q->v.name);
	struct mesh_err err = { 0 };
	int rc = v ? check_unused(q->a, q->v.name, &err) : agent_volume_remove(q->a, q->v.name, q->force, &err);
	if (rc || !v) {
		finish_removal(q, rc, &err);
		return;
	}
	q->v.driver = xstrdup(v->v.driver);
	volume_hold(q->a, q, q->v.name, "is being removed", false);
	plugins_await(q->a->plugins, is_unmounted, q->a->plugins->timeout_ms, send_remove, q);
}

/* ---- inspect ---- */

static void on_got(void *arg, const struct plugin_result *r)
{
	struct request *q = arg;
	const struct plugin_volume *v = volume_of_plugin(q->a, q->v.name);
	plugin_table_set_path(q->a->plugins, q->v.name, r->answer.mountpoint);
	q->inspected(q->arg, v ? &v->v : NULL, r->answer.status);
	request_free(q);
}

static void inspect(void *arg)
{
	struct request *q = arg;
	const struct plugin_volume *v = volume_of_plugin(q->a, q->v.name);
	SCH_LOCAL(agent_volume, local);
	if (v) {
		const struct plugin_request get = { PLUGIN_GET, v->v.driver, q->v.name, .timeout_ms = PLUGIN_STEP_MS };
		plugin_call(q->a->plugins, &get, on_got, q);
		return;
	}
	q->inspected(q->arg, agent_volume_get(q->a, q->v.name, &local, NULL) ? NULL : &local, NULL);
	request_free(q);
}

void driver_volume_inspect(struct agent *a, const char *name, driver_inspect_fn cb, void *arg)
{
	request_start((struct request){ a, { xstrdup(name) }, .inspected = cb, .arg = arg }, inspect);
}
