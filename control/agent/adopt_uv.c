/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/adopt.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

#include "base/os/log.h"
#include "control/agent/core/record.h"
#include "control/agent/core/task_dir.h"
#include "control/agent/core/work.h"
#include "control/agent/logs/folders.h"
#include "control/agent/standalone/containers.h"
#include "control/agent/standalone/endpoints.h"
#include "control/agent/standalone/restart_uv.h"
#include "control/agent/task/actions.h"
#include "control/agent/task/assign.h"
#include "control/agent/task/log_setup.h"
#include "control/agent/task/pause.h"
#include "control/agent/task/supervise.h"
#include "control/agent/task/table.h"
#include "control/migrate/texts/task.h"

static int sock_peer(int fd)
{
	struct ucred u;
	socklen_t n = sizeof(u);
	return getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &u, &n) ? 0 : u.pid;
}

static void adopt_sm(struct atask *t)
{
	int state = t->rec.task.status.state;
	t->sm.state = state;
	t->sm.has_health = t->rec.health;
	t->verdict_adopted = t->rec.task.status.readiness && t->rec.task.status.readiness->ready;
	t->sm.attached = true;
	t->sm.desired = t->rec.task.desired_state;
	t->sm.drained = t->rec.task.drained;
	t->sm.traffic = t->rec.task.status.traffic;
	if (state == MD_TASK_RUNNING && t->rec.task.status.err)
		snprintf(t->sm.silent, sizeof(t->sm.silent), "%s", t->rec.task.status.err);
	t->sm.phase = state == MD_TASK_RUNNING ? TK_RUN : TK_CREATE;
	if (state < MD_TASK_RUNNING)
		t->sm.attached = false;
}

/* Restores the state machine of a task that an earlier meshd had. */
static void adopt(struct atask *t)
{
	atask_configure(t);
	t->adopted = true;
	atask_adopt_pause(t);
	if (t->rec.task.status.state > MD_TASK_RUNNING) {
		t->sm.phase = TK_END;
		t->sm.state = t->rec.task.status.state;
		t->exit_seen = true;
		return;
	}
	if (!t->rec.spawned) {
		t->sm.state = t->rec.task.status.state; /* starts from the beginning when it is assigned again */
		return;
	}
	adopt_sm(t);
	int fd = lock_held(t->dir) ? shim_dial(t->dir, "sock") : -1;
	if (fd < 0)
		return; /* adopt_one handles its exit */
	t->shim_pid = sock_peer(fd);
	shim_connect(t, fd);
}

static void adopt_one(struct atask *t)
{
	if (!t->adopted)
		return; /* newly assigned after the restart */
	if (t->rec.task.status.state > 0)
		atask_report(t);
	if (t->end_withheld)
		atask_unmount(t);
	if (atask_standalone(t) &&
	    t->rec.removed) { /* removed or replaced by its next run, before its files were deleted */
		standalone_remove(t, NULL, NULL);
		return;
	}
	if (atask_standalone(t) && t->sm.phase == TK_NEW)
		standalone_resume(t);
	if (!tk_has_shim(&t->sm))
		return;
	if (!t->sock_on) {
		shim_gone(t);
		return;
	}
	if (t->sm.phase == TK_RUN)
		atask_network_attach(t);
	/* A new connection gets the shim's last message; the state machine continues with it. */
}

static void on_adopt_closed(uv_handle_t *h)
{
	agent_unpend(h->data);
}

/* Gives this node's networks to the data plane, before tasks are attached to them. */
static void put_networks(struct agent *a)
{
	if (!a->ops->network)
		return;
	struct dp_delta *d = XNEW(struct dp_delta);
	agent_networks_put(a, d);
	a->ops->network(a->arg, d);
}

static void adopt_tick(uv_timer_t *timer)
{
	struct agent *a = timer->data;
	uv_close((uv_handle_t *)timer, on_adopt_closed);
	if (a->closing)
		return;
	struct str_list ids = { 0 };
	put_networks(a);
	MAP_FOREACH(&a->tasks, e)
		strs_add(&ids, e->key);
	again_resume(a); /* before adopt_one, whose exits go through again_ended */
	for (size_t i = 0; i < ids.n; i++) {
		struct atask *t = map_get(&a->tasks, ids.v[i]);
		if (t)
			adopt_one(t);
	}
	strs_clear(&ids);
	if (a->ops->adopted)
		a->ops->adopted(a->arg);
}

void agent_network_reattach(struct agent *a)
{
	put_networks(a);
	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (t->sm.attached && tk_has_shim(&t->sm))
			atask_network_attach(t);
	}
	if (a->ops->adopted)
		a->ops->adopted(a->arg);
}

static int by_created(const void *pa, const void *pb)
{
	const struct atask *x = *(struct atask *const *)pa, *y = *(struct atask *const *)pb;
	return x->rec.created_at < y->rec.created_at ? -1 : x->rec.created_at > y->rec.created_at;
}

/* Without its record a container cannot be run or shown, but what it has written may be all that its user has. */
static void keep_written(const struct atask *t, const char *name)
{
	CLEAN_FREE char *upper = xasprintf("%s/upper", t->dir);
	CLEAN_FREE char *dir = xasprintf("%s/forgotten", t->a->state_dir);
	CLEAN_FREE char *to = xasprintf("%s/container-%s", dir, name);
	if (rmdir(upper) && !fs_make_dirs(dir, 0700, NULL) && !rename(upper, to))
		log_error("a container's record is damaged; the container is removed, and the files that it has "
		          "written are kept path=%s",
		          to);
}

static void scan_tasks(struct agent *a)
{
	uv_fs_t req;
	uv_dirent_t e;
	struct VEC(struct atask *) found = { 0 };
	if (uv_fs_scandir(NULL, &req, a->tasks_dir, 0, NULL) < 0) {
		uv_fs_req_cleanup(&req);
		return;
	}
	while (!uv_fs_scandir_next(&req, &e)) {
		struct atask *t = atask_new(a, e.name);
		map_del(&a->tasks, e.name);
		if (mesh_id_valid(e.name) && atask_load(t) && !strcmp(t->rec.task.meta.id, e.name)) {
			migrate_task_status(&t->rec.task);
			vec_push(&found, t);
			continue;
		}
		log_warn("removing what is no task directory path=%s", t->dir);
		(void)cgroup_kill_wait(&a->cg, t->cg, 2000);
		keep_written(t, e.name);
		fs_remove_tree(t->dir);
		atask_free(t);
	}
	uv_fs_req_cleanup(&req);
	if (found.len)
		qsort(found.data, found.len, sizeof(found.data[0]), by_created);
	for (size_t i = 0; i < found.len; i++) {
		map_put(&a->tasks, found.data[i]->rec.task.meta.id, found.data[i]);
		adopt(found.data[i]);
	}
	vec_fini(&found);
}

void agent_adopt(struct agent *a)
{
	scan_tasks(a);
	task_logs_resume(a);
	log_folders_sweep(a);
	a->pending++;
	uv_timer_init(a->loop, &a->adopt_timer);
	a->adopt_timer.data = a;
	uv_timer_start(&a->adopt_timer, adopt_tick, 0, 0);
}

void agent_adopt_stop(struct agent *a)
{
	if (!uv_is_closing((uv_handle_t *)&a->adopt_timer))
		uv_close((uv_handle_t *)&a->adopt_timer, on_adopt_closed);
}
