/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: one connection. Its states: resolving -> connecting -> handshake -> hello -> open -> draining -> closed, only
 *       forward. Whatever ends it sets err first, then either drains (sends the reason, waits until it is sent and the
 *       other end has closed) or closes at once. Callbacks run from the loop, never before a call of net.h returns.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdio.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/loop/handle_uv.h"
#include "control/net/conn_uv.h"
#include "control/net/pace.h"

#define CONNECT_MS 10000
#define DRAIN_MS 5000
#define ANONYMOUS_MS 30000
/*
 * Handshakes come in bursts, for instance when a manager restarts. After this time without one, their cached tables are
 * freed.
 */
#define SETTLE_MS 2000
#define SEND_HIGH_BYTES (4u << 20)
#define SEND_LOW_BYTES (1u << 20)
/* With this much unsent data the connection is closed: the other end does not read. */
#define SEND_MAX_BYTES (64u << 20)
/* Limit of encrypted bytes that the kernel has not taken yet. */
#define CIPHER_MAX_BYTES (256u << 10)
#define RECORD_BYTES (16u << 10)

static void read_frames(struct net_conn *c);
static void flush(struct net_conn *c);
static void try_next_addr(struct net_conn *c);

static const char *peer_name(const struct net_conn *c)
{
	return c->peer.addr[0] ? c->peer.addr : c->target;
}

/* ---- closing ----------------------------------------------------------------------------------- */

static void conn_free(struct net_conn *c)
{
	free(TAKE(c->early));
	tls_fini(&c->tls);
	preface_fini(&c->preface);
	bytes_set(&c->cert, NULL, 0);
	frame_rd_fini(&c->frames);
	frame_wr_fini(&c->plain);
	buf_fini(&c->flight);
	net_identity_free(c->id);
	c->id = NULL;
}

static void release(struct net_conn *c)
{
	if (--c->busy)
		return;
	conn_free(c);
	if (c->ops)
		c->ops->on_close(c->arg, c, &c->err);
	else if (c->listener)
		c->owner->gone(c->listener, c, &c->err);
	net_unref(c);
}

static void on_handle_closed(uv_handle_t *h)
{
	release(h->data);
}

static void destroy(struct net_conn *c)
{
	if (c->state == CONN_CLOSED)
		return;
	c->state = CONN_CLOSED;
	pace_cancel(c);
	if (c->gai.data)
		(void)uv_cancel((uv_req_t *)&c->gai); /* if it runs already, its callback still comes */
	tls_process_close(TAKE(c->process));
	if (c->tcp_open)
		uv_close((uv_handle_t *)&c->tcp, on_handle_closed);
	if (c->stream == (uv_stream_t *)&c->pipe)
		uv_close((uv_handle_t *)&c->pipe, on_handle_closed);
	uv_close((uv_handle_t *)&c->timer, on_handle_closed);
	uv_close((uv_handle_t *)&c->kick, on_handle_closed);
}

/* A client's first call waits for the server's preface. */
static bool awaits_preface(const struct net_conn *c)
{
	return !c->server && c->state == CONN_HANDSHAKE && c->attempt == CONN_FIRST_CALL && c->preface.sent &&
	       !c->preface.held;
}

/* Adds what a proxy may have to do with a handshake that has broken off. */
static void name_proxy(struct net_conn *c)
{
	const char *hint = NULL;
	if (c->state != CONN_HANDSHAKE || c->preface.held)
		return;

	if (awaits_preface(c) && c->err.code == MESH_E_TIMEOUT)
		hint = "the daemon there hangs, or a proxy or firewall holds back what does not begin as TLS";
	else if (c->attempt == CONN_SECOND_CALL && (c->err.code == MESH_E_CLOSED || c->err.code == -ECONNRESET))
		hint = "if a proxy has that port, it cannot reach its node";
	else if (c->attempt == CONN_INVITED && c->err.code != MESH_E_TLS)
		hint = "its preface did not get through: let the proxy pass plain TCP";
	if (!hint)
		return;

	size_t n = strlen(c->err.msg);
	snprintf(c->err.msg + n, sizeof(c->err.msg) - n, "; %s", hint);
}

