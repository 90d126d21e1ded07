/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/users/tls_listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "control/loop/handle_uv.h"
#include "control/net/users/tls_server.h"
#include "control/net/net.h"
#include "control/net/users/users.h"

#define WAITING_MAX 256 /* clients whose certificate is not checked yet */
#define HANDSHAKE_MS 10000
#define SETTLE_MS 2000 /* without a handshake; then what makes them faster is freed */
/* How long the client may take to close after the last byte. Closing first could reset what it has not read yet. */
#define LINGER_MS 5000
#define FULL_BYTES (256u << 10)
#define RECORD_BYTES (16u << 10)
#define KEEPALIVE_S 30

/* One connection: outside is the client, inside the HTTP server. */
struct visit {
	struct tls_listener *listener;
	uv_tcp_t outside;
	uv_pipe_t inside;
	uv_timer_t timer;
	uv_shutdown_t no_more_in, no_more_out;
	unsigned handles;
	struct tls tls;
	struct tls_client_check check;
	struct bytes cert; /* of the user */
	bool read_only;
	bool entered;  /* the HTTP server has it */
	bool no_input; /* the client sends no more */
	bool ending;   /* all that the client gets is written or queued */
	bool sent;     /* the kernel has all of it */
	bool closing;
	char from[64]; /* address of the client */
};
struct tls_listener {
	uv_tcp_t tcp;
	uv_timer_t settle;
	unsigned handles;
	bool plain, closing;
	struct tls_server_keys *keys;
	const struct tls_listener_ops *ops;
	void *arg;
	struct VEC(struct visit *) visits;
};
/* ---- closing ---- */

static void on_handle_closed(uv_handle_t *h)
{
	struct visit *v = h->data;
	if (--v->handles)
		return;
	if (v->tls.ssl)
		tls_fini(&v->tls);
	bytes_set(&v->cert, NULL, 0);
	free(v);
}

static void visit_close(struct visit *v)
{
	if (v->closing)
		return;
	v->closing = true;
	vec_remove_item(&v->listener->visits, v);
	uv_close((uv_handle_t *)&v->outside, on_handle_closed);
	uv_close((uv_handle_t *)&v->timer, on_handle_closed);
	if (v->entered)
		uv_close((uv_handle_t *)&v->inside, on_handle_closed);
}

static void on_timer(uv_timer_t *t)
{
	visit_close(t->data);
}

/* ---- passing bytes on ---- */

static void on_outside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b);
static void on_inside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b);

static uv_stream_t *outside(struct visit *v)
{
	return (uv_stream_t *)&v->outside;
}

static uv_stream_t *inside(struct visit *v)
{
	return (uv_stream_t *)&v->inside;
}

/* Without TLS, a client that has ended its input may still read. With TLS, it says so before it closes. */
static bool input_is_over(const struct visit *v)
{
	return v->listener->plain && v->no_input;
}

/* Reads from one side only while the other takes what was read. When all is sent, reading shows that the client closes. */
static void read_on(struct visit *v)
{
	if (v->closing)
		return;
	if (v->entered && !v->ending && uv_stream_get_write_queue_size(outside(v)) <= FULL_BYTES)
		(void)uv_read_start(inside(v), handle_read_buffer, on_inside_read); /* or it reads already */
	else if (v->entered)
		(void)uv_read_stop(inside(v));
	if (!input_is_over(v) && (!v->entered || v->ending || uv_stream_get_write_queue_size(inside(v)) <= FULL_BYTES))
		(void)uv_read_start(outside(v), handle_read_buffer, on_outside_read);
	else
		(void)uv_read_stop(outside(v));
}

static void on_written(uv_stream_t *s, size_t n, int status)
{
	struct visit *v = s->data;
	(void)n;
	if (v->closing)
		return;
	/* When the HTTP server reads no more, its answer may still be on the way. */
	if (status && s == outside(v))
		visit_close(v);
	else
		read_on(v);
}

static void flush(struct visit *v)
{
	handle_write_rest(outside(v), v->tls.out.data, v->tls.out.len, on_written);
	if (v->tls.out.cap > RECORD_BYTES)
		buf_fini(&v->tls.out);
	else
		buf_clear(&v->tls.out);
}

