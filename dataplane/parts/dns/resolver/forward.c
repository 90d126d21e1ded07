/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the upstream servers, one at a time. */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define TRY_NS (2 * NS_PER_SEC)

/* ---- the list of tries ---- */

static void fwd_unlink(struct resolver *s, struct fwd *f)
{
	if (s->unasked == f)
		s->unasked = f->next;
	if (s->timely == f)
		s->timely = f->next;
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
	if (!s->timely)
		s->timely = f;
}

static struct fwd *fwd_new(struct resolver *s, struct task *t, const uint8_t *msg, const struct dns_query *q)
{
	struct fwd *f = XNEW(struct fwd);
	f->src = (struct src){ SRC_FWD, -1 };
	f->task = t;
	f->q = *q;
	f->edns = q->edns;
	f->len = dns_ask_build(msg, q, f->edns, f->msg);
	f->servers = *dns_servers_of(s, t);
	t->n_forwards++;
	s->n_forwards++;
	fwd_append(s, f);
	return f;
}

void dns_fwd_free(struct resolver *s, struct fwd *f)
{
	fwd_unlink(s, f);
	dns_src_close(s, &f->src);
	f->task->n_forwards--;
	s->n_forwards--;
	buf_fini(&f->in);
	buf_fini(&f->truncated);
	buf_fini(&f->denial);
	free(f);
}

static bool has_ended(const struct fwd *f)
{
	return f->closing || f->task->dead;
}

/* ---- the end of a question ---- */

static void fwd_finish(struct resolver *s, struct fwd *f)
{
	dns_src_close(s, &f->src);
	f->closing = true;
}

/* msg has no OPT record, and room for DNS_TCP_MAX bytes. answered: it is a server's. */
static void fwd_answer(struct resolver *s, struct fwd *f, uint8_t *msg, size_t n, bool answered, int64_t now)
{
	fwd_finish(s, f);
	if (f->task->dead)
		return;

	dns_note_answer(s, f->task, &f->q, msg, FROM_UPSTREAM, now);
	dns_note_forwarded(s, f->task, &f->q, f->servers.keys[f->server], msg[3] & 15, answered, now);
	dns_note_addresses(s, f->task, &f->q, msg, n, now);
	n = dns_pass_on(f->msg, &f->q, msg, n, f->conn ? DNS_TCP_MAX : f->q.udp_size);
	dns_send_granted(s, f->task, f->conn, &f->client, &f->q, msg, n);
}

static uint8_t answer[DNS_TCP_MAX]; /* It is too big for the stack. */

/* Writes an answer without any record, and returns its length. */
static size_t put_code(const struct fwd *f, int rcode)
{
	struct dns_query plain = f->q;
	plain.edns = false;
	return dns_build(f->msg, &plain, rcode > 15 ? DNS_SERVFAIL : rcode, NULL, 0, sizeof(answer), answer);
}

/* A task on internal networks without a route to its servers is told what it would be without them. */
static void fwd_fail(struct resolver *s, struct fwd *f, int64_t now)
{
	int rcode = !f->left && dns_only_internal(f->task) ? DNS_NXDOMAIN : DNS_SERVFAIL;
	dns_count(s, DNS_N_FAILED);
	fwd_answer(s, f, answer, put_code(f, rcode), false, now);
}

/* ---- tries ---- */

static void fwd_try(struct resolver *s, struct fwd *f, unsigned server, int64_t now)
{
	f->server = server;
	f->tcp = f->conn || f->truncated.len;
	f->id = (uint16_t)mesh_rng_next(&s->rng);
	dns_put16(f->msg, f->id);
	f->sent = 0;
	buf_clear(&f->in);
	dns_src_close(s, &f->src);
	fwd_unlink(s, f);
	f->began = now;
	fwd_append(s, f);
}

/* Begins the try at the next server, or ends the question when there have been enough. */
static void fwd_next(struct resolver *s, struct fwd *f, int64_t now)
{
	const struct buf *kept = f->truncated.len ? &f->truncated : &f->denial;

	if (f->is_probe) {
		fwd_finish(s, f);
	} else if (kept->len) {
		memcpy(answer, kept->data, kept->len);
		fwd_answer(s, f, answer, kept->len, true, now);
	} else if (f->tries >= MAX(f->servers.n, 2)) {
		fwd_fail(s, f, now);
	} else {
		unsigned server = dns_health_choose(s, &f->servers, f->asked);
		f->tries++;
		f->asked |= 1u << server;
		fwd_try(s, f, server, now);
	}
}

/* It asks for the name servers of the root, which a server has in its cache unless it only forwards. */
static void probe(struct resolver *s, const struct fwd *of, unsigned server, int64_t now)
{
	static const uint8_t question[] = { 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1 };
	struct dns_query q;
	if (!dns_health_claim_probe(dns_health(s, &of->servers, server, now), now) ||
	    dns_query_parse(question, sizeof(question), &q))
		return;

	struct fwd *f = fwd_new(s, of->task, question, &q);
	f->is_probe = true;
	f->servers = of->servers;
	fwd_try(s, f, server, now);
}

