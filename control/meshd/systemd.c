/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The protocols of sd_listen_fds(3) and sd_notify(3). */
#include "control/meshd/systemd.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "base/core/mem.h"

#define FIRST_FD 3

static struct sockaddr_un listener; /* where systemd listens; no family: nowhere */
static socklen_t listener_len;

static void take_listener(void)
{
	const char *path = getenv("NOTIFY_SOCKET");
	size_t n = path ? strlen(path) : 0;
	if (n < 2 || n >= sizeof(listener.sun_path) || !strchr("/@", *path))
		return;
	listener.sun_family = AF_UNIX;
	memcpy(listener.sun_path, path, n);
	if (*path == '@') /* an abstract address */
		listener.sun_path[0] = 0;
	listener_len = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + n);
}

static int take_socket(char path[PATH_MAX], struct mesh_err *err)
{
	const char *pid = getenv("LISTEN_PID"), *fds = getenv("LISTEN_FDS");
	struct sockaddr_un sun = { 0 };
	socklen_t n = sizeof(sun) - 1;
	int on = 0;
	socklen_t on_len = sizeof(on);
	if (!pid || !fds || atoi(pid) != getpid() || atoi(fds) < 1)
		return 0;
	if (atoi(fds) > 1)
		return mesh_fail(err, MESH_E_USAGE, "systemd passes %s sockets: meshd takes one, for its API", fds);
	if (getsockname(FIRST_FD, (struct sockaddr *)&sun, &n) || sun.sun_family != AF_UNIX || sun.sun_path[0] != '/' ||
	    getsockopt(FIRST_FD, SOL_SOCKET, SO_ACCEPTCONN, &on, &on_len) || !on)
		return mesh_fail(err, MESH_E_USAGE, "systemd passes something else than a listening unix socket");
	if (fcntl(FIRST_FD, F_SETFD, FD_CLOEXEC) || fcntl(FIRST_FD, F_SETFL, O_NONBLOCK))
		return mesh_fail(err, -errno, "socket of systemd");
	snprintf(path, PATH_MAX, "%s", sun.sun_path);
	return FIRST_FD;
}

int systemd_take(char path[PATH_MAX], struct mesh_err *err)
{
	static const char *const ours[] = { "NOTIFY_SOCKET", "LISTEN_PID", "LISTEN_FDS", "LISTEN_FDNAMES" };
	take_listener();
	int fd = take_socket(path, err);
	for (size_t i = 0; i < ARRAY_SIZE(ours); i++)
		(void)unsetenv(ours[i]);
	return fd;
}

void systemd_tell(const char *state)
{
	if (!listener.sun_family)
		return;
	CLEAN_CLOSE int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	if (fd >= 0) /* systemd reports on its side when it hears nothing */
		(void)sendto(fd, state, strlen(state), MSG_NOSIGNAL, (const struct sockaddr *)&listener, listener_len);
}
