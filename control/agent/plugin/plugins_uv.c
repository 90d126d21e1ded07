/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/plugins.h"

#include <sys/param.h>

#include "base/os/log.h"
#include "control/agent/core/work.h"
#include "control/agent/plugin/call.h"
#include "control/agent/plugin/mounts.h"
#include "control/agent/plugin/table.h"
#include "control/model/volumes/plugins.h"

#define LIST_EVERY_MS 30000
#define LIST_MS 30000
#define FILE_MAX (64u << 20)

struct plugin_wait {
	bool (*is_over)(struct plugins *ps, void *arg);
	uint64_t until;
	void (*then)(void *arg);
	void *arg;
};

/* ---- files ---- */

void plugins_load(const struct plugins *ps, const char *file, const struct schema *s, void *obj)
{
	CLEAN_FREE char *path = xasprintf("%s/plugins/%s", ps->a->state_dir, file);
	CLEAN_BUF struct buf b = { 0 };
	int rc = fs_read(path, FILE_MAX, &b, NULL);
	if (!rc && b.len)
		rc = sch_decode(s, obj, b.data, b.len);
	if (!rc || rc == -ENOENT)
		return;
	log_error("cannot read a record of volume plugins path=%s reason=\"%s\"", path, mesh_code_text(rc));
	sch_clear(s, obj);
}

int plugins_store(const struct plugins *ps, const char *file, const struct schema *s, const void *obj,
                  struct mesh_err *err)
{
	CLEAN_FREE char *dir = xasprintf("%s/plugins", ps->a->state_dir), *path = xasprintf("%s/%s", dir, file);
	CLEAN_BUF struct buf b = { 0 };
	sch_encode(s, obj, &b);
	if (!mkdir(dir, 0700) && fs_sync_dir(ps->a->state_dir, err))
		return err->code;
	return fs_write(path, b.data, b.len, 0600, FS_SYNC, err);
}

/* ---- which plugins there are ---- */

struct plugin *plugin_of(const struct plugins *ps, const char *driver)
{
	CLEAN_FREE char *name = md_driver_plugin(driver);
	struct plugin *p = map_get(&ps->all, name);
	return p && !p->gone ? p : NULL;
}

void plugins_changed(struct plugins *ps)
{
	if (!ps->a->closing && ps->a->ops->plugins_changed)
		ps->a->ops->plugins_changed(ps->a->arg);
}

static void set_answers(struct plugin *p, bool answers)
{
	if (p->answers == answers)
		return;
	p->answers = answers;
	log_info("a volume plugin has changed plugin=%s available=%s", p->name, answers ? "yes" : "no");
	plugins_changed(p->ps);
}

static void plugin_free(struct plugin *p)
{
	free(p->name);
	free(p);
}

/* A plugin that starts again makes a new socket, and wants to be activated again. f is NULL if the file is gone. */
static void set_file(struct plugin *p, const struct plugin_file *f)
{
	if (streq(p->file.identity, f ? f->identity : ""))
		return;
	p->file = f ? *f : (struct plugin_file){ 0 };
	p->gone = !f;
	p->outdated = true;
	p->list_at = 0;
	p->err = (struct mesh_err){ 0 };
	if (p->listing)
		work_cancel(p->listing);
	set_answers(p, false);
}

void plugins_scan(struct plugins *ps)
{
	struct map files = { 0 };
	plugins_discover(&ps->dirs, &files);
	MAP_FOREACH(&files, e)
		if (!map_has(&ps->all, e->key))
			*MAP_ENSURE(&ps->all, e->key, struct plugin) = (struct plugin){ ps, xstrdup(e->key) };
	MAP_FOREACH(&ps->all, e) {
		struct plugin *p = e->value;
		set_file(p, map_get(&files, e->key));
		if (p->gone && !p->listing)
			plugin_free(map_del(&ps->all, e->key));
	}
	map_free_values(&files);
	ps->scan_at = uv_now(ps->a->loop) + PLUGIN_STEP_MS;
}

void plugins_names(const struct agent *a, struct str_list *out)
{
	MAP_FOREACH(&a->plugins->all, e)
		if (((const struct plugin *)e->value)->answers)
			strs_add(out, e->key);
}

static bool is_slow(const struct plugin *p)
{
	return p->listing && uv_now(p->ps->a->loop) >= p->list_began + PLUGIN_BRIEF_MS;
}

void plugins_faults(const struct agent *a, struct str_list *out)
{
	MAP_FOREACH(&a->plugins->all, e) {
		const struct plugin *p = e->value;
		if (p->err.code && p->err.code != MESH_E_UNSUPPORTED)
			strs_add(out, p->err.msg);
		else if (is_slow(p))
			strs_addf(out, "volume plugin %s does not answer", p->name);
	}
	MAP_FOREACH(&a->plugin_volumes, e) {
		const char *driver = ((const struct plugin_volume *)e->value)->v.driver;
		if (plugin_of(a->plugins, driver))
			continue;
		CLEAN_FREE char *text = xasprintf("volume plugin %s is not running", driver);
		strs_add_once(out, text);
	}
}

/* ---- their volumes ---- */

