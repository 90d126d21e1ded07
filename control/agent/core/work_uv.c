/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/core/work.h"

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
	strs_clear(&a->last_volumes);
	strs_clear(&a->new_folders);
	strs_clear(&a->cdi_dirs);
	free(a->plugins);
	free(a->state_dir);
	free(a->run_dir);
	free(a->shim);
	free(a->runtime);
	free(a->cgroup);
	free(a->tasks_dir);
	free(a->volumes_dir);
	free(a->crun_root);
	free(a->api_socket);
	free(a->tasks_socket);
	free(a);
}

void agent_maybe_closed(struct agent *a)
{
	if (!a->closing || a->pending || a->work.pending || a->tasks.count)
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

void agent_unpend(struct agent *a)
{
	a->pending--;
	agent_maybe_closed(a);
}
