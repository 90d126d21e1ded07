/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   writes the files of a release into a folder that tasks write too, and deletes nothing that a task has written.
 *         - A file that the release has not changed stays as it is, also if a task has changed it.
 *         - A file that the release has changed or added is written. If a task has written that name, its file gets the
 *           ending MERGE_ASIDE, unless the contents are the same.
 *         - A file that the release has dropped is deleted, unless a task has changed it.
 * Safety: paths in the folder follow symbolic links, so the folder must be the root directory of the process.
 */
#pragma once

#include <stddef.h>

#define MERGE_ASIDE ".mesh-old"

/* Waits some seconds for other merges into the folder. Returns false with errno. */
bool merge_lock(int folder);
/* Merges the directory `from` into the directory `to`. Returns 0, or 1 with why. */
int merge_files(int from, int to, char *why, size_t why_size);
/* The same for the single file `source` in `from`, which has this name in `to`. */
int merge_single(int from, const char *source, int to, const char *name, char *why, size_t why_size);
