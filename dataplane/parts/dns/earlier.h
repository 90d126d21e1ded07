/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds and ends the resolver and the opener of an earlier daemon, which may be of another build. */
#pragma once

#include <sys/types.h>

#include "base/core/map.h"

struct earlier {
	pid_t pid;
	int pidfd;
	int memory; /* It is a file that begins with a struct dns_memory and cannot shrink, or -1. */
};
struct earlier_list VEC(struct earlier);

/* Adds those that still run, and forgets the others. dir is that of pid_notes.h. */
void earlier_find(const char *dir, struct earlier_list *out);

void earlier_signal(const struct earlier_list *all, int signal);
bool earlier_have_ended(const struct earlier_list *all);
/* Leaves the processes as they are, and forgets those that have ended. */
void earlier_fini(const char *dir, struct earlier_list *all);
