/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the sockets of the client and the server have in common. */
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <sys/time.h>

#include "control/features/bench/helpers/bench.h"

int bench_socket_error(void)
{
	return errno == EAGAIN || errno == EINPROGRESS ? -ETIMEDOUT : -errno;
}

/* A reset leaves no socket in TIME_WAIT, and discards what a stream has queued. */
int bench_socket_prepare(int fd)
{
	static const struct timeval wait = { BENCH_WAIT_MS / 1000, BENCH_WAIT_MS % 1000 * 1000 };
	static const struct linger reset = { .l_onoff = 1 };
	static const int on = 1;

	if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &wait, sizeof(wait)) ||
	    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &wait, sizeof(wait)) ||
	    setsockopt(fd, SOL_SOCKET, SO_LINGER, &reset, sizeof(reset)) ||
	    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on)))
		return -errno;
	return 0;
}

int bench_socket_send(int fd, const void *p, size_t n)
{
	ssize_t sent = send(fd, p, n, MSG_NOSIGNAL);
	if (sent < 0)
		return bench_socket_error();
	return (size_t)sent == n ? 0 : -ETIMEDOUT;
}

int bench_socket_receive(int fd, void *p, size_t n)
{
	ssize_t got = recv(fd, p, n, MSG_WAITALL);
	if (got < 0)
		return bench_socket_error();
	return (size_t)got == n ? 0 : -ECONNRESET;
}
