/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/logs/connection.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <wolfssl/options.h>
#include <wolfssl/ssl.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/blocking/thread.h"

#define CONNECT_NS (10 * NS_PER_SEC)
#define ANSWER_NS (60 * NS_PER_SEC)
#define REFUSAL_MS 200 /* a receiver's refusal of a new connection's first bytes arrives within this */

struct connection {
	const struct md_log_receiver *to;
	const struct patience *patience;
	int fd, type;
	WOLFSSL_CTX *ctx;
	WOLFSSL *ssl;
	int64_t opened_ns;
	bool used;
};

int patience_wait(const struct patience *p, int fd, short events, int64_t limit_ns)
{
	for (int64_t left_ms = limit_ns ? limit_ns / NS_PER_MS + 1 : INT64_MAX; left_ms > 0; left_ms -= 1000) {
		struct pollfd f[2] = { { p->stop_fd, POLLIN, 0 }, { fd, events, 0 } };
		int n = poll(f, 2, left_ms < 1000 ? (int)left_ms : 1000);
		if (f[0].revents || (n <= 0 && p->ended(p->arg)))
			return MESH_E_CLOSED;
		if (f[1].revents)
			return 0;
	}
	return MESH_E_TIMEOUT;
}

static int wait_for(const struct connection *c, short events, int64_t limit_ns, const char *doing, struct mesh_err *err)
{
	int rc = patience_wait(c->patience, c->fd, events, limit_ns);
	return rc ? mesh_fail(err, rc, "%s: %s", doing, mesh_code_text(rc)) : 0;
}

/* ---- names: getaddrinfo cannot be interrupted, so it gets a thread that may be left behind ---- */

struct lookup {
	atomic_int users;
	char host[256], port[8];
	int type, done_fd;
	atomic_int rc;
	struct addrinfo *found;
};

static void lookup_unref(struct lookup *l)
{
	if (atomic_fetch_sub(&l->users, 1) > 1)
		return;
	if (l->found)
		freeaddrinfo(l->found);
	if (l->done_fd >= 0)
		close(l->done_fd);
	free(l);
}

static void *lookup_run(void *arg)
{
	struct lookup *l = arg;
	l->rc = getaddrinfo(l->host, l->port, &(struct addrinfo){ .ai_socktype = l->type }, &l->found);
	(void)eventfd_write(l->done_fd, 1);
	lookup_unref(l);
	return NULL;
}

/* The caller has the one reference to l. */
static int look_up(const struct connection *c, struct lookup *l, struct mesh_err *err)
{
	snprintf(l->host, sizeof(l->host), "%s", c->to->host);
	snprintf(l->port, sizeof(l->port), "%u", c->to->port);
	l->type = c->type;
	l->done_fd = eventfd(0, EFD_CLOEXEC);
	l->users = 2;
	int rc = l->done_fd < 0 ? -errno : work_thread_detach(lookup_run, l);
	if (rc) {
		l->users = 1;
		return mesh_fail(err, rc, "look up the name");
	}
	rc = patience_wait(c->patience, l->done_fd, POLLIN, 0);
	if (rc)
		return mesh_fail(err, rc, "look up the name: no answer");
	return l->rc ? mesh_fail(err, MESH_E_NOT_FOUND, "%s (nodes do not know the names of services)",
	                         gai_strerror(l->rc))
	             : 0;
}

/* ---- sockets ---- */

static int socket_error(int fd)
{
	int code = 0;
	socklen_t n = sizeof(code);
	return getsockopt(fd, SOL_SOCKET, SO_ERROR, &code, &n) ? -errno : -code;
}

