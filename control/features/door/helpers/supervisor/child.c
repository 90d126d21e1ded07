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

/* The runtime socket replaces the control socket. Descriptors from DOOR_FD_MAX on close on exec. */
static _Noreturn void become_proxy(const struct child_setup *s, int runtime, pid_t parent)
{
	sigset_t none;
	sigemptyset(&none);
	sigprocmask(SIG_SETMASK, &none, NULL);
	/* A request costs less CPU time when its buffers are in transparent huge pages. */
	(void)setenv("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1", 0);
	/* A change of the user clears the signal for the parent's death, so that comes last. */
	if (dup2(s->errors, STDERR_FILENO) >= 0 && dup2(runtime, DOOR_FD_RUNTIME) >= 0 &&
	    !setresuid(s->uid, s->uid, s->uid) && !prctl(PR_SET_PDEATHSIG, SIGKILL) && getppid() == parent)
		execl(s->program, "haproxy", "-db", "-f", DOOR_CONFIG_FILE, (char *)NULL);
	dprintf(STDERR_FILENO, "%s: %s\n", s->program, strerror(errno));
	_exit(127);
}

pid_t child_start(const struct child_setup *s, int *ready)
{
	static const char question[] = "show version\n";
	const struct sockaddr_un at = { AF_UNIX, CHILD_RUNTIME };
	int runtime = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
	int asker = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	pid_t self = getpid(), pid = -1;
	(void)unlink(CHILD_RUNTIME); /* of a process that never answered */
	if (runtime >= 0 && asker >= 0 && !bind(runtime, (const struct sockaddr *)&at, sizeof(at)) &&
	    !listen(runtime, 64) && !connect(asker, (const struct sockaddr *)&at, sizeof(at)) &&
	    send(asker, question, sizeof(question) - 1, MSG_NOSIGNAL) > 0)
		pid = fork();
	if (pid == 0)
		become_proxy(s, runtime, self);
	if (pid < 0)
		pid = -errno;
	if (runtime >= 0)
		close(runtime);
	if (pid < 0 && asker >= 0)
		close(asker);
	*ready = pid < 0 ? -1 : asker;
	return pid;
}

/* A line of HAProxy's log is "[ALERT]    (1234) : text". */
static void take_line(struct child_words *w)
{
	const char *text = strstr(w->line, ") : ");
	size_t have = strlen(w->alerts);
	if (!strncmp(w->line, "[ALERT]", 7))
		snprintf(w->alerts + have, sizeof(w->alerts) - have, "%s%s", have ? "\n" : "",
		         text ? text + 4 : w->line);
	else if (w->line[0] && w->line[0] != '[')
		memcpy(w->other, w->line, sizeof(w->other));
}

void child_words_add(struct child_words *w, const char *p, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (p[i] == '\n') {
			w->line[w->len] = '\0';
			w->len = 0;
			take_line(w);
		} else if (w->len < sizeof(w->line) - 1) {
			w->line[w->len++] = p[i] >= ' ' && p[i] <= '~' ? p[i] : ' ';
		}
	}
}

void child_why(const struct child_words *w, int status, char out[CHILD_WHY_MAX])
{
	const char *said = w->alerts[0] ? w->alerts : w->other;
	if (WIFSIGNALED(status))
		snprintf(out, CHILD_WHY_MAX, "it was ended by signal %d", WTERMSIG(status));
	else if (*said)
		snprintf(out, CHILD_WHY_MAX, "%s", said);
	else
		snprintf(out, CHILD_WHY_MAX, "it ended with status %d", WEXITSTATUS(status));
}
