/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the archive of a build: the files of a directory that .dockerignore leaves, and the Dockerfile.
 * Thread: one; blocks. A child process writes the archive while it is sent.
 */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"

struct build_context {
	int fd;     /* gives the archive */
	pid_t pid;  /* writes it */
	char *file; /* the path of the Dockerfile in the archive */
};

/* The Dockerfile is text, unless that is NULL; else it is at the path file, in dir or elsewhere. */
[[nodiscard]] int build_context_open(struct build_context *x, const char *dir, const char *file, const char *text,
                                     struct mesh_err *err);
/* Standard input is an archive, in which the Dockerfile is file ("": the usual one), or it is a Dockerfile alone. */
[[nodiscard]] int build_context_open_stdin(struct build_context *x, const char *file, struct mesh_err *err);
/* For a context that was opened. Returns rc, the result of the build, or else whether the archive was whole. */
[[nodiscard]] int build_context_close(struct build_context *x, int rc, struct mesh_err *err);
