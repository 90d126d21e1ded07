/* SPDX-License-Identifier: GPL-2.0-or-later */
/* For tests of the daemon's end of mesh-metrics and mesh-webhooks: a loop, and clients on its thread. */
#pragma once

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <sys/socket.h>
#include <uv.h>

#include "base/core/buf.h"
#include "base/core/mem.h"
#include "base/os/confined.h"
#include "tests/support/test.h"

static uv_loop_t loop;
static unsigned losses;
static char last_loss[100];

static inline void note_loss(void *, const char *name, const char *reason)
{
	losses++;
	snprintf(last_loss, sizeof(last_loss), "%s: %s", name, reason);
}

/* program NULL: the build's mesh-shim. */
static inline int open_loop(const char *program)
{
	char self[PATH_MAX] = "";
	assert_true(readlink("/proc/self/exe", self, sizeof(self) - 1) > 0);
	CLEAN_FREE char *shim = xasprintf("%s/../../mesh-shim", dirname(self));
	confined_on_lost(note_loss, NULL);
	return confined_use(CONFINED_SHIM, program ?: shim, NULL) || uv_loop_init(&loop);
}

static inline int close_loop(void)
{
	uv_run(&loop, UV_RUN_DEFAULT);
	return uv_loop_close(&loop);
}

/* Runs the loop until fd has one of the events. */
static inline void await(int fd, short events)
{
	struct pollfd fds[] = { { fd, events }, { uv_backend_fd(&loop), POLLIN } };
	while (!fds[0].revents) {
		uv_run(&loop, UV_RUN_NOWAIT);
		assert_true(poll(fds, 2, uv_backend_timeout(&loop)) >= 0);
	}
}

static inline void send_all(int fd, const void *p, size_t n)
{
	for (size_t at = 0; at < n;) {
		await(fd, POLLOUT);
		ssize_t sent = send(fd, (const char *)p + at, n - at, MSG_NOSIGNAL | MSG_DONTWAIT);
		assert_true(sent > 0);
		at += (size_t)sent;
	}
}

/* Replaces out with all that comes, and closes fd. Returns the HTTP status; 0: nothing came. */
static inline unsigned read_answer(int fd, struct buf *out)
{
	unsigned status = 0;
	buf_clear(out);
	for (ssize_t n = 1; n > 0; out->len += n > 0 ? (size_t)n : 0) {
		await(fd, POLLIN);
		n = recv(fd, buf_reserve(out, 1 << 16), 1 << 16, 0);
	}
	close(fd);
	return sscanf(buf_str(out), "HTTP/1.1 %u", &status) == 1 ? status : 0;
}

/* The one child of this process; 0: it has none. */
static inline pid_t child(void)
{
	int pid;
	FILE *f = fopen("/proc/thread-self/children", "re");
	assert_non_null(f);
	int found = fscanf(f, "%d", &pid);
	fclose(f);
	return found == 1 ? pid : 0;
}
