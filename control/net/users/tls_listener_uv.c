/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/users/tls_listener.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "base/os/clock.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/text/url.h"
#include "control/net/net.h"
#include "control/net/tls_process.h"
#include "control/net/tls_relay.h"
#include "control/net/users/tls_server.h"
#include "control/net/users/users.h"

#define SERVED_MAX 1500 /* one port-forward has up to 1000 */
#define VISITS_MAX 3000 /* with those that wait */
#define FDS_PER_VISIT 4 /* a handshake has three, and Raft needs some too */
#define WARN_EVERY_MS 60000
#define HANDSHAKE_MS 10000
#define KEEPALIVE_S 30

/* One connection. */
struct visit {
	struct tls_listener *listener;
	uv_tcp_t tcp;
	uv_timer_t timer;
	unsigned handles;
	struct tls_process *process;
	struct tls_relay *relay;       /* without TLS */
	uint8_t key[ECDSA_SPKI_BYTES]; /* of the user */
	int inside;                    /* the number of the descriptor that the HTTP server has got */
	bool read_only;
	char stack[64];
	bool entered;  /* the HTTP server serves it */
	char from[64]; /* address of the client */
};
struct tls_listener {
	uv_tcp_t tcp;
	bool plain, closing;
	struct tls_server_keys *keys;
	const struct tls_listener_ops *ops;
	void *arg;
	struct VEC(struct visit *) visits;
	size_t served;
	rlim_t files_max; /* the daemon's limit of descriptors */
	uint64_t next_warning_ms;
};

/* ---- closing ---- */

static void on_handle_closed(uv_handle_t *h)
{
	struct visit *v = h->data;
	if (!--v->handles)
		free(v);
}

static void visit_close(struct visit *v)
{
	vec_remove_item(&v->listener->visits, v);
	if (v->entered && v->process)
		v->listener->served--;
	tls_process_close(v->process);
	tls_relay_close(v->relay);
	uv_close((uv_handle_t *)&v->tcp, on_handle_closed);
	uv_close((uv_handle_t *)&v->timer, on_handle_closed);
}

static void on_timer(uv_timer_t *t)
{
	visit_close(t->data);
}

/* ---- letting users in ---- */

static const struct md_user *user_of(const struct tls_listener *l, const uint8_t key[ECDSA_SPKI_BYTES],
                                     const char *name, struct mesh_err *err)
{
	const struct md_cluster *c = l->ops->cluster(l->arg);
	const struct bytes spki = { (uint8_t *)key, ECDSA_SPKI_BYTES };
	const struct md_user *who;
	return c && !users_find(c, &spki, name, clock_wall_ns(), &who, err) ? who : NULL;
}

static bool is_user(void *arg, const struct monitor_event *asked)
{
	struct visit *v = arg;
	struct mesh_err err = { 0 };
	if (user_of(v->listener, asked->key, asked->name, &err))
		return true;
	log_info("refused a client of the API from=%s reason=\"%s\"", v->from, mesh_err_text(&err, MESH_E_NOT_MANAGER));
	return false;
}

static void warn_of_limit(const struct visit *v, const char *what)
{
	struct tls_listener *l = v->listener;
	uint64_t now = uv_now(l->tcp.loop);
	if (now < l->next_warning_ms)
		return;

	l->next_warning_ms = now + WARN_EVERY_MS;
	log_warn("the API has too many connections over TLS, and %s from=%s served=%zu waiting=%zu nofile=%llu", what,
	         v->from, l->served, l->visits.len - l->served, (unsigned long long)l->files_max);
}

/* The time that a client waits behind other users does not count towards its handshake. */
static void restart_timers_behind(const struct visit *v)
{
	const struct tls_listener *l = v->listener;
	for (size_t i = l->visits.len - 1; l->visits.data[i] != v; i--)
		if (!l->visits.data[i]->entered)
			(void)uv_timer_start(&l->visits.data[i]->timer, on_timer, HANDSHAKE_MS, 0);
}

/*
 * Has the daemon used so many eighths of its descriptors? A new one gets the lowest free number, so that of a visit tells. What
 * a request opens, such as logs, counts too.
 */
static bool is_short_of_files(const struct visit *v, unsigned eighths)
{
	int fd = 0;
	(void)uv_fileno((const uv_handle_t *)&v->tcp, &fd); /* it fails only for a closed handle */
	return (rlim_t)MAX(fd, v->inside) >= v->listener->files_max / 8 * eighths;
}

static void on_open(void *arg, int fd, const struct monitor_event *done)
{
	struct visit *v = arg;
	const struct md_user *who = done->has_key ? user_of(v->listener, done->key, "", NULL) : NULL;
	if (!who) {
		close(fd);
		visit_close(v);
		return;
	}
	v->inside = fd;
	restart_timers_behind(v);

	/* The time limit of the handshake also ends a client that does not read its refusal. */
	if (v->listener->served >= SERVED_MAX || is_short_of_files(v, 6)) {
		warn_of_limit(v, "refuses new ones");
		v->listener->ops->refuse(v->listener->arg, fd, (unsigned)MAX(v->listener->served, 1));
		return;
	}

	v->listener->served++;
	int64_t left_ms = (who->expires_at - clock_wall_ns()) / NS_PER_MS;
	(void)uv_timer_start(&v->timer, on_timer, left_ms > 0 ? (uint64_t)left_ms : 0, 0);
	memcpy(v->key, done->key, sizeof(v->key));
	v->read_only = who->read_only;
	snprintf(v->stack, sizeof(v->stack), "%s", who->stack ?: "");
	v->entered = true;
	tls_process_keep(v->process);
	v->listener->ops->enter(v->listener->arg, fd, who);
}

