/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/shim/monitor.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/os/channel.h"

/* The monitor's descriptors after CHANNEL_FD. A process id could be given to another process meanwhile. */
enum { TASK_FD = CHANNEL_FD + 1, SHIM_FD, FDS_END };

struct request {
	enum monitor_job job;
	int32_t number;
	char text[SHIM_LINE_MAX + 128];
};

static struct {
	const struct conf *c;
	const struct logw *log;
	int channel; /* the shim's end; -1: there is no monitor */
} m = { .channel = -1 };

/* ---- the jobs ---- */

char *shim_text_of(const char *path)
{
	static char text[4096];
	int fd = open(path, O_RDONLY | O_CLOEXEC);
	ssize_t n = fd >= 0 ? read(fd, text, sizeof(text) - 1) : 0;
	if (fd >= 0)
		close(fd);
	text[n > 0 ? n : 0] = 0;
	return text;
}

/* The number that follows key in a file; 0 if there is none. */
static long number_in(const char *path, const char *key)
{
	const char *at = strstr(shim_text_of(path), key);
	return at ? atol(at + strlen(key)) : 0;
}

static void signal_task(int signal)
{
	(void)pidfd_send_signal(TASK_FD, signal, NULL, 0); /* it may have ended */
	int fd = signal == SIGKILL && *m.c->kill ? open(m.c->kill, O_WRONLY | O_CLOEXEC) : -1;
	if (fd >= 0) {
		(void)!write(fd, "1", 1);
		close(fd);
	}
}

static void widen(int number)
{
	int room = 4 << 20, fd = pidfd_getfd(SHIM_FD, number, 0);
	if (fd < 0)
		return;
	(void)setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &room, sizeof(room)); /* a slow client then gets less */
	close(fd);
}

static void write_exit(const char *text, size_t n)
{
	int fd = open("exit.tmp", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
	if (fd < 0)
		return;
	(void)!write(fd, text, n);
	fsync(fd);
	close(fd);
	rename("exit.tmp", "exit");
}

static long do_job(const struct request *r)
{
	switch (r->job) {
	case MONITOR_OOM_KILLS:
		return number_in(m.c->oom, "oom_kill ");
	case MONITOR_TCP_SOCKETS:
		return number_in("/proc/self/net/sockstat", "TCP: inuse ") +
		       number_in("/proc/self/net/sockstat6", "TCP6: inuse ");
	case MONITOR_SHUTS_DOWN:
		return !strcmp(shim_text_of("/proc/1/comm"), "systemd-shutdow\n");
	case MONITOR_ROTATE:
		return m.c->log ? logw_rotate(m.log) : -1;
	case MONITOR_SIGNAL:
		signal_task(r->number);
		break;
	case MONITOR_WIDEN:
		widen(r->number);
		break;
	case MONITOR_WRITE_EXIT:
		write_exit(r->text, strnlen(r->text, sizeof(r->text)));
		break;
	case MONITOR_DELETE:
		runtime_delete(m.c, true);
		break;
	}
	return 0;
}

/* ---- the monitor ---- */

/* It keeps no other descriptor, so the shim's pipes and sockets end with the shim. */
static void keep_only(const int fds[FDS_END - CHANNEL_FD])
{
	int high[FDS_END - CHANNEL_FD];
	for (int i = 0; i < FDS_END - CHANNEL_FD; i++)
		high[i] = fcntl(fds[i], F_DUPFD, FDS_END);
	for (int i = 0; i < FDS_END - CHANNEL_FD; i++)
		if (dup3(high[i], CHANNEL_FD + i, O_CLOEXEC) < 0)
			_exit(1);
	closefrom(FDS_END);
}

[[noreturn]] static void serve(void)
{
	prctl(PR_SET_NAME, "mesh-monitor");
	for (struct request r; channel_receive(CHANNEL_FD, &r, sizeof(r), NULL) == sizeof(r);) {
		long answer = do_job(&r);
		int file = r.job == MONITOR_ROTATE ? (int)answer : -1;
		if (channel_send(CHANNEL_FD, &answer, sizeof(answer), &file, file >= 0))
			break;
		if (file >= 0)
			close(file);
	}
	_exit(0);
}

/* ---- the shim ---- */

void monitor_init(const struct conf *c, const struct logw *log)
{
	m.c = c;
	m.log = log;
}

pid_t monitor_start(pid_t task)
{
	int pair[2];
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -1;
	const int fds[] = { pair[1], pidfd_open(task, 0), pidfd_open(getpid(), 0) };
	pid_t pid = fds[1] < 0 || fds[2] < 0 ? -1 : fork();
	if (!pid) {
		keep_only(fds);
		serve();
	}

	for (size_t i = 0; i < sizeof(fds) / sizeof(*fds); i++)
		close(fds[i]);
	m.channel = pid < 0 ? -1 : pair[0];
	return pid;
}

long monitor_ask(enum monitor_job job, int number, const char *text)
{
	struct request r = { job, number };
	int fds[CHANNEL_FDS_MAX];
	long answer;
	snprintf(r.text, sizeof(r.text), "%s", text ? text : "");
	if (m.channel < 0)
		return do_job(&r);

	if (channel_send(m.channel, &r, sizeof(r), NULL, 0) ||
	    channel_receive(m.channel, &answer, sizeof(answer), fds) != sizeof(answer))
		_exit(1);
	return job == MONITOR_ROTATE ? fds[0] : answer;
}
