/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   finds and ends the resolver and the opener of an earlier daemon, which may be of another build.
 * Format: a directory has a file for each process. Its name is the pid, and its text is the process's start time.
 */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"

struct earlier {
	pid_t pid;
	int pidfd;
	int memory; /* It is a file that begins with a struct dns_memory and cannot shrink, or -1. */
};
struct earlier_list VEC(struct earlier);

/* In all functions dir may be NULL: then nothing is stored. */
void earlier_note(const char *dir, pid_t pid);
void earlier_forget(const char *dir, pid_t pid);
/* Adds those that still run, and forgets the others. */
void earlier_find(const char *dir, struct earlier_list *out);

void earlier_signal(const struct earlier_list *all, int signal);
bool earlier_have_ended(const struct earlier_list *all);
/* Leaves the processes as they are, and forgets those that have ended. */
void earlier_fini(const char *dir, struct earlier_list *all);
