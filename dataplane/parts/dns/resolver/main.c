/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/resolver/main.h"

#include <fcntl.h>
#include <signal.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/signalfd.h>
#include <sys/socket.h>

#include "base/os/confine.h"
#include "dataplane/parts/dns/resolver/internal.h"

#define BATCH 32
#define QUERY_MAX 4096 /* over UDP; a longer one is cut by the kernel and then malformed */
#define TELL_AGAIN_MS 5

/* ---- questions ------------------------------------------------------------------------------------ */

static void on_udp(struct resolver *s, struct task *t, int64_t now)
{
	static uint8_t in[BATCH][QUERY_MAX], out[BATCH][DNS_UDP_MAX]; /* too big for the stack */
	struct sockaddr_in from[BATCH];
	struct iovec iov_in[BATCH], iov_out[BATCH];
	struct mmsghdr mi[BATCH], mo[BATCH];
	for (int i = 0; i < BATCH; i++) {
		iov_in[i] = (struct iovec){ in[i], QUERY_MAX };
		mi[i].msg_hdr = (struct msghdr){
			.msg_name = &from[i], .msg_namelen = sizeof(from[i]), .msg_iov = &iov_in[i], .msg_iovlen = 1
		};
	}
	int n = recvmmsg(t->udp.fd, mi, BATCH, MSG_DONTWAIT, NULL), n_out = 0;
	dns_orders_catch_up(s, now);
	for (int i = 0; i < n && !t->dead; i++) {
		struct dns_query q;
		size_t len = 0;
		enum dns_verdict v = dns_handle(s, t, in[i], mi[i].msg_len, &q, 0, false, out[n_out], &len, now);
		if (v == V_FORWARD)
			dns_fwd_start(s, t, NULL, &from[i], in[i], &q, now);
		if (v == V_HOLD)
			dns_send_granted(s, t, NULL, &from[i], &q, out[n_out], len);
		if (v != V_ANSWER)
			continue;
		iov_out[n_out] = (struct iovec){ out[n_out], len };
		mo[n_out].msg_hdr = (struct msghdr){ .msg_name = &from[i],
			                             .msg_namelen = sizeof(from[i]),
			                             .msg_iov = &iov_out[n_out],
			                             .msg_iovlen = 1 };
		n_out++;
	}
	/* A client whose socket is full or gone loses its answer, the others do not. */
	for (int sent = 0; sent < n_out;) {
		int rc = sendmmsg(t->udp.fd, mo + sent, (unsigned)(n_out - sent), MSG_DONTWAIT);
		if (rc <= 0)
			dns_count(s, DNS_N_DROPPED);
		sent += rc > 0 ? rc : 1;
	}
}

/* ---- the loop ------------------------------------------------------------------------------------ */

static struct task *task_of_udp(struct src *src)
{
	return CONTAINER_OF(src, struct task, udp);
}
static struct task *task_of_tcp(struct src *src)
{
	return CONTAINER_OF(src, struct task, tcp);
}

static struct task *task_of_process(struct src *src)
{
	return CONTAINER_OF(src, struct task, process);
}

/* The next resolver reads the same sockets. */
static void retire(struct resolver *s)
{
	dns_src_close(s, &s->signal);
	s->retired = true;
	MAP_FOREACH(&s->tasks, e) {
		struct task *t = e->value;
		dns_watch(s, &t->udp, 0, EPOLL_CTL_DEL);
		dns_watch(s, &t->tcp, 0, EPOLL_CTL_DEL);
	}
}

static void on_event(struct resolver *s, struct src *src, uint32_t events, int64_t now)
{
	switch (src->kind) {
	case SRC_ORDERS:
		dns_orders_on_event(s, now);
		return;
	case SRC_OPENER:
		dns_fwd_take_sockets(s, now);
		return;
	case SRC_SIGNAL:
		if (!s->retired)
			retire(s);
		return;
	case SRC_PROCESS:
		if (!task_of_process(src)->dead)
			dns_task_bury(s, task_of_process(src));
		return;
	case SRC_UDP:
		if (!task_of_udp(src)->dead && !s->retired)
			on_udp(s, task_of_udp(src), now);
		return;
	case SRC_LISTEN:
		if (!task_of_tcp(src)->dead)
			dns_conn_accept(s, task_of_tcp(src), now);
		return;
	case SRC_CONN:
		dns_conn_on_event(s, CONTAINER_OF(src, struct conn, src), events, now);
		return;
	case SRC_FWD:
		dns_fwd_on_event(s, CONTAINER_OF(src, struct fwd, src), events, now);
		return;
	}
}

