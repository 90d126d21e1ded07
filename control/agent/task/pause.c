/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/task/pause.h"

#include <errno.h>

#include "base/os/log.h"
#include "base/os/spawn.h"
#include "control/agent/core/record.h"
#include "control/agent/core/work.h"
#include "control/agent/task/events.h"
#include "control/agent/task/prepare.h"
#include "control/agent/task/table.h"
#include "control/agent/volume/fenced.h"

#define FREEZE_MS 10000

/* ---- pause, unpause --------------------------------------------------------------------------- */

struct pause_work {
	struct work w;
	struct atask *t;
	char *cg;
	bool on;
	int rc;
	agent_done_fn cb;
	void *arg;
};

/* Waits until all processes are frozen: files copied after that are consistent. */
static void pause_run(struct work *w)
{
	struct pause_work *p = CONTAINER_OF(w, struct pause_work, w);
	p->rc = cgroup_freeze(&agent_of(w)->cg, p->cg, p->on, FREEZE_MS);
}

static void pause_done(struct work *w, int status)
{
	CLEAN_FREE struct pause_work *p = CONTAINER_OF(w, struct pause_work, w);
	struct atask *t = p->t;
	struct mesh_err err = { 0 };
	if (status)
		p->rc = status;
	if (p->rc)
		(void)mesh_fail(&err, p->rc, "cannot %s container %s", p->on ? "pause" : "unpause",
		                t->rec.container_id);
	else
		agent_emit(t, p->on ? "pause" : "unpause", NULL, NULL);
	t->paused = p->on && !p->rc;
	p->cb(p->arg, p->rc, &err);
	t->works--;
	atask_maybe_gone(t);
	free(p->cg);
}

void agent_pause_container(struct agent *a, const char *id, bool on, agent_done_fn cb, void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = agent_task_of(a, id, &err);
	if (t && !tk_running(&t->sm))
		(void)mesh_fail(&err, MESH_E_CONFLICT, "container %s is not running", t->rec.container_id);
	else if (t && fenced_now(a, t->rec.task.meta.id))
		(void)mesh_fail(&err, MESH_E_CONFLICT,
		                "container %s is frozen until a manager has said that no standby has taken its place. "
		                "To go on without that: meshctl volume thaw",
		                t->rec.container_id);
	else if (t && t->paused == on)
		(void)mesh_fail(&err, MESH_E_CONFLICT, "Container %s is %s paused", t->rec.container_id,
		                on ? "already" : "not");
	if (err.code) {
		cb(arg, err.code, &err);
		return;
	}
	struct pause_work *p = XNEW(struct pause_work);
	*p = (struct pause_work){ .t = t, .cg = xstrdup(t->cg), .on = on, .cb = cb, .arg = arg };
	t->works++;
	work_group_start(&a->work, &p->w, WORK_USER, pause_run, pause_done);
}

void atask_thaw(struct atask *t)
{
	if (fenced_now(t->a, t->rec.task.meta.id))
		fenced_kill(t);
	else if ((t->paused || t->frozen) && !cgroup_freeze(&t->a->cg, t->cg, false, 0) && t->paused)
		agent_emit(t, "unpause", NULL, NULL);
	t->paused = false;
}

/* ---- frozen for a backup: a file in the task's directory tells the next daemon ---------------- */

static char *mark_of(const struct atask *t)
{
	return xasprintf("%s/frozen", t->dir);
}

void atask_freeze_begin(struct atask *t)
{
	CLEAN_FREE char *mark = mark_of(t);
	if (!t->frozen++ && fs_write(mark, "", 0, 0600, FS_CACHED, NULL))
		log_debug("a frozen task has no mark task=%s", t->rec.task.meta.id);
}

void atask_freeze_end(struct atask *t)
{
	CLEAN_FREE char *mark = mark_of(t);
	if (!t->frozen || --t->frozen)
		return;
	int rc = t->paused || fenced_now(t->a, t->rec.task.meta.id) ? 0 : cgroup_freeze(&t->a->cg, t->cg, false, 0);
	if (rc && tk_running(&t->sm) && rc != -ENOENT)
		log_error("a task stays frozen task=%s reason=\"%s\"", t->rec.task.meta.id, mesh_code_text(rc));
	else
		(void)unlink(mark); /* it may not have been written */
}

void atask_adopt_pause(struct atask *t)
{
	CLEAN_FREE char *mark = mark_of(t);
	if (access(mark, F_OK)) {
		t->paused = cgroup_frozen(&t->a->cg, t->cg) && !fenced_now(t->a, t->rec.task.meta.id);
		return;
	}
	t->frozen = 1;
	atask_freeze_end(t);
}

