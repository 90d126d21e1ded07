/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/supervisor/child.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include "control/features/door/helpers/supervisor/door.h"

#define BACKLOG 64
#define EXIT_CANNOT_RUN 127

/* Returns only if it fails. */
static void exec_proxy(const struct child_setup *s, int runtime, pid_t parent)
{
	sigset_t none;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);

	/* A request costs less CPU time when its buffers are in transparent huge pages. */
	(void)setenv("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1", 0);

	/* The runtime socket replaces the control socket. Descriptors from DOOR_FD_MAX on close on exec. */
	if (dup2(s->errors, STDERR_FILENO) < 0 || dup2(runtime, DOOR_FD_RUNTIME) < 0)
		return;

	/* A change of the user clears the signal for the parent's death, so that comes last. */
	if (setresuid(s->uid, s->uid, s->uid))
		return;
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) || getppid() != parent)
		return;

	execl(s->program, "haproxy", "-db", "-f", DOOR_CONFIG_FILE, (char *)NULL);
}

/* Makes runtime listen, and has client queue a command there. HAProxy answers that when it is ready. */
static bool queue_command(int runtime, int client)
{
	static const char command[] = "show version\n";
	const struct sockaddr_un at = { AF_UNIX, CHILD_RUNTIME };

	if (bind(runtime, (const struct sockaddr *)&at, sizeof(at)) || listen(runtime, BACKLOG))
		return false;
	if (connect(client, (const struct sockaddr *)&at, sizeof(at)))
		return false;
	return send(client, command, sizeof(command) - 1, MSG_NOSIGNAL) > 0;
}

static pid_t fork_proxy(const struct child_setup *s, int runtime)
{
	pid_t parent = getpid();
	pid_t pid = fork();
	if (pid < 0)
		return -errno;
	if (pid > 0)
		return pid;

	exec_proxy(s, runtime, parent);
	dprintf(STDERR_FILENO, "%s: %s\n", s->program, strerror(errno));
	_exit(EXIT_CANNOT_RUN);
}

pid_t child_start(const struct child_setup *s, int *ready)
{
	int runtime = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int client = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	(void)unlink(CHILD_RUNTIME); /* A process that never answered may have left the socket. */

	pid_t pid;
	if (runtime >= 0 && client >= 0 && queue_command(runtime, client))
		pid = fork_proxy(s, runtime);
	else
		pid = -errno;

	if (runtime >= 0)
		close(runtime);
	if (pid < 0 && client >= 0)
		close(client);
	*ready = pid < 0 ? -1 : client;
	return pid;
}

/* A line of HAProxy's log is "[ALERT]    (1234) : text". */
static void add_alert(struct child_log *log)
{
	static const char separator[] = ") : ";
	const char *at = strstr(log->line, separator);
	const char *text = at ? at + strlen(separator) : log->line;

	size_t used = strlen(log->alerts);
	snprintf(log->alerts + used, sizeof(log->alerts) - used, "%s%s", used ? "\n" : "", text);
}

static void take_line(struct child_log *log)
{
	if (!strncmp(log->line, "[ALERT]", strlen("[ALERT]")))
		add_alert(log);
	else if (log->line[0] && log->line[0] != '[')
		memcpy(log->other, log->line, sizeof(log->other));
}

void child_log_add(struct child_log *log, const char *p, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (p[i] == '\n') {
			log->line[log->len] = '\0';
			log->len = 0;
			take_line(log);
		} else if (log->len < sizeof(log->line) - 1) {
			bool printable = p[i] >= ' ' && p[i] <= '~';
			log->line[log->len++] = printable ? p[i] : ' ';
		}
	}
}

void child_why(const struct child_log *log, int status, char out[CHILD_WHY_MAX])
{
	const char *message = log->alerts[0] ? log->alerts : log->other;
	if (WIFSIGNALED(status))
		snprintf(out, CHILD_WHY_MAX, "it was ended by signal %d", WTERMSIG(status));
	else if (*message)
		snprintf(out, CHILD_WHY_MAX, "%s", message);
	else
		snprintf(out, CHILD_WHY_MAX, "it ended with status %d", WEXITSTATUS(status));
}
