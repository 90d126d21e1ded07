/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs another program to its end, for its output. Blocks. */
#pragma once

#include "base/core/buf.h"

/*
 * argv[0] is searched in $PATH, and reads input. Appends its standard output, at most 4 MiB, to out. quiet: its
 * standard error is dropped. Returns its exit status, or a negative code: -ENOENT if there is no such program.
 */
int program_run(const char *const *argv, const struct buf *input, bool quiet, struct buf *out,
                struct mesh_err *err) MESH_MUST_CHECK;
/* Returns a descriptor of a file in memory with these bytes, or a negative code. */
int program_input(const struct buf *input, struct mesh_err *err) MESH_MUST_CHECK;
/* The directory of this program; NULL if /proc does not tell. The caller frees it. */
char *program_own_dir(void);
