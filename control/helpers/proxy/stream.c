/* SPDX-License-Identifier: GPL-2.0-or-later */
/* TCP. Bytes stay in the socket that received them until the other one has taken them, so a connection has no buffer. */
#include <errno.h>
#include <netinet/tcp.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "control/helpers/proxy/proxy.h"
#include "control/helpers/proxy/source.h"
#include "dataplane/state/proxy_fds.h"

#define EVENTS (EPOLLIN | EPOLLOUT | EPOLLET)
#define ROUNDS 8 /* of copying, before other connections get their turn */

struct stream {
	struct proxy_watch watch;
	int fd[2];      /* the client's and the program's; -1 once it has ended */
	bool ended[2];  /* the FIN from fd[i] has been passed on */
	bool connected; /* to the program */
	struct stream *next_closed;
};
static struct stream *closed;
static int spare = -1; /* closed for a moment, to refuse a client when no descriptor is left */

static void reset(int fd)
{
	const struct linger at_once = { .l_onoff = 1 };
	setsockopt(fd, SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
	close(fd);
}

static void finish(struct stream *s, bool failed)
{
	for (int i = 0; i < 2; i++) {
		if (failed)
			reset(s->fd[i]);
		else
			close(s->fd[i]);
		s->fd[i] = -1;
	}
	s->next_closed = closed;
	closed = s;
}

void stream_sweep(void)
{
	while (closed) {
		struct stream *s = closed;
		closed = s->next_closed;
		free(s);
	}
}

enum progress { WAITS, MORE, FAILED };

static enum progress copy(struct stream *s, int from)
{
	static char bytes[65536];
	for (int round = 0; round < ROUNDS; round++) {
		ssize_t n = s->ended[from] ? 0 : recv(s->fd[from], bytes, sizeof(bytes), MSG_PEEK);
		if (n == 0 && !s->ended[from]) {
			s->ended[from] = true;
			return shutdown(s->fd[!from], SHUT_WR) ? FAILED : WAITS;
		}
		if (n > 0)
			n = send(s->fd[!from], bytes, (size_t)n, MSG_NOSIGNAL);
		if (n <= 0)
			return !n || errno == EAGAIN ? WAITS : FAILED;
		if (recv(s->fd[from], bytes, (size_t)n, MSG_TRUNC) != n)
			return FAILED;
	}
	return MORE;
}

/* A socket that still connects cannot be shut down. It reports an event when that is over. */
static bool connects(int fd)
{
	struct tcp_info info;
	socklen_t len = sizeof(info);
	return getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) == 0 && info.tcpi_state == TCP_SYN_SENT;
}

static void on_ready(struct proxy *p, struct proxy_watch *w, uint32_t events)
{
	struct stream *s = (struct stream *)w;
	if (s->fd[0] < 0 || (!s->connected && connects(s->fd[1])))
		return;
	s->connected = true;
	/* An answer that came before a reset is passed on first. */
	enum progress down = copy(s, 1), up = copy(s, 0);
	if (up == FAILED || down == FAILED || (events & EPOLLERR))
		finish(s, true);
	else if (s->ended[0] && s->ended[1])
		finish(s, false);
	else if (up == MORE || down == MORE) /* the socket has data, so this queues another event */
		epoll_ctl(p->epoll, EPOLL_CTL_MOD, s->fd[up != MORE], &(struct epoll_event){ EVENTS, { .ptr = s } });
}

/* A socket that connects to the port that the client has dialled; -1: there is none. */
static int dial(const struct proxy *p, int client)
{
	struct sockaddr_in6 dialled = { 0 }, from = { 0 };
	socklen_t len = sizeof(dialled);
	if (getsockname(client, (struct sockaddr *)&dialled, &len) ||
	    getpeername(client, (struct sockaddr *)&from, &len))
		return -1;
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_port = dialled.sin6_port, .sin_addr = p->task };
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
	if (fd < 0)
		return -1;
	bool has_source = source_is_task(&from.sin6_addr, &dialled.sin6_addr) || source_bind(fd, &from.sin6_addr);
	if (has_source && (!connect(fd, (struct sockaddr *)&to, sizeof(to)) || errno == EINPROGRESS))
		return fd;
	close(fd);
	return -1;
}

static void begin(const struct proxy *p, int client)
{
	const int on = 1;
	int program = dial(p, client);
	struct stream *s = program < 0 ? NULL : malloc(sizeof(*s));
	if (!s) {
		reset(client);
		if (program >= 0)
			close(program);
		return;
	}
	*s = (struct stream){ .watch.ready = on_ready, .fd = { client, program } };
	setsockopt(client, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof(on));
	for (int i = 0; i < 2 && s->fd[i] >= 0; i++) {
		setsockopt(s->fd[i], IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
		if (epoll_ctl(p->epoll, EPOLL_CTL_ADD, s->fd[i], &(struct epoll_event){ EVENTS, { .ptr = s } }))
			finish(s, true);
	}
}

void stream_accept(struct proxy *p, struct proxy_watch *, uint32_t)
{
	if (spare >= 0)
		close(spare);
	int client = accept4(PROXY_FD_TCP, NULL, NULL, SOCK_NONBLOCK);
	spare = dup(PROXY_FD_TCP);
	if (client >= 0)
		begin(p, client);
	if (spare < 0)
		spare = dup(PROXY_FD_TCP);
}