static void on_timer(uv_timer_t *t)
{
	struct net_conn *c = t->data;
	static const char *const doing[] = { "resolving the name", "connecting", "the TLS handshake",
		                             "the hello after TLS" };
	if (c->state < CONN_OPEN)
		(void)mesh_fail(&c->err, MESH_E_TIMEOUT, "%s: timed out after %d s (%s)", peer_name(c),
		                CONNECT_MS / 1000, doing[c->state]);
	else if (c->state == CONN_OPEN && !(c->server && c->peer.anonymous)) {
		tls_settle();
		return;
	} else if (c->state == CONN_OPEN)
		(void)mesh_fail(&c->err, MESH_E_TIMEOUT, "%s: nothing joined over this connection for %d s",
		                peer_name(c), ANONYMOUS_MS / 1000);
	name_proxy(c);
	destroy(c);
}

static void on_kick(uv_idle_t *h)
{
	struct net_conn *c = h->data;
	uv_idle_stop(h);
	read_frames(c);
	flush(c);
}

void conn_kick(struct net_conn *c)
{
	if (c->state != CONN_CLOSED)
		uv_idle_start(&c->kick, on_kick);
}

static void drain(struct net_conn *c)
{
	c->state = CONN_DRAINING;
	/* Keep reading, to notice when the other end closes. If that fails, the timer ends it. */
	if (c->paused)
		conn_read(c);
	uv_timer_start(&c->timer, on_timer, DRAIN_MS, 0);
	conn_kick(c);
}

static void put_error(struct net_conn *c, const struct mesh_err *why)
{
	CLEAN_BUF struct buf body = { 0 };
	net_error_encode(&body, why);
	frame_wr_put(&c->plain, FRAME_BULK, NET_ERROR, 0, body.data, body.len); /* behind all queued data */
}

void conn_refuse(struct net_conn *c, const struct mesh_err *why)
{
	if (c->state >= CONN_DRAINING)
		return;
	if (!c->err.code) {
		c->err = *why;
		(void)mesh_wrap(&c->err, why->code, "%s", peer_name(c));
		name_proxy(c);
	}
	if (c->state == CONN_HELLO || c->state == CONN_OPEN)
		put_error(c, why);
	drain(c);
}

void conn_lost(struct net_conn *c, const struct mesh_err *why)
{
	if (!c->err.code && c->state < CONN_DRAINING) {
		c->err = *why;
		(void)mesh_wrap(&c->err, why->code, "%s", peer_name(c));
		name_proxy(c);
	}
	destroy(c);
}

void conn_lost_uv(struct net_conn *c, int status)
{
	struct mesh_err e = { 0 };
	if (c->process_err.code)
		e = c->process_err;
	else if (status == UV_EOF)
		(void)mesh_fail(&e, MESH_E_CLOSED,
		                c->state < CONN_OPEN ? "the other end hung up during the TLS handshake"
		                                     : "the other end closed the connection");
	else
		(void)mesh_fail(&e, status, "connection lost");
	conn_lost(c, &e);
}

/* ---- writing ----------------------------------------------------------------------------------- */

static size_t queued(const struct net_conn *c)
{
	return frame_wr_queued(&c->plain) + c->tls.out.len + c->flight.len;
}

static void clear_flight(struct net_conn *c)
{
	if (c->flight.cap > RECORD_BYTES && !c->plain.keeps)
		buf_fini(&c->flight);
	else
		buf_clear(&c->flight);
}

static void encrypt_some(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	const uint8_t *p;
	while (c->tls.out.len < CIPHER_MAX_BYTES) {
		size_t n = frame_wr_next(&c->plain, RECORD_BYTES, &p);
		if (!n)
			return;
		if (tls_write(&c->tls, p, n, &e)) {
			conn_lost(c, &e);
			return;
		}
	}
}

static void on_shutdown(uv_shutdown_t *r, int status)
{
	struct net_conn *c = r->data;
	(void)status; /* on_read sees the end of the connection */
	release(c);
}

/*
 * All data is sent: sends the TLS closing alert, shuts down the write side and waits for the other end to close.
 * Closing at once could cause a reset that discards the last data.
 */
static void finish_drain(struct net_conn *c)
{
	if (!c->notified) {
		c->notified = true;
		tls_shutdown(&c->tls);
		if (c->tls.out.len)
			return;
	}
	if (c->shutting)
		return;
	c->shutting = true;
	c->shut.data = c;
	if (uv_shutdown(&c->shut, c->stream, on_shutdown)) {
		destroy(c);
		return;
	}
	c->busy++;
}

