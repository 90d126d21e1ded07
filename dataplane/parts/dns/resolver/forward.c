/* SPDX-License-Identifier: GPL-2.0-or-later */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define TRY_NS (2 * NS_PER_SEC)

static void fwd_answer(struct resolver *s, struct fwd *f, const uint8_t *msg, size_t n)
{
	uint8_t tmp[DNS_UDP_MAX];
	int64_t now = clock_mono_ns();
	if (f->task->dead)
		return;
	dns_note_answer(s, f->task, &f->q, msg, now);
	dns_note_addresses(s, f->task, &f->q, msg, n, now);
	if (!f->conn)
		n = dns_fit_udp(&f->q, f->msg, &msg, n, tmp);
	dns_send_granted(s, f->task, f->conn, &f->client, &f->q, msg, n);
}

static void fwd_unlink(struct resolver *s, struct fwd *f)
{
	if (s->unasked == f)
		s->unasked = f->next;
	if (f->awaits)
		*TAKE(f->awaits) = NULL;
	*(f->prev ? &f->prev->next : &s->fwd_head) = f->next;
	*(f->next ? &f->next->prev : &s->fwd_tail) = f->prev;
	f->prev = f->next = NULL;
}

static void fwd_append(struct resolver *s, struct fwd *f)
{
	f->prev = s->fwd_tail;
	f->next = NULL;
	*(s->fwd_tail ? &s->fwd_tail->next : &s->fwd_head) = f;
	s->fwd_tail = f;
	if (!s->unasked)
		s->unasked = f;
}

static void fwd_finish(struct resolver *s, struct fwd *f)
{
	dns_src_close(s, &f->src);
	f->closing = true;
}

static void fwd_fail(struct resolver *s, struct fwd *f)
{
	uint8_t out[DNS_UDP_MIN];
	size_t n = dns_build(f->msg, &f->q, DNS_SERVFAIL, NULL, 0, sizeof(out), out);
	dns_count(s, DNS_N_FAILED);
	fwd_answer(s, f, out, n);
	fwd_finish(s, f);
}

/* The next try, or SERVFAIL when there have been enough. Keeps the list in the order of deadlines. */
static void fwd_next(struct resolver *s, struct fwd *f, int64_t now)
{
	if (f->tries >= (f->servers.n > 2 ? f->servers.n : 2)) {
		fwd_fail(s, f);
		return;
	}
	f->tries++;
	f->id = (uint16_t)mesh_rng_next(&s->rng);
	dns_put16(f->msg, f->id);
	f->sent = 0;
	buf_clear(&f->in);
	dns_src_close(s, &f->src);
	fwd_unlink(s, f);
	f->deadline = now + TRY_NS;
	fwd_append(s, f);
}

static void put_ask(const struct fwd *f, struct dns_ask *out)
{
	*out = (struct dns_ask){ .task = f->task->id,
		                 .server = (uint8_t)((f->tries - 1) % f->servers.n),
		                 .tcp = f->conn != NULL,
		                 .len = (uint16_t)f->len };
	memcpy(out->question, f->msg, f->len);
}

bool dns_fwd_ask(struct resolver *s)
{
	while (s->unasked && s->batches_sent - s->batches_done < BATCHES_MAX) {
		struct fwd **batch = s->batches[s->batches_sent % BATCHES_MAX], *f = s->unasked;
		struct dns_request r = { .kind = DNS_REQUEST_SOCKETS };
		memset(batch, 0, sizeof(*s->batches));
		for (; f && r.n < DNS_ASKS_MAX; f = f->next) {
			batch[r.n] = f;
			put_ask(f, &r.asks[r.n++]);
		}
		if (!dns_request_send(&r))
			return false;
		for (size_t i = 0; i < r.n; i++)
			batch[i]->awaits = &batch[i];
		s->unasked = f;
		s->batches_sent++;
	}
	return true;
}

void dns_fwd_take_sockets(struct resolver *s, uint32_t opened, const int *fds, int64_t now)
{
	struct fwd **batch = s->batches[s->batches_done++ % BATCHES_MAX];
	for (unsigned i = 0; i < DNS_ASKS_MAX; i++) {
		CLEAN_CLOSE int fd = opened >> i & 1 ? *fds++ : -1;
		struct fwd *f = batch[i];
		if (!f)
			continue;
		f->awaits = NULL;
		f->src.fd = TAKE_FD(fd);
		if (f->src.fd < 0)
			fwd_next(s, f, now);
		else
			dns_watch(s, &f->src, f->conn ? EPOLLOUT : EPOLLIN, EPOLL_CTL_ADD);
	}
}

void dns_fwd_start(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                   const uint8_t *msg, const struct dns_query *q, int64_t now)
{
	struct fwd *f = XNEW(struct fwd);
	f->src = (struct src){ SRC_FWD, -1 };
	f->task = t;
	f->conn = c;
	if (client)
		f->client = *client;
	f->q = *q;
	f->edns = q->edns;
	f->len = dns_ask_build(msg, q, f->edns, f->msg);
	f->servers = *dns_servers_of(s, t);
	t->n_forwards++;
	s->n_forwards++;
	fwd_append(s, f);
	dns_count(s, DNS_N_FORWARDED);
	fwd_next(s, f, now);
}

