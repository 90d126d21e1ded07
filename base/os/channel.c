/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/channel.h"

#include <assert.h>
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

union control {
	struct cmsghdr head;
	char bytes[CMSG_SPACE(CHANNEL_FDS_MAX * sizeof(int))];
};

int channel_send(int channel, const void *p, size_t n, const int *fds, size_t n_fds)
{
	union control control = { .bytes = { 0 } };
	struct iovec iov = { (void *)p, n };
	struct msghdr m = { .msg_iov = &iov, .msg_iovlen = 1 };
	assert(n && n_fds <= CHANNEL_FDS_MAX);
	if (n_fds) {
		control.head = (struct cmsghdr){ CMSG_LEN(n_fds * sizeof(int)), SOL_SOCKET, SCM_RIGHTS };
		memcpy(CMSG_DATA(&control.head), fds, n_fds * sizeof(int));
		m.msg_control = &control;
		m.msg_controllen = CMSG_SPACE(n_fds * sizeof(int));
	}
	return TEMP_FAILURE_RETRY(sendmsg(channel, &m, MSG_NOSIGNAL)) < 0 ? -errno : 0;
}

ssize_t channel_receive(int channel, void *p, size_t cap, int *fds)
{
	union control control;
	struct iovec iov = { p, cap };
	struct msghdr m = { .msg_iov = &iov, .msg_iovlen = 1 };
	if (fds) {
		memset(fds, -1, CHANNEL_FDS_MAX * sizeof(int));
		m.msg_control = &control;
		m.msg_controllen = sizeof(control);
	}
	ssize_t n = TEMP_FAILURE_RETRY(recvmsg(channel, &m, MSG_CMSG_CLOEXEC));
	if (n < 0)
		return -errno;
	const struct cmsghdr *h = fds ? CMSG_FIRSTHDR(&m) : NULL;
	if (h && h->cmsg_level == SOL_SOCKET && h->cmsg_type == SCM_RIGHTS)
		memcpy(fds, CMSG_DATA(h), h->cmsg_len - CMSG_LEN(0));
	return m.msg_flags & MSG_TRUNC ? -EMSGSIZE : n;
}
