/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the list of the files that a release has written into a folder. It is a file in that folder, so it moves and
 *         is saved with it.
 * Format: for each file "HASH SIZE MTIME PATH" and a NUL. Tasks can change the list, so nothing trusts its paths.
 */
#pragma once

#include <stdint.h>
#include <sys/stat.h>

#include "base/core/buf.h"
#include "base/core/map.h"

#define MANIFEST_NAME ".mesh-files"

struct manifest_entry {
	uint64_t hash; /* It covers the contents and the mode that the release has for the file. */
	int64_t size, mtime;
};

/* Maps each path, such as "conf/a.ini", to its struct manifest_entry. A missing list is empty. map_free_values frees out. */
void manifest_read(int folder, struct map *out);
/* The same for a list of another name. */
void manifest_read_at(int folder, const char *name, struct map *out);
/* Returns the path of the list for a single file, which lies beside that. The caller frees it. */
char *manifest_beside(const char *file);
void manifest_parse(const char *text, size_t n, struct map *out);
void manifest_put(struct buf *list, const char *path, const struct manifest_entry *e);
/* Is the file still as it was written? e may be NULL. */
bool manifest_matches(const struct manifest_entry *e, const struct stat *st);
