/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_compare.h"

#include <errno.h>
#include <fcntl.h>
#include <fts.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "base/os/io.h"
#include "control/agent/volume/folder.h"
#include "control/blocking/remote.h"

#define BLOCK_BYTES (64 << 10)
#define FILE_FLAGS (O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC)

static bool have_same_bytes(const char *a, const char *b)
{
	CLEAN_CLOSE int fd_a = open(a, FILE_FLAGS);
	CLEAN_CLOSE int fd_b = open(b, FILE_FLAGS);
	CLEAN_FREE char *block_a = xcalloc(1, BLOCK_BYTES);
	CLEAN_FREE char *block_b = xcalloc(1, BLOCK_BYTES);
	if (fd_a < 0 || fd_b < 0)
		return false;

	for (;;) {
		ssize_t n = read(fd_a, block_a, BLOCK_BYTES);
		if (n < 0 || read(fd_b, block_b, BLOCK_BYTES) != n || memcmp(block_a, block_b, (size_t)n) != 0)
			return false;
		if (!n)
			return true;
	}
}

static bool have_same_target(const char *a, const char *b)
{
	char target_a[PATH_MAX] = "";
	char target_b[PATH_MAX] = "";
	if (readlink(a, target_a, sizeof(target_a) - 1) < 0 || readlink(b, target_b, sizeof(target_b) - 1) < 0)
		return false;
	return streq(target_a, target_b);
}

/* The directories above `other` have been compared already, so no link of the copy is followed. */
static bool is_in_copy(const FTSENT *e, const char *other)
{
	struct stat st;
	if (lstat(other, &st))
		return false;

	switch (e->fts_info) {
	case FTS_D:
		return S_ISDIR(st.st_mode);
	case FTS_F:
		return S_ISREG(st.st_mode) && st.st_size == e->fts_statp->st_size &&
		       have_same_bytes(e->fts_path, other);
	case FTS_SL:
		return S_ISLNK(st.st_mode) && have_same_target(e->fts_path, other);
	default:
		return false;
	}
}

static bool is_no_data(const FTSENT *e)
{
	if (e->fts_level == 1 && folder_entry_is_no_data(e->fts_name))
		return true;
	return e->fts_info == FTS_DEFAULT || (e->fts_info == FTS_D && folder_is_cache(e->fts_path));
}

/* top_len is the length of the folder's own part in the paths of the walk. */
static char *find_in_tree(FTS *tree, size_t top_len, const char *path, const char *copy)
{
	for (FTSENT *e; (e = fts_read(tree));) {
		if (e->fts_info == FTS_DP)
			continue;
		if (is_no_data(e)) {
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
			continue;
		}

		const char *inside = e->fts_path + top_len;
		bool is_single_file = !e->fts_level && e->fts_info == FTS_F;
		CLEAN_FREE char *other = xasprintf("%s/%s", copy, is_single_file ? basename(path) : inside);
		if (!is_in_copy(e, other))
			return xasprintf("%s%s", path, inside);
	}
	return errno ? xstrdup(path) : NULL;
}

char *folder_find_other(const char *path, const char *copy)
{
	/* A share below the path may not answer. */
	if (remote_path(getpid(), "", path))
		return xstrdup(path);

	CLEAN_FREE char *top = realpath(path, NULL); /* The path may be a symbolic link. */
	char *paths[] = { top, NULL };
	FTS *tree = top ? fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL) : NULL;
	if (!tree)
		return xstrdup(path);

	char *other = find_in_tree(tree, strlen(top), path, copy);
	(void)fts_close(tree); /* It was only read. */
	return other;
}