static void on_written(uv_write_t *w, int status)
{
	struct net_conn *c = w->data;
	c->writing = false;
	clear_flight(c);
	if (c->state != CONN_CLOSED) {
		if (status)
			conn_lost_uv(c, status);
		else
			flush(c);
	}
	release(c);
}

static void start_write(struct net_conn *c)
{
	struct buf empty = c->flight;
	c->flight = c->tls.out;
	c->tls.out = empty;
	uv_buf_t b = uv_buf_init((char *)c->flight.data, (unsigned)c->flight.len);
	c->write.data = c;
	int rc = uv_write(&c->write, c->stream, &b, 1, on_written);
	if (rc) {
		conn_lost_uv(c, rc);
		return;
	}
	c->writing = true;
	c->busy++;
}

static void flush(struct net_conn *c)
{
	if (c->state < CONN_HANDSHAKE || c->state == CONN_CLOSED)
		return;
	if (c->state >= CONN_HELLO)
		encrypt_some(c);
	if (c->writing || c->state == CONN_CLOSED)
		return;
	if (!c->tls.out.len && c->state == CONN_DRAINING && !frame_wr_queued(&c->plain))
		finish_drain(c);
	if (c->tls.out.len && c->state != CONN_CLOSED)
		start_write(c);
	if (c->full && queued(c) < SEND_LOW_BYTES && c->state == CONN_OPEN) {
		c->full = false;
		if (c->ops->on_drain)
			c->ops->on_drain(c->arg, c);
	}
}

/* Long transfers use the bulk queue, so that heartbeats, assignments and window updates overtake them. */
static enum frame_lane lane_of(uint16_t type)
{
	return type == NET_CALL || type == NET_DATA || type == NET_END || type == NET_PEER ? FRAME_BULK : FRAME_URGENT;
}

bool net_send(struct net_conn *c, uint16_t type, uint32_t stream, const void *p, size_t n)
{
	struct mesh_err e = { 0 };
	if (c->state != CONN_OPEN)
		return false;
	if (n > NET_FRAME_MAX) {
		(void)mesh_fail(&e, MESH_E_PROTOCOL, "this node would send a frame of %zu bytes, %u are allowed", n,
		                NET_FRAME_MAX);
		conn_refuse(c, &e);
		return false;
	}
	if (queued(c) + n > SEND_MAX_BYTES) {
		(void)mesh_fail(&e, MESH_E_EXHAUSTED, "the other end does not read: %zu bytes wait for it", queued(c));
		conn_lost(c, &e);
		return false;
	}
	frame_wr_put(&c->plain, lane_of(type), type, stream, p, n);
	conn_kick(c);
	if (queued(c) > SEND_HIGH_BYTES)
		c->full = true;
	return !c->full;
}

/* ---- reading ----------------------------------------------------------------------------------- */

static void on_handshake_turn(void *arg)
{
	struct net_conn *c = arg;
	conn_read(c);
	if (c->state == CONN_HANDSHAKE)
		conn_shake_hands(c);
	read_frames(c);
	flush(c);
}

static void on_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct net_conn *c = s->data;
	if (c->state == CONN_CLOSED || n == 0)
		return;
	if ((n == UV_EOF || n == UV_ECONNRESET) && conn_call_again(c))
		return;
	if (n < 0) {
		conn_lost_uv(c, (int)n);
		return;
	}
	if (c->state == CONN_DRAINING)
		return;
	buf_put(&c->tls.in, b->base, (size_t)n);
	if (c->state == CONN_HANDSHAKE) {
		(void)uv_read_stop(s); /* so the end of the connection does not overtake a refusal */
		pace_add(c->loop, on_handshake_turn, c);
		return;
	}
	read_frames(c);
	flush(c);
}

void conn_read(struct net_conn *c)
{
	int rc = uv_read_start(c->stream, handle_read_buffer, on_read);
	if (rc)
		conn_lost_uv(c, rc);
}

static void got_error(struct net_conn *c, const struct frame *f)
{
	struct mesh_err e;
	net_error_decode(f->p, f->n, &e);
	struct mesh_err out = e;
	if (c->state == CONN_HELLO)
		(void)mesh_wrap(&out, e.code, "refused this node");
	conn_lost(c, &out);
}

