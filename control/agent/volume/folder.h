/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   folders on a node's disk (base/spec/folders.h). A folder has a description in volumes/ as any volume, and its
 *         files at its path. Nothing here deletes those.
 * Blocks: on the disks of the folders, but never on a file server. Any thread may call.
 */
#pragma once

#include "base/core/schema.h"
#include <time.h>

/* A copy is made in a directory of the folder whose name begins so, because only that is sure to be on its disk. */
#define FOLDER_INCOMING ".mesh-incoming"
/* A link in a staging folder whose name begins so leads to such a directory. */
#define FOLDER_LINK ".at-"
#define FOLDER_PYTHON_CACHE "__pycache__"

/* Is the path on a file server, where all nodes see the same files? A share below it does not count. */
bool folder_is_shared(const char *path);
/* Is it a directory or a file on a disk of this machine, or missing? */
bool folder_is_local(const char *path);
/* Does the local path lead to the daemon's own files, or by a link to those of the system? Writes there are no data. */
bool folder_is_system(const char *state_dir, const char *path);
/* Is the folder missing, or has it only caches, sockets, FIFOs, devices and the unchanged files of a release? */
bool folder_is_empty(const char *path);
/* Is it empty, and has one of the first four? */
bool folder_is_scratch(const char *path);
/* Is this directory one of Python's caches, or has it a valid CACHEDIR.TAG? */
bool folder_is_cache(const char *directory);
/* Does the file lie in a cache of the folder? file is its path below the folder, such as "/a/b". */
bool folder_file_is_cached(const char *folder, const char *file);
/* Does an entry with this name belong to the file system or to an unfinished copy? */
bool folder_entry_is_no_data(const char *name);
/* Returns the time of a file in nanoseconds, within the range of the type. */
int64_t folder_time(struct timespec t);
/* Deletes the unfinished copies to which the links of a staging folder lead. */
void folder_discard_incoming(const char *staging);
