/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs the program tar, which packs and unpacks archives that go to or come from the daemon. */
#pragma once

#include <stdbool.h>
#include <sys/types.h>

#include "base/err.h"

/* Runs argv with a pipe as its standard input (in) or output. *fd is our end of the pipe. */
pid_t tar_start(const char *const *argv, bool in, int *fd, struct mesh_err *err) MESH_MUST_CHECK;
int tar_wait(pid_t pid, struct mesh_err *err) MESH_MUST_CHECK;
