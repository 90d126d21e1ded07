/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/mounts.h"

#include "base/os/log.h"
#include "control/agent/plugin/call.h"
#include "control/agent/plugin/table.h"
#include "control/agent/volume/volume.h"

#define LATE_MS (10 * 60000) /* so long after its task has given up, the answer to a Mount is still read */
#define RETRY_MS 1000u
/* A refusal of Unmount may mean that the device is busy, that Mount is still under way, or that the id is unknown. */
#define REFUSALS_AWAITED 3
#define REFUSALS_MAX 9

struct stored {
	SCH_LIST(struct plugin_mount) mounts;
};

#define T plugin_mount
static SCHEMA(SF(1, STR, "id", id, 0),
              SF(2, STR, "task", task, 0),
              SF(3, STR, "volume", volume, 0),
              SF(4, STR, "driver", driver, 0),
              SF(5, STR, "boot_id", boot_id, 0),
              SF(6, STR, "path", path, 0),
              SF(7, BOOL, "owed", owed, 0),
              SF(8, BOOL, "unsure", unsure, 0));
#undef T
#define T stored
static SCHEMA(SF_LIST(1, "mounts", mounts, plugin_mount, 0));
#undef T

/* ---- the file ---- */

void plugin_mounts_open(struct plugins *ps)
{
	SCH_LOCAL(stored, s);
	plugins_load(ps, "mounts", &stored_schema, &s);
	LIST_EACH(&s.mounts, const struct plugin_mount, was) {
		if (!was->id || !was->task || !was->volume || !was->driver)
			continue;
		const struct atask *t = map_get(&ps->a->tasks, was->task);
		struct plugin_mount *m = sch_dup(&plugin_mount_schema, was);
		m->ps = ps;
		m->released = !t || !tk_has_shim(&t->sm) || !streq(m->boot_id, ps->a->boot_id);
		vec_push(&ps->mounts, m);
	}
}

void plugin_mounts_close(struct plugins *ps)
{
	for (size_t i = 0; i < ps->mounts.len; i++)
		sch_free(&plugin_mount_schema, ps->mounts.data[i]);
	vec_fini(&ps->mounts);
}

static int store(struct plugins *ps, struct mesh_err *err)
{
	SCH_LOCAL(stored, s);
	for (size_t i = 0; i < ps->mounts.len; i++)
		if (ps->mounts.data[i]->owed)
			sch_copy(&plugin_mount_schema, LIST_ADD(&s.mounts), ps->mounts.data[i]);
	return plugins_store(ps, "mounts", &stored_schema, &s, err);
}

static void save(struct plugins *ps)
{
	struct mesh_err err = { 0 };
	if (store(ps, &err))
		log_warn("cannot record the mounts of plugins reason=\"%s\"", err.msg);
}

/* ---- whose turn it is ---- */

static bool volume_has(const struct plugin_mount *m, bool (*is)(const struct plugin_mount *o))
{
	for (size_t i = 0; i < m->ps->mounts.len; i++)
		if (streq(m->ps->mounts.data[i]->volume, m->volume) && is(m->ps->mounts.data[i]))
			return true;
	return false;
}

static bool is_calling(const struct plugin_mount *m)
{
	return m->calling;
}

static bool is_used(const struct plugin_mount *m)
{
	return m->path && !m->released;
}

/* With one Unmount too many, a plugin that counts would take the volume from a running container. */
static bool may_unmount(const struct plugin_mount *m)
{
	return m->released && m->owed && !(m->unsure && volume_has(m, is_used));
}

static bool comes_first(const struct plugin_mount *m)
{
	return may_unmount(m) && !m->unsure;
}

bool plugin_mounts_pending(const struct plugins *ps, const char *task, const char *volume)
{
	for (size_t i = 0; i < ps->mounts.len; i++) {
		const struct plugin_mount *m = ps->mounts.data[i];
		if ((streq(m->task, task) || streq(m->volume, volume)) && m->refusals < REFUSALS_AWAITED &&
		    (m->released ? may_unmount(m) : m->owed))
			return true;
	}
	return false;
}

/* ---- calls ---- */

