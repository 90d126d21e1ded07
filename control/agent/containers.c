/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/containers.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "control/agent/core/record.h"
#include "control/agent/standalone/containers.h"
#include "control/agent/standalone/restart_uv.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/events.h"
#include "control/agent/task/pause.h"
#include "control/agent/task/supervise.h"
#include "control/agent/task/table.h"

void agent_each_container(struct agent *a, bool all, bool (*fn)(void *arg, const struct agent_container *c), void *arg)
{
	struct agent_container c;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!atask_listed(t, all))
			continue;
		atask_container(t, &c);
		if (!fn(arg, &c))
			return;
	}
}

enum image_use agent_image_use(void *arg, const char *id, char container[65])
{
	struct agent *a = arg;
	enum image_use use = IMAGE_UNUSED;
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		bool over = t->sm.phase == TK_END;
		if (!streq(t->rec.image_id, id) || (over && (t->rec.removed || t->forget)))
			continue;
		/*
		 * A standalone container that was not started can still be: for the image it counts like an ended one.
		 */
		bool runs = tk_running(&t->sm) || (!over && !md_task_standalone(&t->rec.task));
		snprintf(container, 65, "%s", t->rec.container_id ? t->rec.container_id : "");
		use = runs ? IMAGE_RUNS : IMAGE_OF_ENDED;
		if (runs)
			break;
	}
	return use;
}

int agent_find_container(struct agent *a, const char *ref, struct agent_container *out, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	struct atask *t = agent_task_of(a, ref, err ? err : &local);
	if (!t)
		return err ? err->code : local.code;
	atask_container(t, out);
	return 0;
}

char *agent_container_upper(const struct agent_container *c)
{
	return xasprintf("%s/upper", c->log_path);
}

static int not_running(const struct atask *t, struct mesh_err *err)
{
	return mesh_fail(err, MESH_E_CONFLICT, "container %s is not running", t->rec.container_id);
}

/* Records that a user ends the program. That of a service's task may have ended by itself already. */
static void note_stop(struct atask *t)
{
	if (atask_standalone(t)) {
		again_cancel(t);
	} else if (t->sm.phase < TK_DELIVER) {
		t->rec.stopped = true;
		atask_save(t);
	}
}

int agent_kill_container(struct agent *a, const char *id, const char *sig, struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	err = err ? err : &local;
	struct atask *t = agent_task_of(a, id, err);
	if (!t)
		return err->code;
	int number = sig && *sig ? oci_signal_parse(sig) : SIGKILL;
	if (!number)
		return mesh_fail(err, MESH_E_INVALID, "Invalid signal: %s", sig);
	if (!tk_running(&t->sm))
		return mesh_wrap(err, not_running(t, err), "cannot kill container: %s", id);
	const struct md_container_spec *c = t->rec.task.spec.container;
	char text[8];
	snprintf(text, sizeof(text), "%d", number);
	atask_thaw(t);
	if (number == SIGKILL || number == SIGTERM || number == oci_signal_parse(c->stop_signal))
		note_stop(t);
	shim_order(t, "sig %d\n", number);
	agent_emit(t, "kill", "signal", text);
	return 0;
}

static void wait_end(struct atask *t, agent_done_fn cb, void *arg)
{
	struct waiter w = { cb, arg };
	vec_push(&t->waiters, w);
}

void agent_await_end(struct agent *a, const char *id, agent_done_fn cb, void *arg)
{
	struct atask *t = agent_task_of(a, id, NULL);
	if (t && tk_running(&t->sm))
		wait_end(t, cb, arg);
	else
		cb(arg, 0, NULL);
}

bool agent_await_start(struct agent *a, const char *id, agent_done_fn cb, void *arg)
{
	struct atask *t = agent_task_of(a, id, NULL);
	if (!t || !atask_starting(t))
		return false;
	vec_push(&t->settlers, ((struct waiter){ cb, arg }));
	return true;
}

int agent_stop_signal(struct agent *a, const char *id, const char *sig, struct mesh_err *err)
{
	struct atask *t = agent_task_of(a, id, err);
	int number = sig && *sig ? oci_signal_parse(sig) : 0;
	if (sig && *sig && !number)
		return mesh_fail(err, MESH_E_INVALID, "Invalid signal: %.60s", sig);
	if (t)
		t->stop_signal = number;
	return 0;
}

void agent_stop_container(struct agent *a, const char *id, int timeout_s, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = agent_task_of(a, id, &err);
	if (t)
		note_stop(t);
	bool starts = t && t->sm.desired == MD_TASK_RUNNING && t->sm.phase < TK_END;
	if (!t || (!starts && !tk_running(&t->sm))) {
		cb(arg, t ? 0 : err.code, &err);
		return;
	}
	wait_end(t, cb, arg);
	int64_t ms = timeout_s < 0 ? t->sm.grace_ms : timeout_s * 1000LL;
	atask_event(t, &(struct tk_event){ .kind = TK_USER_STOP, .ms = ms });
}

