/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   creates the daemon's processes. Code on the loop uses control/process/child_uv.h, which builds on this.
 * Child:  it leads a new session and process group, and all its signals are unblocked and have their default actions.
 * Thread: any. The child inherits the namespaces of the calling thread.
 * Result: an exit status, 128 + the signal that ended the process, or -errno.
 */
#pragma once

#include <stdint.h>
#include <sys/types.h>

#define SPAWN_FDS_MAX 16

struct spawn {
	const char *file;        /* searched in PATH; NULL: argv[0] */
	const char *const *argv; /* ends with NULL */
	const char *const *env;  /* ends with NULL; NULL: the daemon's */
	const char *cwd;         /* NULL: the daemon's */
	const int *fds;          /* fds[i] becomes descriptor i, unless it is -1. 0 to 2 are /dev/null otherwise */
	int n_fds;
	bool close_others; /* also those that a library has opened without O_CLOEXEC */
};

/* Returns a pidfd, or -errno. The caller closes it and calls spawn_reap. */
int spawn_start(const struct spawn *s, pid_t *pid);
/* Blocks until the process has ended, and returns its result. */
int spawn_reap(pid_t pid);
/* Runs the program and blocks for its result. After timeout_ms (-1: never) its group is killed: -ETIMEDOUT. */
int spawn_run(const struct spawn *s, int timeout_ms);
/* Calls fn in a copy of this process and blocks for its result. fn may only call async-signal-safe functions. */
int spawn_call(int (*fn)(const void *arg), const void *arg);