/* ---- update ----------------------------------------------------------------------------------- */

struct update_work {
	struct work w;
	struct atask *t;
	struct agent_update want;
	struct md_privilege_spec more; /* a copy of want.more */
	char *path, *id, *cg, *host_config;
	int rc;
	agent_done_fn cb;
	void *arg;
};

static void update_run(struct work *w)
{
	struct update_work *u = CONTAINER_OF(w, struct update_work, w);
	const char *argv[] = {
		agent_of(w)->runtime, "--root", agent_of(w)->crun_root, "update", "--resources", u->path, u->id, NULL
	};
	u->rc = spawn_run(&(struct spawn){ .argv = argv }, TOOL_TIMEOUT_MS);
	if (!u->rc) /* the runtime has no word for "none" */
		u->rc = cgroup_lift(&agent_of(w)->cg, u->cg, !u->want.limits.nano_cpus, !u->want.limits.pids);
}

static void set_more(struct md_privilege_spec *p, const struct md_privilege_spec *want)
{
	p->cpu_shares = want->cpu_shares;
	p->memory_swap = want->memory_swap;
	p->memory_reservation = want->memory_reservation;
	str_set(&p->cpuset_cpus, want->cpuset_cpus);
	str_set(&p->cpuset_mems, want->cpuset_mems);
}

static void update_free(struct update_work *u)
{
	free(u->more.cpuset_cpus);
	free(u->more.cpuset_mems);
	free(u->path);
	free(u->id);
	free(u->cg);
	free(u->host_config);
	free(u);
}

static void update_done(struct work *w, int status)
{
	struct update_work *u = CONTAINER_OF(w, struct update_work, w);
	struct atask *t = u->t;
	struct mesh_err err = { 0 };
	if (status) {
		u->rc = work_fail(&err, status, "updating the container");
	} else if (u->rc) {
		u->rc = mesh_fail(&err, MESH_E_RUNTIME, "Cannot update container %s: the runtime refused the limits",
		                  u->id);
	} else {
		struct md_task_spec *s = &t->rec.task.spec;
		s->resources = s->resources ? s->resources : XNEW(struct md_resource_requirements);
		s->resources->limits = s->resources->limits ? s->resources->limits : XNEW(struct md_limit);
		*s->resources->limits = u->want.limits;
		if (u->want.again >= 0 && s->attachment) {
			s->attachment->again = u->want.again;
			s->attachment->again_max = u->want.again_max;
		}
		if (s->attachment && u->host_config)
			str_set(&s->attachment->host_config, u->host_config);
		if (s->attachment && s->attachment->privileges)
			set_more(s->attachment->privileges, &u->more);
		atask_save(t);
		agent_emit(t, "update", NULL, NULL);
	}
	u->cb(u->arg, u->rc, &err);
	t->works--;
	atask_maybe_gone(t);
	update_free(u);
}

void agent_update_container(struct agent *a, const char *id, const struct agent_update *want, agent_done_fn cb,
                            void *arg)
{
	struct mesh_err err = { 0 };
	struct atask *t = agent_task_of(a, id, &err);
	if (!t) {
		cb(arg, err.code, &err);
		return;
	}
	struct update_work *u = XNEW(struct update_work);
	*u = (struct update_work){ .t = t, .want = *want, .id = xstrdup(t->rec.container_id), .cb = cb, .arg = arg };
	if (want->more)
		set_more(&u->more, want->more);
	u->path = xasprintf("%s/limits.json", t->dir);
	u->cg = xstrdup(t->cg);
	const struct md_attachment_spec *at = t->rec.task.spec.attachment;
	u->host_config = md_host_config_with_cpu(at ? at->host_config : NULL, want->cpu_quota, want->cpu_period);
	t->works++;
	if (!tk_running(&t->sm)) { /* the limits apply from its next start */
		a->pending++;
		update_done(&u->w, 0);
		agent_unpend(a);
		return;
	}
	char *text = NULL;
	CLEAN_HOST_CONFIG struct md_host_config hc = md_host_config_parse(u->host_config);
	int rc = oci_limits_make(&a->host, &want->limits, &u->more, &hc, &text, &err);
	if (!rc)
		rc = fs_write(u->path, text, strlen(text), 0600, FS_CACHED, &err);
	free(text);
	if (rc) {
		cb(arg, rc, &err);
		t->works--;
		update_free(u);
		return;
	}
	work_group_start(&a->work, &u->w, WORK_DISK, update_run, update_done);
}
