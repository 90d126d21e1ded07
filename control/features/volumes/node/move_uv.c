/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sets up the folders and programs of both ends of a move. control/features/volumes/transfer carries their bytes. */
#include <errno.h>
#include <stdio.h>
#include <sys/statvfs.h>

#include "base/os/fs.h"
#include "control/agent/task/supervise.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/lock.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/blocking/fstab.h"
#include "control/features/volumes/node/copy_int.h"

/* The folder of a move has a folder for each volume, with the sender's index or the receiver's copy. */
#define STAGING_MOVE ".move-"
/* A sender whose disk is full keeps its indexes in this folder of the run directory, which is in memory. */
#define INDEXES "moves"

#define INDEX_SHARE 256 /* The old and the new index together take 1/256 of the size of their files. */
#define INDEX_SPARE_BYTES (16 << 20)
#define INDEX_SPARE_INODES 64

static void discard_indexes(const struct agent *a, const struct str_list *keep)
{
	CLEAN_FREE char *all = xasprintf("%s/" INDEXES, a->run_dir);
	CLEAN_DIR DIR *d = opendir(all);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
		CLEAN_FREE char *path = xasprintf("%s/%s", all, e->d_name);
		if (volume_name_ok(e->d_name) && !strs_has(keep, e->d_name))
			fs_remove_tree(path);
	}
}

/* The holds of moves have the list itself as their owner. */
void agent_moves_follow(struct agent *a, const struct volume_move *moves, size_t n)
{
	struct str_list ids = { 0 };
	volume_holds_drop(a, &a->volume_holds);
	for (size_t i = 0; i < n; i++) {
		strs_add(&ids, moves[i].id);
		for (size_t k = 0; k < moves[i].names->n; k++)
			volume_hold(a, &a->volume_holds, moves[i].names->v[k], "is being moved", moves[i].hold_starts);
	}

	staging_discard_all(a, STAGING_MOVE, &ids);
	discard_indexes(a, &ids);
	strs_clear(&ids);
	shim_spawn_waiting(a);
}

static char *prepare_work_path(struct agent *a, const char *id, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *folder = staging_make(a, STAGING_MOVE, id, err);
	return folder ? xasprintf("%s/%s", folder, name) : NULL;
}

static bool is_full(const char *dir)
{
	struct statvfs fs;
	if (statvfs(dir, &fs) || !fs.f_blocks)
		return false;

	bool lacks_blocks = fs.f_bfree < fs.f_blocks / INDEX_SHARE + INDEX_SPARE_BYTES / fs.f_frsize;
	bool lacks_inodes = fs.f_files && fs.f_ffree < INDEX_SPARE_INODES;
	return lacks_blocks || lacks_inodes;
}

/* An index stays in memory once it is there, because a pass without it reads all files again. */
static char *prepare_index_path(struct agent *a, const char *id, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *folder = xasprintf("%s/" INDEXES "/%s", a->run_dir, id);
	bool in_memory = !access(folder, F_OK);
	if (!in_memory && !is_full(a->volumes_dir)) {
		char *on_disk = prepare_work_path(a, id, name, NULL);
		if (on_disk)
			return on_disk;
	}

	if (fs_make_dirs(folder, 0700, err))
		return NULL;
	return xasprintf("%s/%s", folder, name);
}

int move_source_get(struct agent *a, const struct wire_move *o, const char *name, struct agent_volume *meta,
                    struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, found);
	if (staging_check_names(o->id, name, err))
		return err->code;

	const struct wire_volume *on_disk = volume_find(a->volumes_dir, name, &found);
	CLEAN_FREE char *title = volume_title(a->volumes_dir, name);
	if (md_copy_usable(title, on_disk, md_stamp_named(&o->sent, name), err))
		return err->code;

	int rc = agent_volume_get(a, name, meta, err);
	if (rc)
		return rc;
	if (volume_kind_of(&meta->options) != VOLUME_PLAIN)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "its files are in %s, which is not moved",
		                 smap_get(&meta->options, "device"));

	CLEAN_FREE char *unmounted = fstab_missing(meta->mountpoint, false);
	if (unmounted)
		return mesh_fail(err, MESH_E_CONFLICT, "%s of " FSTAB " is not mounted", unmounted);
	if (!volume_remote(a, meta->mountpoint) && volume_check_directory(meta, err))
		return err->code;

	const struct md_stamp *target = o->counted ? md_stamp_named(&o->received, name) : NULL;
	meta->pass = target ? md_passes_next(&meta->passes, target->generation) : (struct md_pass){ 0 };
	return 0;
}

