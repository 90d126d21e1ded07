/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/table.h"

#include "control/agent/core/work.h"
#include "control/agent/logs/folders.h"
#include "control/agent/plugin/tasks.h"
#include "control/agent/task/events.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_keep.h"
#include "control/model/labels/one_off.h"

struct atask *atask_new(struct agent *a, const char *id)
{
	struct atask *t = XNEW(struct atask);
	t->a = a;
	t->sm.halted = a->halted;
	t->dir = xasprintf("%s/%s", a->tasks_dir, id);
	t->cg = xasprintf("%s/%s", a->cgroup, id);
	map_put(&a->tasks, id, t);
	return t;
}

void atask_free(struct atask *t)
{
	sch_clear(&task_rec_schema, &t->rec);
	buf_fini_secret(&t->files);
	for (size_t i = 0; i < t->probes.n; i++)
		free(t->probes.v[i].output);
	free(t->dir);
	free(t->cg);
	free(t->name);
	free(t->paths);
	free(t->awaited);
	free(t->files_subject);
	free(t);
}

/* ---- lookup ---- */

bool atask_listed(const struct atask *t, bool all)
{
	bool made = t->rec.spawned || t->queued || (md_task_awaits_client(&t->rec.task) && t->rec.container_id);
	return made && !t->rec.removed && !t->forget && (all || tk_running(&t->sm));
}

bool atask_starting(const struct atask *t)
{
	/* After a restart of meshd, other tasks stay new for as long as no manager can be reached. */
	if (t->sm.phase == TK_NEW)
		return atask_standalone(t);
	return t->sm.phase != TK_READY && t->sm.phase < TK_HEALTH;
}

struct atask *agent_task_of(struct agent *a, const char *ref, struct mesh_err *err)
{
	struct atask *found = NULL;
	size_t n = strlen(ref);
	ref += *ref == '/';
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (!atask_listed(t, true) || !*ref)
			continue;
		if (!strcmp(ref, t->name) || !strcmp(ref, t->rec.container_id) || !strcmp(ref, e->key) ||
		    (tk_running(&t->sm) && md_task_slot_named(&t->rec.task, t->name, ref)))
			return t;
		/* A prefix of a container's id, or of a task's id as "service ps" prints it. */
		if (strncmp(ref, t->rec.container_id, n) && (n < 12 || strncmp(ref, e->key, n)))
			continue;
		if (found) {
			(void)mesh_fail(err, MESH_E_INVALID, "Multiple IDs found with provided prefix: %s", ref);
			return NULL;
		}
		found = t;
	}
	if (!found)
		(void)mesh_fail(err, MESH_E_NOT_FOUND, "No such container: %s", ref);
	return found;
}

const struct image *atask_image(struct atask *t)
{
	const struct md_container_spec *c = t->rec.task.spec.container;
	const struct image *im = t->rec.image_id ? images_kept(t->a->images, t->rec.image_id) : NULL;
	return im || !c || !c->image ? im : images_find(t->a->images, c->image);
}

/* ---- end ---- */

void waiters_run(struct waiters *all, const struct mesh_err *err)
{
	struct waiters now = *all; /* a callback may wait again */
	*all = (struct waiters){ 0 };
	for (size_t i = 0; i < now.len; i++)
		now.data[i].cb(now.data[i].arg, err ? err->code : 0, err);
	vec_fini(&now);
}

struct forget_work {
	struct work w;
	char *dir, *cg;
};

static void forget_run(struct work *w)
{
	struct forget_work *f = CONTAINER_OF(w, struct forget_work, w);
	cgroup_remove(&agent_of(w)->cg, f->cg);
	fs_remove_tree(f->dir);
}

void agent_check_purged(struct agent *a)
{
	bool alone = false;
	if (!a->purge_cb || a->forgetting)
		return;
	MAP_FOREACH(&a->tasks, e) {
		if (!atask_standalone(e->value))
			return;
		alone = true;
	}
	if (!alone)
		cgroup_remove(&a->cg, a->cgroup);
	agent_volumes_keep(a, NULL); /* not earlier: a task would take a volume along that its service needs */
	void (*cb)(void *arg) = a->purge_cb;
	a->purge_cb = NULL;
	cb(a->purge_arg);
}

static void forget_done(struct work *w, int status)
{
	CLEAN_FREE struct forget_work *f = CONTAINER_OF(w, struct forget_work, w);
	(void)status; /* the next daemon deletes what is left */
	agent_of(w)->forgetting--;
	agent_check_purged(agent_of(w));
	free(f->dir);
	free(f->cg);
}

void atask_maybe_gone(struct atask *t)
{
	struct agent *a = t->a;
	bool idle = !t->works && !t->sock_on && !t->shim && !t->timer_on && !t->slow_on && !t->limit_on &&
	            !t->closing_handles && !t->health && !t->ready_check;
	if (!idle || !(t->forget || a->closing))
		return;
	map_del(&a->tasks, t->rec.task.meta.id);
	if (t->forget && !a->closing) {
		images_release(a->images);
		if (!t->replaced) {
			plugin_task_forget(t);
			volumes_forget(t);
		}
	}
	vec_remove_item(&a->spawn_queue, t);
	const struct mesh_err *why = a->closing ? &(struct mesh_err){ MESH_E_CLOSED, "the daemon stops" } : NULL;
	waiters_run(&t->waiters, why);
	waiters_run(&t->settlers, why);
	if (t->forget && !a->closing) {
		if (!t->replaced)
			agent_emit(t, "destroy", NULL, NULL);
		log_folder_remove(a, t->rec.container_id);
		struct forget_work *f = XNEW(struct forget_work);
		f->dir = xstrdup(t->dir);
		f->cg = xstrdup(t->cg);
		a->forgetting++;
		work_group_start(&a->work, &f->w, WORK_DISK, forget_run, forget_done);
	}
	waiters_run(&t->removers, why);
	atask_free(t);
	agent_maybe_closed(a);
}

static void on_handle_closed(uv_handle_t *h)
{
	struct atask *t = h->data;
	struct agent *a = t->a;
	t->closing_handles--;
	atask_maybe_gone(t);
	agent_unpend(a);
}

void atask_close_handle(struct atask *t, void *h, bool *on)
{
	if (!*on)
		return;
	*on = false;
	t->closing_handles++;
	t->a->pending++;
	uv_close(h, on_handle_closed);
}
