/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/work.h"

/* ---- closing ---- */

static void images_gone(void *arg)
{
	struct agent *a = arg;
	a->images_closed = true;
	agent_maybe_closed(a);
}

void agent_free(struct agent *a)
{
	map_fini(&a->tasks);
	map_fini(&a->resumed);
	vec_fini(&a->spawn_queue);
	vec_fini(&a->logs);
	vec_fini(&a->execs);
	vec_fini(&a->attaches);
	vec_fini(&a->volume_holds);
	vec_fini(&a->mounts);
	strs_clear(&a->kept_volumes);
	strs_clear(&a->old_volumes);
	strs_clear(&a->cdi_dirs);
	free(a->state_dir);
	free(a->run_dir);
	free(a->shim);
	free(a->runtime);
	free(a->cgroup);
	free(a->tasks_dir);
	free(a->volumes_dir);
	free(a->crun_root);
	free(a->api_socket);
	free(a);
}

void agent_maybe_closed(struct agent *a)
{
	if (!a->closing || a->pending || a->tasks.count)
		return;
	if (a->images && !a->images_closed) {
		struct images *im = TAKE(a->images);
		images_close(im, images_gone, a);
		return;
	}
	if (!a->images_closed)
		return;
	void (*cb)(void *arg) = a->close_cb;
	void *arg = a->close_arg;
	agent_free(a);
	if (cb)
		cb(arg);
}

/* ---- thread pool ---- */

void agent_unpend(struct agent *a)
{
	a->pending--;
	agent_maybe_closed(a);
}

static void work_run(uv_work_t *req)
{
	struct agent_work *w = CONTAINER_OF(req, struct agent_work, req);
	w->run(w);
}

static void work_done(uv_work_t *req, int status)
{
	(void)status;
	struct agent_work *w = CONTAINER_OF(req, struct agent_work, req);
	struct agent *a = w->a;
	w->done(w);
	agent_unpend(a);
}

void agent_work_start(struct agent *a, struct agent_work *w)
{
	w->a = a;
	a->pending++;
	if (uv_queue_work(a->loop, &w->req, work_run, work_done))
		abort(); /* fails only for a NULL callback */
}
