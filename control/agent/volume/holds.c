/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/holds.h"

#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/agent/volume/volume_disk.h"
#include "control/model/volumes/volumes.h"

struct volume_hold {
	const void *owner;
	const char *why;
	bool starts;
	char name[];
};

void volume_hold(struct agent *a, const void *owner, const char *name, const char *why, bool starts)
{
	struct volume_hold *h = xcalloc(1, sizeof(*h) + strlen(name) + 1);
	*h = (struct volume_hold){ owner, why, starts };
	strcpy(h->name, name);
	vec_push(&a->volume_holds, h);
}

void volume_holds_drop(struct agent *a, const void *owner)
{
	for (size_t i = a->volume_holds.len; i-- > 0;) {
		if (a->volume_holds.data[i]->owner != owner)
			continue;
		free(a->volume_holds.data[i]);
		vec_remove(&a->volume_holds, i);
	}
}

const char *volume_held(const struct agent *a, const char *name)
{
	for (size_t i = 0; i < a->volume_holds.len; i++)
		if (a->volume_holds.data[i]->why && streq(a->volume_holds.data[i]->name, name))
			return a->volume_holds.data[i]->why;
	return NULL;
}

const char *volume_held_still(const struct agent *a, const char *name)
{
	for (size_t i = 0; i < a->volume_holds.len; i++) {
		const struct volume_hold *h = a->volume_holds.data[i];
		if (h->why && streq(h->name, name) && (h->starts || h->owner != &a->volume_holds))
			return h->why;
	}
	return NULL;
}

static bool has_volume(const struct atask *t, const char *name)
{
	if (folder_is_name(name))
		return md_task_mounts(&t->rec.task, name, MD_MOUNTS_ALL);
	return strs_has(&t->rec.volumes, name);
}

/* Managers that were restored do not know all tasks that still run, so the node keeps the rule of one writer too. */
static bool has_stopping_writer(const struct atask *t, const struct md_stamp *copy)
{
	if (!strs_has(&copy->services, t->rec.task.service_name) || !volume_written_by(t, copy->name))
		return false;
	MAP_FOREACH(&t->a->tasks, e) {
		const struct atask *o = e->value;
		if (o != t && (o->sm.desired > MD_TASK_RUNNING || o->sm.remove) && !o->exit_seen &&
		    !atask_standalone(o) && tk_has_shim(&o->sm) && !o->queued && volume_written_by(o, copy->name))
			return true;
	}
	return false;
}

bool volumes_hold_start(const struct atask *t)
{
	LIST_EACH(&t->rec.task.copies, const struct md_stamp, copy)
		if (has_stopping_writer(t, copy))
			return true;
	for (size_t i = 0; i < t->a->volume_holds.len; i++)
		if (t->a->volume_holds.data[i]->starts && has_volume(t, t->a->volume_holds.data[i]->name))
			return true;
	return false;
}

const struct atask *volume_mounted_by(struct agent *a, const char *name, bool services)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if ((services || atask_standalone(t)) && tk_has_shim(&t->sm) && !t->queued && has_volume(t, name))
			return t;
	}
	return NULL;
}

const struct atask *folder_mounted_below(struct agent *a, const char *path)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!tk_has_shim(&t->sm) || t->queued || !t->rec.task.spec.container)
			continue;

		LIST_EACH(&t->rec.task.spec.container->mounts, const struct md_mount, m)
			if (m->type == MD_MOUNT_BIND && m->source && path_below(m->source, path))
				return t;
	}
	return NULL;
}

/* A task that mounts a path inside the folder writes it too. */
static bool writes_folder(const struct atask *t, const char *name)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	SCH_LOCAL(agent_volume, v);
	if (md_task_mounts(&t->rec.task, name, MD_MOUNTS_WRITABLE))
		return true;
	if (!c || !c->mounts.n || volume_read(t->a->volumes_dir, name, &v) || !v.path)
		return false;

	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (md_mount_leaves_files(m) && path_below(m->source, v.path))
			return true;
	return false;
}

/* A mount whose source has placeholders is not found by name, and counts as written. */
bool volume_written_by(const struct atask *t, const char *name)
{
	if (folder_is_name(name))
		return writes_folder(t, name);

	const struct md_container_spec *c = t->rec.task.spec.container;
	size_t has = 0, reads = 0;
	for (size_t i = 0; i < t->rec.volumes.n; i++)
		has += streq(t->rec.volumes.v[i], name);
	for (size_t i = 0; c && i < c->mounts.n; i++)
		reads += c->mounts.v[i].read_only && streq(c->mounts.v[i].source, name);
	return has > reads;
}
