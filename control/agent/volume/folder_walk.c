/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/volume/folder_walk.h"

#include <errno.h>
#include <fts.h>
#include <stdckdint.h>
#include <string.h>
#include <sys/param.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/text/path.h"
#include "control/agent/volume/folder.h"
#include "control/agent/volume/folder_digest.h"
#include "control/blocking/remote.h"

#define LOOK_MAX 20000 /* A look at a path reads so many entries. */

static bool walk_tree(FTS *tree, size_t top_len, size_t max, folder_file_fn fn, void *arg)
{
	size_t seen = 0;
	for (FTSENT *e; (e = fts_read(tree));) {
		if (++seen > max || e->fts_info == FTS_DNR || e->fts_info == FTS_ERR)
			return false;

		bool is_cache = e->fts_info == FTS_D && folder_is_cache(e->fts_path);
		if (is_cache || (e->fts_level > 0 && folder_entry_is_no_data(e->fts_name)))
			(void)fts_set(tree, e, FTS_SKIP); /* It fails only for an unknown instruction. */
		else if (e->fts_info == FTS_F && !path_is_placeholder(e->fts_name) &&
		         !fn(arg, e->fts_path + top_len + 1, e->fts_statp))
			return false;
	}
	return true;
}

bool folder_walk(const char *path, size_t max, folder_file_fn fn, void *arg)
{
	struct stat st;
	if (folder_is_shared(path) || remote_share_path(path))
		return false;
	if (stat(path, &st))
		return errno == ENOENT || errno == ENOTDIR;
	if (!S_ISDIR(st.st_mode))
		return !S_ISREG(st.st_mode) || fn(arg, "", &st);

	CLEAN_FREE char *top = xasprintf("%s/.", path); /* The path may be a symbolic link. */
	char *paths[] = { top, NULL };
	FTS *tree = fts_open(paths, FTS_PHYSICAL | FTS_NOCHDIR, NULL);
	if (!tree)
		return false;

	bool whole = walk_tree(tree, strlen(top), max, fn, arg);
	(void)fts_close(tree); /* It was only read. */
	return whole;
}

static bool end_at_once(void *, const char *, const struct stat *)
{
	return false;
}

bool folder_has_files(const char *path)
{
	return !folder_walk(path, LOOK_MAX, end_at_once, NULL) && !folder_is_empty(path);
}

static bool add_file(void *arg, const char *, const struct stat *st)
{
	struct wire_path *out = arg;

	if (ckd_add(&out->size, out->size, st->st_size))
		out->size = INT64_MAX;
	out->modified_at = MAX(out->modified_at, folder_time(st->st_mtim));
	return true;
}

void folder_look(const char *path, struct wire_path *out)
{
	*out = (struct wire_path){ .path = xstrdup(path) };
	if (*path != '/' || !folder_is_local(path))
		return;

	struct stat st;
	out->absent = stat(path, &st) != 0;
	out->file = !out->absent && S_ISREG(st.st_mode);
	out->occupied = !folder_is_empty(path);
	out->has_files = out->occupied && folder_has_files(path);
	out->empty = !out->absent && !out->file && !out->has_files && !folder_is_scratch(path);
	if (out->has_files)
		(void)folder_walk(path, LOOK_MAX, add_file, out); /* A part is enough to compare two nodes. */

	/* A share below the path may not answer. */
	if (out->has_files && !remote_path(getpid(), "", path))
		out->digest = folder_digest(path);
}
