/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The folders in which copies are made, and the step that makes a copy a volume. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/lock.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/copy_int.h"
#include "base/fs.h"

char *staging_make(struct agent *a, const char *prefix, const char *id, struct mesh_err *err)
{
	char fresh[20];
	snprintf(fresh, sizeof(fresh), "%016llx", (unsigned long long)mesh_rng_next(&a->rng));
	CLEAN_FREE char *path = xasprintf("%s/%s%s", a->volumes_dir, prefix, id ? id : fresh);
	return fs_make_dirs(path, 0700, err) ? NULL : TAKE(path);
}

void staging_discard(struct agent *a, const char *path)
{
	struct mesh_err err = { 0 };
	if (!path)
		return;
	int rc = volume_hide(a->volumes_dir, strrchr(path, '/') + 1, &err);
	if (!rc)
		volumes_sweep_soon(a);
	else if (rc != -ENOENT)
		log_warn("an unfinished copy of a volume stays on the disk reason=\"%s\"", err.msg);
}

void staging_discard_all(struct agent *a, const char *prefix, const struct str_list *keep)
{
	CLEAN_DIR DIR *d = opendir(a->volumes_dir);
	size_t n = strlen(prefix);
	for (struct dirent *e; d && (e = readdir(d));) {
		if (strncmp(e->d_name, prefix, n) || (keep && strs_has(keep, e->d_name + n)))
			continue;
		CLEAN_FREE char *path = xasprintf("%s/%s", a->volumes_dir, e->d_name);
		staging_discard(a, path);
	}
}

static int check_left_by_move(const struct agent *a, const struct agent_volume *copy, bool empty, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, disk);
	const struct wire_volume *found = volume_find(a->volumes_dir, copy->name, &disk);
	disk.empty = empty;
	return md_copy_replaceable(found, copy->created_at, &copy->stamp, err);
}

int staging_may_install(struct agent *a, const struct agent_volume *copy, enum replace replace, struct mesh_err *err)
{
	const char *name = copy->name;
	struct agent_volume v;
	const struct atask *t = volume_mounted_by(a, name);
	int rc = 0;
	if (volume_check_local(a, name, err))
		return MESH_E_CONFLICT;
	if (t)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s is in use by the running container %s: stop that first", name, t->name);
	if (volume_read(a->volumes_dir, name, &v))
		return replace == REPLACE_LEFT_BY_MOVE ? check_left_by_move(a, copy, false, err) : 0;
	if (volume_kind_of(&v.options) != VOLUME_PLAIN)
		rc = mesh_fail(err, MESH_E_CONFLICT,
		               "volume %s has driver options: its files are in %s, which is not replaced", name,
		               smap_get(&v.options, "device"));
	else if (volume_remote(a, v.mountpoint))
		rc = mesh_fail(err, MESH_E_CONFLICT, "volume %s has a share mounted in it, which is not replaced",
		               name);
	else if (replace == REPLACE_LEFT_BY_MOVE)
		rc = check_left_by_move(a, copy, volume_empty(v.mountpoint), err);
	else if (replace == REPLACE_NONE && !volume_empty(v.mountpoint))
		rc = mesh_fail(err, MESH_E_CONFLICT,
		               "volume %s has files: --force replaces all of them, or restore under another name",
		               name);
	sch_clear(&agent_volume_schema, &v);
	return rc;
}

/* ---- installing: a thread prepares, the loop renames, and a thread syncs ---- */

struct volume_install {
	struct work w;
	char *folder;
	struct volume_needs volumes;
	enum replace replace;
	struct str_list locked;
	bool cancelled;
	agent_done_fn cb;
	void *arg;
	int rc;
	struct mesh_err err;
};

/* Leaves in the copy's folder what a volume has. The pool's links would count as names of the files. */
static int prepare_one(const char *folder, const struct agent_volume *v, struct mesh_err *err)
{
	CLEAN_FREE char *own = xasprintf("%s/%s", folder, v->name);
	CLEAN_FREE char *pass = xasprintf("%s/" VOLUME_PASS, own);
	CLEAN_FREE char *pool = xasprintf("%s/" VOLUME_POOL, own);
	if (unlink(pass) && errno != ENOENT)
		return mesh_fail(err, -errno, "cannot remove '%s'", pass);
	fs_remove_tree(pool);
	if (!access(pool, F_OK))
		return mesh_fail(err, MESH_E_RUNTIME, "cannot remove '%s'", pool);
	return chmod(own, 0755) ? mesh_fail(err, -errno, "%s", own) : volume_rewrite(folder, v, err);
}

