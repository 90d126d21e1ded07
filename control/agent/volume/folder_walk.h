/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   reads the files of a folder, which may be a single file itself.
 * Blocks: on the disks of the folder, but never on a file server. Any thread may call.
 */
#pragma once

#include <stddef.h>
#include <sys/stat.h>

#include "control/model/wire/wire.h"

/* name is the path below the folder. Returning false ends the walk. */
typedef bool (*folder_file_fn)(void *arg, const char *name, const struct stat *st);
/*
 * Calls fn for the regular files that may be data, so not for caches or .gitkeep. Returns false if it has not seen all,
 * because fn has ended it, the tree has more than max entries, or a part cannot be read.
 */
bool folder_walk(const char *path, size_t max, folder_file_fn fn, void *arg);
/* Has it such a file, other than the unchanged ones of a release? A tree that cannot be read has. */
bool folder_has_files(const char *path);
/* Says what is at the path, except for moved_from and same_as. The caller clears out. */
void folder_look(const char *path, struct wire_path *out);