void dns_fwd_start(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                   const uint8_t *msg, const struct dns_query *q, int64_t now)
{
	struct fwd *f = fwd_new(s, t, msg, q);
	f->conn = c;
	if (client)
		f->client = *client;
	dns_count(s, DNS_N_FORWARDED);
	fwd_next(s, f, now);

	for (unsigned i = 0; i < f->servers.n; i++) {
		struct dns_server_tally *h = dns_health(s, &f->servers, i, now);
		if (dns_asks_outside_host(q))
			h->needed_at = now;
		if (i != f->server && h->down_since)
			probe(s, f, i, now);
	}
}

static bool has_other_server(const struct resolver *s, const struct fwd *f)
{
	return dns_health_next_up(s, &f->servers, f->asked) >= 0;
}

/* The questions that wait for the server of f go on to another one. */
static void mark_down(struct resolver *s, const struct fwd *f, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->servers, f->server, now);
	uint64_t key = h->head.key;
	if (h->down_since)
		return;

	h->down_since = now;
	for (struct fwd *other = s->fwd_head, *next; other; other = next) {
		next = other->next;
		bool waits = other != f && !has_ended(other) && other->servers.keys[other->server] == key;
		if (waits && !other->is_probe && !other->denial.len && has_other_server(s, other))
			fwd_next(s, other, now);
	}
}

static void note_loss(struct resolver *s, const struct fwd *f, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->servers, f->server, now);
	h->losses += !f->is_probe;
	h->lost_at = now;
}

/* The server's port is closed, or there is no way to it. A server may do without TCP. */
static void fwd_refused(struct resolver *s, struct fwd *f, int64_t now)
{
	f->heard |= 1u << f->server;
	if (!f->tcp) {
		note_loss(s, f, now);
		mark_down(s, f, now);
	}
	fwd_next(s, f, now);
}

/* ---- the opener ---- */

static void put_ask(const struct fwd *f, struct dns_ask *out)
{
	*out = (struct dns_ask){ .server = (uint8_t)f->server, .tcp = f->tcp, .len = (uint16_t)f->len };
	if (f->task->own.n) {
		out->task = f->task->id;
		out->internal = dns_only_internal(f->task);
	}
	memcpy(out->question, f->msg, f->len);
}

bool dns_fwd_ask(struct resolver *s, int64_t now)
{
	while (s->unasked && s->opener.fd < 0) {
		struct fwd *f = s->unasked;
		s->unasked = f->next;
		if (!has_ended(f))
			fwd_next(s, f, now);
	}

	while (s->unasked && s->batches_sent - s->batches_done < BATCHES_MAX) {
		struct fwd **batch = s->batches[s->batches_sent % BATCHES_MAX], *f = s->unasked;
		struct dns_ask asks[DNS_ASKS_MAX];
		size_t n = 0;
		memset(batch, 0, sizeof(*s->batches));
		for (; f && n < DNS_ASKS_MAX; f = f->next) {
			batch[n] = f;
			put_ask(f, &asks[n++]);
		}
		if (send(s->opener.fd, asks, n * sizeof(*asks), MSG_NOSIGNAL) < 0)
			return false;
		for (size_t i = 0; i < n; i++)
			batch[i]->awaits = &batch[i];
		s->unasked = f;
		s->batches_sent++;
	}
	return true;
}

static void take_batch(struct resolver *s, uint32_t opened, const int *fds, int64_t now)
{
	struct fwd **batch = s->batches[s->batches_done++ % BATCHES_MAX];
	for (unsigned i = 0; i < DNS_ASKS_MAX; i++) {
		CLEAN_CLOSE int fd = opened >> i & 1 ? *fds++ : -1;
		struct fwd *f = batch[i];
		if (!f)
			continue;

		f->awaits = NULL;
		if (has_ended(f))
			continue;
		if (fd < 0) {
			fwd_refused(s, f, now);
			continue;
		}
		f->src.fd = TAKE_FD(fd);
		f->sent_at = now;
		f->left = true;
		dns_watch(s, &f->src, f->tcp ? EPOLLOUT : EPOLLIN, EPOLL_CTL_ADD);
	}
}

void dns_fwd_take_sockets(struct resolver *s, int64_t now)
{
	do {
		uint32_t opened;
		int fds[CHANNEL_FDS_MAX];
		ssize_t n = channel_receive(s->opener.fd, &opened, sizeof(opened), fds);
		if (n <= 0) {
			if (n != -EAGAIN)
				dns_src_close(s, &s->opener);
			return;
		}
		take_batch(s, opened, fds, now);
	} while (s->batches_done != s->batches_sent);
}

/* ---- answers ---- */

/*
 * After an error code, asks the same server without an OPT record, or the next one, as the C library does (res_send).
 * False: the code is the answer.
 */
static bool fwd_again(struct resolver *s, struct fwd *f, int rcode, int64_t now)
{
	if (f->edns && (rcode == DNS_FORMERR || rcode == DNS_NOTIMP || rcode == DNS_BADVERS)) {
		f->edns = false;
		f->len = dns_ask_build(f->msg, &f->q, false, f->msg);
		fwd_try(s, f, f->server, now);
		return true;
	}

	bool failed = rcode == DNS_SERVFAIL || rcode == DNS_NOTIMP || rcode == DNS_REFUSED;
	if (!failed || !(f->truncated.len || f->denial.len || has_other_server(s, f)))
		return false;
	fwd_next(s, f, now);
	return true;
}

