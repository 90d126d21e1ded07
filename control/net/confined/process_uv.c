/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/confined/process.h"

#include <errno.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "base/os/channel.h"
#include "control/net/confined/device.h"
#include "control/net/crypto.h"
#include "control/net/monitor.h"
#include "control/net/preface.h"
#include "control/net/tls.h"
#include "control/net/tls_relay.h"

#define READ_BYTES 4096
#define NO_TIMEOUT (-1)

static int outside;            /* This is the TCP socket. */
static struct bytes peer_cert; /* It is empty until the other end has sent a certificate. */

[[noreturn]] static void exit_with(const struct mesh_err *why)
{
	struct buf body = { 0 };
	net_error_encode(&body, why);
	device_send(MONITOR_ENDED, &body);
	_exit(0);
}

/* code is a negative errno, or 0 or UV_EOF if the other end has closed the connection. */
[[noreturn]] static void exit_disconnected(int code)
{
	struct mesh_err why = { MESH_E_CLOSED, "the other end closed the connection" };
	if (code && code != UV_EOF)
		(void)mesh_fail(&why, code, "connection lost");
	exit_with(&why);
}

/* code is a negative errno, or UV_EOF. */
[[noreturn]] static void exit_in_handshake(int code)
{
	if (code != UV_EOF)
		exit_disconnected(code);

	struct mesh_err why = { 0 };
	(void)mesh_fail(&why, MESH_E_CLOSED, "the other end hung up during the TLS handshake");
	exit_with(&why);
}

/* ---- the session ---- */

static void put_key(struct buf *out, const struct x509_info *info)
{
	ecdsa_from_spki(info->spki.p, info->spki.n, buf_reserve(out, ECDSA_BYTES));
	out->len += ECDSA_BYTES;
}

static bool is_user(void)
{
	CLEAN_BUF struct buf question = { 0 };
	struct x509_info info;
	uint8_t answer;
	if (x509_parse(peer_cert.p, peer_cert.n, &info, NULL))
		return false;
	if (!streq(info.ou, "mesh-person"))
		*info.cn = 0;

	put_key(&question, &info);
	buf_put(&question, info.cn, MONITOR_NAME_BYTES);
	device_call(MONITOR_ASK, &question, &answer, 1);
	return answer;
}

/*
 * The library calls this for every certificate of a chain, since it knows no authority. The daemon explains a refusal of
 * a node after the handshake.
 */
static int on_certificate(int, WOLFSSL_X509_STORE_CTX *store)
{
	static bool accepted;
	const struct monitor_setup *setup = store->userCtx;

	if (peer_cert.n)
		return accepted;
	if (store->totalCerts <= 0)
		return setup->server && !setup->users;

	bytes_set(&peer_cert, store->certs[0].buffer, store->certs[0].length);
	accepted = !setup->users || is_user();
	return accepted;
}

static bool set_identity(WOLFSSL_CTX *ctx, const struct bytes *cert)
{
	/* The library wants a key of the certificate's curve, which the device never uses. This is the number 1. */
	static uint8_t dummy_key[] = { 0x30, 0x31, 2,    1,    1,    4,    32,   [38] = 1, 0xa0, 10,
		                       6,    8,    0x2a, 0x86, 0x48, 0xce, 0x3d, 3,        1,    7 };

	if (wolfSSL_CTX_SetDevId(ctx, DEVICE_ID) != WOLFSSL_SUCCESS)
		return false;
	return tls_ctx_set(ctx, cert, &(struct bytes){ dummy_key, sizeof(dummy_key) });
}

static int session_init(struct tls *t, struct monitor_setup *s, const struct bytes *cert, struct mesh_err *err)
{
	WOLFSSL_CTX *ctx = wolfSSL_CTX_new(s->server ? wolfTLSv1_3_server_method() : wolfTLSv1_3_client_method());
	if (!ctx || !set_identity(ctx, cert))
		return mesh_fail(err, MESH_E_TLS, "TLS cannot use this node's certificate");
	if (s->server)
		(void)wolfSSL_CTX_no_ticket_TLSv13(ctx); /* This fails only for other versions of TLS. */

	int verify = SSL_VERIFY_PEER;
	if (s->users)
		verify |= SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
	wolfSSL_CTX_set_verify(ctx, verify, on_certificate);

	int rc = tls_init_ctx(t, ctx, err);
	if (rc)
		return rc;
	wolfSSL_SetCertCbCtx(t->ssl, s);
	return s->server ? 0 : tls_offer(t, s->name, err);
}

/* ---- the handshake, whose time the daemon limits ---- */

/* Returns false if the time has run out. */
static bool wait_for(short event, int timeout_ms)
{
	struct pollfd p = { .fd = outside, .events = event };
	return poll(&p, 1, timeout_ms) != 0;
}

