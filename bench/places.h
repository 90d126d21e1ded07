/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: moves a benchmark's process to a network namespace, a cgroup or a CPU. A failure ends the process. */
#pragma once

#include <err.h>
#include <fcntl.h>
#include <sched.h>
#include <sys/socket.h>
#include <unistd.h>

static inline long must(long result, const char *what)
{
	if (result < 0)
		err(1, "%s", what);
	return result;
}

static inline void set_option(int fd, int level, int name, int value)
{
	must(setsockopt(fd, level, name, &value, sizeof(value)), "setsockopt");
}

static inline void enter_netns(const char *path)
{
	int fd = must(open(path, O_RDONLY), path);

	must(setns(fd, CLONE_NEWNET), path);
	close(fd);
}

/* procs is the path of the group's cgroup.procs. */
static inline void enter_cgroup(const char *procs)
{
	int fd = must(open(procs, O_WRONLY), procs);

	must(write(fd, "0", 1), procs);
	close(fd);
}

/* The batch policy lets whoever wakes this process go to sleep first. */
static inline void stay_on_cpu(int cpu)
{
	cpu_set_t set;

	CPU_ZERO(&set);
	CPU_SET(cpu, &set);
	must(sched_setaffinity(0, sizeof(set), &set), "sched_setaffinity");
	must(sched_setscheduler(0, SCHED_BATCH, &(struct sched_param){ 0 }), "sched_setscheduler");
}
