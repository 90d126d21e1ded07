/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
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
#include "control/model/volumes/volumes.h"

#define DIRECTORY (O_RDONLY | O_DIRECTORY | O_CLOEXEC)
#define DIRECTORIES_MAX 1000                                          /* A tree with more is not empty. */
#define CACHE_SIGNATURE "Signature: 8a477f597d28d172789f06886806bc55" /* https://bford.info/cachedir/ */

/* The dot keeps a share below the path from counting. */
bool folder_is_shared(const char *path)
{
	CLEAN_FREE char *clean = path_clean(path);
	CLEAN_FREE char *inside = xasprintf("%s/.", clean);
	return remote_share_path(inside) || remote_share_link(clean);
}

bool folder_is_local(const char *path)
{
	struct stat st;
	if (folder_is_shared(path))
		return false;
	return stat(path, &st) || S_ISDIR(st.st_mode) || S_ISREG(st.st_mode);
}

bool folder_is_system(const char *state_dir, const char *path)
{
	CLEAN_FREE char *real = realpath(path, NULL) ?: xstrdup(path);
	CLEAN_FREE char *state = realpath(state_dir, NULL) ?: xstrdup(state_dir);
	if (!streq(real, path) && md_source_is_system(real))
		return true;

	/* A state directory such as /srv/mesh has the folders of stacks beside its own. */
	const char *inside = path_below(real, state);
	if (inside && (path_below(inside, "/volumes") || path_below(inside, "/containers")))
		return true;
	return path_below(state, real);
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

/* A task may have put a FIFO or a device there, so the file is opened only after a look at it. */
static bool has_cache_tag(const char *directory)
{
	CLEAN_FREE char *path = xasprintf("%s/CACHEDIR.TAG", directory);
	struct stat st;
	if (lstat(path, &st) || !S_ISREG(st.st_mode))
		return false;

	char text[sizeof(CACHE_SIGNATURE)] = "";
	CLEAN_CLOSE int fd = open(path, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
	return fd >= 0 && read(fd, text, sizeof(text) - 1) > 0 && streq(text, CACHE_SIGNATURE);
}

bool folder_is_cache(const char *directory)
{
	return streq(basename(directory), FOLDER_PYTHON_CACHE) || has_cache_tag(directory);
}

bool folder_file_is_cached(const char *folder, const char *file)
{
	for (const char *slash = strchr(file, '/'); slash; slash = strchr(slash + 1, '/')) {
		CLEAN_FREE char *directory = xasprintf("%s%.*s", folder, (int)(slash - file), file);
		if (folder_is_cache(directory))
			return true;
	}
	return false;
}

/* Is it a cache, a socket, a FIFO or a device? */
static bool is_scratch(const FTSENT *e)
{
	return e->fts_info == FTS_DEFAULT || (e->fts_info == FTS_D && folder_is_cache(e->fts_path));
}

/* Beside a release's files, the runtime leaves empty files and directories as mount points. */
static bool is_of_release(const FTSENT *e, const char *inside, const struct map *shipped)
{
	if (e->fts_info == FTS_D)
		return true;
	if (e->fts_info != FTS_F && e->fts_info != FTS_SL)
		return false;

	if (starts_with(e->fts_name, MANIFEST_NAME) || !e->fts_statp->st_size)
		return true;
	return manifest_matches(map_get(shipped, inside), e->fts_statp);
}

/* The walk does not enter another disk, so its mount point may hide files. */
static bool is_plain_directory(const FTSENT *e)
{
	return e->fts_info == FTS_D && e->fts_statp->st_dev == e->fts_parent->fts_statp->st_dev;
}

struct contents {
	bool data, scratch;
	bool directories; /* Empty directories count as data, unless they come with a cache or a socket. */
};

static struct contents contents_of_tree(const char *path, const struct map *shipped)
{
	CLEAN_FREE char *top = xasprintf("%s/.", path);
	char *paths[] = { top, NULL };
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, NULL);
	struct contents found = { .data = !tree };
	size_t seen = 0;

	for (FTSENT *e; !found.data && (e = fts_read(tree));) {
		if (e->fts_info == FTS_DP)
			continue;

		if (e->fts_level == 1 && folder_entry_is_no_data(e->fts_name)) {
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
		} else if (is_scratch(e)) {
			found.scratch = true;
			(void)fts_set(tree, e, FTS_SKIP);
		} else if (e->fts_level > 0 && shipped->count) {
			found.data = !is_of_release(e, e->fts_path + strlen(top) + 1, shipped);
		} else if (e->fts_level > 0) {
			found.directories = true;
			found.data = !is_plain_directory(e) || ++seen > DIRECTORIES_MAX;
		}
	}

	if (tree)
		(void)fts_close(tree); /* It was only read. */
	found.data |= found.directories && !found.scratch;
	return found;
}

static bool is_unchanged_file(const char *path, const struct stat *st)
{
	CLEAN_FREE char *list = manifest_beside(path);
	struct map shipped = { 0 };
	manifest_read_at(AT_FDCWD, list, &shipped);

	bool unchanged = manifest_matches(map_get(&shipped, basename(path)), st);
	map_free_values(&shipped);
	return unchanged;
}

static struct contents contents_of(const char *path)
{
	struct stat st;
	if (stat(path, &st))
		return (struct contents){ .data = errno != ENOENT };
	if (S_ISREG(st.st_mode))
		return (struct contents){ .data = st.st_size && !is_unchanged_file(path, &st) };

	CLEAN_CLOSE int fd = open(path, DIRECTORY);
	if (fd < 0)
		return (struct contents){ .data = true };

	struct map shipped = { 0 };
	manifest_read(fd, &shipped);
	struct contents found = contents_of_tree(path, &shipped);
	map_free_values(&shipped);
	return found;
}

bool folder_is_empty(const char *path)
{
	return !contents_of(path).data;
}

bool folder_is_scratch(const char *path)
{
	const struct contents found = contents_of(path);
	return found.scratch && !found.data;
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
