/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/fenced.h"

#include "base/os/fs.h"
#include "control/helpers/shared/fence.h"

char *fenced_path(const struct agent *a, const char *file, const char *name)
{
	return xasprintf("%s/" FENCE_DIR "/%s%s%s", a->run_dir, file, name ? "/" : "", name ? name : "");
}

static bool exists(const struct agent *a, const char *file, const char *name)
{
	CLEAN_FREE char *path = fenced_path(a, file, name);
	return !access(path, F_OK);
}

bool fenced_has_volume(const struct atask *t)
{
	for (size_t i = 0; i < t->rec.volumes.n && !atask_standalone(t); i++)
		if (exists(t->a, FENCE_VOLUMES, t->rec.volumes.v[i]))
			return true;
	return false;
}

int fenced_enlist(const struct atask *t, struct mesh_err *err)
{
	char file[512];
	if (!fenced_has_volume(t) || exists(t->a, FENCE_TASKS, t->rec.task.meta.id))
		return 0;
	const char *word = cgroup_freeze_path(&t->a->cg, t->cg, true, file, sizeof(file));
	CLEAN_FREE char *path = fenced_path(t->a, FENCE_TASKS, t->rec.task.meta.id);
	CLEAN_FREE char *text = xasprintf("%s %s\n", word, file);
	return fs_write(path, text, strlen(text), 0600, FS_CACHED, err);
}

/* "frozen" is renamed to "released", so it is looked for first. */
bool fenced_now(const struct agent *a, const char *task)
{
	return exists(a, FENCE_TASKS, task) && (exists(a, FENCE_FROZEN, NULL) || exists(a, FENCE_RELEASED, NULL));
}

/* With cgroup v1, a process that is killed ends only when it is thawed. */
void fenced_kill(const struct atask *t)
{
	(void)!cgroup_kill_wait(&t->a->cg, t->cg, 0); /* its shim reports the end */
	if (!t->a->cg.unified[0])
		(void)!cgroup_freeze(&t->a->cg, t->cg, false, 0);
}
