/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Manages the folders in which copies are made, and turns a finished copy into a volume. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "control/agent/core/work.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_compare.h"
#include "control/agent/volume/folder_list.h"
#include "control/agent/volume/folder_replace.h"
#include "control/agent/volume/folder_walk.h"
#include "control/agent/volume/holds.h"
#include "control/agent/volume/lock.h"
#include "control/agent/volume/of_plugin.h"
#include "control/agent/volume/volume.h"
#include "control/agent/volume/volume_disk.h"
#include "control/agent/volume/volume_options.h"
#include "control/features/volumes/node/copy_int.h"
#include "base/os/fs.h"

/* This file in a standby's folder lists "INODE NAME" of each copy that is whole and on disk, until the next pass. */
#define RENAMES "_renames"

int staging_check_names(const char *id, const char *name, struct mesh_err *err)
{
	if (volume_name_ok(id) && volume_name_ok(name))
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "\"%.64s\" is not the name of a volume", name ? name : "");
}

char *staging_make(struct agent *a, const char *prefix, const char *id, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/%s%s", a->volumes_dir, prefix, id);
	if (fs_make_dirs(path, 0700, err))
		return NULL;
	return TAKE(path);
}

char *staging_make_unique(struct agent *a, const char *prefix, struct mesh_err *err)
{
	char id[20];
	snprintf(id, sizeof(id), "%016llx", (unsigned long long)mesh_rng_next(&a->rng));
	return staging_make(a, prefix, id, err);
}

static char *work_path(const char *folder, const struct agent_volume *v)
{
	if (v->path && v->proof.file) {
		int directory_len = (int)(strrchr(v->path, '/') - v->path);
		return xasprintf("%.*s/" FOLDER_INCOMING "%s-%s", directory_len, v->path, strrchr(folder, '/') + 1,
		                 v->name);
	}
	if (v->path)
		return xasprintf("%s/" FOLDER_INCOMING "%s", v->path, strrchr(folder, '/') + 1);
	return xasprintf("%s/%s", folder, v->name);
}

char *staging_work(const char *folder, const struct agent_volume *v, struct mesh_err *err)
{
	CLEAN_FREE char *work = work_path(folder, v);
	if (!v->path)
		return TAKE(work);

	CLEAN_FREE char *link = xasprintf("%s/" FOLDER_LINK "%s", folder, v->name);
	if (symlink(work, link) && errno != EEXIST) {
		(void)mesh_fail(err, -errno, "cannot create '%s'", link);
		return NULL;
	}
	if ((!v->proof.file && fs_make_dirs(v->path, 0755, err)) || fs_make_dirs(work, 0700, err))
		return NULL;
	return TAKE(work);
}

void staging_discard(struct agent *a, const char *path)
{
	struct mesh_err err = { 0 };
	if (!path)
		return;

	int rc = volume_hide(a->volumes_dir, path + strlen(a->volumes_dir) + 1, &err);
	if (!rc)
		volumes_sweep_soon(a);
	else if (rc != -ENOENT)
		log_warn("an unfinished copy of a volume stays on the disk reason=\"%s\"", err.msg);
}

void staging_discard_all(struct agent *a, const char *prefix, const struct str_list *keep)
{
	CLEAN_DIR DIR *d = opendir(a->volumes_dir);
	if (!d)
		return;

	for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
		if (!starts_with(e->d_name, prefix) || strs_has(keep, e->d_name + strlen(prefix)))
			continue;

		CLEAN_FREE char *path = xasprintf("%s/%s", a->volumes_dir, e->d_name);
		staging_discard(a, path);
	}
}

static bool is_from_another_node(enum replace replace)
{
	return replace == REPLACE_LEFT_BY_MOVE || replace == REPLACE_STANDBY;
}

static int check_left_by_move(const struct agent *a, const struct agent_volume *copy, bool empty, struct mesh_err *err)
{
	SCH_LOCAL(wire_volume, disk);
	const struct wire_volume *found = volume_find(a->volumes_dir, copy->name, &disk);
	disk.empty = empty;
	str_set(&disk.name, agent_volume_title(copy));
	int rc = md_copy_replaceable(found, copy->created_at, &copy->stamp, &copy->passes, err);
	if (rc || copy->path)
		return rc;
	return volumes_check_disk(a->volumes_dir, err);
}

