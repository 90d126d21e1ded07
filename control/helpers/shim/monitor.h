/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what a shim needs root for after its task has started. A child of the shim, mesh-monitor, stays root and does
 *         it, so that the shim can confine itself before it reads the task's output.
 * Trust:  a request has a fixed size, and can touch only this task. The monitor reads nothing else.
 * Life:   it ends with the shim. A shim whose monitor has ended ends too, and meshd fails the task.
 * Blocks: each request waits for its answer.
 */
#pragma once

#include "control/helpers/shim/shim.h"

enum monitor_job : int {
	MONITOR_SIGNAL,      /* sends the signal number to the task's first process; SIGKILL to all */
	MONITOR_OOM_KILLS,   /* counts them */
	MONITOR_TCP_SOCKETS, /* counts those of the network namespace whose data is not all acknowledged */
	MONITOR_SHUTS_DOWN,  /* 1: all units of systemd have stopped */
	MONITOR_WIDEN,       /* gives the shim's socket number a send buffer of 4 MB */
	MONITOR_ROTATE,      /* the log; returns the descriptor of its new file */
	MONITOR_WRITE_EXIT,  /* writes text to TASK/exit */
	MONITOR_DELETE,      /* runtime_delete of a container that has ended */
};

/* c and log stay. Until monitor_start, this process does the jobs itself. */
void monitor_init(const struct conf *c, const struct logw *log);
/* task: its first process, a child that is not reaped yet. Returns the monitor's id, or -1. */
pid_t monitor_start(pid_t task);
/* text may be NULL. */
long monitor_ask(enum monitor_job job, int number, const char *text);

/* "" if the file cannot be read. The text is valid until the next call. */
char *shim_text_of(const char *path);
