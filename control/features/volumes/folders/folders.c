/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/folders/folders.h"

#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/features/volumes/copies/binding.h"
#include "control/features/volumes/folders/history.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/model/objects/node.h"

#define DATA_MAX (4 * (WIRE_DATA_MAX + 1)) /* At most this many entries of a report are read. */

/* ---- labels ---- */

static bool has_bind_at(const struct md_container_spec *c, const char *target)
{
	if (c)
		LIST_EACH(&c->mounts, const struct md_mount, m)
			if (m->type == MD_MOUNT_BIND && streq(m->target, target))
				return true;
	return false;
}

int folders_admit(const struct md_service_spec *spec, struct mesh_err *err)
{
	LIST_EACH(&spec->labels, const struct str_pair, l) {
		if (!starts_with(l->key, FOLDER_LABEL "/"))
			continue;

		if (!folder_label_saves(l->value) && !streq(l->value, "false"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %.200s: '%.100s' is none of true, false, " FOLDER_READ_ONLY, l->key,
			                 l->value);
	}
	return 0;
}

void folders_warn(const struct md_service_spec *spec, struct str_list *warnings)
{
	LIST_EACH(&spec->labels, const struct str_pair, l) {
		if (!starts_with(l->key, FOLDER_LABEL "/"))
			continue;

		const char *target = l->key + strlen(FOLDER_LABEL);
		if (!has_bind_at(spec->task.container, target))
			strs_addf(warnings, "label %.200s has no effect: no bind mount has the target %.200s", l->key,
			          target);
	}
}

/* ---- what nodes report ---- */

/* Does the node say that the service has left files at the path? */
static bool lists_files(const struct wire_volumes *disk, const char *service, const char *path)
{
	for (size_t i = 0; disk && i < disk->data.n && i < DATA_MAX; i++) {
		const struct wire_data *d = &disk->data.v[i];
		if (d->kind == WIRE_BIND && streq(d->service, service) && path_same(d->name, path))
			return true;
	}
	return false;
}

void folders_report(struct orch *orch, const struct wire_volumes *was, const struct wire_volumes *is)
{
	for (size_t i = 0; i < is->data.n && i < DATA_MAX; i++) {
		const struct wire_data *d = &is->data.v[i];
		if (d->kind != WIRE_BIND || !d->service || !d->name)
			continue;

		const struct md_service *svc = store_by_name(orch->s, STORE_SERVICE, d->service);
		if (svc && !lists_files(was, d->service, d->name))
			orch_dirty(orch, svc->meta.id);
	}
}

/* ---- folders ---- */

/* While a service is scaled down, it is not known which replica stays. */
static bool has_rival(const struct md_service *svc, struct store_list tasks, const struct md_task *t)
{
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = tasks.v[i];
		bool take_turns = o->slot == t->slot || md_service_runs_alone(&svc->spec);
		if (take_turns && history_has_come_up(o) && !ID_EQ(o->node, t->node))
			return true;
	}
	return false;
}

static bool found_empty(const struct md_task *t, const char *path)
{
	for (size_t i = 0; i < t->status.folders.n; i++)
		if (path_same(t->status.folders.v[i], path))
			return true;
	return false;
}

/* A manager of version 0.5.0 would take a path that is only watched for one with data. */
static bool may_watch(const struct store_tx *tx, const struct md_volume_use *use)
{
	return use->keeps && store_level(store_tx_base(tx)) >= STORE_LEVEL_DATA;
}

/* Has the node watch the path for writes. */
static void watch(struct store_tx *tx, const struct md_volume_use *use, const struct md_node *node)
{
	const struct md_volume *v = volume_get(tx, use->name);
	bool is_new = !v || (!v->path && !history_is_written(v));

	volume_add_folder(tx, use, node);
	if (is_new)
		volume_edit(tx, use->name)->unwritten = true;
}

static void take_as_data(struct store_tx *tx, const struct md_volume_use *use, const struct md_node *node)
{
	volume_add_folder(tx, use, node);
	if (volume_get(tx, use->name)->unwritten)
		volume_edit(tx, use->name)->unwritten = false;
}

/* Stores the folders of a task on its node, and binds its service. tasks are all tasks of that. */
static void note_task(struct reconcile *rec, struct store_list tasks, const struct md_task *t)
{
	struct store_tx *tx = rec->orch->tx;
	const struct md_node *node = store_tx_get(tx, STORE_NODE, t->node.s);
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	bool may_bind = false;
	if (!node)
		return;

	md_task_add_bind_uses(rec->svc, t, &binds);
	LIST_EACH(&binds.use, const struct md_volume_use, use) {
		bool writes_alone = use->keeps && (use->affinity == MD_AFFINITY_REQUIRED || use->of_member);
		const struct md_volume *v = volume_get(tx, use->name);

		if (use->saved || (writes_alone && found_empty(t, use->path)))
			take_as_data(tx, use, node);
		else if (may_watch(tx, use))
			watch(tx, use, node);
		else if (v && !v->unwritten)
			volume_add_folder(tx, use, node);
		else
			continue;
		may_bind |= use->own || use->of_member || use->together;
	}

	if (may_bind && t->slot && !has_rival(rec->svc, tasks, t))
		volume_plan_take(tx, rec->svc, t, VOLUME_TAKE_RUNNING);
}

