/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: how a connection between nodes begins. TLS runs in the daemon only after the other end's preface has held. All
 *       others get a confined process: machines that join, second calls, and strangers.
 */
#include <errno.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/model/wire/too_old.h"
#include "control/net/conn_uv.h"

#define TLS_FIRST_BYTE 0x16
#define CLOCKS_AGREE_S 3600
/* A client without a certificate cannot make this node allocate NET_FRAME_MAX. */
#define ANONYMOUS_FRAME_MAX (64u << 10)
#define HELLO_MIN 1
#define HELLO_MAX 2 /* Version 2 has the same frames. With it a node says that it is later than 0.5.0. */

/* ---- after TLS ---- */

static bool between_managers(const struct net_conn *c)
{
	return c->peer.manager && net_identity_self(c->id)->manager;
}

/* A certificate that has not begun comes from a manager whose clock was ahead. Its node needs another one. */
static int check_peer(struct net_conn *c, const struct bytes *der, struct mesh_err *e)
{
	struct x509_info info;
	int64_t now = clock_wall_ns();
	int rc = net_identity_check(c->id, der->p, der->n, now, &c->peer, e);
	if (!rc || !net_identity_renews_early(c->id) || x509_parse(der->p, der->n, &info, NULL) ||
	    info.not_before <= now || net_identity_check(c->id, der->p, der->n, info.not_before, &c->peer, NULL))
		return rc;
	if (!c->server && !between_managers(c))
		return rc;
	c->early = xstrdup(e->msg);
	*e = (struct mesh_err){ 0 };
	return 0;
}

/* The other end has proved that it has the key of c->cert, or it has no certificate. */
static void verify(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	int rc = 0;
	c->state = CONN_HELLO;
	c->progress_ms = uv_now(c->loop);
	c->trusted_in = net_identity_generation(c->id);
	if (c->cert.n)
		rc = check_peer(c, &c->cert, &e);
	else if (c->process && (c->server || !net_identity_root(c->id)->n))
		c->peer.anonymous = true;
	else
		rc = mesh_fail(&e, MESH_E_TLS, "the other end presented no certificate");
	if (!rc && !strcmp(c->expect, NET_EXPECT_MANAGER) && !c->peer.manager)
		rc = mesh_fail(&e, MESH_E_TLS, "node %s is not a manager", c->peer.node.s);
	else if (!rc && c->expect[0] && strcmp(c->expect, NET_EXPECT_MANAGER) && strcmp(c->expect, c->peer.node.s))
		rc = mesh_fail(&e, MESH_E_TLS, "node %s answers where node %s was expected", c->peer.node.s, c->expect);
	/* Nodes sign prefaces since 0.3.0, so only a machine that joins ends its handshake in a confined process. */
	if (!rc && c->process && !c->peer.anonymous && !net_identity_self(c->id)->anonymous) {
		CLEAN_FREE char *who = xasprintf("node %s", c->peer.node.s);
		rc = too_old_fail(&e, who, NULL);
	}
	if (!rc && c->listener) {
		rc = c->owner->accept(c->listener, &c->peer, &c->ops, &c->arg);
		if (rc)
			(void)mesh_fail(&e, rc, "connection refused by node");
		else
			c->listener = NULL;
	}
	if (rc) {
		conn_refuse(c, &e);
		return;
	}
	frame_rd_init(&c->frames, c->peer.anonymous ? ANONYMOUS_FRAME_MAX : NET_FRAME_MAX);
	CLEAN_BUF struct buf hello = { 0 };
	buf_put_u16(&hello, HELLO_MIN);
	buf_put_u16(&hello, HELLO_MAX);
	if (between_managers(c))
		buf_put_u64(&hello, (uint64_t)(clock_wall_ns() / NS_PER_SEC));
	frame_wr_put(&c->plain, FRAME_URGENT, NET_HELLO, 0, hello.data, hello.len);
}

/* Does the rest of a hello hold a time that is about the one here? */
static bool clocks_agree(struct rd r)
{
	uint64_t there = rd_u64(&r), here = (uint64_t)(clock_wall_ns() / NS_PER_SEC);
	return !r.bad && (there > here ? there - here : here - there) <= CLOCKS_AGREE_S;
}

int conn_take_hello(struct net_conn *c, const struct frame *f, struct mesh_err *err)
{
	struct rd r = rd_of(f->p, f->n);
	unsigned min = rd_u16(&r), max = rd_u16(&r);
	/* Managers need each other to get new certificates. If both clocks agree, the wrong one was the signer's. */
	if (c->early && between_managers(c) && clocks_agree(r))
		free(TAKE(c->early));
	if (r.bad || min > max)
		return mesh_fail(err, MESH_E_PROTOCOL, "malformed hello");
	if (min > HELLO_MAX || max < HELLO_MIN)
		return mesh_fail(err, MESH_E_VERSION, "protocol versions %u to %u, this node speaks %d to %d", min, max,
		                 HELLO_MIN, HELLO_MAX);
	if (c->early && !c->server)
		return mesh_fail(err, MESH_E_TLS, "%s", c->early);

	c->peer.may_be_too_old = max < 2;
	return 0;
}

/* ---- TLS in a confined process ---- */

