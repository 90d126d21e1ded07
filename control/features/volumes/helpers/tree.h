/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    access to a directory tree that somebody else may change at the same time.
 * Safety:  every call takes a directory's descriptor and one name, and follows no symbolic link. A file is opened for
 *          reading only after a descriptor without access (O_PATH) has shown what it is. So a task that swaps names
 *          leads nobody out of its volume, or to a device.
 * Errors:  end the process, with a line on standard error (program.h).
 */
#pragma once

#include <errno.h>
#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/types.h>

#include "control/features/volumes/helpers/program.h"

#define TREE_DEPTH_MAX 2048
#define TREE_XATTRS_MAX (128 << 10)

[[noreturn]] void tree_stop(enum volume_exit status, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Fails with errno, for the file that tree_enter has named. */
[[noreturn]] void tree_fail(const char *what);
/* Names the child process that is the other end. If that fails, its exit status becomes that of this process. */
void tree_wait_for(pid_t child);
void *tree_alloc(void *old, size_t bytes);

/* Adds a name to the path that errors show. Returns what tree_leave needs to take it off. */
size_t tree_enter(const char *name);
void tree_leave(size_t mark);
/* Returns the path that errors show, such as "." or "./a/b". It is cut off at PATH_MAX. */
const char *tree_path(void);

/* Opens a directory, which is created if it is missing. */
int tree_make_dir(int dir, const char *name);
/* Opens a directory with jail_open (control/helpers/shared/jail.h). */
int tree_open_jail(int dir, const char *path, unsigned flags);
/* Opens the files of a volume as a read-only jail. If the path is a file, the jail has only that. */
int tree_open_data(const char *path);
/* Waits until no other process works in the directory. Returns dir. */
int tree_lock(int dir);
/* Opens a directory as a jail, and locks it. It is created if it is missing. */
int tree_open_work(const char *path, unsigned flags);

struct tree_names {
	char **v; /* The names are in the order of strcmp, without "." and "..". */
	size_t n;
};
struct tree_names tree_list(int dir);
void tree_names_free(struct tree_names *names);

/* Returns a descriptor without access (O_PATH) and fills st. Returns -1 if the name is gone. */
int tree_find(int dir, const char *name, struct stat *st);
/* Opens the file or directory that tree_find has found. */
int tree_open(int found, int flags);
/* Returns a path that leads to fd's file itself, also if that is a symbolic link. It is valid until the next call.
 * It needs the root directory of rights_for_reading or rights_for_receiving. */
const char *tree_fd_path(int fd);
/* Removes a name and all below it. A missing name is no error. */
void tree_remove(int dir, const char *name);
/* Returns the bytes of data in a file, without its holes. */
uint64_t tree_file_bytes(const struct stat *st);
/* Returns the bytes of data in all files below dir. */
uint64_t tree_bytes(int dir);
/* Finds the first data at or after *from in a file of this size. Returns false if only holes follow. */
bool tree_extent(int fd, int64_t size, int64_t *from, int64_t *to);
/* Reads n bytes; those beyond the end of the file are zeros. */
void tree_read(int fd, void *to, size_t n, int64_t offset);

/* ---- extended attributes, with ACLs: for each its name, NUL, the length of its value (uint32_t), and the value ---- */

/* Returns the number of bytes in out. */
size_t tree_xattrs_get(int fd, uint8_t out[TREE_XATTRS_MAX]);
/* Gives the file exactly these attributes. Returns false if it had them already. */
bool tree_xattrs_set(int fd, const uint8_t *list, size_t n);

/* ---- a tree that must not change ---- */

/* From now on, tree_check_still and tree_vanished fail for files that change. */
void tree_begin_still(void);
/* Call it after all of the file was read. */
void tree_check_still(int fd);
void tree_vanished(void);

/* Fails unless the disk of dir has room for this many more bytes, and a reserve for the node's tasks. */
void tree_check_room(int dir, uint64_t bytes);
bool tree_has_room(int dir, uint64_t bytes);
/* Returns true about five times a second. */
bool tree_progress_due(void);
void tree_progress(uint64_t done, uint64_t total, uint64_t sent);
