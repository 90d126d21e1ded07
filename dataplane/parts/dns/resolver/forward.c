/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Asks the upstream servers, one at a time. */
#include <errno.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define HANDSHAKE_NS (1500 * NS_PER_MS) /* The kernel repeats a SYN after a second. */
#define PAIR_POLL_NS (2 * NS_PER_MS)
#define STAND_IN_TTL_S 2 /* An answer in place of a server that is down is cached so long at most. */

/* ---- the list of tries ---- */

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

static struct fwd *fwd_new(struct resolver *s, struct task *t, const uint8_t *msg, const struct dns_query *q,
                           const struct way *way)
{
	struct fwd *f = XNEW(struct fwd);
	f->src = (struct src){ SRC_FWD, -1 };
	f->task = t;
	f->q = *q;
	f->edns = q->edns;
	f->len = dns_ask_build(msg, q, f->edns, f->msg);
	f->way = *way;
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
	free(f->record);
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

	/* The silence of a domain's server says nothing about the task's other lookups. */
	if (!f->way.servers.forward)
		dns_note_forwarded(s, f->task, &f->q, f->way.servers.keys[f->server], msg[3] & 15, answered, now);

	const struct dns_query *q = f->record ? &f->record->q : &f->q;
	size_t limit = f->conn ? DNS_TCP_MAX : q->udp_size;
	if (f->record)
		n = dns_pass_on_addresses(f->record->msg, q, &f->q, msg, n, limit);
	dns_note_answer(s, f->task, q, msg, FROM_UPSTREAM, now);
	dns_note_addresses(s, f->task, q, msg, n, now);
	if (!f->record)
		n = dns_pass_on(f->msg, q, msg, n, limit);
	dns_send_granted(s, f->task, f->conn, &f->client, q, msg, n);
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

/* glibc's arc4random_buf is a call of getrandom. */
static uint16_t next_id(struct resolver *s)
{
	if (!s->ids_left) {
		arc4random_buf(s->ids, sizeof(s->ids));
		s->ids_left = ARRAY_SIZE(s->ids);
	}
	return s->ids[--s->ids_left];
}

static void fwd_try(struct resolver *s, struct fwd *f, unsigned server, int64_t now)
{
	f->server = server;
	f->tcp = f->conn || f->truncated.len || f->purpose == FWD_HANDSHAKE;
	f->awaits_pair = false;
	f->id = next_id(s);
	dns_put16(f->msg, f->id);
	f->sent = 0;
	buf_clear(&f->in);
	dns_src_close(s, &f->src);
	fwd_unlink(s, f);
	f->due = now + dns_health_whole_time(s, f->task);
	fwd_append(s, f);
}

/* Begins the try at the next server, or ends the question after the last. A client repeats it by itself. */
static void fwd_next(struct resolver *s, struct fwd *f, int64_t now)
{
	enum dns_pair pair = dns_pair_of(s, f, now);

	if (f->purpose != FWD_CLIENT) {
		fwd_finish(s, f);
	} else if (f->truncated.len) {
		memcpy(answer, f->truncated.data, f->truncated.len);
		fwd_answer(s, f, answer, f->truncated.len, true, now);
	} else if (pair == PAIR_ANSWERED) {
		fwd_answer(s, f, answer, put_code(f, DNS_NOERROR), true, now);
	} else if (pair == PAIR_OPEN) {
		dns_src_close(s, &f->src);
		f->awaits_pair = true;
		f->due = now + PAIR_POLL_NS;
	} else if (f->tries >= f->way.servers.n) {
		fwd_fail(s, f, now);
	} else {
		f->tries++;
		fwd_try(s, f, f->tries - 1, now);
	}
}

/* Asks for the name servers of the root, because the client's name may be a private one. */
static void probe(struct resolver *s, const struct fwd *of, unsigned server, enum fwd_purpose purpose, int64_t now)
{
	static const uint8_t question[] = { 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 2, 0, 1 };
	struct dns_query q;
	if (dns_query_parse(question, sizeof(question), &q))
		return;

	struct fwd *f = fwd_new(s, of->task, question, &q, &of->way);
	f->purpose = purpose;
	fwd_try(s, f, server, now);
}

/* A question shows whether a server that is down is back, and a handshake whether its machine is there. */
static void check_server(struct resolver *s, const struct fwd *of, unsigned server, int64_t now)
{
	if (!dns_health_claim_check(dns_health(s, &of->way.servers, server, now), now))
		return;

	probe(s, of, server, FWD_PROBE, now);
	if (server + 1 < of->way.servers.n)
		probe(s, of, server, FWD_HANDSHAKE, now);
}

static struct fwd *fwd_for_client(struct resolver *s, struct task *t, const uint8_t *msg, const struct dns_query *q)
{
	uint8_t target_msg[DNS_ASK_MAX];
	struct dns_query target;
	bool has_target = q->target && dns_query_of_target(q, &target, target_msg);
	const struct way way = dns_way_of(s, t, has_target ? &target : q);
	if (!has_target)
		return fwd_new(s, t, msg, q, &way);

	struct fwd *f = fwd_new(s, t, target_msg, &target, &way);
	f->record = XNEW(struct record_question);
	f->record->q = *q;
	f->record->q.target = NULL; /* The table may be replaced before the answer comes. */
	dns_ask_build(msg, q, false, f->record->msg);
	return f;
}

void dns_fwd_start(struct resolver *s, struct task *t, struct conn *c, const struct sockaddr_in *client,
                   const uint8_t *msg, const struct dns_query *q, int64_t now)
{
	struct fwd *f = fwd_for_client(s, t, msg, q);
	f->conn = c;
	if (client)
		f->client = *client;
	dns_count(s, DNS_N_FORWARDED);
	fwd_next(s, f, now);

	for (unsigned i = 0; i < f->way.servers.n; i++) {
		struct dns_server_tally *h = dns_health(s, &f->way.servers, i, now);
		if (dns_asks_outside_host(&f->q))
			h->needed_at = now;
		if (h->down_since)
			check_server(s, f, i, now);
	}
}

static void mark_down(struct resolver *s, const struct fwd *f, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->way.servers, f->server, now);
	if (!h->down_since)
		h->down_since = now;
}

