/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the shared libraries that a process still maps although their files were replaced. It reads /proc. */
#pragma once

#include <sys/types.h>

#include "base/core/schema.h"

#define LIBRARIES_MAX 16 /* A node reports no more than these. */

struct libraries {
	struct str_list names; /* Each is like "libssl.so.3 in haproxy". */
	int64_t since;         /* The oldest of the new files was installed at this time. It is 0 if none exists. */
};

/* Adds the replaced libraries in maps, which is the text of /proc/PID/maps. */
void libraries_parse(const char *maps, const char *program, struct libraries *out);
/* Adds those of this daemon, and those of the children of the proxy's supervisor unless that is 0. */
void libraries_find(pid_t supervisor, struct libraries *out);
