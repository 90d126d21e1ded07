/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: tells a proxy that is busy from one that hangs, by what the kernel says about its processes, and ends those that
 *       hang. It needs nothing of the supervisor, which may be of an earlier release, or hang itself.
 */
#pragma once

#include <sys/types.h>

#define DOOR_PROCESSES_MAX 40 /* A supervisor has fewer processes than this. */

struct door_processes {
	pid_t v[DOOR_PROCESSES_MAX];
	size_t n;
};

/* Does the newest process work, or wait for a CPU or the disk? */
bool door_process_is_busy(pid_t supervisor);
/*
 * Finds the processes that are stopped, or sleep although they have a signal to handle. Kills those that were suspects
 * already, and makes the others the new suspects. Returns how many it has killed.
 */
size_t door_hung_kill(pid_t supervisor, struct door_processes *suspects);