/* The questions that wait for the server of f get less time, or their whole time back. */
static void set_gone(struct resolver *s, const struct fwd *f, bool gone, int64_t now)
{
	struct dns_server_tally *h = dns_health(s, &f->way.servers, f->server, now);
	uint64_t key = h->head.key;
	if (h->is_gone == gone)
		return;

	h->is_gone = gone;
	for (struct fwd *other = s->fwd_head; other; other = other->next)
		if (other->purpose == FWD_CLIENT && other->src.fd >= 0 && other->way.servers.keys[other->server] == key)
			other->due = other->sent_at + dns_health_patience(s, other);
}

static void end_handshake(struct resolver *s, struct fwd *f, bool reached, int64_t now)
{
	fwd_finish(s, f);
	set_gone(s, f, !reached && dns_health(s, &f->way.servers, f->server, now)->down_since, now);
}

static void note_loss(struct resolver *s, const struct fwd *f, int64_t now)
{
	if (f->purpose == FWD_CLIENT)
		dns_health(s, &f->way.servers, f->server, now)->losses++;
}

/* The server's port is closed, or there is no way to it. A server may do without TCP. */
static void fwd_refused(struct resolver *s, struct fwd *f, int64_t now)
{
	if (!f->tcp) {
		note_loss(s, f, now);
		mark_down(s, f, now);
	}
	fwd_next(s, f, now);
}

/* ---- the opener ---- */