/* A restore keeps what the volume is. Over an old copy it makes a new volume, whose files no other copy has. */
static void take_identity(const char *dir, struct agent_volume *v)
{
	SCH_LOCAL(wire_volume, found);
	bool same = volume_find(dir, v->name, &found) && !found.missing && !found.stamp.old;
	sch_replace(&md_stamp_schema, &v->stamp, same ? &found.stamp : &(struct md_stamp){ 0 });
	v->created_at = same ? found.created_at : clock_wall_ns();
	v->taken_at = 0;
}

static void prepare_run(struct work *w)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	const char *dir = agent_of(w)->volumes_dir;
	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		CLEAN_FREE char *data = xasprintf("%s/%s/" VOLUME_TREE, dir, v->name);
		strs_add(&in->locked, v->name);
		strs_add(&in->locked, data);
	}
	volume_lock(in->locked.v, in->locked.n);
	for (size_t i = 0; i < in->volumes.make.n && !in->rc; i++) {
		if (in->replace != REPLACE_LEFT_BY_MOVE)
			take_identity(dir, &in->volumes.make.v[i]);
		in->rc = prepare_one(in->folder, &in->volumes.make.v[i], &in->err);
	}
}

static int rename_one(struct agent *a, const char *folder, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *from = xasprintf("%s/%s", folder, name);
	CLEAN_FREE char *to = xasprintf("%s/%s", a->volumes_dir, name);
	CLEAN_FREE char *data = xasprintf("%s/" VOLUME_TREE, to);
	if (!rename(from, to))
		return 0;
	if ((errno == ENOTEMPTY || errno == EEXIST) && !renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_EXCHANGE))
		return 0;
	if (errno != EINVAL)
		return mesh_fail(err, -errno, "cannot make the volume '%s'", to);
	if (!volume_empty(data))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the node's file system cannot replace volume %s in one step: remove it there first",
		                 name);
	int rc = volume_hide(a->volumes_dir, name, err);
	return !rc && rename(from, to) ? mesh_fail(err, -errno, "cannot make the volume '%s'", to) : rc;
}

static void sync_run(struct work *w)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	in->rc = fs_sync_dir(agent_of(w)->volumes_dir, &in->err);
	for (size_t i = 0; i < in->volumes.make.n && !in->rc; i++)
		in->rc = volume_remember(agent_of(w)->volumes_dir, &in->volumes.make.v[i], &in->err);
}

static void install_end(struct work *w, int status)
{
	CLEAN_FREE struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	if (status)
		in->rc = work_fail(&in->err, status, "syncing the volumes");
	if (!in->rc) {
		staging_discard(agent_of(w), in->folder);
		volumes_made(agent_of(w), &in->volumes);
	}
	in->cb(in->arg, in->rc, &in->err);
	volume_needs_clear(&in->volumes);
	free(in->folder);
}

/* No container starts between the checks and the renames, because both are in one turn of the loop. */
static void prepare_done(struct work *w, int status)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	if (status)
		in->rc = work_fail(&in->err, status, "installing the volumes");
	if (in->cancelled)
		in->rc = mesh_fail(&in->err, MESH_E_CLOSED, "it was cancelled");
	for (size_t i = 0; i < in->volumes.make.n && !in->rc; i++)
		in->rc = staging_may_install(agent_of(w), &in->volumes.make.v[i], in->replace, &in->err);
	for (size_t i = 0; i < in->volumes.make.n && !in->rc; i++)
		in->rc = rename_one(agent_of(w), in->folder, in->volumes.make.v[i].name, &in->err);
	volume_unlock(in->locked.v, in->locked.n);
	strs_clear(&in->locked);
	if (in->rc) {
		install_end(w, 0);
		return;
	}
	work_group_start(&agent_of(w)->work, w, WORK_DISK, sync_run, install_end);
}

struct volume_install *staging_install(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       enum replace replace, agent_done_fn cb, void *arg)
{
	struct volume_install *in = XNEW(struct volume_install);
	*in = (struct volume_install){ .folder = xstrdup(folder), .replace = replace, .cb = cb, .arg = arg };
	for (size_t i = 0; i < n; i++) {
		struct agent_volume *v = LIST_ADD(&in->volumes.make);
		sch_copy(&agent_volume_schema, v, &metas[i]);
	}
	work_group_start(&a->work, &in->w, WORK_DISK, prepare_run, prepare_done);
	return in;
}

void volume_install_cancel(struct volume_install *in)
{
	in->cancelled = true;
}

void copies_discard_leftovers(struct agent *a)
{
	staging_discard_all(a, STAGING_BACKUP, NULL);
	staging_discard_all(a, STAGING_RESTORE, NULL);
}