/* The server that f has skipped may know a private name that a later one denies. Returns -1 if there is none. */
static int skipped_server(const struct fwd *f)
{
	unsigned first = (unsigned)__builtin_ctz(~f->heard);
	return first < f->server && !f->denial.len ? (int)first : -1;
}

/*
 * Takes a message from the server. True: it answers f's question, and the client has it or another try has begun.
 * False: it does not.
 */
static bool fwd_take(struct resolver *s, struct fwd *f, const uint8_t *msg, size_t n, int64_t now)
{
	struct dns_response r;
	if (dns_response_parse(msg, n, &f->q, &r) != 0 || r.id != f->id)
		return false;

	dns_health_answered(s, f, now);
	f->heard |= 1u << f->server;
	if (f->is_probe)
		fwd_finish(s, f);
	if (f->is_probe || fwd_again(s, f, r.rcode, now))
		return true;

	int skipped = r.rcode == DNS_NXDOMAIN ? skipped_server(f) : -1;

	if (r.len > 12) {
		n = r.len;
		memcpy(answer, msg, n);
		dns_put16(answer + 10, r.additional);
		if (skipped < 0)
			dns_cache_put(s->cache, &f->q, dns_health_scope(s, &f->servers), answer, n, &r,
			              now / NS_PER_SEC);
	} else {
		n = put_code(f, r.rcode);
		answer[2] |= r.truncated ? 0x02 : 0;
	}

	if (skipped >= 0) {
		buf_clear(&f->truncated);
		buf_put(&f->denial, answer, n);
		fwd_try(s, f, (unsigned)skipped, now);
	} else if (r.truncated &&
	           !f->tcp) { /* The client may have more room than the way from the server, or no TCP. */
		buf_put(&f->truncated, answer, n);
		fwd_try(s, f, f->server, now);
	} else {
		fwd_answer(s, f, answer, n, true, now);
	}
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
			fwd_refused(s, f, now);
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

/* The event may be of an earlier try, which another event of this round has ended. */
void dns_fwd_on_event(struct resolver *s, struct fwd *f, uint32_t events, int64_t now)
{
	if (f->src.fd < 0)
		return;
	if (!f->tcp) {
		on_fwd_udp(s, f, now);
		return;
	}
	bool ok = true;
	if (events & EPOLLOUT)
		ok = fwd_tcp_write(s, f);
	if (ok && (events & (EPOLLIN | EPOLLERR | EPOLLHUP)))
		ok = fwd_tcp_read(s, f, now);
	if (!ok && !f->closing)
		fwd_refused(s, f, now);
}

/* ---- time ---- */

/* A server that has answered anything since the try began is only slow with this name. */
static void doubt_server(struct resolver *s, struct fwd *f, int64_t now)
{
	if (dns_health(s, &f->servers, f->server, now)->answered_at >= f->sent_at)
		return;

	if (f->is_probe)
		mark_down(s, f, now);
	else
		probe(s, f, f->server, now);
}

/*
 * A try that has waited for the opener says nothing about its server yet. A denial waits only this long for a server that has
 * been down for longer than a try.
 */
static void fwd_late(struct resolver *s, struct fwd *f, int64_t now)
{
	const struct dns_server_tally *h = dns_health(s, &f->servers, f->server, now);
	bool has_had_time = f->src.fd >= 0 && now - f->sent_at >= LATE_NS / 2;
	if (!has_had_time || h->is_far)
		return;

	if (f->denial.len && h->down_since && now - h->down_since >= TRY_NS)
		fwd_next(s, f, now);
	else
		doubt_server(s, f, now);
}

static void fwd_timeout(struct resolver *s, struct fwd *f, int64_t now)
{
	if (!f->is_probe)
		dns_count(s, DNS_N_TIMEOUTS);
	f->heard |= 1u << f->server;
	if (f->src.fd >= 0) {
		note_loss(s, f, now);
		doubt_server(s, f, now);
	}
	fwd_next(s, f, now);
}

int64_t dns_fwd_due(const struct resolver *s)
{
	int64_t timeout = s->fwd_head ? s->fwd_head->began + TRY_NS : INT64_MAX;
	return s->timely ? MIN(timeout, s->timely->began + LATE_NS) : timeout;
}

/* A new try goes to the end of the list with a later time, so both loops end. */
void dns_fwd_expire(struct resolver *s, int64_t now)
{
	while (s->timely && now >= s->timely->began + LATE_NS) {
		struct fwd *f = s->timely;
		s->timely = f->next;
		if (!has_ended(f))
			fwd_late(s, f, now);
	}

	while (s->fwd_head && now >= s->fwd_head->began + TRY_NS) {
		struct fwd *f = s->fwd_head;
		if (!has_ended(f))
			fwd_timeout(s, f, now);
		if (has_ended(f))
			dns_fwd_free(s, f);
	}
}
