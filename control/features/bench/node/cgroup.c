/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/node/cgroup.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/core/mem.h"
#include "base/os/log.h"
#include "control/features/bench/helpers/protocol.h"

static char *folder_of(const struct dp *dp)
{
	return xasprintf("%s/" BENCH_PROGRAM, dp_cgroup(dp));
}

void bench_cgroup_enter(const struct dp *dp, pid_t pid)
{
	CLEAN_FREE char *folder = folder_of(dp), *procs = xasprintf("%s/cgroup.procs", folder);

	(void)mkdir(folder, 0755); /* the open decides */
	CLEAN_CLOSE int fd = open(procs, O_WRONLY | O_CLOEXEC);
	if (fd < 0 || dprintf(fd, "%d", (int)pid) < 0)
		log_debug("mesh-bench stays outside the cgroup of tasks path=%s", folder);
}

bool bench_cgroup_remove(const struct dp *dp)
{
	CLEAN_FREE char *folder = folder_of(dp);
	return !rmdir(folder);
}
