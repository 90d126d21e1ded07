/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "base/os/fs.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/spec/folders.h"
#include "base/text/path.h"
#include "control/agent/volume/volume_disk.h"
#include "control/blocking/remote.h"
#include "control/helpers/shared/manifest.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define REPLACED "replaced" /* This directory of the work gets the files that the folder had. */

/* The dot keeps a share below the path from counting. */
bool folder_is_shared(const char *path)
{
	CLEAN_FREE char *clean = path_clean(path);
	CLEAN_FREE char *inside = xasprintf("%s/.", clean);
	return remote_path(getpid(), "", inside) || remote_link(clean);
}

bool folder_is_local(const char *path)
{
	struct stat st;
	if (folder_is_shared(path))
		return false;
	return stat(path, &st) || S_ISDIR(st.st_mode);
}

void folders_register(const char *dir, const struct str_list *paths)
{
	for (size_t i = 0; i < paths->n; i++) {
		char *path = paths->v[i];
		if (*path != '/' || (!folder_is_shared(path) && access(path, F_OK)))
			continue;

		CLEAN_FREE char *name = folder_name(path);
		char driver[] = "local";
		const struct agent_volume v = {
			.name = name, .driver = driver, .created_at = clock_wall_ns(), .path = path
		};
		struct mesh_err err = { 0 };
		if (volume_make(dir, &v, &err))
			log_warn("cannot list a folder as a volume path=%s reason=\"%s\"", path, err.msg);
	}
}

/* ---- what it has ---- */

/* Does this entry at the top of a folder belong to the file system or to a copy? */
static bool is_no_data(const char *name)
{
	return streq(name, "lost+found") || starts_with(name, FOLDER_INCOMING);
}

/* Beside a release's files, the runtime leaves empty files and directories as mount points. */
static bool is_of_release(const FTSENT *e, const char *inside, const struct map *shipped)
{
	if (e->fts_info == FTS_D || e->fts_info == FTS_DP)
		return true;
	if (e->fts_info != FTS_F && e->fts_info != FTS_SL)
		return false;

	if (streq(inside, MANIFEST_NAME) || !e->fts_statp->st_size)
		return true;
	return manifest_matches(map_get(shipped, inside), e->fts_statp);
}

static bool has_only(const char *path, const struct map *shipped)
{
	CLEAN_FREE char *top = xasprintf("%s/.", path);
	char *paths[] = { top, NULL };
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	bool only = tree != NULL;

	for (FTSENT *e; only && (e = fts_read(tree));) {
		if (e->fts_level == 1 && is_no_data(e->fts_name))
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
		else if (e->fts_level > 0)
			only = shipped->count && is_of_release(e, e->fts_path + strlen(top) + 1, shipped);
	}

	if (tree)
		(void)fts_close(tree); /* It was only read. */
	return only;
}

bool folder_is_empty(const char *path)
{
	CLEAN_CLOSE int fd = open(path, DIRECTORY);
	if (fd < 0)
		return errno == ENOENT;

	struct map shipped = { 0 };
	manifest_read(fd, &shipped);
	bool empty = has_only(path, &shipped);
	map_free_values(&shipped);
	return empty;
}

/* ---- a finished copy ---- */

/* Returns false with errno. */
static bool move_entries(int from, int to)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_DIR DIR *d = fdopendir(openat(from, ".", DIRECTORY));
	if (!d)
		return false;

	for (const struct dirent *e; (e = readdir(d));)
		if (!streq(e->d_name, ".") && !streq(e->d_name, "..") && !is_no_data(e->d_name))
			strs_add(&names, e->d_name);

	for (size_t i = 0; i < names.n; i++)
		if (renameat(from, names.v[i], to, names.v[i]))
			return false;
	return true;
}

/* The attributes include the ACLs. Returns false with errno. */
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

/* The folder itself stays, because it may be a mount point. Returns false with errno. */
static bool exchange_files(int folder, int work, const char *tree)
{
	struct stat st;
	CLEAN_CLOSE int next = openat(work, tree, DIRECTORY | O_NOFOLLOW);
	if (next < 0 || fstat(next, &st) || (mkdirat(work, REPLACED, 0700) && errno != EEXIST))
		return false;

	CLEAN_CLOSE int replaced = openat(work, REPLACED, DIRECTORY | O_NOFOLLOW);
	if (replaced < 0)
		return false;
	if (!move_entries(folder, replaced)) {
		int cause = errno;
		(void)move_entries(replaced, folder); /* The first error is the one to report. */
		errno = cause;
		return false;
	}

	return move_entries(next, folder) && !fchown(folder, st.st_uid, st.st_gid) &&
	       !fchmod(folder, st.st_mode & 07777) && copy_xattrs(next, folder);
}

int folder_replace(const char *path, const char *work, const char *tree, struct mesh_err *err)
{
	CLEAN_CLOSE int folder = open(path, DIRECTORY);
	CLEAN_CLOSE int incoming = folder < 0 ? -1 : open(work, DIRECTORY | O_NOFOLLOW);
	if (incoming < 0 || !exchange_files(folder, incoming, tree) || syncfs(folder))
		return mesh_fail(err, -errno, "cannot put the files into '%s'", path);

	fs_remove_tree(work);
	return 0;
}

void folder_discard_incoming(const char *staging)
{
	CLEAN_DIR DIR *d = opendir(staging);
	if (!d)
		return;

	for (const struct dirent *e; (e = readdir(d));) {
		char work[PATH_MAX] = "";
		if (!starts_with(e->d_name, FOLDER_LINK) ||
		    readlinkat(dirfd(d), e->d_name, work, sizeof(work) - 1) <= 0)
			continue;
		if (starts_with(strrchr(work, '/'), "/" FOLDER_INCOMING))
			fs_remove_tree(work);
	}
}
