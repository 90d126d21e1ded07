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

/* These are the letters for a thread's state in proc_pid_stat(5). */
#define STATES_BUSY "RD"
#define STATES_IDLE "STt"
#define STATES_STOPPED "T"

/* Lists the supervisor, and then its children, oldest first. */
static struct door_processes processes_of(pid_t supervisor)
{
	char text[TEXT_MAX];
	proc_text(text, sizeof(text), "/proc/%d/task/%d/children", supervisor, supervisor);

	struct door_processes all = { .v = { supervisor }, .n = 1 };
	char *at = text;
	while (all.n < DOOR_PROCESSES_MAX) {
		long pid = strtol(at, &at, 10);
		if (pid <= 0)
			break;
		all.v[all.n++] = (pid_t)pid;
	}
	return all;
}

static bool has_thread_in(pid_t pid, const char *states)
{
	CLEAN_FREE char *path = xasprintf("/proc/%d/task", pid);
	CLEAN_DIR DIR *threads = opendir(path);
	if (!threads)
		return false;

	const struct dirent *e;
	while ((e = readdir(threads))) {
		/* The file begins with "PID (NAME) STATE". */
		char text[TEXT_MAX];
		const char *end = strrchr(proc_text(text, sizeof(text), "%s/%s/stat", path, e->d_name), ')');
		if (end && end[1] && end[2] && strchr(states, end[2]))
			return true;
	}
	return false;
}

bool door_process_is_busy(pid_t supervisor)
{
	struct door_processes all = processes_of(supervisor);
	return has_thread_in(all.v[all.n - 1], STATES_BUSY);
}

static bool has_pending(pid_t pid, int signo)
{
	static const char key[] = "\nShdPnd:";
	char text[TEXT_MAX];
	const char *line = strstr(proc_text(text, sizeof(text), "/proc/%d/status", pid), key);
	if (!line)
		return false;

	unsigned long long pending = strtoull(line + strlen(key), NULL, 16);
	return pending & (1ull << (signo - 1));
}

static bool hangs(pid_t pid)
{
	bool unhandled = has_pending(pid, SIGUSR1);
	if (has_thread_in(pid, STATES_BUSY))
		return false;

	/* The supervisor sends SIGUSR1 to a process that has got a successor. A healthy one wakes to handle it. */
	if (unhandled)
		return has_thread_in(pid, STATES_IDLE);

	/* Without that signal, a sleeping process may just wait for requests. Only a stopped one is known to hang. */
	return has_thread_in(pid, STATES_STOPPED);
}

static bool is_among(const struct door_processes *all, pid_t pid)
{
	for (size_t i = 0; i < all->n; i++)
		if (all->v[i] == pid)
			return true;
	return false;
}

size_t door_hung_kill(pid_t supervisor, struct door_processes *suspects)
{
	struct door_processes all = processes_of(supervisor);
	struct door_processes before = *suspects;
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