static void on_no_more_out(uv_shutdown_t *r, int status)
{
	struct visit *v = CONTAINER_OF(r, struct visit, no_more_out);
	if (v->closing)
		return;
	v->sent = true;
	if (status || input_is_over(v))
		visit_close(v);
	else
		(void)uv_timer_start(&v->timer, on_timer, LINGER_MS, 0);
}

/* Sends what is queued, then waits until the client closes. */
static void end(struct visit *v)
{
	if (v->ending || v->closing)
		return;
	v->ending = true;
	if (v->tls.ssl)
		flush(v);
	if (uv_shutdown(&v->no_more_out, outside(v), on_no_more_out))
		visit_close(v);
	read_on(v);
}

static void on_inside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct visit *v = s->data;
	struct mesh_err err = { 0 };
	if (n < 0) {
		if (v->tls.ssl)
			tls_shutdown(&v->tls);
		end(v);
	} else if (n && !v->tls.ssl) {
		handle_write_rest(outside(v), b->base, (size_t)n, on_written);
		read_on(v);
	} else if (n && tls_write(&v->tls, (const uint8_t *)b->base, (size_t)n, &err)) {
		visit_close(v);
	} else if (n) {
		flush(v);
		read_on(v);
	}
}

static void on_no_more_in(uv_shutdown_t *r, int status)
{
	(void)r, (void)status; /* the HTTP server has closed already */
}

static void input_ended(struct visit *v)
{
	v->no_input = true;
	if (uv_shutdown(&v->no_more_in, inside(v), on_no_more_in))
		end(v);
}

/* ---- letting users in ---- */

static bool is_user(void *arg, const void *cert, size_t n)
{
	struct visit *v = arg;
	const struct md_cluster *c = v->listener->ops->cluster(v->listener->arg);
	const struct md_user *who;
	struct mesh_err err = { 0 };
	int rc = c ? users_find(c, cert, n, clock_wall_ns(), &who, &err) : MESH_E_NOT_MANAGER;
	if (rc)
		log_info("refused a client of the API from=%s reason=\"%s\"", v->from, mesh_err_text(&err, rc));
	return !rc;
}

static int enter(struct visit *v, const struct md_user *who)
{
	int fd[2];
	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fd))
		return -errno;
	int rc = uv_pipe_open(&v->inside, fd[0]);
	if (rc) {
		close(fd[0]);
		close(fd[1]);
		return rc;
	}
	v->listener->ops->enter(v->listener->arg, fd[1], who);
	return 0;
}

static void let_in(struct visit *v, const struct md_user *who)
{
	(void)uv_pipe_init(v->outside.loop, &v->inside, 0); /* cannot fail */
	v->inside.data = v;
	v->handles++;
	v->entered = true;
	int rc = enter(v, who);
	if (rc) {
		log_warn("a client of the API cannot be served from=%s reason=\"%s\"", v->from, uv_strerror(rc));
		visit_close(v);
		return;
	}
	int64_t left_ms = who ? (who->expires_at - clock_wall_ns()) / NS_PER_MS : 0;
	(void)uv_timer_stop(&v->timer);
	if (who)
		(void)uv_timer_start(&v->timer, on_timer, left_ms > 0 ? (uint64_t)left_ms : 0, 0);
	read_on(v);
}

static void on_settle(uv_timer_t *t)
{
	(void)t;
	tls_settle();
}

/* True: the client is let in. */
static bool handshake(struct visit *v)
{
	struct mesh_err err = { 0 };
	const struct md_user *who = NULL;
	(void)uv_timer_start(&v->listener->settle, on_settle, SETTLE_MS, 0);
	int rc = tls_handshake(&v->tls, &err);
	if (!rc) {
		flush(v);
		return false;
	}
	if (rc > 0) {
		tls_peer_cert(&v->tls, &v->cert);
		const struct md_cluster *c = v->listener->ops->cluster(v->listener->arg);
		rc = c ? users_find(c, v->cert.p, v->cert.n, clock_wall_ns(), &who, &err) : MESH_E_NOT_MANAGER;
	}
	if (rc) {
		log_debug("TLS with a client of the API failed from=%s reason=\"%s\"", v->from,
		          mesh_err_text(&err, rc));
		end(v);
		return false;
	}
	flush(v);
	v->read_only = who->read_only;
	let_in(v, who);
	return !v->closing;
}

