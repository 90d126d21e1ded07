/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the client side of joining. It asks for the root certificate over an unverified connection, compares it with
 *       the token, and connects again to a manager with a certificate of that root. Only then it sends the token and
 *       the signing request. Renewal is this last step, with the node's present certificate.
 */

#include "base/core/mem.h"
#include "control/net/ca.h"
#include "control/net/join_msg.h"
#include "control/net/x509.h"

#define JOIN_MS 20000
#define DEFAULT_PORT 2377
#define STREAM 1

enum step { STEP_ROOT, STEP_CSR, STEP_DONE };

struct join {
	uv_loop_t *loop;
	uv_timer_t timer;
	enum step step;
	char host[256];
	uint16_t port;
	char *token;                           /* NULL: renewing */
	char *advertise_addr, *data_path_addr; /* may be NULL */
	struct net_identity *id;               /* of the current connection */
	struct net_conn *conn;
	struct bytes root, key, csr;
	ca_join_cb cb;
	void *arg;
	/* The result, reported when connection and timer are closed. */
	struct mesh_err err;
	struct ca_joined joined;
	bool timer_closed;
};

static const struct net_conn_ops ops;

static void maybe_finish(struct join *j)
{
	if (j->step != STEP_DONE || j->conn || !j->timer_closed)
		return;
	struct join copy = *j;
	if (j->token)
		mesh_wipe(j->token, strlen(j->token));
	mesh_wipe(j->key.p, j->key.n);
	free(j->token);
	free(j->advertise_addr);
	free(j->data_path_addr);
	free(j->root.p);
	free(j->key.p);
	free(j->csr.p);
	net_identity_free(j->id);
	free(j);
	if (copy.err.code)
		copy.cb(copy.arg, copy.err.code, NULL, &copy.err);
	else
		copy.cb(copy.arg, 0, &copy.joined, NULL);
}

static void on_timer_closed(uv_handle_t *h)
{
	struct join *j = h->data;
	j->timer_closed = true;
	maybe_finish(j);
}

/* Ends the join. notify: sends err to the other end. */
static void done(struct join *j, bool notify)
{
	if (j->step == STEP_DONE)
		return;
	j->step = STEP_DONE;
	uv_close((uv_handle_t *)&j->timer, on_timer_closed);
	if (j->conn)
		net_close(j->conn, notify && j->err.code ? &j->err : NULL);
}

static void connect_step(struct join *j)
{
	const char *expect = j->step == STEP_CSR ? NET_EXPECT_MANAGER : NULL;
	if (net_connect(j->loop, j->id, j->host, j->port, expect, &ops, j, &j->conn, &j->err))
		done(j, false);
}

static void on_open(void *arg, struct net_conn *c, const struct net_peer *)
{
	struct join *j = arg;
	if (j->step == STEP_ROOT) {
		(void)net_send(c, NET_JOIN_ROOT, STREAM, NULL, 0); /* one small frame: the queue cannot be full */
		return;
	}
	struct ca_csr_msg m = { .token = j->token,
		                .csr = j->csr,
		                .advertise_addr = j->advertise_addr,
		                .data_path_addr = j->data_path_addr };
	struct buf b = { 0 };
	sch_encode(&ca_csr_msg_schema, &m, &b);
	(void)net_send(c, j->token ? NET_JOIN_CSR : NET_RENEW_CSR, STREAM, b.data, b.len);
	buf_fini_secret(&b);
}

static int take_root(struct join *j, const uint8_t *p, size_t n)
{
	struct bytes root = { (uint8_t *)p, n };
	struct net_identity *pinned;
	/* The token has the digest of one certificate, so nothing may follow that. */
	if (x509_first(p, n) != n || !ca_token_pins(j->token, &root))
		return mesh_fail(
			&j->err, MESH_E_INVALID,
			"the join token belongs to another cluster, or the root was rotated since (it does not "
			"match the root certificate of %s; see swarm join-token)",
			net_peer_of(j->conn)->addr);
	int rc = net_identity_pinned(&root, &pinned, &j->err);
	if (rc)
		return rc;
	bytes_set(&j->root, p, n);
	net_identity_free(j->id);
	j->id = pinned;
	return 0;
}

/* A manager whose clock is far behind signs certificates that end sooner than the one that this node has. */
static int check_dates(struct join *j, const struct bytes *cert)
{
	struct x509_info info;
	char end[CLOCK_TEXT_MAX], here[CLOCK_TEXT_MAX];
	int64_t now = clock_wall_ns();
	int rc = x509_parse(cert->p, cert->n, &info, &j->err);
	if (rc || now < ca_renew_at(info.not_before, info.not_after) ||
	    info.not_after >= (j->token ? now : net_identity_self(j->id)->not_after))
		return rc;
	return mesh_fail(&j->err, MESH_E_TLS,
	                 "the manager's new certificate for this node ends at %s (the clock here says %s); set the "
	                 "clock that is wrong",
	                 clock_format(info.not_after, end), clock_format(now / NS_PER_SEC * NS_PER_SEC, here));
}

/* What a manager sees behind a proxy or at another of its addresses says nothing about tunnels. */
static void note_seen(struct join *j, const struct ca_cert_msg *m)
{
	char called[64];
	uint16_t port;
	if (m->seen && !strchr(m->seen, ':') &&
	    !net_addr_parse(net_peer_of(j->conn)->addr, 0, called, sizeof(called), &port, NULL) &&
	    streq(called, m->data_path_addr))
		snprintf(j->joined.seen, sizeof(j->joined.seen), "%s", m->seen);
}

