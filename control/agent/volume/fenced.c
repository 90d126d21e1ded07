/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/fenced.h"

#include <inttypes.h>

#include "base/os/fs.h"
#include "control/helpers/shared/fence.h"
#include "control/model/volumes/volumes.h"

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

bool fenced_signal(const struct atask *t)
{
	CLEAN_FREE char *path = fenced_path(t->a, FENCE_ENDING, t->rec.task.meta.id),
			*pid = xasprintf("%lld", (long long)t->rec.pid);
	return t->rec.volumes.n && exists(t->a, FENCE_TASKS, t->rec.task.meta.id) &&
	       !fs_write(path, pid, strlen(pid), 0600, FS_CACHED, NULL) && t->sm.halted &&
	       fenced_now(t->a, t->rec.task.meta.id);
}

void fenced_let_finish(struct atask *t)
{
	const char *id = t->rec.task.meta.id;
	if (t->sm.phase != TK_STOP || !t->rec.volumes.n || !exists(t->a, FENCE_ENDING, id) || !fenced_now(t->a, id))
		return;
	if (t->sm.attached)
		t->a->ops->network_detach(t->a->arg, id);
	t->sm.attached = false;
	if (fence_is_offline((uint64_t)t->rec.pid))
		(void)cgroup_freeze(&t->a->cg, t->cg, false, 0); /* the next call tries again */
}

bool fenced_finishes(const struct atask *t)
{
	return exists(t->a, FENCE_ENDING, t->rec.task.meta.id) && !cgroup_frozen(&t->a->cg, t->cg);
}

void fenced_volumes(const struct agent *a, struct str_list *out)
{
	MAP_FOREACH(&a->tasks, e) {
		const struct atask *t = e->value;
		if (!t->rec.volumes.n || !tk_running(&t->sm) || !fenced_now(a, e->key) || fenced_finishes(t))
			continue;
		CLEAN_STRS struct str_list names = { 0 };
		md_task_volumes(&t->rec.task, MD_MOUNTS_ALL, &names);
		for (size_t i = 0; i < names.n; i++)
			strs_add_once(out, names.v[i]);
	}
	strs_sort(out);
}

uint64_t fenced_generation(const struct agent *a)
{
	CLEAN_FREE char *frozen = fenced_path(a, FENCE_FROZEN, NULL), *released = fenced_path(a, FENCE_RELEASED, NULL);
	return fence_read_number(frozen) ?: fence_read_number(released);
}

/*
 * The order gets a generation of this node's own, so mesh-fence watches anew and is unarmed until most witnesses answer. The
 * leader's generations count from 1970, and this one from the boot.
 */
int fenced_thaw(const struct agent *a, struct mesh_err *err)
{
	CLEAN_FREE char *order = fenced_path(a, FENCE_ORDER, NULL), *thawed = fenced_path(a, FENCE_THAWED, NULL);
	CLEAN_BUF struct buf was = { 0 };
	uint64_t frozen = fenced_generation(a);
	if (!frozen)
		return mesh_fail(err, MESH_E_CONFLICT, "no task is frozen on this node");
	if (fs_read(order, 1 << 16, &was, err))
		return err->code;
	CLEAN_FREE char *word = xasprintf("%" PRIu64, frozen);
	CLEAN_FREE char *next =
		xasprintf("%lld 0 %s%s", (long long)clock_mono_ms(), word, strchrnul(buf_str(&was), '\n'));
	return fs_write(thawed, word, strlen(word), 0600, FS_CACHED, err)
	               ?: fs_write(order, next, strlen(next), 0600, FS_CACHED, err);
}

/* With cgroup v1, a process that is killed ends only when it is thawed. */
void fenced_kill(const struct atask *t)
{
	(void)cgroup_kill_wait(&t->a->cg, t->cg, 0); /* its shim reports the end */
	if (!t->a->cg.unified[0])
		(void)cgroup_freeze(&t->a->cg, t->cg, false, 0);
}