static void got_hello(struct net_conn *c, const struct frame *f)
{
	struct mesh_err e = { 0 };
	if (conn_take_hello(c, f, &e)) {
		conn_refuse(c, &e);
		return;
	}
	c->state = CONN_OPEN;
	c->progress_ms = uv_now(c->loop);
	uv_timer_start(&c->timer, on_timer, c->server && c->peer.anonymous ? ANONYMOUS_MS : SETTLE_MS, 0);
	c->ops->on_open(c->arg, c, &c->peer);
}

static bool may_join_only(const struct frame *f)
{
	return (f->type >= NET_JOIN_ROOT && f->type <= NET_JOIN_CERT) || f->type == NET_ERROR;
}

/* Checks the peer's certificate again after the trusted roots changed. */
static bool still_trusted(struct net_conn *c)
{
	unsigned now = net_identity_generation(c->id);
	if (c->trusted_in == now || c->peer.anonymous)
		return true;
	c->trusted_in = now;
	return net_identity_trusts(c->id, &c->cert);
}

static void got_frame(struct net_conn *c, const struct frame *f)
{
	struct mesh_err e = { 0 };
	if (c->state == CONN_OPEN && !still_trusted(c))
		(void)mesh_fail(&e, MESH_E_TLS,
		                "this connection began with a certificate of a former root: another begins");
	else if (f->type == NET_ERROR && f->stream == 0)
		got_error(c, f);
	else if (c->state == CONN_HELLO && f->type == NET_HELLO)
		got_hello(c, f);
	else if (c->state == CONN_HELLO || f->type == NET_HELLO)
		(void)mesh_fail(&e, MESH_E_PROTOCOL, "frame of type %u out of place", f->type);
	else if (c->early && f->type != NET_RENEW_CSR)
		(void)mesh_fail(&e, MESH_E_TLS, "%s", c->early);
	else if (c->peer.anonymous && !may_join_only(f))
		(void)mesh_fail(&e, MESH_E_UNAUTHORIZED,
		                "without a certificate only joining is allowed (frame type %u)", f->type);
	else
		c->ops->on_frame(c->arg, c, f->type, f->stream, f->p, f->n);
	if (e.code)
		conn_refuse(c, &e);
}

static bool reading(const struct net_conn *c)
{
	return !c->paused && (c->state == CONN_HELLO || c->state == CONN_OPEN);
}

static void read_frames(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	struct frame f;
	while (reading(c)) {
		int rc = frame_rd_next(&c->frames, &f, &e);
		if (rc < 0) {
			conn_refuse(c, &e);
			return;
		}
		if (rc > 0) {
			got_frame(c, &f);
			continue;
		}
		rc = tls_read(&c->tls, frame_rd_reserve(&c->frames, RECORD_BYTES), RECORD_BYTES, &e);
		if (rc == 0)
			return;
		if (rc == MESH_E_CLOSED)
			conn_lost(c, &e);
		else if (rc < 0)
			conn_refuse(c, &e);
		else
			frame_rd_commit(&c->frames, (size_t)rc);
	}
}

void net_pause(struct net_conn *c)
{
	if (c->paused || c->state >= CONN_DRAINING)
		return;
	c->paused = true;
	uv_read_stop(c->stream);
}

void net_resume(struct net_conn *c)
{
	if (!c->paused || c->state >= CONN_DRAINING)
		return;
	c->paused = false;
	conn_read(c);
	/* Handle data that was received before the pause. */
	conn_kick(c);
}

/* ---- connecting -------------------------------------------------------------------------------- */

/* libuv writes without MSG_NOSIGNAL. An installed handler is kept. */
static void ignore_sigpipe(void)
{
	struct sigaction old;
	if (!sigaction(SIGPIPE, NULL, &old) && old.sa_handler == SIG_DFL)
		(void)signal(SIGPIPE, SIG_IGN); /* fails only for a bad number */
}

static struct net_conn *conn_new(uv_loop_t *loop, struct net_identity *id)
{
	struct net_conn *c = XNEW(struct net_conn);
	ignore_sigpipe();
	c->loop = loop;
	c->id = net_identity_ref(id);
	c->refs = 1;
	c->progress_ms = uv_now(loop);
	/* cannot fail */
	(void)uv_timer_init(loop, &c->timer);
	(void)uv_idle_init(loop, &c->kick);
	c->timer.data = c->kick.data = c;
	c->busy = 2;
	uv_timer_start(&c->timer, on_timer, CONNECT_MS, 0);
	return c;
}