static int dial(struct connection *c, const struct sockaddr *at, socklen_t n, struct mesh_err *err)
{
	if (c->fd >= 0)
		close(c->fd);
	c->fd = socket(at->sa_family, c->type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int rc = c->fd < 0 || connect(c->fd, at, n) ? -errno : 0;
	if (rc == -EINPROGRESS) {
		rc = wait_for(c, POLLOUT, CONNECT_NS, "connect", err);
		if (rc)
			return rc;
		rc = socket_error(c->fd);
	}
	if (!rc && c->type == SOCK_STREAM)
		(void)setsockopt(c->fd, SOL_SOCKET, SO_KEEPALIVE, &(int){ 1 }, sizeof(int));
	return rc ? mesh_fail(err, rc, "connect") : 0;
}

static int dial_unix(struct connection *c, struct mesh_err *err)
{
	struct sockaddr_un at = { .sun_family = AF_UNIX };
	snprintf(at.sun_path, sizeof(at.sun_path), "%s", c->to->host);
	c->type = c->to->transport == MD_LOG_UNIX ? SOCK_STREAM : SOCK_DGRAM;
	int rc = dial(c, (struct sockaddr *)&at, sizeof(at), err);
	if (rc != -EPROTOTYPE || c->to->transport != MD_LOG_UNIX_ANY)
		return rc;
	c->type = SOCK_STREAM;
	return dial(c, (struct sockaddr *)&at, sizeof(at), err);
}

/* IPv4 first: UDP cannot try a name's addresses in turn, and a published port or a receiver may have only that one. */
static int dial_host(struct connection *c, struct mesh_err *err)
{
	struct lookup *l = XNEW(struct lookup);
	c->type = c->to->transport == MD_LOG_UDP ? SOCK_DGRAM : SOCK_STREAM;
	int rc = look_up(c, l, err);
	const struct addrinfo *found = rc ? NULL : l->found;
	if (!rc)
		rc = -EHOSTUNREACH;
	for (int v4 = 1; v4 >= 0; v4--)
		for (const struct addrinfo *a = found; a && rc && rc != MESH_E_CLOSED; a = a->ai_next)
			if ((a->ai_family == AF_INET) == v4)
				rc = dial(c, a->ai_addr, a->ai_addrlen, err);
	lookup_unref(l);
	return rc;
}

/* ---- TLS ---- */

static int tls_files(const struct md_log_receiver *to, WOLFSSL_CTX *ctx, struct mesh_err *err)
{
	/* Debian's wolfSSL is built with OpenSSL's defaults: it verifies nothing unless it is told to. */
	wolfSSL_CTX_set_verify(ctx, to->skip_verify ? WOLFSSL_VERIFY_NONE : WOLFSSL_VERIFY_PEER, NULL);
	if (!to->skip_verify && *to->ca && wolfSSL_CTX_load_verify_locations(ctx, to->ca, NULL) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "this node has no valid certificate in %s", to->ca);
	if (!to->skip_verify && !*to->ca && wolfSSL_CTX_load_system_CA_certs(ctx) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS,
		                 "this node has no root certificates: install the package ca-certificates");
	if (*to->cert && wolfSSL_CTX_use_certificate_chain_file(ctx, to->cert) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "this node has no valid certificate in %s", to->cert);
	if (*to->key && wolfSSL_CTX_use_PrivateKey_file(ctx, to->key, WOLFSSL_FILETYPE_PEM) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "this node has no valid key in %s", to->key);
	return 0;
}

/* After a call of wolfSSL that returned result and is not done. 0: call it again. */
static int tls_wait(const struct connection *c, int result, int64_t limit_ns, struct mesh_err *err)
{
	char text[WOLFSSL_MAX_ERROR_SZ];
	int code = wolfSSL_get_error(c->ssl, result);
	if (code == WOLFSSL_ERROR_WANT_READ || code == WOLFSSL_ERROR_WANT_WRITE)
		return wait_for(c, code == WOLFSSL_ERROR_WANT_READ ? POLLIN : POLLOUT, limit_ns, "TLS", err);
	return mesh_fail(err, MESH_E_TLS, "TLS: %s", wolfSSL_ERR_error_string((unsigned long)code, text));
}

static int tls_check_name(const struct connection *c, bool is_address, struct mesh_err *err)
{
	const char *host = c->to->host;
	WOLFSSL_X509 *cert = wolfSSL_get_peer_certificate(c->ssl);
	bool ok = cert && (is_address ? wolfSSL_X509_check_ip_asc(cert, host, 0)
	                              : wolfSSL_X509_check_host(cert, host, strlen(host), 0, NULL)) == WOLFSSL_SUCCESS;
	if (cert)
		wolfSSL_X509_free(cert);
	return ok ? 0 : mesh_fail(err, MESH_E_TLS, "TLS: the receiver's certificate is not for %s", host);
}

/* If it fails, so does wolfSSL_CTX_new. */
static void tls_init(void)
{
	(void)wolfSSL_Init();
}

static int tls_begin(struct connection *c, struct mesh_err *err)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	const char *host = c->to->host;
	uint8_t ip[16];
	bool is_address = inet_pton(AF_INET, host, ip) == 1 || inet_pton(AF_INET6, host, ip) == 1;
	pthread_once(&once, tls_init);
	c->ctx = wolfSSL_CTX_new(wolfSSLv23_client_method());
	int rc = c->ctx ? tls_files(c->to, c->ctx, err) : mesh_fail(err, MESH_E_TLS, "TLS does not start");
	if (rc)
		return rc;
	c->ssl = wolfSSL_new(c->ctx);
	if (!c->ssl || wolfSSL_set_fd(c->ssl, c->fd) != WOLFSSL_SUCCESS)
		return mesh_fail(err, MESH_E_TLS, "TLS does not start");
	wolfSSL_SetIOWriteFlags(c->ssl, MSG_NOSIGNAL);
	if (!is_address)
		(void)wolfSSL_UseSNI(c->ssl, WOLFSSL_SNI_HOST_NAME, host, (unsigned short)strlen(host));
	for (int result; !rc && (result = wolfSSL_connect(c->ssl)) != WOLFSSL_SUCCESS;)
		rc = tls_wait(c, result, CONNECT_NS, err);
	if (!rc && !c->to->skip_verify)
		rc = tls_check_name(c, is_address, err);
	/* In TLS 1.3 a server refuses the client's certificate after the client's handshake has ended. */
	if (!rc && (poll(&(struct pollfd){ c->fd, POLLRDHUP, 0 }, 1, REFUSAL_MS) || connection_stale(c)))
		rc = mesh_fail(err, MESH_E_TLS,
		               "TLS: the receiver has closed the connection; it may want another certificate");
	return rc;
}

