/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/history.h"

#include <string.h>

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/members.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"

#define REMOVED_MAX 16 /* A volume keeps the records of so many removed services. */

bool history_has_come_up(const struct md_task *t)
{
	return t->desired_state == MD_TASK_RUNNING && !*t->move &&
	       (t->status.state == MD_TASK_RUNNING || t->status.state == MD_TASK_COMPLETE);
}

/* ---- records ---- */

static void drop_user(struct md_volume *v, const struct md_volume_user *user)
{
	struct md_volume_user *u = &v->users.v[user - v->users.v];
	sch_clear(&md_volume_user_schema, u);
	v->users.n--;
	memmove(u, u + 1, (size_t)(v->users.v + v->users.n - u) * sizeof(*u));
}

static void drop_oldest_removed(const struct store *s, struct md_volume *v)
{
	const struct md_volume_user *oldest = NULL;
	size_t removed = 0;
	LIST_EACH(&v->users, const struct md_volume_user, u)
		if (!store_get(s, STORE_SERVICE, u->id.s) && !removed++)
			oldest = u;
	if (removed > REMOVED_MAX)
		drop_user(v, oldest);
}

static void leave_folder(struct store_tx *tx, const struct md_service *svc, const char *name, const char *target)
{
	static const struct md_node any;
	struct md_volume *v = volume_edit(tx, name);
	drop_user(v, md_volume_user(v, svc->spec.name, target));
	if (md_service_mount(svc, &any, name))
		return;

	LIST_EACH(&v->copies, struct md_volume_copy, c) {
		member_leave_copy(c, svc->spec.name);
		if (volume_unbind(c, svc->spec.name))
			volume_restamp(tx, v, c);
	}
	volume_give_up_deleted(tx, name);
}

/* A target has one source, but a template gives each slot a folder of its own. */
static void leave_other_folders(struct store_tx *tx, const struct md_service *svc, const struct md_mount *m)
{
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, stored) {
		const struct md_volume *v = stored->path ? store_tx_get(tx, STORE_VOLUME, stored->meta.id) : NULL;
		const struct md_volume_user *u = md_volume_user(v, svc->spec.name, m->target);
		if (u && !path_same(u->source, m->source))
			leave_folder(tx, svc, stored->name, m->target);
	}
}

static void record(struct store_tx *tx, const struct md_service *svc, const struct md_mount *m, const char *name)
{
	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	const struct md_volume_user *u = md_volume_user(volume_get(tx, name), svc->spec.name, m->target);
	if (u && streq(u->id.s, svc->meta.id) && streq(u->source, m->source) && streq(u->stack, stack))
		return;

	struct md_volume *v = volume_edit(tx, name);
	if (u)
		drop_user(v, md_volume_user(v, svc->spec.name, m->target));
	drop_oldest_removed(store_tx_base(tx), v);

	struct md_volume_user *added = LIST_ADD(&v->users);
	*added = (struct md_volume_user){ .service = xstrdup(svc->spec.name),
		                          .stack = xstrdup(stack),
		                          .target = xstrdup(m->target),
		                          .source = xstrdup(m->source) };
	mesh_id_set(added->id.s, svc->meta.id);
	leave_other_folders(tx, svc, m);
}

/* Returns the stored volume that the task has by this mount of its service, or NULL. */
static const struct md_volume *volume_of(const struct store_tx *tx, const struct md_task *t, const struct md_mount *m)
{
	CLEAN_FREE char *path = md_task_mount_path(t, m);
	CLEAN_FREE char *name = path ? folder_name(path) : md_task_mount_name(t, m);
	return name ? volume_get(tx, name) : NULL;
}

static bool has_mount(const struct md_task *t, const struct md_mount *m)
{
	if (t->spec.container)
		LIST_EACH(&t->spec.container->mounts, const struct md_mount, own)
			if (streq(own->target, m->target) && streq(own->source, m->source))
				return true;
	return false;
}

/* A service that sleeps, or is scaled to 0, has no task that could show what it has. */
static void note_binding(struct store_tx *tx, const struct md_service *svc, const struct md_mount *m)
{
	struct md_task first = { .slot = 1, .service_name = svc->spec.name, .service_labels = svc->spec.labels };
	mesh_id_set(first.service.s, svc->meta.id);

	const struct md_volume *v = volume_of(tx, &first, m);
	if (!v || md_volume_user(v, svc->spec.name, m->target))
		return;

	const struct md_volume_copy *c = md_volume_copy_of(v, svc->spec.name);
	if (!v->path || (c && c->reported && !c->missing))
		record(tx, svc, m, v->name);
}

static void note_mount(struct store_tx *tx, const struct md_service *svc, struct store_list tasks,
                       const struct md_mount *m)
{
	note_binding(tx, svc, m);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!history_has_come_up(t) || !has_mount(t, m))
			continue;

		const struct md_volume *v = volume_of(tx, t, m);
		if (v)
			record(tx, svc, m, v->name);
		if (!strstr(m->source, "{{"))
			return;
	}
}

void history_note(struct reconcile *rec)
{
	const struct md_service *svc = rec->svc;
	if (!svc->spec.task.container)
		return;

	/* A named volume has its name, so only its stack is of interest. */
	bool of_stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, m)
		if (m->source && (m->type == MD_MOUNT_BIND || (of_stack && md_mount_is_named(m))))
			note_mount(rec->orch->tx, svc, store_tasks_of_service(rec->orch->s, svc->meta.id), m);
}

/* ---- questions ---- */

static bool has_current_copy(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role == COPY_CURRENT && (!c->shared || c->file))
			return true;
	return false;
}

const struct md_volume *history_folder(const struct store *s, const char *service, const char *target)
{
	const struct md_volume *found = NULL;
	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		if (v->path && md_volume_user(v, service, target) && has_current_copy(v) && !history_is_written(found))
			found = v;
	return found;
}

bool history_is_needed(const struct store *s, const struct md_volume *v)
{
	LIST_EACH(&v->users, const struct md_volume_user, u) {
		const struct md_service *svc = store_get(s, STORE_SERVICE, u->id.s);
		if (svc && !md_labels_replaceable(&svc->spec.labels))
			return true;
	}
	return false;
}

bool history_is_written(const struct md_volume *v)
{
	for (size_t i = 0; v && i < v->copies.n; i++)
		if (v->copies.v[i].role == COPY_CURRENT && v->copies.v[i].written)
			return true;
	return false;
}

void history_warn(const struct store *s, const struct md_service_spec *spec, struct str_list *warnings)
{
	if (!spec->task.container || md_labels_replaceable(&spec->labels))
		return;

	LIST_EACH(&spec->task.container->mounts, const struct md_mount, m) {
		const struct md_volume *v = md_mount_leaves_files(m) ? history_folder(s, spec->name, m->target) : NULL;
		if (!history_is_written(v) || path_same(md_volume_user(v, spec->name, m->target)->source, m->source))
			continue;

		/* The new path may be another link to the same directory. */
		const struct md_volume_copy *c = md_volume_current(v);
		if (!c || (!c->missing && !c->linked))
			strs_addf(warnings,
			          "its data for %.200s is in %.300s, and its tasks get %.300s instead. The data stays "
			          "at its path",
			          m->target, v->path, m->source);
	}
}