static void tcp_init(struct net_conn *c)
{
	(void)uv_tcp_init(c->loop, &c->tcp); /* without a domain it opens nothing that could fail */
	c->tcp.data = c;
	c->stream = (uv_stream_t *)&c->tcp;
	c->tcp_open = true;
	c->busy++;
}

static void format_addr(const struct sockaddr *sa, char out[64])
{
	char host[INET6_ADDRSTRLEN + 1] = "?";
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)sa;
	/* On failure "?" stays. A listener on :: sees IPv4 addresses within IPv6. */
	if (sa->sa_family == AF_INET)
		(void)uv_ip4_name((const struct sockaddr_in *)sa, host, sizeof(host));
	else if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
		(void)inet_ntop(AF_INET, &in6->sin6_addr.s6_addr[12], host, sizeof(host));
	else
		(void)uv_ip6_name(in6, host, sizeof(host));
	(void)net_addr_format(host, ntohs(in6->sin6_port), out, 64); /* the port is at the same place in both */
}

/* Errors are ignored: without these options a dead peer is only noticed later. */
static void tune(struct net_conn *c)
{
	int fd, idle = 15, interval = 5, count = 3, unsent = CIPHER_MAX_BYTES;
	unsigned dead_ms = c->dead_ms ? c->dead_ms : 30000;
	(void)uv_tcp_nodelay(&c->tcp, 1);
	(void)uv_tcp_keepalive(&c->tcp, 1, (unsigned)idle);
	if (uv_fileno((uv_handle_t *)&c->tcp, &fd))
		return;
	(void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &interval, sizeof(interval));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_KEEPCNT, &count, sizeof(count));
	(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &dead_ms, sizeof(dead_ms));
}

static void start_tls(struct net_conn *c)
{
	struct sockaddr_storage ss = { 0 };
	int len = sizeof(ss);
	tune(c);
	if (!uv_tcp_getpeername(&c->tcp, (struct sockaddr *)&ss, &len))
		format_addr((struct sockaddr *)&ss, c->peer.addr);
	c->state = CONN_HANDSHAKE;
	c->progress_ms = uv_now(c->loop);
	conn_begin(c);
}

static void on_connected(uv_connect_t *r, int status)
{
	struct net_conn *c = r->data;
	if (c->state == CONN_CONNECTING) {
		if (!status)
			start_tls(c);
		else if (c->addr_next < c->addrs_n)
			try_next_addr(c);
		else {
			struct mesh_err e = MESH_ERR(status, "cannot connect");
			conn_lost(c, &e);
		}
	}
	release(c);
}

static void connect_now(struct net_conn *c)
{
	const struct sockaddr *sa = (const struct sockaddr *)&c->addrs[c->addr_next++];
	c->state = CONN_CONNECTING;
	c->progress_ms = uv_now(c->loop);
	c->connect.data = c;
	tcp_init(c);
	int rc = uv_tcp_connect(&c->connect, &c->tcp, sa, on_connected);
	if (rc) {
		struct mesh_err e = MESH_ERR(rc, "cannot connect");
		conn_lost(c, &e);
		return;
	}
	c->busy++;
}

static void on_old_tcp_closed(uv_handle_t *h)
{
	struct net_conn *c = h->data;
	if (c->state == CONN_CONNECTING)
		connect_now(c);
	release(c);
}

static void try_next_addr(struct net_conn *c)
{
	c->tcp_open = false;
	uv_close((uv_handle_t *)&c->tcp, on_old_tcp_closed);
}

bool conn_call_again(struct net_conn *c)
{
	if (!awaits_preface(c))
		return false;

	tls_fini(&c->tls);
	preface_fini(&c->preface);
	c->attempt = CONN_SECOND_CALL;
	c->state = CONN_CONNECTING;
	c->addr_next--;
	try_next_addr(c);
	return true;
}

