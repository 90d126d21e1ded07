/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lets a snapshot leave out the regular files that have not changed for a while. Its still pass lists them, and
 *         the archive reads them where they are. Every change gives a file another ctime, so the archive has the files of
 *         one moment, or fails.
 * Digest: the still pass prints a hash of the boot id and of the names, inodes and ctimes of all files, unless a later
 *         change might not show in it.
 * Errors: end the process.
 */
#pragma once

#include <stdint.h>
#include <sys/stat.h>

#include "control/features/volumes/helpers/verbs.h"

#define SETTLED_SECONDS 3 /* No file system's timestamps are as coarse as this. */

/* Does a write through mmap to a clean page set the ctime on the file system of fd? */
bool settled_is_supported(int fd);

/* ---- for the sender; the others do nothing before settled_enable ---- */

void settled_enable(int seconds);
/* Begins a pass. Returns false if the snapshot copies all files, and else sets *bytes to those that it copies. */
bool settled_begin(int work, int top, enum read_mode mode, uint64_t *bytes);
/* The sender calls it for each name, as tree_path shows it. Returns true if the file is left out. */
bool settled_note(const struct stat *st);
void settled_end(void);

/* ---- for the archive ---- */

struct settled_file {
	uint64_t inode;
	int64_t ctime_ns, mtime_ns, size;
	uint32_t path_bytes; /* In the list, the path follows, with its NUL. It is relative to the top directory. */
};
/* Calls fn for each file that the snapshot has left out. work is the sender's. fn owns the path. */
void settled_each(int work, void (*fn)(const struct settled_file *f, char *path));
/* Does st describe the file as it was listed? */
bool settled_is_same(const struct settled_file *f, const struct stat *st);
int64_t settled_time(struct timespec t);