int staging_check_stopped(struct agent *a, const char *name, struct mesh_err *err)
{
	const struct atask *t = volume_mounted_by(a, name, true);
	if (!t)
		return 0;

	CLEAN_FREE char *title = volume_title(a->volumes_dir, name);
	return mesh_fail(err, MESH_E_CONFLICT, "volume %s is in use by the running container %s: stop that first",
	                 title, t->name);
}

static int check_existing(struct agent *a, const struct agent_volume *copy, const struct agent_volume *existing,
                          enum replace replace, struct mesh_err *err)
{
	if (volume_kind_of(&existing->options) != VOLUME_PLAIN)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s has driver options: its files are in %s, which is not replaced", copy->name,
		                 smap_get(&existing->options, "device"));
	if (volume_remote(a, existing->mountpoint))
		return mesh_fail(
			err, MESH_E_CONFLICT,
			"volume %s has files on a share (by a mount or a symbolic link), which is not replaced",
			copy->name);

	if (is_from_another_node(replace))
		return check_left_by_move(a, copy, volume_empty(existing->mountpoint), err);
	if (replace == REPLACE_NONE && !volume_empty(existing->mountpoint))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "volume %s has files: --force replaces all of them, or restore under another name",
		                 copy->name);
	return 0;
}

/* Has the folder's path files that no earlier move has left there? */
static bool has_own_files(const char *dir, const struct agent_volume *copy)
{
	SCH_LOCAL(wire_volume, found);
	bool left_by_move = volume_find(dir, copy->name, &found) && found.stamp.role == COPY_MOVED;
	return !left_by_move && !folder_is_empty(copy->path);
}

/* A folder may have files although it is no volume of this node. */
static int check_folder(struct agent *a, const struct agent_volume *copy, enum replace replace, struct mesh_err *err)
{
	struct stat st;
	if (!folder_is_local(copy->path))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "%s is on a file server, or is a device or a socket, and is not replaced", copy->path);
	if (!stat(copy->path, &st) && S_ISREG(st.st_mode) != copy->proof.file)
		return mesh_fail(err, MESH_E_CONFLICT, "%s is %s on this node: move it away first", copy->path,
		                 copy->proof.file ? "a directory, and not a file," : "a file, and not a directory,");

	const struct atask *t = folder_mounted_below(a, copy->path);
	if (t)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "a part of folder %s is in use by the running container %s: stop that first",
		                 copy->path, t->name);

	bool empty = folder_is_empty(copy->path);
	if (replace == REPLACE_NONE && !empty)
		return mesh_fail(err, MESH_E_CONFLICT, "folder %s has files: --force replaces all of them", copy->path);
	if (!is_from_another_node(replace))
		return 0;

	/* The files may be another checkout of the same code. compare_folders decides that when the copy is there. */
	bool has_own = has_own_files(a->volumes_dir, copy);
	if (has_own && copy->proof.written && folder_has_files(copy->path))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the node has other files in %s. Move them away there, or go on with them: meshctl "
		                 "volume use %s NODE",
		                 copy->path, copy->path);
	return check_left_by_move(a, copy, empty || has_own, err);
}

int staging_may_install(struct agent *a, const struct agent_volume *copy, enum replace replace, struct mesh_err *err)
{
	const char *name = copy->name;
	if (volume_check_local(a, name, err) || staging_check_stopped(a, name, err))
		return MESH_E_CONFLICT;
	if (replace == REPLACE_STANDBY && volume_held_still(a, name))
		return mesh_fail(err, MESH_E_CONFLICT, "volume %s %s", name, volume_held_still(a, name));

	if (copy->path)
		return check_folder(a, copy, replace, err);

	struct agent_volume existing;
	if (volume_read(a->volumes_dir, name, &existing)) {
		if (is_from_another_node(replace))
			return check_left_by_move(a, copy, false, err);
		return 0;
	}

	int rc = check_existing(a, copy, &existing, replace, err);
	sch_clear(&agent_volume_schema, &existing);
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
	bool creates; /* Users are told of new volumes. A refreshed standby is not new. */
	agent_done_fn cb;
	void *arg;
	int rc;
	struct mesh_err err;
};

/* Returns NULL unless path itself is a directory, and not a link to one. */
static DIR *open_real_dir(const char *path)
{
	struct stat st;
	if (lstat(path, &st) || !S_ISDIR(st.st_mode))
		return NULL;
	return opendir(path);
}

