// SPDX-License-Identifier: GPL-2.0-or-later
/* Role: reads the limits of this process's cgroup, with cgroups v1 and v2. */
#pragma once

#include <stdint.h>

/* The smallest memory limit of the cgroup and of those above it, in bytes; UINT64_MAX: none is known. */
uint64_t cgroup_memory_limit(void);
/* The same for a process that has this text in /proc/PID/cgroup, if cgroups are mounted at root. */
uint64_t cgroup_memory_limit_of(const char *membership, const char *root);
