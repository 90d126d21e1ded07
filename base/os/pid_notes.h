/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   lets a daemon find the processes that an earlier one has left running.
 * Format: a directory has a file for each process. Its name is the pid, and its text is the process's start time.
 */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"

struct noted_pid {
	pid_t pid;
	int pidfd; /* the caller closes it */
};
struct noted_pids VEC(struct noted_pid);

/* In all functions dir may be NULL: then nothing is stored. */
void pid_notes_add(const char *dir, pid_t pid);
void pid_notes_remove(const char *dir, pid_t pid);
/* Adds those that still run, and removes the notes of the others. */
void pid_notes_find(const char *dir, struct noted_pids *out);