static void on_resolved(uv_getaddrinfo_t *r, int status, struct addrinfo *list)
{
	struct net_conn *c = r->data;
	r->data = NULL;
	if (c->state == CONN_RESOLVING && !status) {
		for (struct addrinfo *a = list; a && c->addrs_n < CONN_ADDRS_MAX; a = a->ai_next)
			if (a->ai_addrlen <= sizeof(c->addrs[0]))
				memcpy(&c->addrs[c->addrs_n++], a->ai_addr, a->ai_addrlen);
		connect_now(c);
	} else if (c->state == CONN_RESOLVING) {
		struct mesh_err e = MESH_ERR(MESH_E_NOT_FOUND, "cannot find the address: %s", uv_strerror(status));
		conn_lost(c, &e);
	}
	uv_freeaddrinfo(list);
	release(c);
}

static int resolve(struct net_conn *c, const char *host, uint16_t port, struct mesh_err *err)
{
	char service[8];
	struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_ADDRCONFIG };
	c->addrs_n = 1;
	if (!uv_ip4_addr(host, port, (struct sockaddr_in *)&c->addrs[0]) ||
	    !uv_ip6_addr(host, port, (struct sockaddr_in6 *)&c->addrs[0])) {
		connect_now(c);
		return 0;
	}
	c->addrs_n = 0;
	snprintf(service, sizeof(service), "%u", port);
	c->gai.data = c;
	int rc = uv_getaddrinfo(c->loop, &c->gai, on_resolved, host, service, &hints);
	if (rc) {
		c->gai.data = NULL;
		return mesh_fail(err, MESH_E_INVALID, "%s: %s", c->target, uv_strerror(rc));
	}
	c->busy++;
	return 0;
}

int net_connect(uv_loop_t *loop, struct net_identity *id, const char *host, uint16_t port, const char *expect,
                const struct net_conn_ops *ops, void *arg, struct net_conn **out, struct mesh_err *err)
{
	if (!host || !*host || strlen(host) > 255 || !port)
		return mesh_fail(err, MESH_E_INVALID, "no address to connect to");
	struct net_conn *c = conn_new(loop, id);
	(void)net_addr_format(host, port, c->target, sizeof(c->target));
	mesh_id_set(c->expect, expect ? expect : "");
	int rc = resolve(c, host, port, err);
	if (rc) {
		destroy(c);
		return rc;
	}
	c->ops = ops;
	c->arg = arg;
	*out = c;
	return 0;
}

int conn_accept(uv_loop_t *loop, uv_stream_t *server, struct net_identity *id, struct net_listener *l,
                const struct conn_owner_ops *owner, struct net_conn **out)
{
	struct net_conn *c = conn_new(loop, id);
	c->server = true;
	tcp_init(c);
	int rc = uv_accept(server, (uv_stream_t *)&c->tcp);
	if (rc) {
		destroy(c);
		return rc;
	}
	c->listener = l;
	c->owner = owner;
	start_tls(c);
	*out = c;
	return 0;
}

void conn_abort(struct net_conn *c)
{
	destroy(c);
}

/* ---- the rest of the interface ----------------------------------------------------------------- */

void net_close(struct net_conn *c, const struct mesh_err *reason)
{
	if (c->state >= CONN_DRAINING)
		return;
	c->err = (struct mesh_err){ 0 };
	if (reason)
		snprintf(c->err.msg, sizeof(c->err.msg), "%s", mesh_err_text(reason, reason->code));
	if (c->state < CONN_HELLO) {
		destroy(c);
		return;
	}
	if (reason)
		put_error(c, reason);
	drain(c);
}

void net_patience(struct net_conn *c, unsigned ms)
{
	int fd;
	c->dead_ms = ms;
	if (!uv_fileno((uv_handle_t *)&c->tcp, &fd))
		(void)setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &ms,
		                 sizeof(ms)); /* on failure a dead peer is only noticed later */
}

void net_keep_buffers(struct net_conn *c)
{
	c->plain.keeps = true;
}

uint64_t net_progress_ms(const struct net_conn *c)
{
	return c->progress_ms;
}

void net_give_up(struct net_conn *c, const struct mesh_err *why)
{
	conn_lost(c, why);
}

const struct net_peer *net_peer_of(const struct net_conn *c)
{
	return &c->peer;
}

struct net_conn *net_ref(struct net_conn *c)
{
	c->refs++;
	return c;
}

void net_unref(struct net_conn *c)
{
	if (--c->refs == 0)
		free(c);
}
