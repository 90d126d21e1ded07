/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/net/tls.h"

#include <malloc.h>

#include <wolfssl/options.h>
#include <wolfssl/ssl.h>
#include <wolfssl/error-ssl.h>
#include <wolfssl/wolfcrypt/error-crypt.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "control/net/aes_gcm.h"
#include "control/net/crypto.h"

/* An empty buffer that is larger than this is freed. */
#define KEEP_BYTES (4u << 10)
#define RECORD_BYTES (16u << 10)
#define CHACHA "TLS13-CHACHA20-POLY1305-SHA256"
#define AES "TLS13-AES128-GCM-SHA256"

static void trim(struct buf *b)
{
	if (b->cap > KEEP_BYTES)
		buf_fini(b);
	else
		buf_clear(b);
}

static int on_recv(WOLFSSL *, char *out, int size, void *arg)
{
	struct tls *t = arg;
	size_t n = tls_unread(t);
	if (!n)
		return WOLFSSL_CBIO_ERR_WANT_READ;
	if (n > (size_t)size)
		n = (size_t)size;
	memcpy(out, t->in.data + t->in_off, n);
	t->in_off += n;
	if (t->in_off == t->in.len) {
		t->in_off = 0;
		trim(&t->in);
	}
	return (int)n;
}

static int on_send(WOLFSSL *, char *p, int n, void *arg)
{
	struct tls *t = arg;
	buf_put(&t->out, p, (size_t)n);
	return n;
}

bool tls_ctx_set(WOLFSSL_CTX *ctx, const struct bytes *cert, const struct bytes *key)
{
	int groups[] = { WOLFSSL_ECC_X25519, WOLFSSL_ECC_SECP256R1 };
	wolfSSL_CTX_set_session_cache_mode(ctx, WOLFSSL_SESS_CACHE_OFF);
	if (wolfSSL_CTX_set_cipher_list(ctx, CHACHA ":" AES) != WOLFSSL_SUCCESS ||
	    wolfSSL_CTX_set_groups(ctx, groups, ARRAY_SIZE(groups)) != WOLFSSL_SUCCESS)
		return false;
	if (!cert->n)
		return true;
	return wolfSSL_CTX_use_certificate_buffer(ctx, cert->p, (long)cert->n, WOLFSSL_FILETYPE_ASN1) ==
	               WOLFSSL_SUCCESS &&
	       wolfSSL_CTX_use_PrivateKey_buffer(ctx, key->p, (long)key->n, WOLFSSL_FILETYPE_ASN1) == WOLFSSL_SUCCESS;
}

/* A server then follows the client's order. Other nodes put ChaCha20 first, so AES is chosen only if it is fast at both ends. */
bool tls_ctx_prefer_aes(WOLFSSL_CTX *ctx)
{
	if (!aes_gcm_is_fast())
		return true;
	return wolfSSL_CTX_SetDevId(ctx, AES_GCM_DEVICE_ID) == WOLFSSL_SUCCESS &&
	       wolfSSL_CTX_set_cipher_list(ctx, AES ":" CHACHA) == WOLFSSL_SUCCESS && !wolfSSL_CTX_UseClientSuites(ctx);
}

int tls_init_ctx(struct tls *t, WOLFSSL_CTX *ctx, struct mesh_err *err)
{
	*t = (struct tls){ 0 };
	if (!ctx)
		return mesh_fail(err, MESH_E_TLS, "TLS cannot use this node's certificate and key");
	t->ssl = wolfSSL_new(ctx);
	if (!t->ssl)
		return mesh_fail(err, MESH_E_TLS, "a TLS session cannot be made");
	wolfSSL_SSLSetIORecv(t->ssl, on_recv);
	wolfSSL_SSLSetIOSend(t->ssl, on_send);
	wolfSSL_SetIOReadCtx(t->ssl, t);
	wolfSSL_SetIOWriteCtx(t->ssl, t);
	return 0;
}

int tls_offer(struct tls *t, const char *name, struct mesh_err *err)
{
	/* The library's default, P-256, takes twice as long. */
	if (wolfSSL_UseKeyShare(t->ssl, WOLFSSL_ECC_X25519) != WOLFSSL_SUCCESS ||
	    (*name && wolfSSL_UseSNI(t->ssl, WOLFSSL_SNI_HOST_NAME, name, (word16)strlen(name)) != WOLFSSL_SUCCESS))
		return mesh_fail(err, MESH_E_TLS, "a TLS session cannot be made");
	return 0;
}

int tls_init(struct tls *t, struct net_identity *id, bool server, struct mesh_err *err)
{
	int rc = tls_init_ctx(t, net_identity_ctx(id, server), err);
	if (rc || server)
		return rc;

	CLEAN_FREE char *name =
		xasprintf("%0*llx." TLS_RESPONDER_NAME, TLS_STAMP_BYTES, (unsigned long long)clock_wall_ns());
	return tls_offer(t, name, err);
}

void tls_fini(struct tls *t)
{
	if (t->ssl)
		wolfSSL_free(t->ssl);
	buf_fini(&t->in);
	buf_fini(&t->out);
	*t = (struct tls){ 0 };
}