/* mesh-volume reads foreign bytes, so it may have put a link or a device where the daemon will mount or write. */
static int sanitize_folder(const char *copy_dir, struct mesh_err *err)
{
	struct stat st;
	CLEAN_DIR DIR *d = open_real_dir(copy_dir);
	if (!d || fstatat(dirfd(d), VOLUME_TREE, &st, AT_SYMLINK_NOFOLLOW) || !S_ISDIR(st.st_mode))
		return mesh_fail(err, MESH_E_CORRUPT, "'%s/" VOLUME_TREE "' is no directory", copy_dir);

	for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
		if (fstatat(dirfd(d), e->d_name, &st, AT_SYMLINK_NOFOLLOW))
			continue;

		bool plain_file = S_ISREG(st.st_mode) && st.st_nlink <= 1;
		if (plain_file || S_ISDIR(st.st_mode))
			continue;
		if (unlinkat(dirfd(d), e->d_name, 0))
			return mesh_fail(err, -errno, "cannot remove '%s/%s'", copy_dir, e->d_name);
	}
	return 0;
}

/* Leaves in the copy's folder only what a volume has. The pool's links would count as names of the files. */
static int prepare_one(const char *folder, const struct agent_volume *v, struct mesh_err *err)
{
	CLEAN_FREE char *copy_dir = work_path(folder, v);
	CLEAN_FREE char *pass = xasprintf("%s/" VOLUME_PASS, copy_dir);
	CLEAN_FREE char *pool = xasprintf("%s/" VOLUME_POOL, copy_dir);

	if (sanitize_folder(copy_dir, err))
		return err->code;
	if (unlink(pass) && errno != ENOENT)
		return mesh_fail(err, -errno, "cannot remove '%s'", pass);

	fs_remove_tree(pool);
	if (!access(pool, F_OK))
		return mesh_fail(err, MESH_E_RUNTIME, "cannot remove '%s'", pool);

	/* The description of a folder comes with a tree that stays empty. */
	CLEAN_FREE char *volume_dir = xasprintf("%s/%s", folder, v->name);
	CLEAN_FREE char *tree = xasprintf("%s/" VOLUME_TREE, volume_dir);
	if (v->path && fs_make_dirs(tree, 0755, err))
		return err->code;

	if (chmod(volume_dir, 0755))
		return mesh_fail(err, -errno, "%s", volume_dir);
	return volume_rewrite(folder, v, err);
}

/* A restore keeps the volume's identity. Over an old copy it makes a new volume, whose files no other copy has. */
static void take_identity(const char *dir, struct agent_volume *v)
{
	SCH_LOCAL(wire_volume, found);
	SCH_LOCAL(agent_volume, before);
	bool exists = volume_find(dir, v->name, &found) && !found.missing;

	if (exists && found.stamp.role == COPY_CURRENT) {
		sch_replace(&md_stamp_schema, &v->stamp, &found.stamp);
		v->created_at = found.created_at;
		md_passes_set(&v->passes, &found.passes);
		if (!volume_read(dir, v->name, &before))
			str_set(&v->proof.moved_from, before.proof.moved_from);
	} else {
		sch_replace(&md_stamp_schema, &v->stamp, &(struct md_stamp){ 0 });
		v->created_at = clock_wall_ns();
		md_passes_set(&v->passes, &(struct md_passes){ 0 });
	}

	v->taken_at = 0;
	v->pass = (struct md_pass){ 0 };
}

static unsigned long long inode_of(const char *folder, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", folder, name);
	struct stat st;
	return lstat(path, &st) ? 0 : st.st_ino;
}

static int write_renames(struct volume_install *in)
{
	CLEAN_FREE char *path = xasprintf("%s/" RENAMES, in->folder);
	CLEAN_BUF struct buf b = { 0 };

	LIST_EACH(&in->volumes.make, const struct agent_volume, v)
		buf_printf(&b, "%llu %s\n", inode_of(in->folder, v->name), v->name);
	return fs_write(path, b.data, b.len, 0600, FS_SYNC, &in->err);
}

/* mesh-volume syncs the folder before it changes a tree. */
int staging_forget_renames(const char *folder, struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s/" RENAMES, folder);
	if (unlink(path) && errno != ENOENT)
		return mesh_fail(err, -errno, "cannot remove '%s'", path);
	return 0;
}