static int take_cert(struct join *j, const uint8_t *p, size_t n)
{
	struct ca_cert_msg m;
	const struct net_peer *peer = net_peer_of(j->conn);
	int rc = ca_cert_msg_decode(&m, p, n, &j->err);
	if (rc)
		return rc;
	if ((rc = check_dates(j, &m.cert))) {
		sch_clear(&ca_cert_msg_schema, &m);
		return rc;
	}
	if (!j->token) {
		if (!ID_EQ(m.node, net_identity_self(j->id)->node))
			rc = mesh_fail(&j->err, MESH_E_PROTOCOL, "the renewed certificate is for node %s", m.node.s);
		else
			rc = net_identity_replace(j->id, &m.root, &m.cert, &j->key, &j->err);
		if (!rc)
			j->joined.identity = net_identity_ref(j->id);
	} else {
		rc = net_identity_new(&m.root, &m.cert, &j->key, &j->joined.identity, &j->err);
	}
	if (!rc) {
		const struct net_peer *self = net_identity_self(j->joined.identity);
		j->joined.node = self->node;
		j->joined.cluster = self->cluster;
		j->joined.manager = self->manager;
		note_seen(j, &m);
		if (!ID_EQ(self->cluster, peer->cluster) || !ID_EQ(self->node, m.node))
			rc = mesh_fail(&j->err, MESH_E_PROTOCOL, "the certificate received is not the one announced");
	}
	sch_clear(&ca_cert_msg_schema, &m);
	if (rc && j->joined.identity) {
		net_identity_free(j->joined.identity);
		j->joined.identity = NULL;
	}
	return rc;
}

static void on_frame(void *arg, struct net_conn *c, uint16_t type, uint32_t, const uint8_t *p, size_t n)
{
	struct join *j = arg;
	if (type == NET_ERROR) {
		net_error_decode(p, n, &j->err);
		done(j, false);
	} else if (j->step == STEP_ROOT && type == NET_JOIN_ROOT_REPLY) {
		if (take_root(j, p, n)) {
			done(j, true);
			return;
		}
		j->step = STEP_CSR;
		net_close(c, NULL);
	} else if (j->step == STEP_CSR && type == NET_JOIN_CERT) {
		done(j, take_cert(j, p, n) != 0);
	} else {
		(void)mesh_fail(&j->err, MESH_E_PROTOCOL, "unexpected frame of type %u while joining", type);
		done(j, true);
	}
}

static void on_close(void *arg, struct net_conn *, const struct mesh_err *err)
{
	struct join *j = arg;
	j->conn = NULL;
	if (j->step == STEP_CSR && !err->code && j->root.n) {
		/* The first connection, which fetched the root, is closed: next step. */
		bytes_set(&j->root, NULL, 0);
		connect_step(j);
		return;
	}
	if (j->step != STEP_DONE) {
		j->err = *err;
		if (!j->err.code)
			(void)mesh_fail(&j->err, MESH_E_CLOSED, "%s: the connection ended before the answer", j->host);
		done(j, false);
	}
	maybe_finish(j);
}

static const struct net_conn_ops ops = { .on_open = on_open, .on_frame = on_frame, .on_close = on_close };

static void on_timeout(uv_timer_t *t)
{
	struct join *j = t->data;
	char at[300];
	(void)mesh_fail(&j->err, MESH_E_TIMEOUT, "%s: no answer to the %s request within %d s",
	                net_addr_format(j->host, j->port, at, sizeof(at)), j->token ? "join" : "renewal",
	                JOIN_MS / 1000);
	done(j, true);
}

static void on_start(uv_timer_t *t)
{
	struct join *j = t->data;
	uv_timer_start(&j->timer, on_timeout, JOIN_MS, 0);
	int rc = j->token ? ca_token_check_form(j->token, &j->err) : 0;
	if (!rc)
		rc = ca_csr_make(&j->key, &j->csr, &j->err);
	if (rc)
		done(j, false);
	else
		connect_step(j);
}

static void on_bad_addr(uv_timer_t *t)
{
	done(t->data, false);
}

static struct join *join_new(uv_loop_t *loop, const char *addr, ca_join_cb cb, void *arg)
{
	struct join *j = XNEW(struct join);
	j->loop = loop;
	j->cb = cb;
	j->arg = arg;
	(void)uv_timer_init(loop, &j->timer); /* only fills in the struct */
	j->timer.data = j;
	int rc = net_addr_parse(addr ? addr : "", DEFAULT_PORT, j->host, sizeof(j->host), &j->port, &j->err);
	uv_timer_start(&j->timer, rc ? on_bad_addr : on_start, 0, 0);
	return j;
}

void ca_join(uv_loop_t *loop, const char *addr, const char *token, const struct ca_found_at *self, ca_join_cb cb,
             void *arg)
{
	struct join *j = join_new(loop, addr, cb, arg);
	j->step = STEP_ROOT;
	j->token = xstrdup(token ? token : "");
	j->advertise_addr = xstrdup(self->advertise);
	j->data_path_addr = xstrdup(self->data_path);
	j->id = net_identity_anonymous();
}

void ca_renew(uv_loop_t *loop, struct net_identity *id, const char *addr, ca_join_cb cb, void *arg)
{
	struct join *j = join_new(loop, addr, cb, arg);
	j->step = STEP_CSR;
	j->id = net_identity_ref(id);
}