static void on_mounted(void *arg, const struct plugin_result *r)
{
	struct plugin_mount *m = arg;
	m->calling = false;
	m->err = r->err;
	m->unsure = r->outcome == PLUGIN_UNKNOWN;
	m->owed = m->unsure || r->outcome == PLUGIN_DONE;
	m->path = r->err.code ? NULL : xstrdup(r->answer.mountpoint);
	plugin_table_set_path(m->ps, m->volume, m->path);
	save(m->ps);
}

static void send_mount(struct plugin_mount *m)
{
	const struct plugin_request q = { PLUGIN_MOUNT, m->driver, m->volume, m->id,
		                          .timeout_ms = m->ps->timeout_ms + LATE_MS };
	m->owed = m->unsure = true;
	m->owed = m->calling = !store(m->ps, &m->err);
	if (m->calling)
		plugin_call(m->ps, &q, on_mounted, m);
}

static void on_unmounted(void *arg, const struct plugin_result *r)
{
	struct plugin_mount *m = arg;
	if (r->err.code && !m->retry_at)
		log_warn("cannot unmount a volume, trying again volume=%s reason=\"%s\"", m->volume, r->err.msg);
	m->calling = false;
	m->retry_at = uv_now(m->ps->a->loop) + (RETRY_MS << m->refusals);
	/* The user has given up a plugin that is gone, if its volume was removed by force. */
	if (r->outcome == PLUGIN_NOT_SENT && map_has(&m->ps->a->plugin_volumes, m->volume))
		return;
	m->unsure = true;
	m->owed = r->err.code && ++m->refusals < REFUSALS_MAX;
	if (r->err.code && !m->owed)
		log_warn("a volume may stay mounted volume=%s id=%s reason=\"%s\"", m->volume, m->id, r->err.msg);
	save(m->ps);
}

static void send_unmount(struct plugin_mount *m)
{
	m->calling = true;
	plugin_call(m->ps, &(struct plugin_request){ PLUGIN_UNMOUNT, m->driver, m->volume, m->id }, on_unmounted, m);
}

void plugin_mounts_step(struct plugins *ps)
{
	for (size_t i = ps->mounts.len; i-- > 0;) {
		struct plugin_mount *m = ps->mounts.data[i];
		if (m->released && !m->owed) {
			vec_remove(&ps->mounts, i);
			sch_free(&plugin_mount_schema, m);
		} else if (may_unmount(m) && m->retry_at <= uv_now(ps->a->loop) && !volume_has(m, is_calling)) {
			send_unmount(m);
		}
	}
	for (size_t i = 0; i < ps->mounts.len; i++) {
		struct plugin_mount *m = ps->mounts.data[i];
		if (!m->owed && !m->err.code && !volume_has(m, is_calling) && !volume_has(m, comes_first))
			send_mount(m);
	}
}

/* ---- tasks ---- */

const struct plugin_mount *plugin_mount_get(const struct atask *t, const char *volume)
{
	for (size_t i = 0; i < t->a->plugins->mounts.len; i++) {
		const struct plugin_mount *m = t->a->plugins->mounts.data[i];
		if (!m->released && streq(m->task, t->rec.task.meta.id) && streq(m->volume, volume))
			return m;
	}
	return NULL;
}

void plugin_mount_add(const struct atask *t, const char *volume, const char *driver)
{
	if (plugin_mount_get(t, volume))
		return;
	struct plugin_mount *m = XNEW(struct plugin_mount);
	*m = (struct plugin_mount){ .id = volume_random_name(t->a),
		                    .task = xstrdup(t->rec.task.meta.id),
		                    .volume = xstrdup(volume),
		                    .driver = xstrdup(driver),
		                    .boot_id = xstrdup(t->a->boot_id),
		                    .ps = t->a->plugins };
	vec_push(&m->ps->mounts, m);
	plugins_wake(m->ps);
}

void plugin_mounts_release(const struct atask *t)
{
	struct plugins *ps = t->a->plugins;
	for (size_t i = 0; i < ps->mounts.len; i++)
		ps->mounts.data[i]->released |= streq(ps->mounts.data[i]->task, t->rec.task.meta.id);
	if (ps->mounts.len || ps->waits.len)
		plugins_wake(ps);
}
