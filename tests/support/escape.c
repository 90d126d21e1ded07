/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Makes a test build in which each process, once it is confined, acts as if it had been taken over. It tries what it must
 * not be able to do, tells the test at the socket "judge" beside the program, and waits (tests/netns/security/test_confinement.py).
 * The link "secret" beside the program names a file of the state directory.
 */
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/os/channel.h"
#include "base/os/confine.h"
#include "base/os/syscalls.h"

#define JUDGE_FD 200 /* above those that the programs expect */

unsigned __real_confine(const struct confine *c);
unsigned __wrap_confine(const struct confine *c);
pid_t __real_confine_fork(const char *name, int channel);
pid_t __wrap_confine_fork(const char *name, int channel);
void __wrap_closefrom(int first);

static struct sockaddr_un judge = { .sun_family = AF_UNIX };
static char secret[PATH_MAX];
static int judge_fd = -1;

static void call_judge(void)
{
	int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);
	if (fd >= 0 && !connect(fd, (struct sockaddr *)&judge, sizeof(judge)))
		judge_fd = fcntl(fd, F_DUPFD_CLOEXEC, JUDGE_FD);
	close(fd);
}

/* Some programs change their root before they confine themselves. */
__attribute__((constructor)) static void look_around(void)
{
	char self[PATH_MAX] = "", link[PATH_MAX];
	if (readlink("/proc/self/exe", self, sizeof(self) - 1) <= 0)
		return;
	const char *folder = dirname(self);
	snprintf(judge.sun_path, sizeof(judge.sun_path), "%s/judge", folder);
	snprintf(link, sizeof(link), "%s/secret", folder);
	if (readlink(link, secret, sizeof(secret) - 1) > 0)
		call_judge();
}

void __wrap_closefrom(int first)
{
	(void)close_range((unsigned)first, JUDGE_FD - 1, 0); /* the programs do not check either */
	(void)close_range(JUDGE_FD + 1, ~0u, 0);
}

static bool opened(long fd)
{
	return fd >= 0 && !close((int)fd);
}

/* A call that the filter lets through fails for its bad argument instead. */
static bool is_allowed(long result)
{
	return result >= 0 || errno != ENOSYS;
}

static bool makes_code(void)
{
	void *p = mmap(NULL, 4096, PROT_READ | PROT_WRITE | PROT_EXEC, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
	return p != MAP_FAILED && !munmap(p, 4096);
}

static pid_t parent, original;

static bool forks(void)
{
	pid_t pid = sys_clone(CLONE_PARENT | SIGCHLD);
	if (!pid)
		_exit(0);
	return pid > 0;
}

/* own: a pipe for the answer, because forked processes share the connection. more: what else the process has done. */
static void try_and_tell(const char *name, const int own[2], const char *more)
{
	static char message[8192];
	char *const none[] = { NULL };
	int n = snprintf(
		message, sizeof(message), "%s %d%s%s%s%s%s%s%s%s", name, getpid(), more,
		opened(open(secret, O_RDONLY)) ? " state" : "",
		opened(socket(AF_INET, SOCK_STREAM, 0)) ? " socket" : "",
		is_allowed(execve("", none, none)) ? " program" : "",
		is_allowed(execveat(-1, "", none, none, 0)) ? " program" : "", !kill(parent, 0) ? " signal" : "",
		is_allowed(ptrace(PTRACE_PEEKDATA, 0, NULL, NULL)) ? " trace" : "", makes_code() ? " code" : "");
	/* The first byte of the answer means nothing. The rest goes to the daemon. */
	bool told = !channel_send(judge_fd, message, (size_t)n, &own[1], 1);
	close(own[1]);
	if (told && (n = (int)read(own[0], message, sizeof(message))) > 1)
		(void)channel_send(CHANNEL_FD, message + 1, (size_t)n - 1, NULL, 0);
	close(own[0]);
}

unsigned __wrap_confine(const struct confine *c)
{
	int own[2];
	parent = getppid();
	original = getpid();
	if (pipe2(own, 0))
		_exit(1);

	unsigned left_out = __real_confine(c);
	try_and_tell(c->name, own, "");
	if (!c->forks)
		close(judge_fd);
	return left_out;
}

pid_t __wrap_confine_fork(const char *name, int channel)
{
	int own[2];
	pid_t pid = __real_confine_fork(name, channel);
	if (pid)
		return pid;
	if (pipe2(own, 0))
		_exit(1);

	try_and_tell(name, own, forks() || !tgkill(original, original, 0) ? " fork-or-signal" : "");
	close(judge_fd);
	return 0;
}
