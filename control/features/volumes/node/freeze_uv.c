/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Freezes the tasks that write a volume. Three things thaw them: freeze_end; a process of its own, when the daemon has
 * died or the time is over; and the next daemon, by a mark in the task's directory, if that process has died too.
 */
#include <errno.h>
#include <poll.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "control/agent/core/work.h"
#include "control/agent/task/pause.h"
#include "control/agent/task/supervise.h"
#include "control/agent/volume/fenced.h"
#include "control/agent/volume/holds.h"
#include "control/features/volumes/node/copy_int.h"
#include "control/helpers/shared/fence.h"

#define FREEZE_WAIT_MS 10000

struct freeze {
	struct work w;
	struct str_list tasks, cgroups;
	struct volume_job *guard;
	int max_s;
	const char *advice;
	agent_done_fn cb; /* It is NULL if freeze_end was called while the thread worked. */
	void *arg;
	bool working;
	int rc;
	struct mesh_err err;
};

static bool is_frozen_or_empty(const struct cgroup_host *h, const char *cg)
{
	int pid;
	return cgroup_frozen(h, cg) || !cgroup_pids(h, cg, &pid, 1);
}

static int freeze_cgroups(struct freeze *f)
{
	const struct cgroup_host *host = &agent_of(&f->w)->cg;
	int64_t deadline = clock_mono_ns() + FREEZE_WAIT_MS * NS_PER_MS;

	for (size_t i = 0; i < f->cgroups.n; i++) {
		int rc = cgroup_freeze(host, f->cgroups.v[i], true, 0);
		if (rc && !is_frozen_or_empty(host, f->cgroups.v[i]))
			return mesh_fail(&f->err, rc, "cannot freeze task %s", f->tasks.v[i]);
	}

	for (size_t i = 0; i < f->cgroups.n; i++) {
		while (!is_frozen_or_empty(host, f->cgroups.v[i])) {
			if (clock_mono_ns() > deadline || work_cancelled(&f->w))
				return mesh_fail(&f->err, -ETIMEDOUT, "cannot freeze task %s", f->tasks.v[i]);
			(void)poll(NULL, 0, 1);
		}
	}
	return 0;
}

static void freeze_run(struct work *w)
{
	struct freeze *f = CONTAINER_OF(w, struct freeze, w);
	if (f->rc) /* The guard could not be started. */
		return;

	f->rc = freeze_cgroups(f);
}

static void freeze_done(struct work *w, int status)
{
	struct freeze *f = CONTAINER_OF(w, struct freeze, w);
	if (status)
		f->rc = work_fail(&f->err, status, "freezing its tasks");
	f->working = false;

	if (!f->cb) {
		freeze_end(f);
		return;
	}

	int rc = f->rc;
	if (!rc && f->tasks.n && !f->guard)
		rc = mesh_fail(&f->err, MESH_E_TIMEOUT, "its tasks were thawed too early");
	f->cb(f->arg, rc, &f->err);
}

static void on_guard_end(void *arg, int code, const struct mesh_err *err)
{
	struct freeze *f = arg;
	f->guard = NULL;

	if (!f->tasks.n) {
		/* Tasks may start now. The backup fails only if they change a file that it has yet to read. */
		volume_holds_drop(agent_of(&f->w), f);
		shim_spawn_waiting(agent_of(&f->w));
		return;
	}

	struct mesh_err late = MESH_ERR(MESH_E_TIMEOUT, "its tasks were thawed after %d s, before all was read: %s",
	                                f->max_s, f->advice);
	if (code == MESH_E_TIMEOUT || !code)
		err = &late;
	if (!f->working && f->cb)
		f->cb(f->arg, err->code, err);
}

/* The guard is the process that thaws the tasks when the daemon has died or the time is over. */
static int start_guard(struct agent *a, struct freeze *f)
{
	static const struct volume_job_ops ops = { .on_end = on_guard_end };
	CLEAN_FREE char *seconds = xasprintf("%d", f->max_s);
	CLEAN_FREE char *frozen = fenced_path(a, FENCE_FROZEN, NULL);

	CLEAN_STRS struct str_list args = { 0 };
	strs_add(&args, "thaw");
	strs_add(&args, seconds);
	strs_add(&args, frozen);

	for (size_t i = 0; i < f->cgroups.n; i++) {
		char freezer[512];
		const char *text = cgroup_freeze_path(&a->cg, f->cgroups.v[i], false, freezer, sizeof(freezer));
		CLEAN_FREE char *listed = fenced_path(a, FENCE_TASKS, f->tasks.v[i]);
		strs_add(&args, freezer);
		strs_add(&args, text);
		strs_add(&args, listed);
	}

	CLEAN_FREE const char **argv = xcalloc(args.n + 1, sizeof(*argv));
	memcpy(argv, args.v, args.n * sizeof(*argv));
	return volume_job_start(a, argv, &ops, f, &f->guard, &f->err);
}

static bool writes_any(const struct atask *t, const struct str_list *volumes)
{
	for (size_t i = 0; i < volumes->n; i++)
		if (volume_written_by(t, volumes->v[i]))
			return true;
	return false;
}

struct freeze *freeze_start(struct agent *a, const struct freeze_spec *spec, agent_done_fn cb, void *arg)
{
	struct freeze *f = XNEW(struct freeze);
	*f = (struct freeze){ .max_s = spec->max_s, .advice = spec->advice, .cb = cb, .arg = arg, .working = true };
	for (size_t i = 0; i < spec->volumes->n; i++)
		volume_hold(a, f, spec->volumes->v[i], NULL, true);

	MAP_FOREACH(&a->tasks, e) {
		struct atask *t = e->value;
		if (!tk_running(&t->sm) || t->paused || !writes_any(t, spec->volumes))
			continue;

		atask_freeze_begin(t);
		strs_add(&f->tasks, e->key);
		strs_add(&f->cgroups, t->cg);
	}

	f->rc = start_guard(a, f);
	work_group_start(&a->work, &f->w, WORK_USER, freeze_run, freeze_done);
	return f;
}

unsigned freeze_count(const struct freeze *f)
{
	return (unsigned)f->tasks.n;
}

int freeze_check(const struct freeze *f, struct mesh_err *err)
{
	for (size_t i = 0; i < f->cgroups.n; i++)
		if (!cgroup_frozen(&agent_of(&f->w)->cg, f->cgroups.v[i]))
			return mesh_fail(err, MESH_E_OUT_OF_SEQUENCE, "a task has run while the files were read");
	return 0;
}

void freeze_end(struct freeze *f)
{
	if (!f)
		return;
	if (f->working) {
		f->cb = NULL;
		work_cancel(&f->w);
		return;
	}

	struct agent *a = agent_of(&f->w);
	for (size_t i = 0; i < f->tasks.n; i++) {
		struct atask *t = map_get(&a->tasks, f->tasks.v[i]);
		if (t) {
			atask_freeze_end(t);
		} else if (!fenced_now(a, f->tasks.v[i])) {
			/* A closing agent has forgotten its tasks. Otherwise the cgroup is gone, and this fails. */
			(void)cgroup_freeze(&a->cg, f->cgroups.v[i], false, 0);
		}
	}

	if (f->guard)
		volume_job_dismiss(f->guard, "\n");
	volume_holds_drop(a, f);
	shim_spawn_waiting(a);

	strs_clear(&f->tasks);
	strs_clear(&f->cgroups);
	free(f);
}