/*
 * Frees the tasks, connections and forwarded queries that ended in this round of events. Earlier, another event of the
 * round could still point at them.
 */
static void reap(struct resolver *s, int64_t now)
{
	for (struct conn *c = s->conns; c; c = c->next)
		if (c->task->dead || now >= c->deadline)
			c->closing = true;
	for (struct fwd *f = s->fwd_head, *next; f; f = next) {
		next = f->next;
		if (f->closing || f->task->dead || (f->conn && f->conn->closing))
			dns_fwd_free(s, f);
	}
	for (struct conn *c = s->conns, *next; c; c = next) {
		next = c->next;
		if (c->closing)
			dns_conn_free(s, c);
	}
	while (s->graves) {
		struct task *t = s->graves;
		s->graves = t->next;
		dns_task_free(t);
	}
}

static int timeout_ms(struct resolver *s, int64_t now)
{
	int64_t at = MIN(dns_fwd_due(s), s->release_at ?: INT64_MAX);
	for (struct conn *c = s->conns; c; c = c->next)
		at = c->deadline < at ? c->deadline : at;
	if (at == INT64_MAX)
		return -1;
	return at <= now ? 0 : (int)((at - now + NS_PER_MS - 1) / NS_PER_MS);
}

/* False: the channel has no room for all of it. */
static bool tell_daemon(struct resolver *s)
{
	if (!dns_has_daemon(s)) {
		s->wakes.len = 0;
		return true;
	}

	if (s->nonce && !dns_request_send(&(struct dns_request){ .kind = DNS_REQUEST_ECHO, .nonce = s->nonce }))
		return false;
	s->nonce = 0;
	for (; s->wakes.len; s->wakes.len--)
		if (!dns_request_send(&(struct dns_request){ .kind = DNS_REQUEST_WAKE,
		                                             .service = s->wakes.data[s->wakes.len - 1] }))
			return false;
	return dns_held_ask(s);
}

static bool has_work(const struct resolver *s)
{
	if (s->retired)
		return s->fwd_head || s->conns || s->holding.len;
	return dns_has_daemon(s) || s->tasks.count;
}

static void run(struct resolver *s)
{
	struct epoll_event ev[64];
	for (int timeout = -1; has_work(s);) {
		int n = epoll_wait(s->epfd, ev, (int)ARRAY_SIZE(ev), timeout);
		int64_t now = clock_mono_ns();
		for (int i = 0; i < n; i++)
			on_event(s, ev[i].data.ptr, ev[i].events, now);
		dns_fwd_expire(s, now);
		if (s->release_at && (s->retired || now >= s->release_at))
			dns_held_release(s);
		/* A round of plain answers leaves nothing to free. */
		if (s->conns || s->fwd_head || s->graves)
			reap(s, now);

		bool asked = dns_fwd_ask(s, now), told = tell_daemon(s);
		timeout = asked && told ? timeout_ms(s, now) : TELL_AGAIN_MS;
	}
}

static int open_signal(void)
{
	sigset_t term;
	sigemptyset(&term);
	sigaddset(&term, SIGTERM);
	return sigprocmask(SIG_BLOCK, &term, NULL) ? -1 : signalfd(-1, &term, 0);
}

int dns_resolver_main(void)
{
	static struct resolver s = { .orders = { SRC_ORDERS, CHANNEL_FD }, .opener = { SRC_OPENER, DNS_OPENER_FD } };
	s.signal = (struct src){ SRC_SIGNAL, open_signal() };
	confine_raise_files_limit();
	confine(&(struct confine){ .name = DNS_PROGRAM,
	                           .user = CONFINE_DNS,
	                           .outlives = true,
	                           .calls = CONFINE_EPOLL "accept4 recvmmsg sendmmsg" });
	s.epfd = epoll_create1(0);
	s.shared = mmap(NULL, sizeof(*s.shared), PROT_READ | PROT_WRITE, MAP_SHARED, DNS_SHARED_FD, 0);
	if (s.epfd < 0 || s.shared == MAP_FAILED || s.signal.fd < 0 || fcntl(DNS_OPENER_FD, F_SETFL, O_NONBLOCK))
		return 1;

	s.cache = dns_cache_new();
	s.rot = arc4random();
	dns_watch(&s, &s.orders, EPOLLIN, EPOLL_CTL_ADD);
	dns_watch(&s, &s.opener, EPOLLIN, EPOLL_CTL_ADD);
	dns_watch(&s, &s.signal, EPOLLIN, EPOLL_CTL_ADD);
	run(&s);
	return 0;
}