/* A move replaces a folder's own files only by the same ones. */
static int compare_folders(struct volume_install *in)
{
	const char *dir = agent_of(&in->w)->volumes_dir;

	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		if (!v->path || !has_own_files(dir, v))
			continue;

		CLEAN_FREE char *work = work_path(in->folder, v);
		CLEAN_FREE char *tree = xasprintf("%s/" VOLUME_TREE, work);
		CLEAN_FREE char *other = folder_find_other(v->path, tree);
		if (other)
			return mesh_fail(
				&in->err, MESH_E_CONFLICT,
				"the node has other files in %s, such as %s. Make them the same on both nodes, or "
				"move them away there",
				v->path, other);
	}
	return 0;
}

static void prepare_run(struct work *w)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	const char *dir = agent_of(w)->volumes_dir;

	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		CLEAN_FREE char *data = xasprintf("%s/%s/" VOLUME_TREE, dir, v->name);
		strs_add(&in->locked, v->name);
		strs_add(&in->locked, data);
		if (in->replace != REPLACE_STANDBY || !inode_of(dir, v->name))
			in->creates = true;
	}
	volume_lock(in->locked.v, in->locked.n);

	if (is_from_another_node(in->replace))
		in->rc = compare_folders(in);
	if (in->rc)
		return;

	LIST_EACH(&in->volumes.make, struct agent_volume, v) {
		if (!is_from_another_node(in->replace))
			take_identity(dir, v);
		if (v->path)
			folder_proof_reset(&v->proof);
		in->rc = prepare_one(in->folder, v, &in->err);
		if (in->rc)
			return;
	}

	if (in->replace == REPLACE_STANDBY && in->volumes.make.n > 1)
		in->rc = write_renames(in);
}

static int rename_one(struct agent *a, const char *folder, const char *name, struct mesh_err *err)
{
	CLEAN_FREE char *from = xasprintf("%s/%s", folder, name);
	CLEAN_FREE char *to = xasprintf("%s/%s", a->volumes_dir, name);
	CLEAN_FREE char *data = xasprintf("%s/" VOLUME_TREE, to);

	if (!rename(from, to))
		return 0;

	bool exists = errno == ENOTEMPTY || errno == EEXIST;
	if (exists && !renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_EXCHANGE))
		return 0;
	if (errno != EINVAL)
		return mesh_fail(err, -errno, "cannot make the volume '%s'", to);

	/* The file system cannot exchange two names. */
	if (!volume_empty(data))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "the node's file system cannot replace volume %s in one step: remove it there first",
		                 name);

	int rc = volume_hide(a->volumes_dir, name, err);
	if (rc)
		return rc;
	if (rename(from, to))
		return mesh_fail(err, -errno, "cannot make the volume '%s'", to);
	return 0;
}

static int install_files(const char *dir, const struct agent_volume *v, const char *work, struct mesh_err *err)
{
	int rc;
	if (v->proof.file)
		rc = folder_replace_file(v->path, work, VOLUME_TREE, err);
	else
		rc = folder_replace(v->path, work, VOLUME_TREE, err);
	if (rc)
		return rc;

	return folders_renew(dir, v->path, err);
}

/* Whoever installs a folder holds the starts of its tasks, so its files may follow its description. */
static void sync_run(struct work *w)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	const char *dir = agent_of(w)->volumes_dir;

	in->rc = fs_sync_dir(dir, &in->err);
	if (in->rc)
		return;

	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		CLEAN_FREE char *work = work_path(in->folder, v);
		in->rc = volume_remember(dir, v, &in->err);
		if (!in->rc && v->path)
			in->rc = install_files(dir, v, work, &in->err);
		if (in->rc)
			return;
	}
}

static void call_back_and_free(struct volume_install *in)
{
	in->cb(in->arg, in->rc, &in->err);
	volume_needs_clear(&in->volumes);
	free(in->folder);
	free(in);
}

static void install_end(struct work *w, int status)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	if (status)
		in->rc = work_fail(&in->err, status, "syncing the volumes");

	if (!in->rc && in->replace != REPLACE_STANDBY)
		staging_discard(agent_of(w), in->folder);
	if (!in->rc && in->creates)
		volumes_made(agent_of(w), &in->volumes);
	call_back_and_free(in);
}

/* No container starts between the checks and the renames, because both are in one turn of the loop. */
static int rename_all(struct agent *a, struct volume_install *in)
{
	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		int rc = staging_may_install(a, v, in->replace, &in->err);
		if (rc)
			return rc;
	}

	LIST_EACH(&in->volumes.make, const struct agent_volume, v) {
		int rc = rename_one(a, in->folder, v->name, &in->err);
		if (rc)
			return rc;
	}
	return 0;
}