static const char *alert_text(int alert)
{
	switch (alert) {
	case 20:
	case 51:
		return "it could not verify our messages";
	case 40:
	case 47:
	case 71:
		return "it found no common parameters";
	case 42:
	case 43:
	case 44:
	case 46:
	case 48:
		return "it does not accept this node's certificate";
	case 45:
		return "it says that this node's certificate expired";
	case 70:
		return "it does not speak TLS 1.3";
	case 116:
		return "it wants a certificate";
	}
	return NULL;
}

static int tls_fail(struct tls *t, int code, const char *doing, struct mesh_err *err)
{
	WOLFSSL_ALERT_HISTORY h = { 0 };
	(void)wolfSSL_get_alert_history(t->ssl, &h); /* only fails for NULL */
	if (h.last_rx.level == alert_fatal && h.last_rx.code >= 0) {
		const char *text = alert_text(h.last_rx.code);
		if (text)
			return mesh_fail(err, MESH_E_TLS, "the other end ended TLS: %s", text);
		return mesh_fail(err, MESH_E_TLS, "the other end ended TLS with alert %d", h.last_rx.code);
	}
	switch (code) {
	case VERSION_ERROR:
	case UNSUPPORTED_SUITE:
	case MATCH_SUITE_ERROR:
		return mesh_fail(err, MESH_E_TLS, "the other end does not speak TLS 1.3 as meshd does");
	case UNKNOWN_RECORD_TYPE:
	case PARSE_ERROR:
		return mesh_fail(err, MESH_E_TLS, "the other end does not speak TLS");
	case VERIFY_CERT_ERROR:
	case SIG_VERIFY_E:
	case VERIFY_SIGN_ERROR:
		return mesh_fail(err, MESH_E_TLS, "the other end does not hold the key of its certificate");
	}
	return mesh_fail(err, MESH_E_TLS, "TLS %s: %s", doing, wolfSSL_ERR_reason_error_string((unsigned long)code));
}

int tls_handshake(struct tls *t, struct mesh_err *err)
{
	int rc = wolfSSL_negotiate(t->ssl);
	if (rc == WOLFSSL_SUCCESS)
		return 1;
	int code = wolfSSL_get_error(t->ssl, rc);
	if (code == WOLFSSL_ERROR_WANT_READ || code == WOLFSSL_ERROR_WANT_WRITE)
		return 0;
	return tls_fail(t, code, "handshake", err);
}

void tls_peer_cert(struct tls *t, struct bytes *out)
{
	int n = 0;
	WOLFSSL_X509 *x = wolfSSL_get_peer_certificate(t->ssl);
	const unsigned char *der = x ? wolfSSL_X509_get_der(x, &n) : NULL;
	bytes_set(out, der, der && n > 0 ? (size_t)n : 0);
	if (x)
		wolfSSL_X509_free(x);
}

int tls_read(struct tls *t, uint8_t *p, size_t n, struct mesh_err *err)
{
	if (t->plain)
		return tls_unread(t) ? on_recv(NULL, (char *)p, (int)n, t) : 0;
	int rc = wolfSSL_read(t->ssl, p, (int)n);
	if (rc > 0)
		return rc;
	int code = wolfSSL_get_error(t->ssl, rc);
	if (code == WOLFSSL_ERROR_WANT_READ || code == WOLFSSL_ERROR_WANT_WRITE)
		return 0;
	if (code == WOLFSSL_ERROR_ZERO_RETURN)
		return mesh_fail(err, MESH_E_CLOSED, "the other end closed the connection");
	return tls_fail(t, code, "read", err);
}

static int count_record(struct tls *t, struct mesh_err *err)
{
	if (++t->records < TLS_RECORDS_PER_KEY)
		return 0;

	t->records = 0;
	int rc = wolfSSL_update_keys(t->ssl);
	return rc == WOLFSSL_SUCCESS ? 0 : tls_fail(t, rc, "key update", err);
}

int tls_write(struct tls *t, const uint8_t *p, size_t n, struct mesh_err *err)
{
	if (t->plain) {
		buf_put(&t->out, p, n);
		return 0;
	}
	while (n) {
		int part = (int)(n < RECORD_BYTES ? n : RECORD_BYTES);
		int rc = wolfSSL_write(t->ssl, p, part);
		if (rc <= 0)
			return tls_fail(t, wolfSSL_get_error(t->ssl, rc), "write", err);
		p += rc;
		n -= (size_t)rc;

		rc = count_record(t, err);
		if (rc)
			return rc;
	}
	return 0;
}

void tls_shutdown(struct tls *t)
{
	if (t->ssl)
		(void)wolfSSL_shutdown(t->ssl); /* its only result is that the other end's alert has not arrived yet */
}

void tls_settle(void)
{
	static bool trimmed;

	crypto_trim();
	/* The first tables lie below what the start has allocated since. Trimming each time would stall a large manager. */
	if (!trimmed)
		malloc_trim(0);
	trimmed = true;
}

size_t tls_unread(const struct tls *t)
{
	return t->in.len - t->in_off;
}

const char *tls_library_version(void)
{
	return wolfSSL_lib_version();
}
