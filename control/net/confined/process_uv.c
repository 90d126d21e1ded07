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

static int outside; /* the TCP socket */

static _Noreturn void end(const struct mesh_err *why)
{
	struct buf body = { 0 };
	net_error_encode(&body, why);
	device_call(MONITOR_ENDED, &body, NULL, 0);
	_exit(0);
}

static _Noreturn void end_by(int code, bool open)
{
	struct mesh_err why = { MESH_E_CLOSED, "the other end closed the connection" };
	if (code && code != UV_EOF)
		(void)mesh_fail(&why, code, "connection lost");
	else if (!open)
		(void)mesh_fail(&why, MESH_E_CLOSED, "the other end hung up during the TLS handshake");
	end(&why);
}

/* ---- the session ---- */

static void put_key(struct buf *out, const struct x509_info *info)
{
	ecdsa_from_spki(info->spki.p, info->spki.n, buf_reserve(out, ECDSA_BYTES));
	out->len += ECDSA_BYTES;
}

static struct bytes peer_cert;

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
static int on_certificate(int ok, WOLFSSL_X509_STORE_CTX *store)
{
	static bool accepted;
	const struct monitor_setup *setup = store->userCtx;
	(void)ok;
	if (peer_cert.n)
		return accepted;
	if (store->totalCerts <= 0)
		return setup->server && !setup->users;
	bytes_set(&peer_cert, store->certs[0].buffer, store->certs[0].length);
	accepted = !setup->users || is_user();
	return accepted;
}

static int begin(struct tls *t, struct monitor_setup *s, const struct bytes *cert, struct mesh_err *err)
{
	/* The library wants a key of the certificate's curve, which the device never uses. This is the number 1. */
	static uint8_t no_key[] = { 0x30, 0x31, 2,    1,    1,    4,    32,   [38] = 1, 0xa0, 10,
		                    6,    8,    0x2a, 0x86, 0x48, 0xce, 0x3d, 3,        1,    7 };
	WOLFSSL_CTX *ctx = wolfSSL_CTX_new(s->server ? wolfTLSv1_3_server_method() : wolfTLSv1_3_client_method());
	if (!ctx || wolfSSL_CTX_SetDevId(ctx, DEVICE_ID) != WOLFSSL_SUCCESS ||
	    !tls_ctx_set(ctx, cert, &(struct bytes){ no_key, sizeof(no_key) }))
		return mesh_fail(err, MESH_E_TLS, "TLS cannot use this node's certificate");
	if (s->server)
		(void)wolfSSL_CTX_no_ticket_TLSv13(ctx); /* fails only for other versions */
	wolfSSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | (s->users ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), on_certificate);
	int rc = tls_init_ctx(t, ctx, err);
	if (rc)
		return rc;
	wolfSSL_SetCertCbCtx(t->ssl, s);
	return s->server ? 0 : tls_offer(t, s->name, err);
}

/* ---- the handshake, whose time the daemon limits ---- */

static bool wait_for(short event, int ms)
{
	return poll(&(struct pollfd){ outside, event, 0 }, 1, ms) != 0;
}

static int send_all(struct buf *out)
{
	while (out->len && wait_for(POLLOUT, -1)) {
		ssize_t n = send(outside, out->data, out->len, MSG_NOSIGNAL);
		if (n < 0 && errno != EAGAIN && errno != EINTR)
			return -errno;
		buf_consume(out, n < 0 ? 0 : (size_t)n);
	}
	return 0;
}

static int receive_some(struct buf *in, int ms)
{
	if (!wait_for(POLLIN, ms))
		return -ETIMEDOUT;
	ssize_t n = recv(outside, buf_reserve(in, READ_BYTES), READ_BYTES, 0);
	if (n > 0)
		in->len += (size_t)n;
	return !n ? UV_EOF : n < 0 && errno != EAGAIN && errno != EINTR ? -errno : 0;
}

/* Closing at once could cause a reset that discards the alert. */
static void linger(struct tls *t)
{
	int64_t until = clock_mono_ns() + TLS_RELAY_LINGER_MS * NS_PER_MS;
	if (send_all(&t->out) || shutdown(outside, SHUT_WR))
		return;
	for (int64_t left; (left = until - clock_mono_ns()) > 0 && !receive_some(&t->in, (int)(left / NS_PER_MS));)
		buf_clear(&t->in);
}

/* Sends a node's ClientHello. If the server answers with an invitation, the daemon goes on instead of this process. */
static void call_node(struct tls *t)
{
	struct mesh_err err = { 0 };
	if (tls_handshake(t, &err) < 0)
		end(&err);

	int rc = send_all(&t->out);
	while (!rc && t->in.len < PREFACE_HEAD_BYTES)
		rc = receive_some(&t->in, -1);
	if (rc)
		end_by(rc, false);

	if (!memcmp(t->in.data, PREFACE_INVITATION, PREFACE_HEAD_BYTES)) {
		device_call(MONITOR_SIGNER, &(struct buf){ 0 }, NULL, 0);
		_exit(0);
	}
}

static void shake_hands(struct tls *t)
{
	struct mesh_err err = { 0 };
	for (int done; (done = tls_handshake(t, &err)) <= 0;) {
		if (done) {
			linger(t);
			end(&err);
		}
		int rc = send_all(&t->out);
		if (rc || (rc = receive_some(&t->in, -1)))
			end_by(rc, false);
	}
}

static void report_peer(const struct device *d)
{
	CLEAN_BUF struct buf body = { 0 };
	struct x509_info info;
	if (peer_cert.n) {
		(void)!x509_parse(peer_cert.p, peer_cert.n, &info, NULL); /* the daemon refuses a malformed one */
		put_key(&body, &info);
		proof_put(&body, &peer_cert, d->signature);
		buf_put(&body, d->transcript.data, d->signed_bytes);
	}
	device_call(MONITOR_DONE, &body, NULL, 0);
}

/* ---- the process ---- */

static void on_relay_end(void *arg, int code)
{
	(void)arg;
	end_by(code, true);
}

void tls_process_run(int outside_fd, int inside_fd)
{
	static struct {
		struct monitor_setup setup;
		uint8_t cert[X509_MAX_BYTES];
	} first;
	static struct device device;
	static struct tls tls;
	struct mesh_err err = { 0 };
	uv_loop_t loop;
	outside = outside_fd;
	ssize_t n = channel_receive(CHANNEL_FD, &first, sizeof(first), NULL) - (ssize_t)sizeof(first.setup);
	if (n < 0 || !device_register(&device))
		_exit(1);
	if (begin(&tls, &first.setup, &(struct bytes){ first.cert, (size_t)n }, &err))
		end(&err);

	if (!first.setup.server && n)
		call_node(&tls);
	shake_hands(&tls);
	report_peer(&device);
	tls_settle();
	/* A loop that is made after the confinement does without io_uring. */
	int rc = uv_loop_init(&loop);
	if (rc)
		end_by(rc, true);
	const struct tls_relay_spec spec = { .outside = outside,
		                             .inside = inside_fd,
		                             .tls = &tls,
		                             .delivers_all = !first.setup.users,
		                             .on_end = on_relay_end };
	(void)tls_relay_start(&loop, &spec);
	uv_run(&loop, UV_RUN_DEFAULT);
	_exit(1);
}
