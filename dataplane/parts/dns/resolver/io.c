/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What the resolver's loop waits for, and answers to clients. */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "dataplane/parts/dns/resolver/internal.h"

void dns_watch(struct resolver *s, struct src *src, uint32_t events, int op)
{
	struct epoll_event ev = { .events = events, .data.ptr = src };
	(void)epoll_ctl(s->epfd, op, src->fd, &ev); /* then the client's question times out */
}

/* A closed socket stays in the epoll set while a shim or the daemon has a copy of it. */
void dns_src_close(struct resolver *s, struct src *src)
{
	if (src->fd < 0)
		return;
	(void)epoll_ctl(s->epfd, EPOLL_CTL_DEL, src->fd, NULL); /* It may not be in the set. */
	close(src->fd);
	src->fd = -1;
}

void dns_conn_flush(struct resolver *s, struct conn *c)
{
	while (c->out.len) {
		ssize_t n = send(c->src.fd, c->out.data, c->out.len, MSG_NOSIGNAL | MSG_DONTWAIT);
		if (n < 0 && errno == EINTR)
			continue;
		if (n < 0 && errno != EAGAIN) {
			c->closing = true;
			return;
		}
		if (n < 0)
			break;
		buf_consume(&c->out, (size_t)n);
	}
	/* A client that does not read its answers is not read from either. */
	uint32_t in = c->out.len > DNS_TCP_MAX ? 0 : EPOLLIN;
	dns_watch(s, &c->src, in | (c->out.len ? EPOLLOUT : 0), EPOLL_CTL_MOD);
}

void dns_conn_send(struct resolver *s, struct conn *c, const uint8_t *msg, size_t n)
{
	uint8_t head[2];
	dns_put16(head, (unsigned)n);
	buf_put(&c->out, head, 2);
	buf_put(&c->out, msg, n);
	dns_conn_flush(s, c);
}

void dns_send(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client, const uint8_t *msg,
              size_t n)
{
	if (c && !c->closing)
		dns_conn_send(s, c, msg, n);
	if (!c && sendto(t->udp.fd, msg, n, MSG_DONTWAIT, (const struct sockaddr *)client, sizeof(*client)) < 0)
		dns_count(s, DNS_N_DROPPED);
}

bool dns_request_send(const struct dns_request *r)
{
	return send(CHANNEL_FD, r, dns_request_size(r), MSG_DONTWAIT | MSG_NOSIGNAL) >= 0;
}
