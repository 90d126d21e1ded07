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

static bool is_path(const char *source)
{
	return source && *source == '/';
}

bool history_same_source(const char *a, const char *b)
{
	if (is_path(a) && is_path(b))
		return path_same(a, b);
	return streq(a ?: "", b ?: "");
}

const struct md_mount *history_mount_at(const struct md_service_spec *spec, const char *target)
{
	if (spec->task.container)
		LIST_EACH(&spec->task.container->mounts, const struct md_mount, m)
			if (path_same(m->target, target))
				return m;
	return NULL;
}

static bool is_record_of(const struct md_volume_user *u, const char *service, const char *target)
{
	return streq(u->service, service) && path_same(u->target, target);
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

static void leave_volume(struct store_tx *tx, const struct md_service *svc, const char *name, const char *target)
{
	static const struct md_node any;
	struct md_volume *v = volume_edit(tx, name);
	drop_user(v, md_volume_user(v, svc->spec.name, target));
	/* A named volume stays bound, because a rollback may need it again. */
	if (!v->path || md_service_mount(svc, &any, name))
		return;

	LIST_EACH(&v->copies, struct md_volume_copy, c) {
		member_leave_copy(c, svc->spec.name);
		if (volume_unbind(c, svc->spec.name))
			volume_restamp(tx, v, c);
	}
	volume_give_up_deleted(tx, name);
}

/* A target has one source, but a template gives each slot a volume of its own. */
static void leave_other_volumes(struct store_tx *tx, const struct md_service *svc, const struct md_mount *m)
{
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, stored) {
		const struct md_volume *v = store_tx_get(tx, STORE_VOLUME, stored->meta.id);
		const struct md_volume_user *u = md_volume_user(v, svc->spec.name, m->target);
		/* The record of a volume that the image declares has no source, and ends with that volume. */
		if (u && u->source && !history_same_source(u->source, m->source))
			leave_volume(tx, svc, stored->name, m->target);
	}
}

/* An answer passes to the mount's next source, unless that is of another kind. */
static enum md_answer inherited_answer(const struct store *s, const struct md_service *svc, const struct md_mount *m)
{
	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	const struct md_volume_user *u = history_last(s, stack, svc->spec.name, m->target).user;
	if (!u || !u->source || !*u->source || is_path(u->source) != is_path(m->source))
		return MD_ANSWER_NONE;
	return u->answer;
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
		                          .source = xstrdup(m->source),
		                          .answer = inherited_answer(store_tx_base(tx), svc, m) };
	mesh_id_set(added->id.s, svc->meta.id);
	leave_other_volumes(tx, svc, m);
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

	LIST_EACH(&svc->spec.task.container->mounts, const struct md_mount, m)
		if (m->source && (m->type == MD_MOUNT_BIND || md_mount_is_named(m)))
			note_mount(rec->orch->tx, svc, store_tasks_of_service(rec->orch->s, svc->meta.id), m);
}

int history_answer(struct store_tx *tx, const char *service, const char *target, enum md_answer answer,
                   struct mesh_err *err)
{
	bool found = false;
	STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, v)
		for (size_t i = 0; i < v->users.n; i++)
			if (is_record_of(&v->users.v[i], service, target)) {
				volume_edit(tx, v->name)->users.v[i].answer = answer;
				found = true;
			}

	if (!found)
		return mesh_fail(err, MESH_E_NOT_FOUND, "service %.100s has had no volume or folder at %.300s", service,
		                 target);
	return 0;
}

/* ---- questions ---- */

static bool has_current_copy(const struct md_volume *v)
{
	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role == COPY_CURRENT && (!c->shared || c->file))
			return true;
	return false;
}

static bool may_have_data(const struct md_volume *v)
{
	if (v->path)
		return history_is_written(v);

	LIST_EACH(&v->copies, const struct md_volume_copy, c)
		if (c->role == COPY_CURRENT && c->reported && !c->empty)
			return true;
	return false;
}

/* Does the spec of the service, which may be NULL, give the record's target this source? */
static bool is_mounted(const struct md_volume_user *u, const struct md_service *svc)
{
	if (!svc)
		return false;

	const struct md_mount *now = history_mount_at(&svc->spec, u->target);
	return history_same_source(u->source, now ? now->source : NULL);
}

/* A target may have several records: one for each slot, and those of earlier named volumes from version 0.5.0. */
static bool is_better_record(struct last_source a, struct last_source b, const struct md_service *svc)
{
	if (!b.user)
		return true;

	bool a_is_mounted = is_mounted(a.user, svc);
	bool b_is_mounted = is_mounted(b.user, svc);
	if (a_is_mounted != b_is_mounted)
		return a_is_mounted;
	if (has_current_copy(a.volume) != has_current_copy(b.volume))
		return has_current_copy(a.volume);
	if (may_have_data(a.volume) != may_have_data(b.volume))
		return may_have_data(a.volume);
	return a.volume->meta.created_at > b.volume->meta.created_at;
}

struct last_source history_last(const struct store *s, const char *stack, const char *service, const char *target)
{
	const struct md_service *svc = store_by_name(s, STORE_SERVICE, service);
	struct last_source last = { 0 };

	STORE_EACH(s, STORE_VOLUME, struct md_volume, v)
		LIST_EACH(&v->users, const struct md_volume_user, u) {
			if (!is_record_of(u, service, target))
				continue;

			const struct last_source found = { v, u };
			bool is_own = (svc && streq(u->id.s, svc->meta.id)) || (stack && streq(u->stack, stack));
			if (is_own && is_better_record(found, last, svc))
				last = found;
		}
	return last;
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

bool history_is_followed(const struct store *s, const struct md_volume *v)
{
	CLEAN_STRS struct str_list others = { 0 };
	volume_guarded_mounts(s, v, &others);

	LIST_EACH(&v->users, const struct md_volume_user, u)
		if (u->answer == MD_ANSWER_FOLLOW && !others.n)
			return true;
	return false;
}
