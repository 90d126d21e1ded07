/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   starts every process of meshctl. Unlike a child of the daemon (base/os/spawn.h), a program shares this
 *         process's terminal, process group and ignored signals by default, so ssh can prompt and Ctrl-C reaches it.
 * Owner:  the caller keeps its descriptors, and reaps the child.
 * Thread: any.
 */
#pragma once

#include <sys/types.h>

#include "base/core/buf.h"

/* These two stand for a descriptor in fds. */
#define PROGRAM_INHERIT (-1)
#define PROGRAM_DEV_NULL (-2)
/* This sets fds and n_fds in an initialiser: PROGRAM_FDS(input, output, PROGRAM_DEV_NULL). */
#define PROGRAM_FDS(...) .fds = { __VA_ARGS__ }, .n_fds = sizeof((int[]){ __VA_ARGS__ }) / sizeof(int)
#define PROGRAM_FDS_MAX 4
#define PROGRAM_ALL_SIGNALS (-1)

/* Only argv is required. What the other members do not change, the program inherits. */
struct program {
	const char *const *argv;
	const char *file; /* The default is argv[0]. A name without a slash is searched in $PATH. */
	const char *const *env;
	int fds[PROGRAM_FDS_MAX]; /* fds[i] becomes descriptor i. */
	int n_fds;
	bool close_other_fds; /* The three standard descriptors stay open. */
	bool own_session;
	bool unblock_signals;
	int reset_signal; /* This signal, or PROGRAM_ALL_SIGNALS, gets its default action. */
	/* This is called last before the program is executed, in its process. */
	int (*prepare)(const void *arg, struct mesh_err *err);
	const void *prepare_arg;
};

/* Returns the pid once the program runs, or a negative code: -ENOENT if there is no such program. */
[[nodiscard]] pid_t program_start(const struct program *p, struct mesh_err *err);
/* Replaces this process with the program. Returns only after a failure, with its code. */
int program_exec(const struct program *p, struct mesh_err *err);
/* Calls fn in a copy of this process, which exits with fn's result and flushes no stream. Returns its pid, or -errno. */
[[nodiscard]] pid_t program_fork(int (*fn)(const void *arg), const void *arg);

/* Blocks until the child has ended. Returns its exit status, 128 + the signal that has killed it, or -errno. */
int program_wait(pid_t pid);
/* Blocks until the child has ended. Returns its exit status, or fallback if it has none. */
int program_wait_or(pid_t pid, int fallback);
/* Returns true if program_wait would not block. */
bool program_has_ended(pid_t pid);

/*
 * argv[0] is searched in $PATH, and reads input. Appends its standard output, at most 4 MiB, to out. quiet: its
 * standard error is dropped. Returns its exit status, or a negative code: -ENOENT if there is no such program.
 */
[[nodiscard]] int program_run(const char *const *argv, const struct buf *input, bool quiet, struct buf *out,
                              struct mesh_err *err);
/* Returns a descriptor of a file in memory with these bytes, or a negative code. */
[[nodiscard]] int program_input(const struct buf *input, struct mesh_err *err);
/* The directory of this program; NULL if /proc does not tell. The caller frees it. */
char *program_own_dir(void);
