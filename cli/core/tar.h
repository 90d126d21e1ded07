/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs the program tar, which packs and unpacks archives that go to or come from the daemon. */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"
#include "base/text/tar.h"

/* Runs argv with a pipe as its standard input (in) or output. *fd is our end of the pipe. */
[[nodiscard]] pid_t tar_start(const char *const *argv, bool in, int *fd, struct mesh_err *err);
/*
 * Starts an archive that begins with first, which tar_put made, and goes on with files in dir. Each of the names ends
 * with a NUL; a directory comes without its contents. All belongs to root. *fd gives the archive.
 */
[[nodiscard]] pid_t tar_pack(const struct buf *first, const char *dir, const struct buf *names, int *fd,
                             struct mesh_err *err);
[[nodiscard]] int tar_wait(pid_t pid, struct mesh_err *err);

/* Appends a file of root to an archive. tar_zeros ends an archive. Pure. */
void tar_put(struct buf *archive, const char *name, const void *p, size_t n);
/* The same for a file, a directory or a symbolic link, as mode says. The bytes of a link are its target. */
void tar_put_entry(struct buf *archive, const char *name, mode_t mode, const void *p, size_t n);