static void on_end(void *arg, const struct mesh_err *err)
{
	struct visit *v = arg;
	if (!v->entered)
		log_debug("TLS with a client of the API failed from=%s reason=\"%s\"", v->from, err->msg);
	visit_close(v);
}

static void on_relay_end(void *arg, int)
{
	visit_close(arg);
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

static int begin_tls(struct visit *v, int fd, struct mesh_err *err)
{
	static const struct tls_process_ops ops = { is_user, on_open, on_end };
	struct tls_process_spec spec = { .server = true, .ops = &ops, .arg = v };
	struct sockaddr_storage ss = { 0 };
	int len = sizeof(ss);
	char at[64];
	const struct md_cluster *c = v->listener->ops->cluster(v->listener->arg);
	if (!c || uv_tcp_getsockname(&v->tcp, (struct sockaddr *)&ss, &len))
		return MESH_E_NOT_MANAGER;
	tls_listener_addr_text(&ss, at);
	int rc = tls_server_get(v->listener->keys, c, at, clock_wall_ns(), &spec.cert, &spec.key, err);
	if (rc)
		return mesh_wrap(err, rc, "no certificate for the address %s", at);
	(void)uv_timer_start(&v->timer, on_timer, HANDSHAKE_MS, 0);
	return tls_process_start(v->tcp.loop, fd, &spec, &v->process, err);
}

static int begin_plain(struct visit *v, int fd, struct mesh_err *err)
{
	int pair[2];
	CLEAN_CLOSE int copy = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	if (copy < 0 || socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, pair))
		return mesh_fail(err, -errno, "no socket");
	const struct tls_relay_spec spec = { TAKE_FD(copy), pair[0], .on_end = on_relay_end, .arg = v };
	v->relay = tls_relay_start(v->tcp.loop, &spec);
	v->entered = true;
	v->listener->ops->enter(v->listener->arg, pair[1], NULL);
	return 0;
}

static int begin(struct visit *v, uv_stream_t *listener)
{
	struct sockaddr_storage ss = { 0 };
	struct mesh_err err = { 0 };
	int len = sizeof(ss), fd;
	int rc = uv_accept(listener, (uv_stream_t *)&v->tcp);
	if (rc || (rc = uv_fileno((uv_handle_t *)&v->tcp, &fd)))
		return rc;
	if (!uv_tcp_getpeername(&v->tcp, (struct sockaddr *)&ss, &len))
		tls_listener_addr_text(&ss, v->from);
	(void)uv_tcp_nodelay(&v->tcp, 1);
	(void)uv_tcp_keepalive(&v->tcp, 1, KEEPALIVE_S); /* finds clients that vanished */
	rc = v->listener->plain ? begin_plain(v, fd, &err) : begin_tls(v, fd, &err);
	if (err.code)
		log_warn("a client of the API cannot be served from=%s reason=\"%s\"", v->from, err.msg);
	return rc;
}

/* Strangers who only connect cannot keep others out: the one that has waited longest goes. */
static void make_room(struct tls_listener *l, const struct visit *newest)
{
	bool full = l->visits.len > MIN(VISITS_MAX, l->files_max / FDS_PER_VISIT) || is_short_of_files(newest, 7);
	if (l->plain || !full)
		return;

	for (size_t i = 0; i < l->visits.len; i++) {
		struct visit *v = l->visits.data[i];
		if (!v->entered) {
			warn_of_limit(v, "closes the oldest that wait");
			visit_close(v);
			return;
		}
	}
}

static void on_connection(uv_stream_t *h, int status)
{
	struct tls_listener *l = h->data;
	if (status || l->closing)
		return;
	struct visit *v = XNEW(struct visit);
	*v = (struct visit){ .listener = l, .handles = 2 };
	(void)uv_tcp_init(h->loop, &v->tcp); /* cannot fail, nor can the next */
	(void)uv_timer_init(h->loop, &v->timer);
	v->tcp.data = v->timer.data = v;
	vec_push(&l->visits, v);
	if (begin(v, h))
		visit_close(v);
	else
		make_room(l, v);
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
	*plain = url_after(url, "http");
	*out = (struct sockaddr_storage){ 0 };
	if ((!*plain && !url_after(url, "tcp")) ||
	    net_addr_parse(url_rest(url), *plain ? 2375 : 2376, host, sizeof(host), &port, NULL) ||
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
	tls_server_keys_free(l->keys);
	vec_fini(&l->visits);
	free(l);
}

static rlim_t files_max(void)
{
	struct rlimit files = { RLIM_INFINITY };
	(void)getrlimit(RLIMIT_NOFILE, &files); /* it fails only for bad arguments */
	return files.rlim_cur;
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
	(void)uv_tcp_init(loop, &l->tcp); /* cannot fail */
	l->tcp.data = l;
	l->files_max = files_max();
	rc = uv_tcp_bind(&l->tcp, (struct sockaddr *)&at, 0);
	if (!rc)
		rc = uv_listen((uv_stream_t *)&l->tcp, SERVED_MAX, on_connection);
	if (rc) {
		tls_listener_close(l);
		return mesh_fail(err, rc, "--api %s", url);
	}
	*out = l;
	return 0;
}

void tls_listener_check_all(struct tls_listener *l)
{
	for (size_t i = l->plain ? 0 : l->visits.len; i-- > 0;) {
		struct visit *v = l->visits.data[i];
		if (!v->entered)
			continue;
		const struct md_user *who = user_of(l, v->key, "", NULL);
		if (!who || who->read_only != v->read_only || !streq(who->stack, v->stack))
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
}