static int send_all(struct buf *out)
{
	while (out->len) {
		(void)wait_for(POLLOUT, NO_TIMEOUT); /* The wait cannot time out. */

		ssize_t n = send(outside, out->data, out->len, MSG_NOSIGNAL);
		if (n >= 0)
			buf_consume(out, (size_t)n);
		else if (errno != EAGAIN && errno != EINTR)
			return -errno;
	}
	return 0;
}

static int receive_some(struct buf *in, int timeout_ms)
{
	if (!wait_for(POLLIN, timeout_ms))
		return -ETIMEDOUT;

	ssize_t n = recv(outside, buf_reserve(in, READ_BYTES), READ_BYTES, 0);
	if (n == 0)
		return UV_EOF;
	if (n > 0)
		in->len += (size_t)n;
	else if (errno != EAGAIN && errno != EINTR)
		return -errno;
	return 0;
}

static void send_or_exit(struct tls *t)
{
	int rc = send_all(&t->out);
	if (rc)
		exit_in_handshake(rc);
}

static void receive_or_exit(struct tls *t)
{
	int rc = receive_some(&t->in, NO_TIMEOUT);
	if (rc)
		exit_in_handshake(rc);
}

/* Closing at once could cause a reset that discards the alert. */
static void linger(struct tls *t)
{
	int64_t until = clock_mono_ns() + TLS_RELAY_LINGER_MS * NS_PER_MS;
	if (send_all(&t->out) || shutdown(outside, SHUT_WR))
		return;

	for (;;) {
		int64_t left = until - clock_mono_ns();
		if (left <= 0)
			return;
		if (receive_some(&t->in, (int)(left / NS_PER_MS)))
			return;
		buf_clear(&t->in);
	}
}

/* Sends a node's ClientHello. If the server answers with an invitation, the daemon goes on instead of this process. */
static void call_node(struct tls *t)
{
	struct mesh_err err = { 0 };
	if (tls_handshake(t, &err) < 0)
		exit_with(&err);

	send_or_exit(t);
	while (t->in.len < PREFACE_HEAD_BYTES)
		receive_or_exit(t);

	if (!memcmp(t->in.data, PREFACE_INVITATION, PREFACE_HEAD_BYTES)) {
		device_send(MONITOR_SIGNER, &(struct buf){ 0 });
		_exit(0);
	}
}

static void handshake(struct tls *t)
{
	struct mesh_err err = { 0 };
	for (;;) {
		int rc = tls_handshake(t, &err);
		if (rc > 0)
			return;
		if (rc < 0) {
			linger(t);
			exit_with(&err);
		}

		send_or_exit(t);
		receive_or_exit(t);
	}
}

static void report_peer(const struct device *d)
{
	CLEAN_BUF struct buf body = { 0 };
	struct x509_info info;
	if (peer_cert.n) {
		/* The daemon refuses a malformed certificate. */
		(void)x509_parse(peer_cert.p, peer_cert.n, &info, NULL);
		put_key(&body, &info);
		proof_put(&body, &peer_cert, d->signature);
		buf_put(&body, d->transcript.data, d->signed_bytes);
	}

	device_send(MONITOR_DONE, &body);
}

/* ---- the process ---- */

static void on_relay_end(void *, int code)
{
	exit_disconnected(code);
}

[[noreturn]] static void relay(struct tls *t, const struct monitor_setup *setup, int inside_fd)
{
	/* A loop that is made after the confinement does without io_uring. */
	uv_loop_t loop;
	int rc = uv_loop_init(&loop);
	if (rc)
		exit_disconnected(rc);

	const struct tls_relay_spec spec = {
		.outside = outside, .inside = inside_fd, .tls = t, .delivers_all = !setup->users, .on_end = on_relay_end
	};
	(void)tls_relay_start(&loop, &spec);
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(1);
}

void tls_process_run(int outside_fd, int inside_fd)
{
	static struct {
		struct monitor_setup setup;
		uint8_t cert[X509_MAX_BYTES];
	} message;
	static struct device device;
	static struct tls tls;
	outside = outside_fd;

	ssize_t n = channel_receive(CHANNEL_FD, &message, sizeof(message), NULL);
	if (n < (ssize_t)sizeof(message.setup))
		_exit(1);
	if (!device_register(&device))
		_exit(1);

	const struct bytes cert = { message.cert, (size_t)n - sizeof(message.setup) };
	struct mesh_err err = { 0 };
	if (session_init(&tls, &message.setup, &cert, &err))
		exit_with(&err);

	if (!message.setup.server && cert.n)
		call_node(&tls);
	handshake(&tls);
	report_peer(&device);

	tls_settle();
	relay(&tls, &message.setup, inside_fd);
}
