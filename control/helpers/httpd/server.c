/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/helpers/httpd/server.h"

#include <errno.h>
#include <malloc.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/channel.h"
#include "base/os/clock.h"
#include "base/os/confine.h"

#define LISTENER_FD (CHANNEL_FD + 1)
#define CONNS_MAX 64
#define SHORTAGE_MS 100 /* without accepting, after the machine had no descriptor or memory for a connection */

struct conn {
	int fd;
	int64_t deadline_ms; /* 0: none */
	void *request;       /* NULL: it has its answer */
	bool drain;
	struct buf answer;
	size_t sent;
};

struct server {
	const struct httpd_site *site;
	struct conn conns[CONNS_MAX];
	size_t n;
	int64_t accept_at_ms;
};

/* ---- the daemon ---- */

static void send_message(const void *p, size_t n)
{
	if (channel_send(CHANNEL_FD, p, n, NULL, 0))
		_exit(1);
}

static void receive_until(struct buf *b, size_t bytes)
{
	while (b->len < bytes) {
		ssize_t n = channel_receive(CHANNEL_FD, buf_reserve(b, HTTPD_PIECE_MAX), HTTPD_PIECE_MAX, NULL);
		if (n <= 0)
			_exit(1);
		b->len += (size_t)n;
	}
}

void httpd_ask(const void *question, size_t n, const struct buf *body, struct httpd_reply *out)
{
	struct httpd_answer head;
	send_message(question, n);
	for (size_t at = 0; body && at < body->len; at += HTTPD_PIECE_MAX)
		send_message(body->data + at, body->len - at < HTTPD_PIECE_MAX ? body->len - at : HTTPD_PIECE_MAX);
	receive_until(&out->body, sizeof(head));
	memcpy(&head, out->body.data, sizeof(head));
	buf_consume(&out->body, sizeof(head));
	receive_until(&out->body, head.body_bytes);
	out->status = head.status;
}

/* ---- a connection ---- */

static const char *reason_of(unsigned status)
{
	static const struct {
		unsigned status;
		const char *text;
	} all[] = { { 200, "OK" },
		    { 202, "Accepted" },
		    { 403, "Forbidden" },
		    { 404, "Not Found" },
		    { 405, "Method Not Allowed" },
		    { 413, "Content Too Large" },
		    { 503, "Service Unavailable" } };
	for (size_t i = 0; i < ARRAY_SIZE(all); i++)
		if (all[i].status == status)
			return all[i].text;
	return "Bad Request";
}

static void forget_request(const struct httpd_site *site, struct conn *c)
{
	if (c->request && site->fini)
		site->fini(c->request);
	free(TAKE(c->request));
}

static void feed(const struct httpd_site *site, struct conn *c, const char *p, size_t n)
{
	struct httpd_reply r = { 0 };
	site->feed(c->request, p, n, &r);
	if (!r.status)
		return;
	forget_request(site, c);
	c->drain = r.drain;
	buf_printf(&c->answer, "HTTP/1.1 %u %s\r\nContent-Type: %s\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n",
	           r.status, reason_of(r.status), site->content_type, r.body.len);
	if (!r.head)
		buf_put(&c->answer, r.body.data, r.body.len);
	buf_fini(&r.body);
}

static bool is_sending(const struct conn *c)
{
	return c->sent < c->answer.len;
}

/* False: the connection is to be closed. */
static bool advance(const struct httpd_site *site, struct conn *c)
{
	static char in[64 << 10];
	if (!is_sending(c)) {
		ssize_t n = recv(c->fd, in, sizeof(in), 0);
		if (n <= 0)
			return n && errno == EAGAIN;
		if (c->request)
			feed(site, c, in, (size_t)n);
		if (!is_sending(c))
			return true;
	}
	ssize_t n = send(c->fd, c->answer.data + c->sent, c->answer.len - c->sent, MSG_NOSIGNAL);
	if (n < 0)
		return errno == EAGAIN;
	c->sent += (size_t)n;
	return is_sending(c) || c->drain;
}

/* The last connection takes its place. */
static void drop(struct server *s, struct conn *c)
{
	forget_request(s->site, c);
	buf_fini(&c->answer);
	close(c->fd);
	*c = s->conns[--s->n];
}

/* ---- the loop ---- */

static void accept_one(struct server *s)
{
	int fd = accept4(LISTENER_FD, NULL, NULL, SOCK_NONBLOCK);
	if (fd < 0) {
		if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS)
			s->accept_at_ms = clock_mono_ms() + SHORTAGE_MS;
	} else if (s->n == CONNS_MAX) {
		close(fd);
	} else {
		s->conns[s->n++] = (struct conn){ fd, s->site->timeout_ms ? clock_mono_ms() + s->site->timeout_ms : 0,
			                          xcalloc(1, s->site->request_bytes) };
	}
}

/* Returns -1 if nothing is due. */
static int time_to_wait(const struct server *s, int64_t now)
{
	int64_t next = s->accept_at_ms > now ? s->accept_at_ms : INT64_MAX;
	for (size_t i = 0; i < s->n; i++)
		if (s->conns[i].deadline_ms && s->conns[i].deadline_ms < next)
			next = s->conns[i].deadline_ms;
	return next == INT64_MAX ? -1 : next > now ? (int)(next - now) : 0;
}

/* False: the daemon has gone. */
static bool turn(struct server *s)
{
	int64_t now = clock_mono_ms();
	struct pollfd fds[2 + CONNS_MAX] = { { CHANNEL_FD, POLLIN },
		                             { s->accept_at_ms > now ? -1 : LISTENER_FD, POLLIN } };
	for (size_t i = 0; i < s->n; i++)
		fds[2 + i] = (struct pollfd){ s->conns[i].fd, is_sending(&s->conns[i]) ? POLLOUT : POLLIN };
	if (poll(fds, 2 + s->n, time_to_wait(s, now)) < 0)
		return errno == EINTR;
	now = clock_mono_ms();
	for (size_t i = s->n; i--;) {
		struct conn *c = &s->conns[i];
		if ((fds[2 + i].revents && !advance(s->site, c)) || (c->deadline_ms && now >= c->deadline_ms))
			drop(s, c);
	}
	if (fds[1].revents)
		accept_one(s);
	return !fds[0].revents;
}

int httpd_main(const struct httpd_site *site)
{
	static struct server s;
	s.site = site;
	(void)mallopt(M_MMAP_THRESHOLD, 128 << 10); /* the memory of a large body returns to the kernel */
	/* For a firewall, a connection belongs to the user that has accepted it. */
	confine(&(struct confine){
		.name = site->name, .user = site->user, .counts_as_root = true, .calls = "accept4" });
	while (turn(&s))
		;
	return 1;
}
