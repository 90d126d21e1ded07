/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cgroup of mesh-bench. It is below that of all tasks, where the eBPF driver translates virtual IPs at connect. */
#pragma once

#include "dataplane/dp.h"

/* A machine without the tasks' cgroup translates each packet, so a failure is no error. */
void bench_cgroup_enter(const struct dp *dp, pid_t pid);
/* False: there was none. */
bool bench_cgroup_remove(const struct dp *dp);
