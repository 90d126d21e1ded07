/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <sys/param.h>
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
	return stat(path, &st) || S_ISDIR(st.st_mode) || S_ISREG(st.st_mode);
}

int64_t folder_time(struct timespec t)
{
	return MAX(MIN(t.tv_sec, INT64_MAX / NS_PER_SEC - 1), 0) * NS_PER_SEC + t.tv_nsec;
}

/* ---- what it has ---- */

bool folder_entry_is_no_data(const char *name)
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
		if (e->fts_level == 1 && folder_entry_is_no_data(e->fts_name))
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
	struct stat st;
	CLEAN_CLOSE int fd = open(path, DIRECTORY);
	if (fd < 0)
		return errno == ENOENT || (!stat(path, &st) && S_ISREG(st.st_mode) && !st.st_size);

	struct map shipped = { 0 };
	manifest_read(fd, &shipped);
	bool empty = has_only(path, &shipped);
	map_free_values(&shipped);
	return empty;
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
