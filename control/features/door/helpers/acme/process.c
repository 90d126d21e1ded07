/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/helpers/acme/process.h"

#include <errno.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/os/confine.h"
#include "control/features/door/helpers/acme/acme.h"

void acme_fail(const char *fmt, ...)
{
	va_list ap;
	va_start(ap, fmt);
	fputs(ACME_PROGRAM ": ", stderr);
	vfprintf(stderr, fmt, ap);
	fputc('\n', stderr);
	va_end(ap);
	_exit(1);
}

void acme_blame(enum cause cause)
{
	fprintf(stderr, CAUSE_LINE "%d\n", cause);
}

void acme_must(bool done, const char *what)
{
	if (!done)
		acme_fail("cannot %s: %s", what, strerror(errno));
}

int acme_wait_for(pid_t pid)
{
	int status;
	while (waitpid(pid, &status, 0) < 0)
		acme_must(errno == EINTR, "wait for a program");
	return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}

void acme_end_with(pid_t parent)
{
	acme_must(!prctl(PR_SET_PDEATHSIG, SIGKILL), "follow the parent");
	if (getppid() != parent)
		_exit(1);
}

static bool is_kept(const char *variable)
{
	if (!strncmp(variable, "PATH=", strlen("PATH=")))
		return true;

	size_t name_len = strcspn(variable, "=");
	size_t suffix_len = strlen("_proxy");
	return name_len > suffix_len && !strncasecmp(variable + name_len - suffix_len, "_proxy", suffix_len);
}

void acme_become(uid_t user, pid_t parent)
{
	const struct confine as = { .name = ACME_PROGRAM, .user = user, .has_root = true, .any_call = true };
	if (confine(&as) & CONFINE_USER)
		acme_fail("cannot become the user %u", user);
	acme_end_with(parent);

	size_t kept = 0;
	for (size_t i = 0; environ[i]; i++)
		if (is_kept(environ[i]))
			environ[kept++] = environ[i];
	environ[kept] = NULL;
}
