/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/core/tls.h"

#include <arpa/inet.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/socket.h>

#include <wolfssl/options.h>
#include <wolfssl/ssl.h>
#include <wolfssl/error-ssl.h>
#include <wolfssl/wolfcrypt/error-crypt.h>
#include <wolfssl/wolfcrypt/asn_public.h>
#include <wolfssl/wolfcrypt/ecc.h>
#include <wolfssl_soname.h>

#include "base/core/buf.h"
#include "base/core/mem.h"

#define CHUNK_BYTES (16u << 10)

/* The library is loaded when TLS is needed. If meshctl were linked to it, each start would take 2 ms longer. */
/* clang-format off */
#define FUNCTIONS(X) \
	X(wc_DerToPem) X(wc_EccKeyToDer) X(wc_EccPublicKeyToDer) X(wc_FreeRng) X(wc_GetErrorString) X(wc_InitRng) \
	X(wc_ecc_free) X(wc_ecc_init) X(wc_ecc_make_key_ex) X(wolfSSL_CTX_free) X(wolfSSL_CTX_load_verify_locations) \
	X(wolfSSL_CTX_new) X(wolfSSL_CTX_use_PrivateKey_file) X(wolfSSL_CTX_use_certificate_chain_file) \
	X(wolfSSL_ERR_reason_error_string) X(wolfSSL_Init) X(wolfSSL_UseSNI) X(wolfSSL_X509_check_host) \
	X(wolfSSL_X509_check_ip_asc) X(wolfSSL_X509_free) X(wolfSSL_connect) X(wolfSSL_free) \
	X(wolfSSL_get_alert_history) X(wolfSSL_get_error) X(wolfSSL_get_peer_certificate) X(wolfSSL_new) \
	X(wolfSSL_read) X(wolfSSL_set_fd) X(wolfSSL_set_using_nonblock) X(wolfSSL_shutdown) X(wolfSSL_write) \
	X(wolfSSLv23_client_method) X(wolfSSL_CTX_set_verify)
/* clang-format on */
#define TEXT_(name) #name
#define TEXT(name) TEXT_(name) /* some names are macros for others */
static struct {
#define X(name) typeof(&name) name;
	FUNCTIONS(X)
#undef X
} w;

static int load_library(struct mesh_err *err)
{
	static const struct {
		const char *name;
		void **to;
	} all[] = {
#define X(name) { TEXT(name), (void **)&w.name },
		FUNCTIONS(X)
#undef X
	};
	void *lib = dlopen(WOLFSSL_SONAME, RTLD_NOW | RTLD_LOCAL);

	for (size_t i = 0; lib && i < ARRAY_SIZE(all); i++)
		if (!(*all[i].to = dlsym(lib, all[i].name)))
			lib = NULL;
	if (!lib)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "TLS needs the library " WOLFSSL_SONAME " of wolfSSL: %s",
		                 dlerror());
	(void)w.wolfSSL_Init();
	return 0;
}

static const char *volatile reason = "";

const char *tls_reason(void)
{
	return reason;
}

static struct {
	bool set, unverified;
	char *dir;
} chosen;

void tls_use(const char *dir, bool verify)
{
	free(chosen.dir);
	chosen.dir = xstrdup(dir);
	chosen.set = true;
	chosen.unverified = !verify;
}

bool tls_chosen(void)
{
	return chosen.set;
}

bool tls_wanted(void)
{
	const char *verify = getenv("DOCKER_TLS_VERIFY");

	return chosen.set ? chosen.dir != NULL : verify && *verify;
}

/* ---- carrying bytes ---- */

struct piece {
	uint8_t data[CHUNK_BYTES];
	size_t n, off;
};
struct carrier {
	WOLFSSL *ssl;
	int net, user;         /* neither blocks */
	struct piece up, down; /* to the daemon, to the user */
	bool input_ended;
};

/* 1: done. 0: has to wait. -1: the connection is over. */
static int tls_result(struct carrier *c, int rc)
{
	WOLFSSL_ALERT_HISTORY h = { 0 };
	int code = rc > 0 ? 0 : w.wolfSSL_get_error(c->ssl, rc);

	if (rc > 0)
		return 1;
	if (code == WOLFSSL_ERROR_WANT_READ || code == WOLFSSL_ERROR_WANT_WRITE)
		return 0;
	(void)w.wolfSSL_get_alert_history(c->ssl, &h);
	if (h.last_rx.level == alert_fatal)
		reason = h.last_rx.code == 116 ? "it wants a certificate (meshctl user add)"
		                               : "it does not accept this certificate: it was removed, replaced or has "
		                                 "expired (meshctl user add)";
	return -1;
}

static int up(struct carrier *c)
{
	struct piece *p = &c->up;

	if (!p->n && !c->input_ended) {
		ssize_t n = read(c->user, p->data, sizeof(p->data));
		if (n < 0)
			return errno == EAGAIN || errno == EINTR ? 0 : -1;
		p->n = (size_t)n;
		c->input_ended = !n;
		if (!n)
			(void)w.wolfSSL_shutdown(c->ssl); /* says that nothing more comes; answers still arrive */
	}
	if (!p->n)
		return 0;
	int rc = tls_result(c, w.wolfSSL_write(c->ssl, p->data, (int)p->n));
	if (rc > 0)
		p->n = 0;
	return rc;
}

