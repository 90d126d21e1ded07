/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A socket stays in the network namespace in which it was made, whichever thread uses it. */
#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/core/mem.h"
#include "dataplane/dp.h"
#include "dataplane/netlink/netns.h"

static int open_here(int family, int type)
{
	int fd = socket(family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	return fd < 0 ? -errno : fd;
}

int dp_socket(pid_t pid, int family, int type)
{
	if (!pid)
		return open_here(family, type);
	CLEAN_CLOSE int ns = netns_open(pid, NULL);
	int prev = ns < 0 ? ns : netns_enter(ns, NULL);
	if (prev < 0)
		return prev;
	int fd = open_here(family, type);
	netns_leave(prev);
	return fd;
}
