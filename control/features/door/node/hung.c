/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/hung.h"

#include <dirent.h>
#include <signal.h>
#include <stdlib.h>

#include "base/os/fs.h"
#include "base/os/log.h"
#include "base/core/mem.h"
#include "control/agent/procfs.h"

#define TEXT_MAX 4096

/* The supervisor, and then its children, oldest first. */
static struct door_processes processes_of(pid_t supervisor)
{
	struct door_processes all = { { supervisor }, 1 };
	char text[TEXT_MAX], *at = text;
	proc_text(text, sizeof(text), "/proc/%d/task/%d/children", supervisor, supervisor);
	for (long pid; all.n < DOOR_PROCESSES_MAX && (pid = strtol(at, &at, 10)) > 0;)
		all.v[all.n++] = (pid_t)pid;
	return all;
}

/* states: letters of proc_pid_stat(5). */
static bool has_thread_in(pid_t pid, const char *states)
{
	char text[TEXT_MAX];
	CLEAN_FREE char *path = xasprintf("/proc/%d/task", pid);
	CLEAN_DIR DIR *threads = opendir(path);
	for (const struct dirent *e; threads && (e = readdir(threads));) {
		const char *end = strrchr(proc_text(text, sizeof(text), "%s/%s/stat", path, e->d_name), ')');
		if (end && end[1] && end[2] && strchr(states, end[2]))
			return true;
	}
	return false;
}

bool door_process_is_busy(pid_t supervisor)
{
	struct door_processes all = processes_of(supervisor);
	return has_thread_in(all.v[all.n - 1], "RD");
}

/* A process that has got a successor gets SIGUSR1. */
static bool hangs(pid_t pid)
{
	static const char key[] = "\nShdPnd:";
	char text[TEXT_MAX];
	const char *pending = strstr(proc_text(text, sizeof(text), "/proc/%d/status", pid), key);
	bool unhandled = pending && strtoull(pending + strlen(key), NULL, 16) & 1ull << (SIGUSR1 - 1);
	return !has_thread_in(pid, "RD") && has_thread_in(pid, unhandled ? "STt" : "T");
}

static bool is_among(const struct door_processes *all, pid_t pid)
{
	for (size_t i = 0; i < all->n; i++)
		if (all->v[i] == pid)
			return true;
	return false;
}

size_t door_hung_end(pid_t supervisor, struct door_processes *suspects)
{
	struct door_processes all = processes_of(supervisor), before = *suspects;
	size_t killed = 0;
	suspects->n = 0;
	for (size_t i = 0; i < all.n; i++) {
		if (!hangs(all.v[i]))
			continue;
		if (!is_among(&before, all.v[i])) {
			suspects->v[suspects->n++] = all.v[i];
		} else if (!kill(all.v[i], SIGKILL)) {
			log_warn("a process of the front door hangs, and is ended pid=%d", all.v[i]);
			killed++;
		}
	}
	return killed;
}