/* ---- the connection ---- */

int connection_open(const struct md_log_receiver *to, const struct patience *p, struct connection **out,
                    struct mesh_err *err)
{
	struct connection *c = XNEW(struct connection);
	*c = (struct connection){ .to = to, .patience = p, .fd = -1 };
	int rc = to->transport >= MD_LOG_UNIX ? dial_unix(c, err) : dial_host(c, err);
	if (!rc && to->transport == MD_LOG_TLS)
		rc = tls_begin(c, err);
	c->opened_ns = clock_mono_ns();
	if (rc)
		connection_close(c);
	else
		*out = c;
	return rc;
}

/* The bytes that the receiver has sent, without waiting: 0 if there are none, -1 if it has closed the connection. */
static int receive(struct connection *c, char *p, size_t n)
{
	int got = c->ssl ? wolfSSL_read(c->ssl, p, (int)n) : (int)recv(c->fd, p, n, 0);
	if (got > 0)
		return got;
	return (c->ssl ? wolfSSL_get_error(c->ssl, got) == WOLFSSL_ERROR_WANT_READ : got < 0 && errno == EAGAIN) ? 0
	                                                                                                         : -1;
}

void connection_close(struct connection *c)
{
	if (!c)
		return;
	/* Unread bytes would make the kernel reset the connection, and drop what it has not sent. */
	if (c->fd >= 0)
		(void)connection_stale(c);
	if (c->ssl) {
		(void)wolfSSL_shutdown(c->ssl);
		wolfSSL_free(c->ssl);
	}
	if (c->ctx)
		wolfSSL_CTX_free(c->ctx);
	if (c->fd >= 0)
		close(c->fd);
	free(c);
}

bool connection_has_datagrams(const struct connection *c)
{
	return c->type == SOCK_DGRAM;
}

bool connection_stale(struct connection *c)
{
	char unasked[4096];
	if (c->type == SOCK_DGRAM)
		return false;
	return receive(c, unasked, sizeof(unasked)) < 0 ||
	       (c->used && c->to->reconnect_ns && clock_mono_ns() - c->opened_ns > c->to->reconnect_ns);
}

/* A machine answers UDP to a closed port with ICMP. Only the first datagram waits for that. */
static int check_refusal(const struct connection *c, struct mesh_err *err)
{
	if (!c->used)
		(void)poll(&(struct pollfd){ c->fd, 0, 0 }, 1, REFUSAL_MS);
	int rc = socket_error(c->fd);
	return rc && rc != -EMSGSIZE ? mesh_fail(err, rc, "send") : 0;
}

int connection_write(struct connection *c, const void *p, size_t n, struct mesh_err *err)
{
	int rc = 0;
	for (size_t done = 0; done < n && !rc;) {
		const char *at = (const char *)p + done;
		ssize_t sent =
			c->ssl ? wolfSSL_write(c->ssl, at, (int)(n - done)) : send(c->fd, at, n - done, MSG_NOSIGNAL);
		if (sent > 0)
			done += (size_t)sent;
		else if (c->ssl)
			rc = tls_wait(c, (int)sent, c->to->write_ns, err);
		else if (errno == EAGAIN)
			rc = wait_for(c, POLLOUT, c->to->write_ns, "send", err);
		else
			rc = mesh_fail(err, -errno, "send");
	}
	if (!rc && c->to->transport == MD_LOG_UDP)
		rc = check_refusal(c, err);
	c->used = true;
	return rc;
}

int connection_read(struct connection *c, char *p, size_t n, struct mesh_err *err)
{
	int got;
	while (!(got = receive(c, p, n))) {
		int rc = wait_for(c, POLLIN, c->to->read_ns, "receive", err);
		if (rc)
			return rc;
	}
	return got < 0 ? 0 : got;
}

int connection_expect(struct connection *c, const char *text, struct mesh_err *err)
{
	char answer[256];
	int rc = 0;
	for (size_t len = 0; !rc && !memmem(answer, len, text, strlen(text));) {
		int n = len < sizeof(answer) ? receive(c, answer + len, sizeof(answer) - len) : -1;
		if (n < 0)
			return mesh_fail(err, MESH_E_PROTOCOL, "the receiver does not acknowledge");
		len += (size_t)n;
		if (!n)
			rc = wait_for(c, POLLIN, c->to->read_ns ? c->to->read_ns : ANSWER_NS, "acknowledgement", err);
	}
	return rc;
}