static void put_ask(const struct fwd *f, struct dns_ask *out)
{
	*out = (struct dns_ask){ .forward = f->way.servers.forward,
		                 .server = f->way.to[f->server].index,
		                 .tcp = f->tcp,
		                 .len = (uint16_t)f->len };
	if (f->way.to[f->server].from_task) {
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
		if (fd < 0 && f->purpose == FWD_HANDSHAKE) {
			end_handshake(s, f, true, now); /* Questions fail at once too. */
			continue;
		}
		if (fd < 0) {
			fwd_refused(s, f, now);
			continue;
		}
		f->src.fd = TAKE_FD(fd);
		f->sent_at = now;
		f->due = now + (f->purpose == FWD_HANDSHAKE ? HANDSHAKE_NS : dns_health_patience(s, f));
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
 * After an error code, asks the same server without an OPT record. After that or a lame answer, asks the next one, as the C
 * library does (res_send). False: this is the answer.
 */
static bool fwd_again(struct resolver *s, struct fwd *f, const struct dns_response *r, int64_t now)
{
	int rcode = r->rcode;
	if (f->edns && (rcode == DNS_FORMERR || rcode == DNS_NOTIMP || rcode == DNS_BADVERS)) {
		f->edns = false;
		f->len = dns_ask_build(f->msg, &f->q, false, f->msg);
		fwd_try(s, f, f->server, now);
		return true;
	}

	bool failed = rcode == DNS_SERVFAIL || rcode == DNS_NOTIMP || rcode == DNS_REFUSED || r->lame;
	bool has_next = f->tries < f->way.servers.n;
	if (!failed || !(f->truncated.len || has_next))
		return false;

	if (rcode != DNS_SERVFAIL)
		f->declined++;
	fwd_next(s, f, now);
	return true;
}

/* An earlier server that was silent or has failed may give another answer the next time. */
static void cache_answer(struct resolver *s, const struct fwd *f, struct dns_response r, size_t n, int64_t now)
{
	bool stands_in = f->server > f->declined;
	if (stands_in && !dns_health_earlier_stay_down(s, f, now))
		return;

	if (stands_in)
		r.ttl = MIN(r.ttl, STAND_IN_TTL_S);
	dns_cache_put(s->cache, &f->q, f->way.servers.scope, answer, n, &r, now / NS_PER_SEC);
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
	set_gone(s, f, false, now);
	if (f->purpose != FWD_CLIENT)
		fwd_finish(s, f);
	if (f->purpose != FWD_CLIENT || fwd_again(s, f, &r, now))
		return true;

	if (r.rcode == DNS_NOERROR && dns_get16(msg + 6))
		dns_pair_note(s, f, r.ttl, now);
	if (r.len > 12) {
		n = r.len;
		memcpy(answer, msg, n);
		dns_put16(answer + 10, r.additional);
		cache_answer(s, f, r, n, now);
	} else {
		n = put_code(f, r.rcode);
		answer[2] |= r.truncated ? 0x02 : 0;
	}

	/* The client may have more room than the way from the server, or no TCP. */
	if (r.truncated && !f->tcp) {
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

/* A machine that refuses the connection is there too. */
static bool has_reached_machine(int fd)
{
	char byte;
	return recv(fd, &byte, 1, MSG_DONTWAIT) >= 0 || errno == EAGAIN || errno == ECONNREFUSED || errno == ECONNRESET;
}

/* The event may be of an earlier try, which another event of this round has ended. */
void dns_fwd_on_event(struct resolver *s, struct fwd *f, uint32_t events, int64_t now)
{
	if (f->src.fd < 0)
		return;
	if (f->purpose == FWD_HANDSHAKE) {
		end_handshake(s, f, has_reached_machine(f->src.fd), now);
		return;
	}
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

/* A try that has waited for the opener says nothing about its server. One that has answered another try is not down. */
static void fwd_timeout(struct resolver *s, struct fwd *f, int64_t now)
{
	if (f->purpose == FWD_CLIENT)
		dns_count(s, DNS_N_TIMEOUTS);

	if (f->src.fd >= 0) {
		note_loss(s, f, now);
		if (dns_health(s, &f->way.servers, f->server, now)->answered_at < f->sent_at)
			mark_down(s, f, now);
	}
	fwd_next(s, f, now);
}

int64_t dns_fwd_due(const struct resolver *s)
{
	int64_t due = INT64_MAX;
	for (const struct fwd *f = s->fwd_head; f; f = f->next)
		due = MIN(due, f->due);
	return due;
}

/* A new try goes to the end of the list with a later time, so the loop ends. */
void dns_fwd_expire(struct resolver *s, int64_t now)
{
	for (struct fwd *f = s->fwd_head, *next; f; f = next) {
		next = f->next;
		if (has_ended(f) || now < f->due)
			continue;

		if (f->awaits_pair)
			fwd_next(s, f, now);
		else if (f->purpose == FWD_HANDSHAKE)
			end_handshake(s, f, f->src.fd < 0, now);
		else
			fwd_timeout(s, f, now);
	}
}