static void decrypt(struct visit *v)
{
	static uint8_t text[RECORD_BYTES];
	struct mesh_err err = { 0 };
	int n;
	while ((n = tls_read(&v->tls, text, sizeof(text), &err)) > 0)
		handle_write_rest(inside(v), text, (size_t)n, on_written);
	if (n == MESH_E_CLOSED)
		input_ended(v);
	else if (n < 0)
		visit_close(v);
	if (v->closing)
		return;
	flush(v);
	read_on(v);
}

static void on_outside_read(uv_stream_t *s, ssize_t n, const uv_buf_t *b)
{
	struct visit *v = s->data;
	if (n == UV_EOF && v->listener->plain && !v->sent) {
		input_ended(v);
		read_on(v);
	} else if (n < 0) {
		visit_close(v);
	} else if (!n || v->ending || v->no_input) {
		return; /* nothing more is expected: this read only waits for the end */
	} else if (v->listener->plain) {
		handle_write_rest(inside(v), b->base, (size_t)n, on_written);
		read_on(v);
	} else {
		buf_put(&v->tls.in, b->base, (size_t)n);
		if (v->entered || handshake(v))
			decrypt(v);
	}
}

/* ---- listening ---- */

void tls_listener_addr_text(const struct sockaddr_storage *ss, char out[64])
{
	const struct sockaddr_in6 *in6 = (const struct sockaddr_in6 *)ss;
	*out = 0;
	if (ss->ss_family == AF_INET)
		(void)uv_ip4_name((const struct sockaddr_in *)ss, out, 64);
	else if (IN6_IS_ADDR_V4MAPPED(&in6->sin6_addr))
		(void)inet_ntop(AF_INET, &in6->sin6_addr.s6_addr[12], out, 64);
	else
		(void)uv_ip6_name(in6, out, 64);
}

static int begin_tls(struct visit *v)
{
	struct mesh_err err = { 0 };
	struct sockaddr_storage ss = { 0 };
	int len = sizeof(ss);
	char at[64];
	const struct md_cluster *c = v->listener->ops->cluster(v->listener->arg);
	if (!c)
		return MESH_E_NOT_MANAGER;
	int rc = uv_tcp_getsockname(&v->outside, (struct sockaddr *)&ss, &len);
	if (rc)
		return rc;
	tls_listener_addr_text(&ss, at);
	v->check = (struct tls_client_check){ is_user, v };
	rc = tls_server_init(v->listener->keys, c, at, clock_wall_ns(), &v->check, &v->tls, &err);
	if (rc)
		log_warn("the API has no certificate for its address address=%s reason=\"%s\"", at,
		         mesh_err_text(&err, rc));
	return rc;
}

static int begin(struct visit *v, uv_stream_t *listener)
{
	struct sockaddr_storage ss = { 0 };
	int len = sizeof(ss);
	int rc = uv_accept(listener, outside(v));
	if (rc)
		return rc;
	if (!uv_tcp_getpeername(&v->outside, (struct sockaddr *)&ss, &len))
		tls_listener_addr_text(&ss, v->from);
	(void)uv_tcp_nodelay(&v->outside, 1);
	(void)uv_tcp_keepalive(&v->outside, 1, KEEPALIVE_S); /* finds clients that vanished */
	return v->listener->plain ? 0 : begin_tls(v);
}

/* Strangers who only connect cannot keep others out: the one that has waited longest goes. */
static void make_room(struct tls_listener *l)
{
	struct visit *first = NULL;
	size_t waiting = 0;
	for (size_t i = 0; i < l->visits.len; i++) {
		if (l->visits.data[i]->entered)
			continue;
		first = first ? first : l->visits.data[i];
		waiting++;
	}
	if (waiting > WAITING_MAX)
		visit_close(first);
}