static int down(struct carrier *c)
{
	struct piece *p = &c->down;

	if (!p->n) {
		int n = w.wolfSSL_read(c->ssl, p->data, sizeof(p->data));
		int rc = tls_result(c, n);
		if (rc <= 0)
			return rc;
		p->n = (size_t)n;
		p->off = 0;
	}
	ssize_t sent = send(c->user, p->data + p->off, p->n, MSG_NOSIGNAL);
	if (sent < 0)
		return errno == EAGAIN || errno == EINTR ? 0 : -1;
	p->off += (size_t)sent;
	p->n -= (size_t)sent;
	return 1;
}

static void *carry(void *arg)
{
	struct carrier *c = arg;
	int a, b = 0;

	for (;;) {
		do {
			a = up(c);
			b = down(c);
		} while (b >= 0 && (a > 0 || b > 0));
		if (b < 0)
			break;
		struct pollfd p[2] = {
			{ .fd = c->net, .events = (short)((c->down.n ? 0 : POLLIN) | (c->up.n ? POLLOUT : 0)) },
			{ .fd = c->user,
			  .events = (short)((c->up.n || c->input_ended ? 0 : POLLIN) | (c->down.n ? POLLOUT : 0)) }
		};
		if (!p[1].events && !c->input_ended)
			p[1].fd = -1; /* it would report its end again and again */
		(void)poll(p, 2, -1);
		if (c->input_ended && p[1].revents & POLLHUP)
			break; /* the user has closed, and a stream may stay silent for ever */
	}
	w.wolfSSL_free(c->ssl);
	(void)shutdown(c->user, SHUT_RDWR); /* A forked child may hold a copy, so closing it is not enough. */
	close(c->net);
	close(c->user);
	free(c);
	return NULL;
}

/* ---- connecting ---- */

char *tls_default_dir(void)
{
	const char *dir = getenv("DOCKER_CERT_PATH"), *home = getenv("HOME");

	return dir && *dir ? xstrdup(dir) : xasprintf("%s/.docker", home ? home : "");
}

static char *file_in(const char *name)
{
	CLEAN_FREE char *dir = chosen.dir ? xstrdup(chosen.dir) : tls_default_dir();

	return xasprintf("%s/%s", dir, name);
}

static int load_files(WOLFSSL_CTX *ctx, struct mesh_err *err)
{
	CLEAN_FREE char *ca = file_in("ca.pem");
	CLEAN_FREE char *cert = file_in("cert.pem");
	CLEAN_FREE char *key = file_in("key.pem");

	/* Debian's wolfSSL is built with OpenSSL's defaults: it verifies nothing unless it is told to. */
	w.wolfSSL_CTX_set_verify(ctx, chosen.unverified ? WOLFSSL_VERIFY_NONE : WOLFSSL_VERIFY_PEER, NULL);
	if (!chosen.unverified && w.wolfSSL_CTX_load_verify_locations(ctx, ca, NULL) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "cannot use %s: %s", ca,
		                 chosen.dir ? "has the context a ca?" : "is $DOCKER_CERT_PATH right?");
	if (access(cert, F_OK) && access(key, F_OK))
		return 0; /* the daemon may want none */
	if (w.wolfSSL_CTX_use_certificate_chain_file(ctx, cert) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "cannot use %s", cert);
	if (w.wolfSSL_CTX_use_PrivateKey_file(ctx, key, WOLFSSL_FILETYPE_PEM) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "cannot use %s", key);
	return 0;
}

static bool has_name(WOLFSSL_X509 *cert, const char *host)
{
	uint8_t ip[16];
	if (inet_pton(AF_INET, host, ip) == 1)
		return w.wolfSSL_X509_check_ip_asc(cert, host, 0) == WOLFSSL_SUCCESS;
	if (inet_pton(AF_INET6, host, ip) != 1)
		return w.wolfSSL_X509_check_host(cert, host, strlen(host), 0, NULL) == WOLFSSL_SUCCESS;

	/* wolfSSL compares texts, and writes an IPv6 address with all its digits, in capitals. */
	CLEAN_BUF struct buf full = { 0 };
	for (size_t i = 0; i < sizeof(ip); i += 2)
		buf_printf(&full, "%s%02X%02X", i ? ":" : "", ip[i], ip[i + 1]);
	return w.wolfSSL_X509_check_ip_asc(cert, buf_str(&full), 0) == WOLFSSL_SUCCESS;
}