/*
 * After an error code, asks the same resolver without an OPT record, or the next one, as the C library does (res_send).
 * False: the code is the answer.
 */
static bool fwd_again(struct resolver *s, struct fwd *f, int rcode, int64_t now)
{
	if (f->edns && (rcode == DNS_FORMERR || rcode == DNS_NOTIMP || rcode == DNS_BADVERS)) {
		f->edns = false;
		f->len = dns_ask_build(f->msg, &f->q, false, f->msg);
		f->tries--;
	} else if ((rcode != DNS_SERVFAIL && rcode != DNS_NOTIMP && rcode != DNS_REFUSED) || f->tries >= f->servers.n) {
		return false;
	}
	fwd_next(s, f, now);
	return true;
}

/*
 * Takes a message from the resolver. True: it answers f's question, and the client has it or another attempt was made.
 * False: it does not.
 */
static bool fwd_take(struct resolver *s, struct fwd *f, const uint8_t *msg, size_t n, int64_t now)
{
	static uint8_t out[DNS_TCP_MAX]; /* too big for the stack */
	struct dns_response r;
	if (dns_response_parse(msg, n, &f->q, &r) != 0 || r.id != f->id)
		return false;
	if (fwd_again(s, f, r.rcode, now))
		return true;
	if (r.len > 12) {
		memcpy(out, msg, r.len);
		dns_put16(out + 10, r.additional);
		dns_cache_put(s->cache, &f->q, f->servers.scope, out, r.len, &r, now / NS_PER_SEC);
		n = dns_readdress(f->msg, &f->q, out, r.len, sizeof(out));
	} else {
		n = dns_build(f->msg, &f->q, r.rcode, NULL, 0, sizeof(out), out);
		out[2] |= r.truncated ? 0x02 : 0;
	}
	fwd_answer(s, f, out, n);
	fwd_finish(s, f);
	return true;
}

static void on_fwd_udp(struct resolver *s, struct fwd *f, int64_t now)
{
	uint8_t msg[DNS_UDP_MAX];
	for (;;) {
		ssize_t n = recv(f->src.fd, msg, sizeof(msg), MSG_DONTWAIT);
		if (n < 0 && errno == EAGAIN)
			return; /* a forged or broken message is ignored: the right one may still come */
		if (n < 0) {
			fwd_next(s, f, now);
			return;
		}
		if (fwd_take(s, f, msg, (size_t)n, now))
			return;
	}
}

/* False when the connection is of no more use. */
static bool fwd_tcp_write(struct resolver *s, struct fwd *f)
{
	uint8_t head[2];
	dns_put16(head, (unsigned)f->len);
	while (f->sent < f->len + 2) {
		bool in_head = f->sent < 2;
		const uint8_t *p = in_head ? head + f->sent : f->msg + f->sent - 2;
		size_t left = in_head ? 2 - f->sent : f->len + 2 - f->sent;
		ssize_t n = send(f->src.fd, p, left, MSG_NOSIGNAL | MSG_DONTWAIT | (in_head ? MSG_MORE : 0));
		if (n < 0)
			return errno == EAGAIN;
		f->sent += (size_t)n;
	}
	dns_watch(s, &f->src, EPOLLIN, EPOLL_CTL_MOD);
	return true;
}

static bool fwd_tcp_read(struct resolver *s, struct fwd *f, int64_t now)
{
	for (;;) {
		uint8_t *p = buf_reserve(&f->in, 4096);
		ssize_t n = recv(f->src.fd, p, 4096, MSG_DONTWAIT);
		if (n < 0)
			return errno == EAGAIN;
		if (n == 0)
			return false;
		f->in.len += (size_t)n;
		if (f->in.len < 2)
			continue;
		size_t want = dns_get16(f->in.data);
		if (f->in.len >= want + 2)
			return fwd_take(s, f, f->in.data + 2, want, now);
	}
}

void dns_fwd_on_event(struct resolver *s, struct fwd *f, uint32_t events, int64_t now)
{
	if (f->closing)
		return;
	if (!f->conn) {
		on_fwd_udp(s, f, now);
		return;
	}
	bool ok = true;
	if (events & EPOLLOUT)
		ok = fwd_tcp_write(s, f);
	if (ok && (events & (EPOLLIN | EPOLLERR | EPOLLHUP)))
		ok = fwd_tcp_read(s, f, now);
	if (!ok && !f->closing)
		fwd_next(s, f, now);
}

void dns_fwd_expire(struct resolver *s, int64_t now)
{
	/* A new try goes to the end of the list with a later deadline, so this ends. */
	while (s->fwd_head && now >= s->fwd_head->deadline) {
		struct fwd *f = s->fwd_head;
		if (!f->closing && !f->task->dead) {
			dns_count(s, DNS_N_TIMEOUTS);
			fwd_next(s, f, now);
		}
		if (f->closing || f->task->dead)
			dns_fwd_free(s, f);
	}
}

void dns_fwd_free(struct resolver *s, struct fwd *f)
{
	fwd_unlink(s, f);
	dns_src_close(s, &f->src);
	f->task->n_forwards--;
	s->n_forwards--;
	buf_fini(&f->in);
	free(f);
}