static void on_connection(uv_stream_t *h, int status)
{
	struct tls_listener *l = h->data;
	if (status || l->closing)
		return;
	struct visit *v = XNEW(struct visit);
	*v = (struct visit){ .listener = l, .handles = 2 };
	(void)uv_tcp_init(h->loop, &v->outside); /* cannot fail, nor can the next */
	(void)uv_timer_init(h->loop, &v->timer);
	v->outside.data = v->timer.data = v;
	vec_push(&l->visits, v);
	if (begin(v, h)) {
		visit_close(v);
	} else if (l->plain) {
		let_in(v, NULL);
	} else {
		(void)uv_timer_start(&v->timer, on_timer, HANDSHAKE_MS, 0);
		read_on(v);
		make_room(l);
	}
}

static bool is_loopback(const struct sockaddr_storage *ss)
{
	if (ss->ss_family == AF_INET)
		return ntohl(((const struct sockaddr_in *)ss)->sin_addr.s_addr) >> 24 == 127;
	return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)ss)->sin6_addr);
}

int tls_listener_parse(const char *url, bool *plain, struct sockaddr_storage *out, struct mesh_err *err)
{
	char host[256];
	uint16_t port;
	const char *at = strstr(url, "://");
	*plain = starts_with(url, "http://");
	*out = (struct sockaddr_storage){ 0 };
	if ((!*plain && !starts_with(url, "tcp://")) ||
	    net_addr_parse(at + 3, *plain ? 2375 : 2376, host, sizeof(host), &port, NULL) ||
	    (uv_ip4_addr(host, port, (struct sockaddr_in *)out) && uv_ip6_addr(host, port, (struct sockaddr_in6 *)out)))
		return mesh_fail(err, MESH_E_USAGE,
		                 "--api '%s': must be tcp://ADDR:PORT, with an address of this machine or 0.0.0.0",
		                 url);
	if (*plain && !is_loopback(out))
		return mesh_fail(
			err, MESH_E_USAGE,
			"--api '%s': without TLS anybody could use this machine as root, so that is possible on "
			"127.0.0.1 only; use tcp://%s:%u and give people certificates (meshctl user add)",
			url, host, port == 2375 ? 2376 : port);
	return 0;
}

static void on_listener_closed(uv_handle_t *h)
{
	struct tls_listener *l = h->data;
	if (--l->handles)
		return;
	tls_server_keys_free(l->keys);
	vec_fini(&l->visits);
	free(l);
}

int tls_listener_open(uv_loop_t *loop, const char *url, const struct str_list *names,
                      const struct tls_listener_ops *ops, void *arg, struct tls_listener **out, struct mesh_err *err)
{
	struct sockaddr_storage at;
	bool plain;
	int rc = tls_listener_parse(url, &plain, &at, err);
	if (rc)
		return rc;
	struct tls_listener *l = XNEW(struct tls_listener);
	*l = (struct tls_listener){ .plain = plain, .ops = ops, .arg = arg, .keys = tls_server_keys_new(names) };
	(void)uv_tcp_init(loop, &l->tcp); /* cannot fail, nor can the next */
	(void)uv_timer_init(loop, &l->settle);
	l->tcp.data = l->settle.data = l;
	l->handles = 2;
	rc = uv_tcp_bind(&l->tcp, (struct sockaddr *)&at, 0);
	if (!rc)
		rc = uv_listen((uv_stream_t *)&l->tcp, 128, on_connection);
	if (rc) {
		tls_listener_close(l);
		return mesh_fail(err, rc, "--api %s", url);
	}
	*out = l;
	return 0;
}

void tls_listener_check_all(struct tls_listener *l)
{
	const struct md_cluster *c = l->ops->cluster(l->arg);
	const struct md_user *who;
	for (size_t i = l->plain ? 0 : l->visits.len; i-- > 0;) {
		struct visit *v = l->visits.data[i];
		if (!v->entered)
			continue;
		if (!c || users_find(c, v->cert.p, v->cert.n, clock_wall_ns(), &who, NULL) ||
		    who->read_only != v->read_only)
			visit_close(v);
	}
}

void tls_listener_close(struct tls_listener *l)
{
	if (!l)
		return;
	l->closing = true;
	while (l->visits.len)
		visit_close(l->visits.data[l->visits.len - 1]);
	uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
	uv_close((uv_handle_t *)&l->settle, on_listener_closed);
	tls_settle();
}
