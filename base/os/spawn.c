/* SPDX-License-Identifier: GPL-2.0-or-later */
/* posix_spawn does not copy the daemon's page tables, as uv_spawn does. That copy takes longer than the start itself. */
#include "base/os/spawn.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <sys/pidfd.h>
#include <sys/wait.h>

#include "base/core/mem.h"

/* A source that an earlier action may overwrite is replaced by *copy, which the caller closes. Returns an errno. */
static int add_fd(posix_spawn_file_actions_t *actions, int from, int to, int *copy)
{
	if (from < 0)
		return to > STDERR_FILENO ? 0 : posix_spawn_file_actions_addopen(actions, to, "/dev/null", O_RDWR, 0);
	if (from < to)
		from = *copy = fcntl(from, F_DUPFD_CLOEXEC, SPAWN_FDS_MAX);
	return from < 0 ? errno : posix_spawn_file_actions_adddup2(actions, from, to);
}

/* Returns an errno. */
static int execute(const struct spawn *s, const posix_spawn_file_actions_t *actions, pid_t *pid)
{
	const char *file = s->file ? s->file : s->argv[0];
	char **env = s->env ? (char **)(uintptr_t)s->env : environ;
	posix_spawnattr_t attr;
	sigset_t none, all;
	sigemptyset(&none);
	memset(&all, 0xff, sizeof(all)); /* sigfillset omits glibc's own signals, which the child would then ignore */
	posix_spawnattr_init(&attr);
	posix_spawnattr_setsigmask(&attr, &none);
	posix_spawnattr_setsigdefault(&attr, &all);
	posix_spawnattr_setflags(&attr, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSID);
	int rc = posix_spawnp(pid, file, actions, &attr, (char **)(uintptr_t)s->argv, env);
	if (rc == ENOEXEC) { /* the shell runs a script without "#!", as with execvp */
		size_t n = 0;
		while (s->argv[n])
			n++;
		CLEAN_FREE char **argv = xcalloc(n + 4, sizeof(*argv));
		memcpy(argv, (const char *[]){ "sh", "-c", "exec \"$0\" \"$@\"", file }, 4 * sizeof(*argv));
		memcpy(argv + 4, s->argv + 1, n * sizeof(*argv));
		rc = posix_spawn(pid, "/bin/sh", actions, &attr, argv, env);
	}
	posix_spawnattr_destroy(&attr);
	return rc;
}

static int kill_and_reap(pid_t pid, int code)
{
	(void)kill(-pid, SIGKILL); /* the group exists until its leader is reaped */
	(void)spawn_reap(pid);
	return code;
}

int spawn_start(const struct spawn *s, pid_t *pid)
{
	posix_spawn_file_actions_t actions;
	int copies[SPAWN_FDS_MAX] = { 0 }, n = s->n_fds > 3 ? s->n_fds : 3, rc = 0;
	assert(n <= SPAWN_FDS_MAX);
	posix_spawn_file_actions_init(&actions);
	for (int i = 0; i < n && !rc; i++)
		rc = add_fd(&actions, i < s->n_fds ? s->fds[i] : -1, i, &copies[i]);
	if (!rc && s->close_others)
		rc = posix_spawn_file_actions_addclosefrom_np(&actions, n);
	if (!rc && s->cwd)
		rc = posix_spawn_file_actions_addchdir_np(&actions, s->cwd);
	if (!rc)
		rc = execute(s, &actions, pid);
	posix_spawn_file_actions_destroy(&actions);
	for (int i = 0; i < n; i++)
		if (copies[i] > 0)
			close(copies[i]);
	if (rc)
		return -rc;
	int pidfd = pidfd_open(*pid, 0);
	return pidfd < 0 ? kill_and_reap(*pid, -errno) : pidfd;
}

int spawn_reap(pid_t pid)
{
	int status = 0;
	if (TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) < 0)
		return -errno;
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

int spawn_run(const struct spawn *s, int timeout_ms)
{
	pid_t pid = 0;
	CLEAN_CLOSE int pidfd = spawn_start(s, &pid);
	if (pidfd < 0)
		return pidfd;
	struct pollfd ended = { .fd = pidfd, .events = POLLIN };
	return TEMP_FAILURE_RETRY(poll(&ended, 1, timeout_ms)) ? spawn_reap(pid) : kill_and_reap(pid, -ETIMEDOUT);
}

int spawn_call(int (*fn)(const void *arg), const void *arg)
{
	pid_t pid = fork();
	if (!pid)
		_exit(fn(arg));
	return pid < 0 ? -errno : spawn_reap(pid);
}
