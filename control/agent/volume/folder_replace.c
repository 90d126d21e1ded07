/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_replace.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/fs.h"
#include "base/text/path.h"
#include "control/agent/volume/folder.h"
#include "base/os/spawn.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define REPLACED "replaced" /* This directory of the work gets the files that the folder had. */
/* A disk inside the folder gets a copy of its files in this directory, because a rename stays on one disk. */
#define DISK_WORK FOLDER_INCOMING "-disk"
#define DISK_TREE "files"

/* A level is a directory of the folder, and the one of the copy that takes its place. */
struct level {
	const struct str_list *mounts; /* These are all mount points at and below the folder. */
	const char *path;
	int folder, next;
	int replaced; /* This directory on the same disk gets the old entries. */
};

/* All static functions that return a bool fail with errno. */
static bool list_entries(int dir, struct str_list *out)
{
	CLEAN_DIR DIR *d = fdopendir(openat(dir, ".", DIRECTORY));
	if (!d)
		return false;

	for (const struct dirent *e; (e = readdir(d));)
		if (!streq(e->d_name, ".") && !streq(e->d_name, "..") && !folder_entry_is_no_data(e->d_name))
			strs_add(out, e->d_name);
	return true;
}

/* Returns the directory, which is made if it is missing, or -1. */
static int open_made(int dir, const char *name)
{
	if (mkdirat(dir, name, 0700) && errno != EEXIST)
		return -1;
	return openat(dir, name, DIRECTORY | O_NOFOLLOW);
}

static bool leads_to_mount(const struct level *l, const char *name)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", l->path, name);
	for (size_t i = 0; i < l->mounts->n; i++)
		if (path_below(l->mounts->v[i], path))
			return true;
	return false;
}

/* ---- one directory ---- */

static bool move_entries(const struct level *l, int from, int to)
{
	CLEAN_STRS struct str_list names = { 0 };
	if (!list_entries(from, &names))
		return false;

	for (size_t i = 0; i < names.n; i++)
		if (!leads_to_mount(l, names.v[i]) && renameat(from, names.v[i], to, names.v[i]))
			return false;
	return true;
}

/* The attributes include the ACLs. */
static bool copy_xattrs(int from, int to)
{
	CLEAN_FREE char *names = xcalloc(XATTR_LIST_MAX + 1, 1);
	CLEAN_FREE char *value = xcalloc(XATTR_SIZE_MAX, 1);
	ssize_t n = flistxattr(from, names, XATTR_LIST_MAX);

	for (const char *name = names; name < names + MAX(n, 0); name += strlen(name) + 1) {
		ssize_t size = fgetxattr(from, name, value, XATTR_SIZE_MAX);
		if (size < 0 || fsetxattr(to, name, value, (size_t)size, 0))
			return false;
	}
	return true;
}

static bool exchange_entries(const struct level *l)
{
	struct stat st;
	if (fstat(l->next, &st))
		return false;

	if (!move_entries(l, l->folder, l->replaced)) {
		int cause = errno;
		(void)move_entries(l, l->replaced, l->folder); /* The first error is the one to report. */
		errno = cause;
		return false;
	}

	return move_entries(l, l->next, l->folder) && !fchown(l->folder, st.st_uid, st.st_gid) &&
	       !fchmod(l->folder, st.st_mode & 07777) && copy_xattrs(l->next, l->folder) && !syncfs(l->folder);
}

/* ---- the disks in it ---- */

/* All disks get their copies first, so that a full one changes no file. */
enum step { STEP_COPY, STEP_EXCHANGE };

static bool visit(const struct level *l, enum step step);

static bool copy_to_disk(int from, int work)
{
	CLEAN_FREE char *source = xasprintf("/proc/%d/fd/%d/.", getpid(), from);
	CLEAN_FREE char *target = xasprintf("/proc/%d/fd/%d/" DISK_TREE, getpid(), work);
	if (!spawn_run(&(struct spawn){ .argv = (const char *[]){ "cp", "-a", "--", source, target, NULL } }, -1))
		return true;

	errno = EIO;
	return false;
}