int agent_move_send(struct agent *a, const struct wire_move *o, const char *name, const struct volume_job_ops *ops,
                    void *arg, struct agent_volume *meta, struct volume_job **out, struct mesh_err *err)
{
	const struct atask *t = volume_mounted_by(a, name, o->last); /* A move stops only tasks of services. */
	if (move_source_get(a, o, name, meta, err))
		return err->code;
	meta->taken_at = 0; /* A standby that has just been put in use may still have this time. */
	if (t)
		return mesh_fail(err, MESH_E_CONFLICT, "the container %s still runs with it", t->name);

	CLEAN_FREE char *work = prepare_index_path(a, o->id, name, err);
	if (!work)
		return err->code;

	const char *args[] = { "send", meta->mountpoint, work, o->last ? "still" : "live", NULL };
	return volume_job_start(a, args, ops, arg, out, err);
}

/* A link or a mount would lead the copy to another disk. */
static bool is_on_disk_of(const char *dir, const char *path)
{
	struct stat disk, st;
	if (stat(dir, &disk) || lstat(path, &st))
		return false;
	return S_ISDIR(st.st_mode) && st.st_dev == disk.st_dev && !volume_mounted(path);
}

/*
 * Lets the new copy begin with the files of an old one. A copy that a move has left stops being a volume, and is renamed
 * to work. A standby must stay whole, so *seed only gets its path.
 */
static int reuse_old_copy(struct agent *a, const struct agent_volume *meta, const char *work, char **seed,
                          struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, found);
	if (meta->path || !volume_find(a->volumes_dir, meta->name, &found))
		return 0;
	if (found.created_at != meta->created_at || found.stamp.role == COPY_CURRENT)
		return 0;
	if (md_copy_replaceable(&found, meta->created_at, &meta->stamp, &meta->passes, NULL))
		return 0;

	CLEAN_FREE char *dir = xasprintf("%s/%s", a->volumes_dir, meta->name);
	CLEAN_FREE char *data = xasprintf("%s/" VOLUME_TREE, dir);
	if (found.stamp.role == COPY_STANDBY) {
		*seed = TAKE(data);
		return 0;
	}

	if (found.stamp.role != COPY_MOVED || !access(work, F_OK))
		return 0;
	if (!is_on_disk_of(a->volumes_dir, dir) || !is_on_disk_of(a->volumes_dir, data))
		return 0;

	(void)volume_disown(a->volumes_dir, meta->name);
	if (rename(dir, work))
		return mesh_fail(err, -errno, "cannot rename '%s'", dir);
	return 0;
}

int agent_move_receive(struct agent *a, const char *id, const struct agent_volume *meta,
                       const struct volume_job_ops *ops, void *arg, struct volume_job **out, struct mesh_err *err)
{
	/* What would stop the last pass stops the first one, while the tasks still run. */
	if (staging_check_names(id, meta->name, err) || staging_may_install(a, meta, REPLACE_LEFT_BY_MOVE, err))
		return err->code;

	CLEAN_FREE char *folder = staging_make(a, STAGING_MOVE, id, err);
	CLEAN_FREE char *work = folder ? staging_work(folder, meta, err) : NULL;
	if (!work)
		return err->code;

	if (!volume_try_lock(meta->name))
		return mesh_fail(err, MESH_E_CONFLICT, "the node's own copy is being changed");
	CLEAN_FREE char *seed = NULL;
	int rc = reuse_old_copy(a, meta, work, &seed, err);
	volume_unlock(&meta->name, 1);
	if (rc)
		return rc;

	const char *args[] = { "receive", work, seed, NULL };
	return volume_job_start(a, args, ops, arg, out, err);
}

struct volume_install *agent_move_install(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg)
{
	CLEAN_FREE char *folder = xasprintf("%s/" STAGING_MOVE "%s", a->volumes_dir, id);
	return staging_install(a, folder, metas, n, REPLACE_LEFT_BY_MOVE, cb, arg);
}

struct volume_install *agent_move_compare(struct agent *a, const char *id, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg)
{
	CLEAN_FREE char *folder = xasprintf("%s/" STAGING_MOVE "%s", a->volumes_dir, id);
	return staging_compare(a, folder, metas, n, cb, arg);
}