static void on_process_open(void *arg, int fd, const struct monitor_event *done)
{
	struct net_conn *c = arg;
	(void)uv_pipe_init(c->loop, &c->pipe, 0); /* cannot fail */
	c->pipe.data = c;
	c->stream = (uv_stream_t *)&c->pipe;
	c->busy++;
	int rc = uv_pipe_open(&c->pipe, fd);
	if (rc) {
		close(fd);
		conn_lost_uv(c, rc);
		return;
	}
	c->tls.plain = true;
	c->state = CONN_HELLO;
	bytes_set(&c->cert, done->cert.data, done->cert.len);
	if (done->err.code)
		conn_refuse(c, &done->err);
	else
		verify(c);
	if (c->state == CONN_HELLO && !c->peer.anonymous)
		tls_process_keep(c->process);
	conn_read(c);
	conn_kick(c);
}

static void on_process_end(void *arg, const struct mesh_err *err)
{
	struct net_conn *c = arg;
	c->process_err = *err;
	if (c->state == CONN_HANDSHAKE)
		conn_lost(c, err);
}

static void begin_here(struct net_conn *c);

static void on_signer(void *arg)
{
	struct net_conn *c = arg;
	tls_process_close(TAKE(c->process));
	c->attempt = CONN_INVITED;
	c->progress_ms = uv_now(c->loop);

	/* A process that was taken over may have made the socket block. */
	int rc = uv_stream_set_blocking(c->stream, false);
	if (rc) {
		conn_lost_uv(c, rc);
		return;
	}

	if (c->server)
		buf_put(&c->tls.out, PREFACE_INVITATION, PREFACE_HEAD_BYTES);
	begin_here(c);
}

static void begin_confined(struct net_conn *c)
{
	static const struct tls_process_ops ops = { .on_open = on_process_open,
		                                    .on_end = on_process_end,
		                                    .on_signer = on_signer };
	const struct tls_process_spec spec = { .server = c->server,
		                               .id = c->id,
		                               .cert = net_identity_cert(c->id),
		                               .key = net_identity_key(c->id),
		                               .ops = &ops,
		                               .arg = c };
	struct mesh_err e = { 0 };
	int fd = -1;
	(void)uv_fileno((uv_handle_t *)&c->tcp, &fd); /* without one the start fails */
	if (tls_process_start(c->loop, fd, &spec, &c->process, &e))
		conn_lost(c, &e);
}

/* ---- TLS in the daemon ---- */

/* A stranger gets the reason too, so that a node of another cluster learns it. */
static void refuse_preface(struct net_conn *c, const struct mesh_err *why)
{
	if (why->code == MESH_E_PROTOCOL && conn_call_again(c))
		return;

	tls_fini(&c->tls);
	if (c->server && why->code != MESH_E_PROTOCOL && !c->preface.sent)
		preface_refuse(&c->preface, c->id, why, &c->tls.out);
	conn_refuse(c, why);
}

/* The session is made when its first flight is signed, so both have the same certificate. */
static int make_session(struct net_conn *c, struct mesh_err *err)
{
	struct buf received = c->tls.in;
	buf_fini(&c->tls.out);
	int rc = tls_init(&c->tls, c->id, c->server, err);
	c->tls.in = received;
	return rc;
}

static void finish(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	tls_peer_cert(&c->tls, &c->cert);
	int rc = preface_check_peer(&c->preface, &c->cert, &e);
	c->state = CONN_HELLO;

	if (rc)
		conn_refuse(c, &e);
	else
		verify(c);
}

static void step(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	if (!c->tls.ssl && make_session(c, &e)) {
		conn_lost(c, &e);
		return;
	}

	int rc = tls_handshake(&c->tls, &e);
	if (preface_wrap(&c->preface, c->id, &c->tls.out, &e) || rc < 0)
		conn_refuse(c, &e);
	else if (rc > 0)
		finish(c);
}

void conn_shake_hands(struct net_conn *c)
{
	struct mesh_err e = { 0 };
	bool first = !c->preface.held;
	int rc = preface_unwrap(&c->preface, c->id, &c->tls.in, &e);
	if (rc < 0)
		refuse_preface(c, &e);
	if (rc <= 0)
		return;

	if (first && c->listener)
		c->owner->proved(c->listener, c);
	step(c);
}

static void begin_here(struct net_conn *c)
{
	c->preface.server = c->server;
	if (!c->server)
		step(c);
	conn_read(c);
	conn_kick(c);
}

/* ---- the choice ---- */

static void no_buffer(uv_handle_t *, size_t, uv_buf_t *out)
{
	*out = uv_buf_init(NULL, 0);
}

static void on_first_byte(uv_stream_t *s, ssize_t n, const uv_buf_t *)
{
	struct net_conn *c = s->data;
	uint8_t byte;
	int fd = -1;
	(void)uv_fileno((uv_handle_t *)s, &fd); /* without one the read fails */
	n = recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT);
	int status = n < 0 ? -errno : UV_EOF;
	if (status == -EAGAIN)
		return;
	(void)uv_read_stop(s);
	if (n <= 0)
		conn_lost_uv(c, status);
	else if (byte == PREFACE_FIRST_BYTE)
		begin_here(c);
	else if (byte == TLS_FIRST_BYTE)
		begin_confined(c);
	else
		conn_lost(c, &(struct mesh_err){ MESH_E_TLS, "the other end does not speak TLS" });
}

void conn_begin(struct net_conn *c)
{
	int rc = 0;
	if (c->server)
		rc = uv_read_start(c->stream, no_buffer, on_first_byte);
	else if (c->attempt == CONN_SECOND_CALL || net_identity_self(c->id)->anonymous)
		begin_confined(c);
	else
		begin_here(c);
	if (rc)
		conn_lost_uv(c, rc);
}