void agent_rm_container(struct agent *a, const char *id, bool force, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = agent_task_of(a, id, &err);
	if (!t) {
		cb(arg, err.code, &err);
		return;
	}
	if (atask_standalone(t) && (force || !tk_running(&t->sm))) {
		standalone_remove(t, cb, arg);
		return;
	}
	if (!tk_has_shim(&t->sm)) {
		t->rec.removed = true;
		atask_save(t);
		agent_emit(t, "destroy", NULL, NULL);
		cb(arg, 0, NULL);
		return;
	}
	if (!force) {
		int rc = mesh_fail(&err, MESH_E_CONFLICT,
		                   "cannot remove container \"/%s\": container is running: stop the container before "
		                   "removing or force remove",
		                   t->name);
		cb(arg, rc, &err);
		return;
	}
	t->rec.removed = true;
	wait_end(t, cb, arg);
	atask_event(t, &(struct tk_event){ .kind = TK_USER_STOP, .ms = 0 });
}

void agent_resize_container(struct agent *a, const char *id, uint16_t rows, uint16_t cols)
{
	struct atask *t = agent_task_of(a, id, NULL);
	if (!t)
		return;
	t->rows = rows;
	t->cols = cols;
	if (t->sm.phase > TK_CREATE)
		shim_order(t, "resize %u %u\n", rows, cols);
}

bool agent_gone_exit(const struct agent *a, const char *id, int *code)
{
	for (unsigned n = 1; n <= ARRAY_SIZE(a->gone); n++) { /* the latest first */
		size_t i = (a->n_gone - n) % ARRAY_SIZE(a->gone);
		if (strcmp(a->gone[i].id, id) != 0)
			continue;
		*code = a->gone[i].code;
		return true;
	}
	return false;
}

struct changes_work {
	struct work w;
	char *dir, *rootfs;
	struct agent_changes found;
	agent_changes_fn fn;
	void *arg;
};

static void changes_run(struct work *w)
{
	struct changes_work *c = CONTAINER_OF(w, struct changes_work, w);
	agent_changes_read(c->dir, c->rootfs, &c->found);
}

static void changes_done(struct work *w, int status)
{
	CLEAN_FREE struct changes_work *c = CONTAINER_OF(w, struct changes_work, w);
	c->fn(c->arg, status ? NULL : &c->found);
	agent_changes_clear(&c->found);
	free(c->dir);
	free(c->rootfs);
}

int agent_container_changes(struct agent *a, const char *container, agent_changes_fn fn, void *arg,
                            struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	err = err ? err : &local;
	struct atask *t = agent_task_of(a, container, err);
	const struct image *im = t ? atask_image(t) : NULL;
	if (!t)
		return err->code;
	if (!im)
		return mesh_fail(err, MESH_E_NOT_FOUND, "container %.12s: its image was removed", t->rec.container_id);
	const char *rootfs = image_rootfs(im, err);
	if (!rootfs)
		return err->code;
	struct changes_work *c = XNEW(struct changes_work);
	*c = (struct changes_work){ .dir = xstrdup(t->dir), .rootfs = xstrdup(rootfs), .fn = fn, .arg = arg };
	work_group_start(&a->work, &c->w, WORK_DISK, changes_run, changes_done);
	return 0;
}

int agent_container_commit(struct agent *a, const char *container, struct images_new *n, images_cb cb, void *arg,
                           struct mesh_err *err)
{
	struct mesh_err local = { 0 };
	err = err ? err : &local;
	struct atask *t = agent_task_of(a, container, err);
	const struct image *im = t ? atask_image(t) : NULL;
	if (!t)
		return err->code;
	if (!im)
		return mesh_fail(err, MESH_E_NOT_FOUND, "container %.12s: its image was removed", t->rec.container_id);
	CLEAN_FREE char *upper = xasprintf("%s/upper", t->dir);
	n->parent = im->id;
	CLEAN_FREE char *config = xasprintf("%s/config.json", t->dir);
	n->upper = upper;
	(void)agent_mounts_read(config, &n->mounts); /* without it, empty files stay in the image */
	images_make(a->images, n, cb, arg);
	strs_clear(&n->mounts);
	return 0;
}

void agent_drop_volumes(struct agent *a, const char *container, bool drop)
{
	struct atask *t = agent_task_of(a, container, NULL);
	if (t)
		t->drop_volumes = drop;
}