static void prepare_done(struct work *w, int status)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	if (status)
		in->rc = work_fail(&in->err, status, "installing the volumes");
	if (in->cancelled)
		in->rc = mesh_fail(&in->err, MESH_E_CLOSED, "it was cancelled");

	if (!in->rc)
		in->rc = rename_all(agent_of(w), in);
	volume_unlock(in->locked.v, in->locked.n);
	strs_clear(&in->locked);

	if (in->rc)
		install_end(w, 0);
	else
		work_group_start(&agent_of(w)->work, w, WORK_DISK, sync_run, install_end);
}

static struct volume_install *install_new(const char *folder, const struct agent_volume *metas, size_t n,
                                          agent_done_fn cb, void *arg)
{
	struct volume_install *in = XNEW(struct volume_install);
	*in = (struct volume_install){ .folder = xstrdup(folder), .cb = cb, .arg = arg };
	for (size_t i = 0; i < n; i++) {
		struct agent_volume *v = LIST_ADD(&in->volumes.make);
		sch_copy(&agent_volume_schema, v, &metas[i]);
	}
	return in;
}

struct volume_install *staging_install(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       enum replace replace, agent_done_fn cb, void *arg)
{
	struct volume_install *in = install_new(folder, metas, n, cb, arg);
	in->replace = replace;
	work_group_start(&a->work, &in->w, WORK_DISK, prepare_run, prepare_done);
	return in;
}

static void compare_run(struct work *w)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	in->rc = compare_folders(in);
}

static void compare_done(struct work *w, int status)
{
	struct volume_install *in = CONTAINER_OF(w, struct volume_install, w);
	if (status)
		in->rc = work_fail(&in->err, status, "comparing the folders");
	call_back_and_free(in);
}

struct volume_install *staging_compare(struct agent *a, const char *folder, const struct agent_volume *metas, size_t n,
                                       agent_done_fn cb, void *arg)
{
	struct volume_install *in = install_new(folder, metas, n, cb, arg);
	work_group_start(&a->work, &in->w, WORK_DISK, compare_run, compare_done);
	return in;
}

void volume_install_cancel(struct volume_install *in)
{
	in->cancelled = true;
}

/* ---- after a crash ---- */

static int install_late(struct agent *a, const char *folder, const char *name, struct mesh_err *err)
{
	SCH_LOCAL(agent_volume, v);
	if (volume_read(folder, name, &v))
		return mesh_fail(err, MESH_E_CORRUPT, "its description in %s cannot be read", folder);
	if (staging_may_install(a, &v, REPLACE_STANDBY, err))
		return err->code;

	if (rename_one(a, folder, name, err))
		return err->code;
	if (fs_sync_dir(a->volumes_dir, err))
		return err->code;
	return volume_remember(a->volumes_dir, &v, err);
}

/* If one standby of an order was renamed, the others follow, so that all are of one moment. */
static void roll_forward(struct agent *a, const char *folder)
{
	CLEAN_FREE char *path = xasprintf("%s/" RENAMES, folder);
	CLEAN_FILE FILE *f = fopen(path, "re");
	if (!f)
		return;

	CLEAN_STRS struct str_list pending = { 0 };
	bool any_renamed = false;
	unsigned long long inode;
	char name[256];
	while (fscanf(f, "%llu %255s", &inode, name) == 2) {
		if (!volume_name_ok(name))
			break;

		if (inode_of(folder, name) == inode)
			strs_add(&pending, name);
		else
			any_renamed = true;
	}
	if (!any_renamed)
		return;

	struct mesh_err err = { 0 };
	for (size_t i = 0; i < pending.n; i++) {
		volume_lock(&pending.v[i], 1);
		if (install_late(a, folder, pending.v[i], &err))
			log_warn("a standby is older than the others of its tasks volume=%s reason=\"%s\"",
			         pending.v[i], err.msg);
		volume_unlock(&pending.v[i], 1);
	}
}

void copies_discard_leftovers(struct agent *a)
{
	CLEAN_DIR DIR *d = opendir(a->volumes_dir);
	if (d) {
		for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
			CLEAN_FREE char *folder = xasprintf("%s/%s", a->volumes_dir, e->d_name);
			if (starts_with(e->d_name, STAGING_STANDBY))
				roll_forward(a, folder);
		}
	}

	const struct str_list keep_none = { 0 };
	staging_discard_all(a, STAGING_BACKUP, &keep_none);
	staging_discard_all(a, STAGING_RESTORE, &keep_none);
}