/* The copy may be from a time when the disk was not mounted. If it has nothing there, the disk keeps its files. */
static bool visit_disk(struct level l, enum step step)
{
	CLEAN_STRS struct str_list names = { 0 };
	if (!list_entries(l.next, &names))
		return false;
	if (!names.n)
		return true;

	CLEAN_CLOSE int work = open_made(l.folder, DISK_WORK);
	if (work < 0 || (step == STEP_COPY && !copy_to_disk(l.next, work)))
		return false;

	CLEAN_CLOSE int next = openat(work, DISK_TREE, DIRECTORY | O_NOFOLLOW);
	CLEAN_CLOSE int replaced = open_made(work, REPLACED);
	l.next = next;
	l.replaced = replaced;
	return next >= 0 && replaced >= 0 && visit(&l, step);
}

/* A share, a mounted file, and a directory that the copy lacks stay as they are. */
static bool visit_entry(const struct level *above, const char *name, enum step step)
{
	CLEAN_FREE char *path = xasprintf("%s/%s", above->path, name);
	if (folder_is_shared(path))
		return true;

	CLEAN_CLOSE int folder = openat(above->folder, name, DIRECTORY | O_NOFOLLOW);
	CLEAN_CLOSE int next = openat(above->next, name, DIRECTORY | O_NOFOLLOW);
	if (folder < 0 || next < 0)
		return errno == ENOENT || errno == ENOTDIR || errno == ELOOP;

	struct level l = { above->mounts, path, folder, next };
	if (strs_has(above->mounts, path))
		return visit_disk(l, step);

	CLEAN_CLOSE int replaced = open_made(above->replaced, name);
	l.replaced = replaced;
	return replaced >= 0 && visit(&l, step);
}

static bool visit(const struct level *l, enum step step)
{
	CLEAN_STRS struct str_list names = { 0 };
	if (!list_entries(l->folder, &names))
		return false;

	for (size_t i = 0; i < names.n; i++)
		if (leads_to_mount(l, names.v[i]) && !visit_entry(l, names.v[i], step))
			return false;
	return step == STEP_COPY || exchange_entries(l);
}

static void remove_disk_work(const struct str_list *mounts)
{
	for (size_t i = 0; i < mounts->n; i++) {
		CLEAN_FREE char *work = xasprintf("%s/" DISK_WORK, mounts->v[i]);
		if (!folder_is_shared(mounts->v[i]))
			fs_remove_tree(work);
	}
}

int folder_replace(const char *path, const char *work, const char *tree, struct mesh_err *err)
{
	CLEAN_STRS struct str_list mounts = { 0 };
	fs_mounts_below(path, &mounts);
	remove_disk_work(&mounts);

	CLEAN_CLOSE int folder = open(path, DIRECTORY);
	CLEAN_CLOSE int incoming = folder < 0 ? -1 : open(work, DIRECTORY | O_NOFOLLOW);
	CLEAN_CLOSE int next = incoming < 0 ? -1 : openat(incoming, tree, DIRECTORY | O_NOFOLLOW);
	CLEAN_CLOSE int replaced = next < 0 ? -1 : open_made(incoming, REPLACED);
	const struct level top = { &mounts, path, folder, next, replaced };
	if (replaced < 0)
		return mesh_fail(err, -errno, "cannot put the files into '%s'", path);

	if (!visit(&top, STEP_COPY)) {
		remove_disk_work(&mounts);
		return mesh_fail(err, MESH_E_RUNTIME,
		                 "cannot copy the files to a disk that is mounted in '%s': it needs room for the old "
		                 "and the new ones",
		                 path);
	}
	if (!visit(&top, STEP_EXCHANGE))
		return mesh_fail(err, -errno, "cannot put the files into '%s'", path);

	remove_disk_work(&mounts);
	fs_remove_tree(work);
	return 0;
}

int folder_replace_file(const char *path, const char *work, const char *tree, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_CLOSE int incoming = open(work, DIRECTORY | O_NOFOLLOW);
	CLEAN_CLOSE int next = incoming < 0 ? -1 : openat(incoming, tree, DIRECTORY | O_NOFOLLOW);
	if (next < 0 || !list_entries(next, &names))
		return mesh_fail(err, -errno, "cannot replace '%s'", path);

	struct stat st;
	if (names.n != 1 || fstatat(next, names.v[0], &st, AT_SYMLINK_NOFOLLOW) || !S_ISREG(st.st_mode))
		return mesh_fail(err, MESH_E_INVALID, "%s is a file, so its archive must have just one file", path);
	if (renameat(next, names.v[0], AT_FDCWD, path) || syncfs(incoming))
		return mesh_fail(err, -errno, "cannot replace '%s'", path);

	fs_remove_tree(work);
	return 0;
}