/* A task may write, and fail before the managers have seen it run. */
static void note_failed_task(struct reconcile *rec, const struct md_task *t)
{
	struct store_tx *tx = rec->orch->tx;
	const struct md_node *node = store_tx_get(tx, STORE_NODE, t->node.s);
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	if (!node || t->status.state != MD_TASK_FAILED || t->desired_state != MD_TASK_RUNNING)
		return;

	md_task_add_bind_uses(rec->svc, t, &binds);
	LIST_EACH(&binds.use, const struct md_volume_use, use)
		if (!use->saved && may_watch(tx, use))
			watch(tx, use, node);
}

/* A service that is stopped, or a job between its runs, has no task that could show where its folders are. */
static void note_idle_folders(struct reconcile *rec, const struct map *disks)
{
	struct store_tx *tx = rec->orch->tx;
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_add_bind_uses(rec->svc, 1, &binds);

	LIST_EACH(&binds.use, const struct md_volume_use, use) {
		const struct md_volume *v = volume_get(tx, use->name);
		if ((v && !v->unwritten) || (!use->saved && !may_watch(tx, use)))
			continue;

		MAP_FOREACH(disks, e) {
			const struct md_node *node = store_tx_get(tx, STORE_NODE, e->key);
			if (!node || !lists_files(e->value, rec->svc->spec.name, use->path))
				continue;

			if (use->saved)
				take_as_data(tx, use, node);
			else
				watch(tx, use, node);
		}
	}
}

static bool has_wanted_task(struct store_list tasks)
{
	for (size_t i = 0; i < tasks.n; i++)
		if (md_task_wanted(tasks.v[i]))
			return true;
	return false;
}

/* Do the labels of the services keep the folder out of backups? Among several services, "true" wins. */
static bool is_unsaved(const struct reconcile *rec, const struct md_volume_use *own)
{
	bool unsaved = own->unsaved;

	STORE_EACH(rec->orch->s, STORE_SERVICE, struct md_service, svc) {
		CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
		md_add_bind_uses(svc, 1, &binds);
		LIST_EACH(&binds.use, const struct md_volume_use, use) {
			if (!streq(use->name, own->name))
				continue;
			if (use->saved)
				return false;
			unsaved |= use->unsaved;
		}
	}
	return unsaved;
}

/* The folder keeps what the labels say after its services are removed. */
static void note_labels(struct reconcile *rec, uint64_t slot)
{
	struct store_tx *tx = rec->orch->tx;
	CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
	md_add_bind_uses(rec->svc, slot, &binds);

	LIST_EACH(&binds.use, const struct md_volume_use, use) {
		const struct md_volume *v = volume_get(tx, use->name);
		if (!v || (!use->saved && !use->unsaved && !use->keeps))
			continue;

		bool wish = use->unsaved && !use->saved;
		if (wish != v->unsaved && (use->saved || is_unsaved(rec, use) == wish))
			volume_edit(tx, use->name)->unsaved = wish;
	}
}

/* ---- files ---- */

static bool was_file(const struct md_service *svc, struct store_list tasks, const char *source)
{
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (history_has_come_up(t) && strs_has(&t->status.files, source))
			return true;
	}
	return strs_has(&svc->mounted_files, source);
}

static void note_files(struct reconcile *rec, struct store_list tasks)
{
	CLEAN_STRS struct str_list files = { 0 };
	LIST_EACH(&rec->svc->spec.task.container->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND && was_file(rec->svc, tasks, m->source))
			strs_add_once(&files, m->source);
	if (strs_same_set(&files, &rec->svc->mounted_files))
		return;

	struct md_service *edited = orch_edit_service(rec->orch, rec->svc->meta.id);
	strs_clear(&edited->mounted_files);
	strs_add_all(&edited->mounted_files, &files);
	rec->svc = edited;
}

static bool has_binds(const struct md_container_spec *c)
{
	LIST_EACH(&c->mounts, const struct md_mount, m)
		if (m->type == MD_MOUNT_BIND)
			return true;
	return false;
}

void folders_note(struct reconcile *rec, const struct map *disks)
{
	const struct md_container_spec *c = rec->svc->spec.task.container;
	if (!c || (!has_binds(c) && !rec->svc->mounted_files.n))
		return;

	/* The stored tasks count, because the views show one that has just completed as retired already. */
	struct store_list tasks = store_tasks_of_service(rec->orch->s, rec->svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (history_has_come_up(tasks.v[i]))
			note_task(rec, tasks, tasks.v[i]);
		else
			note_failed_task(rec, tasks.v[i]);

	if (!has_wanted_task(tasks))
		note_idle_folders(rec, disks);

	/* The first slot counts also while the service sleeps or is scaled to 0. */
	note_labels(rec, 1);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (t->slot > 1 && history_has_come_up(t))
			note_labels(rec, t->slot);
	}
	note_files(rec, tasks);
}
