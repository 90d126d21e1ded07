/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/socket/keep.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdint.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "control/helpers/shared/jail.h"
#include "control/helpers/shared/refuse.h"

#define LOOK_MS 60000

/* Sends 'S' with the API's listening socket. */
static bool hand_over(int to)
{
	char byte = 'S', ctl[CMSG_SPACE(sizeof(int))] = { 0 };
	const int api = KEEP_API_FD;
	struct iovec iov = { &byte, 1 };
	struct msghdr m = { .msg_iov = &iov, .msg_iovlen = 1, .msg_control = ctl, .msg_controllen = sizeof(ctl) };
	struct cmsghdr *h = CMSG_FIRSTHDR(&m);
	*h = (struct cmsghdr){ .cmsg_len = CMSG_LEN(sizeof(int)), .cmsg_level = SOL_SOCKET, .cmsg_type = SCM_RIGHTS };
	memcpy(CMSG_DATA(h), &api, sizeof(api));
	return sendmsg(to, &m, MSG_NOSIGNAL | MSG_DONTWAIT) == 1;
}

/* Accepts a meshd, unless the current one is still connected. Returns the connection of the current one. */
static int welcome(int daemon)
{
	char byte;
	int fd = accept4(KEEP_CONTROL_FD, NULL, NULL, SOCK_CLOEXEC);
	if (fd < 0)
		return daemon;
	bool lives = daemon >= 0 && recv(daemon, &byte, 1, MSG_DONTWAIT) != 0;
	if (lives || !hand_over(fd)) {
		close(fd);
		return daemon;
	}
	if (daemon >= 0)
		close(daemon);
	return fd;
}

static bool is_removed(int file)
{
	struct stat st;
	return fstat(file, &st) || !st.st_nlink;
}

int keep_main(const char *control_path)
{
	int daemon = -1, control = open(control_path, O_PATH | O_CLOEXEC);
	int64_t gone = clock_mono_ms();
	signal(SIGPIPE, SIG_IGN);
	signal(SIGHUP, SIG_IGN);
	jail_forget_environment();
	confine(&(struct confine){ .name = "mesh-socket",
	                           .user = CONFINE_SOCKET,
	                           .outlives = true,
	                           .calls = "accept4 setsockopt fstat newfstatat" });
	for (;;) {
		int64_t left = daemon >= 0 ? -1 : gone + KEEP_PATIENCE_MS - clock_mono_ms();
		struct pollfd f[] = { { KEEP_CONTROL_FD, POLLIN, 0 },
			              { daemon, POLLIN, 0 },
			              { daemon < 0 && left <= 0 ? KEEP_API_FD : -1, POLLIN, 0 } };
		int n = poll(f, 3, daemon >= 0 ? -1 : left > 0 ? (int)left : LOOK_MS);
		if (!n && left <= 0 && is_removed(control))
			return 0; /* the node's run directory was removed: no meshd will come */
		char byte = 0;
		if (n > 0 && f[1].revents && recv(daemon, &byte, 1, MSG_DONTWAIT) <= 0) {
			close(daemon);
			daemon = -1;
			gone = clock_mono_ms();
		}
		if (byte == 'Q')
			return 0;
		if (n > 0 && f[0].revents)
			daemon = welcome(daemon);
		else if (n > 0 && f[2].revents)
			refuse_client(KEEP_API_FD, "meshd does not run on this node");
	}
}
