/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    the daemon's side of a process that confines itself (confine.h) and talks to it over a channel (channel.h).
 * Program: it is opened once, so a process that starts after an upgrade of the files is still of the daemon's build.
 * Life:    the owner polls the channel. At its end, or at a message that breaks the rules, the owner calls
 *          confined_lost, and starts another after the pause. The process ends with the thread that has started it.
 * Thread:  any, after confined_use and confined_on_lost.
 */
#pragma once

#include "base/os/channel.h"

enum confined_program { CONFINED_SHIM, CONFINED_SELF, CONFINED_PROGRAMS };
/* Opens the program's file. Later calls for the same program do nothing. */
[[nodiscard]] int confined_use(enum confined_program program, const char *path, struct mesh_err *err);
/* fn hears of each confined_lost, on the thread that has called it. */
void confined_on_lost(void (*fn)(void *arg, const char *name, const char *reason), void *arg);

/* All zero before the first start. */
struct confined {
	const char *name;
	pid_t pid;   /* 0: it does not run */
	int channel; /* it does not block */
	int64_t started_at;
	unsigned pause_ms;
};

/*
 * Runs the program with name as argv[0], without the daemon's environment. It gets copies of fds from CHANNEL_FD + 1 on.
 * name is borrowed for good. Returns 0 or -errno.
 */
[[nodiscard]] int confined_start(struct confined *c, enum confined_program program, const char *name, const int *fds,
                                 size_t n_fds);
/* Kills and reaps the process if it runs, and closes the channel. Returns its result, as spawn.h does. */
int confined_stop(struct confined *c);
/*
 * The same for a process that should have gone on, with a warning and an event. fault: what it did wrong; NULL: it has
 * ended. Returns the milliseconds to wait before the next start: 0, unless it keeps ending.
 */
unsigned confined_lost(struct confined *c, const char *fault);

#define CONFINED_PROBE "mesh-confine"
/* Blocks while a process tries every step. Returns those of enum confine_step that this machine lacks, or -errno. */
int confined_probe(void);
