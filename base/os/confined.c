/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/confined.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/os/spawn.h"

#define STEADY_NS (10 * NS_PER_SEC) /* a process that has lived this long is started again at once */
#define PAUSE_FIRST_MS 10
#define PAUSE_MAX_MS 1000
#define PROBE_MS 10000
#define ENV_MAX 5

static int programs[CONFINED_PROGRAMS] = { -1, -1 };
static void (*on_lost)(void *arg, const char *name, const char *reason);
static void *on_lost_arg;

int confined_use(enum confined_program program, const char *path, struct mesh_err *err)
{
	if (programs[program] < 0)
		programs[program] = open(path, O_RDONLY | O_CLOEXEC);
	return programs[program] < 0 ? mesh_fail(err, -errno, "%s", path) : 0;
}

void confined_on_lost(void (*fn)(void *arg, const char *name, const char *reason), void *arg)
{
	on_lost = fn;
	on_lost_arg = arg;
}

/* The daemon's environment may have passwords of proxies and clouds. Only the options of the loader and of sanitizers are passed on. */
static void choose_env(const char *out[ENV_MAX + 1])
{
	size_t n = 0;
	out[n++] = "LD_BIND_NOW=1"; /* otherwise each copy of confine_fork looks the same symbols up again */
	for (char **v = environ; *v && n < ENV_MAX; v++)
		if (starts_with(*v, "ASAN_OPTIONS=") || starts_with(*v, "UBSAN_OPTIONS=") ||
		    starts_with(*v, "TSAN_OPTIONS=") || starts_with(*v, "LD_LIBRARY_PATH="))
			out[n++] = *v;
	out[n] = NULL;
}

int confined_start(struct confined *c, enum confined_program program, const char *name, const int *fds, size_t n_fds)
{
	const char *env[ENV_MAX + 1];
	int pair[2], all[SPAWN_FDS_MAX] = { programs[program], -1, -1 };
	assert(!c->pid && CHANNEL_FD + n_fds < SPAWN_FDS_MAX);
	c->name = name;
	c->started_at = clock_mono_ns();
	if (programs[program] < 0)
		return -ENOENT;
	if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair))
		return -errno;
	CLEAN_CLOSE int ours = pair[0];
	CLEAN_CLOSE int theirs = pair[1];
	if (fcntl(ours, F_SETFL, O_NONBLOCK))
		return -errno;
	all[CHANNEL_FD] = theirs;
	for (size_t i = 0; i < n_fds; i++)
		all[CHANNEL_FD + 1 + i] = fds[i];
	choose_env(env);
	const struct spawn s = { .file = "/proc/self/fd/0",
		                 .argv = (const char *[]){ name, NULL },
		                 .env = env,
		                 .fds = all,
		                 .n_fds = CHANNEL_FD + 1 + (int)n_fds,
		                 .close_others = true };
	pid_t pid;
	CLEAN_CLOSE int pidfd = spawn_start(&s, &pid);
	if (pidfd < 0)
		return pidfd;
	c->pid = pid;
	c->channel = TAKE_FD(ours);
	return 0;
}

int confined_stop(struct confined *c)
{
	if (!c->pid)
		return 0;
	(void)kill(c->pid, SIGKILL); /* it exists until it is reaped */
	int result = spawn_reap(c->pid);
	close(c->channel);
	c->pid = 0;
	return result;
}

unsigned confined_lost(struct confined *c, const char *fault)
{
	char ended[64];
	bool ran = c->pid;
	int result = confined_stop(c);
	if (result > 128)
		snprintf(ended, sizeof(ended), "it was ended by signal %d", result - 128);
	else
		snprintf(ended, sizeof(ended), ran ? "it ended with status %d" : "it could not be started", result);
	log_warn("a confined process is lost name=%s reason=\"%s\"", c->name, fault ? fault : ended);
	if (on_lost)
		on_lost(on_lost_arg, c->name, fault ? fault : ended);

	unsigned pause_ms = clock_mono_ns() - c->started_at < STEADY_NS ? c->pause_ms : 0;
	c->pause_ms = !pause_ms ? PAUSE_FIRST_MS : 2 * pause_ms < PAUSE_MAX_MS ? 2 * pause_ms : PAUSE_MAX_MS;
	return pause_ms;
}

int confined_probe(void)
{
	struct confined c = { 0 };
	uint8_t left_out;
	int rc = confined_start(&c, CONFINED_SHIM, CONFINED_PROBE, NULL, 0);
	if (rc)
		return rc;
	(void)TEMP_FAILURE_RETRY(poll(&(struct pollfd){ c.channel, POLLIN, 0 }, 1, PROBE_MS)); /* the read decides */
	ssize_t n = channel_receive(c.channel, &left_out, 1, NULL);
	confined_stop(&c);
	return n == 1 ? left_out : n ? (int)n : -EPIPE;
}