static void on_listed(void *arg, const struct plugin_result *r)
{
	struct plugin *p = arg;
	bool answers = r->outcome >= PLUGIN_REFUSED, other_kind = r->err.code == MESH_E_UNSUPPORTED;
	p->listing = NULL;
	p->list_at = 0;
	if (p->gone || r->err.code == MESH_E_CLOSED || p->ps->a->closing)
		return;
	if (r->err.code && !other_kind && !p->err.code)
		log_warn("cannot list the volumes of a plugin reason=\"%s\"", r->err.msg);
	p->err = r->err;
	p->global = answers ? r->answer.global : p->global;
	if (!p->outdated)
		p->list_at = uv_now(p->ps->a->loop) + (answers || other_kind ? LIST_EVERY_MS : PLUGIN_STEP_MS / 2);
	if (!p->outdated && !r->err.code)
		plugin_table_merge(p, &r->answer);
	set_answers(p, answers);
}

static void list_volumes(struct plugins *ps, bool all)
{
	uint64_t now = uv_now(ps->a->loop);
	MAP_FOREACH(&ps->all, e) {
		struct plugin *p = e->value;
		const struct plugin_request q = { PLUGIN_LIST, p->name, .timeout_ms = MIN(ps->timeout_ms, LIST_MS) };
		if (p->gone || p->listing || (!all && p->list_at > now))
			continue;
		p->outdated = false;
		p->list_began = now;
		p->listing = plugin_call(ps, &q, on_listed, p);
	}
}

static bool is_refreshed(struct plugins *ps, void *)
{
	MAP_FOREACH(&ps->all, e) {
		const struct plugin *p = e->value;
		if (p->listing && !is_slow(p) && p->err.code != MESH_E_TIMEOUT)
			return false;
	}
	return true;
}

void plugins_refresh(struct agent *a, void (*then)(void *arg), void *arg)
{
	plugins_scan(a->plugins);
	list_volumes(a->plugins, true);
	plugins_await(a->plugins, is_refreshed, PLUGIN_BRIEF_MS, then, arg);
}

bool plugins_unmounting(const struct agent *a)
{
	MAP_FOREACH(&a->tasks, e)
		if (((const struct atask *)e->value)->end_withheld)
			return true;
	return false;
}

/* ---- steps ---- */

void plugins_await(struct plugins *ps, bool (*is_over)(struct plugins *ps, void *arg), uint64_t ms,
                   void (*then)(void *arg), void *arg)
{
	const struct plugin_wait w = { is_over, uv_now(ps->a->loop) + ms, then, arg };
	if (ps->a->closing || is_over(ps, arg)) {
		then(arg);
		return;
	}
	vec_push(&ps->waits, xmemdup(&w, sizeof(w)));
	plugins_wake(ps);
}

static void end_waits(struct plugins *ps)
{
	for (size_t i = 0; i < ps->waits.len;) {
		struct plugin_wait *w = ps->waits.data[i];
		if (!ps->a->closing && w->until > uv_now(ps->a->loop) && !w->is_over(ps, w->arg)) {
			i++;
			continue;
		}
		vec_remove(&ps->waits, i);
		w->then(w->arg);
		free(w);
	}
}

static void step(uv_timer_t *timer)
{
	struct plugins *ps = CONTAINER_OF(timer, struct plugins, timer);
	uint64_t now = uv_now(timer->loop);
	if (now >= ps->scan_at)
		plugins_scan(ps);
	list_volumes(ps, false);
	plugin_mounts_step(ps);
	end_waits(ps);
	uint64_t next = ps->scan_at;
	for (size_t i = 0; i < ps->waits.len; i++)
		next = MIN(next, ps->waits.data[i]->until);
	if (!ps->a->closing && !uv_is_active((uv_handle_t *)timer))
		uv_timer_start(timer, step, next - now, 0);
}

void plugins_wake(struct plugins *ps)
{
	if (!ps->a->closing)
		uv_timer_start(&ps->timer, step, 0, 0);
}

/* ---- open, close ---- */

void plugins_open(struct agent *a, const struct str_list *dirs, uint64_t timeout_ms)
{
	struct plugins *ps = a->plugins = XNEW(struct plugins);
	*ps = (struct plugins){ .a = a, .timeout_ms = timeout_ms, .refs = 1 };
	strs_add_all(&ps->dirs, dirs);
	uv_timer_init(a->loop, &ps->timer);
	a->pending++;
	plugin_table_open(ps);
	plugin_mounts_open(ps);
	plugins_wake(ps);
}

/* The emptied struct stays until the agent is freed. */
void plugins_unref(struct plugins *ps)
{
	if (--ps->refs)
		return;
	plugin_mounts_close(ps);
	plugin_table_close(ps);
	map_fini_with(&ps->all, plugin_free);
	strs_clear(&ps->dirs);
	vec_fini(&ps->waits);
}

static void on_closed(uv_handle_t *h)
{
	struct plugins *ps = CONTAINER_OF((uv_timer_t *)h, struct plugins, timer);
	end_waits(ps);
	plugins_unref(ps);
	agent_unpend(ps->a);
}

void plugins_close(struct agent *a)
{
	uv_close((uv_handle_t *)&a->plugins->timer, on_closed);
}
