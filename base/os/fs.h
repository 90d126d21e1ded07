/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    whole files and directory trees. Blocking.
 * Errors:  0 or a negative code; the message names the path.
 */
#pragma once

#include <dirent.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

#include "base/core/buf.h"
#include "base/core/err.h"

enum fs_sync {
	FS_CACHED, /* survives a crash of the process; after a power cut the file may be old or empty */
	FS_OFTEN,  /* the same for a file that is replaced often: "<path>.tmp" stays, and the disk is left alone */
	FS_SYNC,   /* survives a power cut: the file and its name are on disk on return */
};
/* Replaces path atomically, through "<path>.tmp". */
[[nodiscard]] int fs_write(const char *path, const void *p, size_t n, unsigned mode, enum fs_sync sync,
                           struct mesh_err *err);
/* Writes the names in a directory to the disk. */
int fs_sync_dir(const char *path, struct mesh_err *err);
/* Appends the file to out. -ENOENT when it is missing, -EFBIG when it is larger than max bytes. */
[[nodiscard]] int fs_read(const char *path, size_t max, struct buf *out, struct mesh_err *err);
/* Creates path with mode, and missing parents with 0755. Existing directories keep their mode. */
[[nodiscard]] int fs_make_dirs(const char *path, unsigned mode, struct mesh_err *err);
struct str_list;
/* Appends the mount points at and below dir, the deepest last. They begin with dir as given, also behind a link. */
void fs_mounts_below(const char *dir, struct str_list *out);
/* Removes what it can and reports no errors. It stays within the file system. */
void fs_remove_tree(const char *path);
/*
 * Takes an exclusive lock that lasts as long as fd is open; -EBUSY: another process has it. It waits up to a second: a
 * child that a killed process had just forked keeps the lock until its exec.
 */
[[nodiscard]] int fs_lock(int fd);
/* The sum of the sizes of all files below path, without mounted file systems. */
int64_t fs_tree_bytes(const char *path);
/* Writes what tells this state of a file from all others of the machine: device, inode, size and time of change. */
#define FS_IDENTITY 96
void fs_identity(const struct stat *st, char out[FS_IDENTITY]);

/* A directory that is closed at the end of its scope: CLEAN_DIR DIR *d = opendir(path); */
static inline void fs_clean_dir(DIR **d)
{
	if (*d)
		closedir(*d);
}
#define CLEAN_DIR __attribute__((cleanup(fs_clean_dir)))
