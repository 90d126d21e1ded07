/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define CONNS_MAX 64 /* TCP clients of one task */
#define CONN_IDLE_NS (10 * NS_PER_SEC)

static void conn_close(struct conn *c)
{
	c->closing = true;
}

static void conn_query(struct resolver *s, struct conn *c, const uint8_t *msg, size_t n, int64_t now)
{
	static uint8_t out[DNS_TCP_MAX];
	struct dns_query q;
	size_t len = 0;
	switch (dns_handle(s, c->task, msg, n, &q, sizeof(out), true, out, &len, now)) {
	case V_ANSWER:
		dns_conn_send(s, c, out, len);
		return;
	case V_HOLD:
		dns_send_granted(s, c->task, c, NULL, &q, out, len);
		return;
	case V_FORWARD:
		dns_fwd_start(s, c->task, c, NULL, msg, &q, now);
		return;
	case V_DROP:
		conn_close(c);
		return;
	}
}

static void conn_read(struct resolver *s, struct conn *c, int64_t now)
{
	uint8_t *p = buf_reserve(&c->in, 4096);
	ssize_t n = recv(c->src.fd, p, 4096, MSG_DONTWAIT);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	if (n <= 0) {
		conn_close(c);
		return;
	}
	dns_orders_catch_up(s, now);
	if (c->task->dead)
		return;
	c->in.len += (size_t)n;
	c->deadline = now + CONN_IDLE_NS;
	size_t at = 0;
	while (!c->closing && c->in.len - at >= 2) {
		size_t want = dns_get16(c->in.data + at);
		if (c->in.len - at < want + 2)
			break;
		conn_query(s, c, c->in.data + at + 2, want, now);
		at += want + 2;
	}
	buf_consume(&c->in, at);
}

void dns_conn_on_event(struct resolver *s, struct conn *c, uint32_t events, int64_t now)
{
	if (c->closing || c->task->dead)
		return;
	if (events & EPOLLOUT)
		dns_conn_flush(s, c);
	if (!c->closing && (events & (EPOLLIN | EPOLLHUP | EPOLLERR)))
		conn_read(s, c, now);
}

void dns_conn_accept(struct resolver *s, struct task *t, int64_t now)
{
	int fd = accept4(t->tcp.fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
	if (fd < 0)
		return;
	if (t->n_conns >= CONNS_MAX) {
		close(fd);
		return;
	}
	struct conn *c = XNEW(struct conn);
	c->src = (struct src){ SRC_CONN, fd };
	c->task = t;
	c->deadline = now + CONN_IDLE_NS;
	c->next = s->conns;
	if (s->conns)
		s->conns->prev = c;
	s->conns = c;
	t->n_conns++;
	dns_watch(s, &c->src, EPOLLIN, EPOLL_CTL_ADD);
}

void dns_conn_free(struct resolver *s, struct conn *c)
{
	*(c->prev ? &c->prev->next : &s->conns) = c->next;
	if (c->next)
		c->next->prev = c->prev;
	dns_src_close(s, &c->src);
	dns_held_drop_conn(c);
	c->task->n_conns--;
	buf_fini(&c->in);
	buf_fini(&c->out);
	free(c);
}