static int check_name(WOLFSSL *ssl, const char *host, struct mesh_err *err)
{
	WOLFSSL_X509 *cert = w.wolfSSL_get_peer_certificate(ssl);
	bool ok = cert && has_name(cert, host);

	if (cert)
		w.wolfSSL_X509_free(cert);
	return ok ? 0
	          : mesh_fail(err, MESH_E_TLS,
	                      "the daemon's certificate is not for %s: connect to an address of its machine, or start "
	                      "it with --api-name %s",
	                      host, host);
}

static int handshake(WOLFSSL *ssl, int sock, const char *host, struct mesh_err *err)
{
	uint8_t ip[16];

	if (inet_pton(AF_INET, host, ip) != 1 && inet_pton(AF_INET6, host, ip) != 1)
		(void)w.wolfSSL_UseSNI(ssl, WOLFSSL_SNI_HOST_NAME, host, (unsigned short)strlen(host));
	int rc = w.wolfSSL_set_fd(ssl, sock) == WOLFSSL_SUCCESS ? w.wolfSSL_connect(ssl) : WOLFSSL_FAILURE;
	int code = rc == WOLFSSL_SUCCESS ? 0 : w.wolfSSL_get_error(ssl, rc);
	if (code == SOCKET_ERROR_E || code == SOCKET_PEER_CLOSED_E)
		return mesh_fail(err, MESH_E_CLOSED, "%s closed the connection: only managers serve other machines",
		                 host);
	if (code == ASN_NO_SIGNER_E)
		return mesh_fail(err, MESH_E_TLS, "%s is not of the cluster whose ca.pem is used here", host);
	if (code)
		return mesh_fail(err, MESH_E_PROTOCOL, "TLS with %s: %s", host,
		                 w.wolfSSL_ERR_reason_error_string((unsigned long)code));
	return chosen.unverified ? 0 : check_name(ssl, host, err);
}

static int begin(WOLFSSL *ssl, int sock, struct mesh_err *err)
{
	int pair[2];
	pthread_t thread;

	if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, pair))
		return mesh_fail(err, -errno, "socket");
	struct carrier *c = XNEW(struct carrier);
	c->ssl = ssl;
	c->net = sock;
	c->user = pair[1];
	(void)fcntl(c->net, F_SETFL, O_NONBLOCK);
	(void)fcntl(c->user, F_SETFL, O_NONBLOCK);
	w.wolfSSL_set_using_nonblock(ssl, 1);
	int rc = pthread_create(&thread, NULL, carry, c);
	if (rc) {
		free(c);
		close(pair[0]);
		close(pair[1]);
		return mesh_fail(err, -rc, "thread");
	}
	pthread_detach(thread);
	return pair[0];
}

int tls_connect(int sock, const char *host, struct mesh_err *err)
{
	CLEAN_CLOSE int fd = sock;
	int rc = load_library(err);

	if (rc)
		return rc;
	WOLFSSL_CTX *ctx = w.wolfSSL_CTX_new(w.wolfSSLv23_client_method());
	if (ctx)
		rc = load_files(ctx, err);
	WOLFSSL *ssl = ctx && !rc ? w.wolfSSL_new(ctx) : NULL;
	if (!ssl && !rc)
		rc = mesh_fail(err, MESH_E_TLS, "TLS cannot start");
	if (ctx)
		w.wolfSSL_CTX_free(ctx); /* ssl keeps a reference */
	if (!rc)
		rc = handshake(ssl, fd, host, err);
	if (!rc)
		rc = begin(ssl, fd, err);
	if (rc >= 0)
		(void)TAKE_FD(fd);
	else if (ssl)
		w.wolfSSL_free(ssl);
	return rc;
}

/* ---- keys ---- */

static int export_key(ecc_key *key, struct buf *pem, struct bytes *public_key)
{
	uint8_t der[256];
	int n = w.wc_EccKeyToDer(key, der, sizeof(der));

	if (n > 0)
		n = w.wc_DerToPem(der, (word32)n, buf_reserve(pem, 1024), 1024, ECC_PRIVATEKEY_TYPE);
	pem->len += n > 0 ? (size_t)n : 0;
	mesh_wipe(der, sizeof(der));
	if (n > 0)
		n = w.wc_EccPublicKeyToDer(key, der, sizeof(der), 1);
	if (n > 0)
		bytes_set(public_key, der, (size_t)n);
	return n;
}

int tls_key_make(struct buf *pem, struct bytes *public_key, struct mesh_err *err)
{
	WC_RNG rng;
	ecc_key key;
	int rc = load_library(err);

	if (rc)
		return rc;
	rc = w.wc_InitRng(&rng);
	if (rc)
		return mesh_fail(err, MESH_E_TLS, "random numbers: %s", w.wc_GetErrorString(rc));
	rc = w.wc_ecc_init(&key);
	if (!rc)
		rc = w.wc_ecc_make_key_ex(&rng, 32, &key, ECC_SECP256R1);
	if (!rc)
		rc = export_key(&key, pem, public_key);
	w.wc_ecc_free(&key);
	w.wc_FreeRng(&rng);
	return rc > 0 ? 0 : mesh_fail(err, MESH_E_TLS, "making a key: %s", w.wc_GetErrorString(rc));
}
