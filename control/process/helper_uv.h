/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs one of our own programs for a job of the leader. The job is on its standard input, because it may hold secrets. */
#pragma once

#include "control/process/child_uv.h"

/* As child_run. It finds argv[0] by the path of mesh-shim. */
struct child *helper_run(uv_loop_t *loop, const char *shim, struct child_spec spec, const struct buf *input);
/* The value of meshctl's --host for an API socket. The caller frees it. */
char *helper_host(const char *socket);
/* Words the arguments of on_done for a code other than 0. The caller frees it. */
char *helper_failure(int code, struct buf *errout, unsigned minutes);
