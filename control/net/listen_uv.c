/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: listeners: accept connections, and hold them until their certificates are verified. */

#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/core/map.h"
#include "control/net/ca.h"
#include "control/net/conn_uv.h"
#include "control/net/pace.h"

#define BACKLOG 128
/* Limit of handshakes in progress. */
#define PENDING_MAX 256
constexpr uint64_t VERSION_LOG_EVERY_MS = 600'000;

struct net_listener {
	uv_tcp_t tcp;
	uv_loop_t *loop;
	struct net_identity *id;
	net_accept_fn on_accept;
	void (*on_refused)(void *arg, const struct net_peer *peer, const struct mesh_err *err);
	void *arg;
	struct VEC(struct net_conn *) pending;
	uint64_t version_log_at_ms; /* uv_now */
	bool closing, tcp_closed;
	void (*close_cb)(void *arg);
	void *close_arg;
};

static void finish_close(struct net_listener *l)
{
	if (!l->tcp_closed || l->pending.len)
		return;
	void (*cb)(void *arg) = l->close_cb;
	void *arg = l->close_arg;
	vec_fini(&l->pending);
	net_identity_free(l->id);
	free(l);
	if (cb)
		cb(arg);
}

static int on_verified(struct net_listener *l, const struct net_peer *peer, const struct net_conn_ops **ops, void **arg)
{
	if (l->closing)
		return MESH_E_CLOSED;
	int rc = l->on_accept(l->arg, peer, ops, arg);
	if (rc)
		return rc;
	for (size_t i = 0; i < l->pending.len; i++) {
		if (net_peer_of(l->pending.data[i]) == peer) {
			vec_remove(&l->pending, i);
			break;
		}
	}
	return 0;
}

/* A node that is too old calls again and again until it is upgraded. */
static void log_refusal(struct net_listener *l, const struct mesh_err *err)
{
	if (err->code == MESH_E_VERSION) {
		if (uv_now(l->loop) < l->version_log_at_ms)
			return;
		l->version_log_at_ms = uv_now(l->loop) + VERSION_LOG_EVERY_MS;
	}
	log_warn("connection refused reason=\"%s\"", err->msg);
}

static void on_gone(struct net_listener *l, struct net_conn *c, const struct mesh_err *err)
{
	vec_remove_item(&l->pending, c);
	if (err->code && !l->closing) {
		if (l->on_refused)
			l->on_refused(l->arg, net_peer_of(c), err);
		else
			log_refusal(l, err);
	}
	if (l->closing)
		finish_close(l);
}

static struct net_conn *spared_of_key(const struct net_listener *l, const uint8_t key[ECDSA_BYTES])
{
	for (size_t i = 0; i < l->pending.len; i++) {
		struct net_conn *c = l->pending.data[i];
		if (c->spared && !memcmp(c->preface.peer_key, key, ECDSA_BYTES))
			return c;
	}
	return NULL;
}

/* A node that is far away outlasts a crowd. Its proof may be a recording, so each key spares only its latest call. */
static void on_proved(struct net_listener *l, struct net_conn *c)
{
	struct net_conn *other = spared_of_key(l, c->preface.peer_key);
	if (other && !preface_is_later(&c->preface, &other->preface))
		return;

	if (other)
		other->spared = false;
	c->spared = true;
}

static const struct conn_owner_ops owner_ops = { .accept = on_verified, .proved = on_proved, .gone = on_gone };

/* The oldest connection goes. Spared ones take no room, so nobody can keep a new one out. */
static void make_room(struct net_listener *l)
{
	struct net_conn *oldest = NULL;
	size_t open = 0;
	for (size_t i = 0; i < l->pending.len; i++) {
		struct net_conn *c = l->pending.data[i];
		if (c->state == CONN_CLOSED || c->spared)
			continue;
		open++;
		if (!oldest)
			oldest = c;
	}
	if (open > PENDING_MAX)
		conn_abort(oldest);
}

static void accept_one(void *arg)
{
	struct net_listener *l = arg;
	struct net_conn *c;
	int rc = conn_accept(l->loop, (uv_stream_t *)&l->tcp, l->id, l, &owner_ops, &c);
	if (rc) {
		log_debug("accept failed error=%s", uv_strerror(rc));
		return;
	}
	vec_push(&l->pending, c);
	make_room(l);
}

/* libuv reports no further connection until this one is accepted. */
static void on_connection(uv_stream_t *s, int status)
{
	struct net_listener *l = s->data;
	if (status || l->closing)
		return;

	if (pace_is_behind())
		pace_add(l->loop, accept_one, l);
	else
		accept_one(l);
}

static void on_listener_closed(uv_handle_t *h)
{
	struct net_listener *l = h->data;
	l->tcp_closed = true;
	finish_close(l);
}

static int bind_and_listen(struct net_listener *l, const char *addr, struct mesh_err *err)
{
	struct sockaddr_storage ss = { 0 };
	char host[256];
	uint16_t port;
	int rc = net_addr_parse(addr, 2377, host, sizeof(host), &port, err);
	if (rc)
		return rc;
	if (uv_ip4_addr(host, port, (struct sockaddr_in *)&ss) && uv_ip6_addr(host, port, (struct sockaddr_in6 *)&ss))
		return mesh_fail(err, MESH_E_INVALID, "listen on %s: '%s' is not an IP address", addr, host);
	rc = uv_tcp_bind(&l->tcp, (struct sockaddr *)&ss, 0);
	if (!rc)
		rc = uv_listen((uv_stream_t *)&l->tcp, BACKLOG, on_connection);
	return rc ? mesh_fail(err, rc, "listen on %s", addr) : 0;
}

int net_listen(uv_loop_t *loop, struct net_identity *id, const char *addr, net_accept_fn on_accept, void *arg,
               struct net_listener **out, struct mesh_err *err)
{
	if (net_identity_self(id)->anonymous)
		return mesh_fail(err, MESH_E_INVALID, "listen on %s: this node has no certificate", addr);
	struct net_listener *l = XNEW(struct net_listener);
	l->loop = loop;
	l->id = net_identity_ref(id);
	l->on_accept = on_accept;
	l->arg = arg;
	(void)uv_tcp_init(loop, &l->tcp); /* without a domain it opens nothing that could fail */
	l->tcp.data = l;
	int rc = bind_and_listen(l, addr, err);
	if (rc) {
		net_listener_close(l, NULL, NULL);
		return rc;
	}
	*out = l;
	return 0;
}

uint16_t net_listener_port(const struct net_listener *l)
{
	struct sockaddr_storage ss = { 0 };
	int len = sizeof(ss);
	if (uv_tcp_getsockname(&l->tcp, (struct sockaddr *)&ss, &len))
		return 0;
	return ntohs(ss.ss_family == AF_INET ? ((struct sockaddr_in *)&ss)->sin_port
	                                     : ((struct sockaddr_in6 *)&ss)->sin6_port);
}

void net_listener_on_refused(struct net_listener *l,
                             void (*fn)(void *arg, const struct net_peer *peer, const struct mesh_err *err))
{
	l->on_refused = fn;
}

void net_listener_close(struct net_listener *l, void (*cb)(void *arg), void *arg)
{
	if (l->closing)
		return;
	l->closing = true;
	pace_cancel(l);
	l->close_cb = cb;
	l->close_arg = arg;
	for (size_t i = 0; i < l->pending.len; i++)
		conn_abort(l->pending.data[i]);
	uv_close((uv_handle_t *)&l->tcp, on_listener_closed);
}
