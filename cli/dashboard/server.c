/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/dashboard/server.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <microhttpd.h>
#include <microhttpd_soname.h>
#include <strings.h>

#include "base/go/gojson.h"
#include "base/core/mem.h"
#include "base/net/websocket.h"
#include "cli/core/terminal.h"
#include "base/os/thread.h"
#include "cli/dashboard/guard.h"

#define CONNECTIONS_MAX 1024u
#define CONNECTIONS_OF_ADDRESS 256u
#define IDLE_SECONDS 60u

/* The library is loaded when it is needed. It brings GnuTLS along, which would slow down each start of meshctl. */
/* clang-format off */
#define FUNCTIONS(X) \
	X(MHD_add_response_header) X(MHD_create_response_for_upgrade) X(MHD_create_response_from_buffer) \
	X(MHD_destroy_response) X(MHD_get_connection_info) X(MHD_lookup_connection_value) X(MHD_queue_response) \
	X(MHD_start_daemon) X(MHD_upgrade_action)
/* clang-format on */
static struct {
#define X(name) typeof(&name) name;
	FUNCTIONS(X)
#undef X
} m;

static int load_library(struct mesh_err *err)
{
	static const struct {
		const char *name;
		void **to;
	} all[] = {
#define X(name) { #name, (void **)&m.name },
		FUNCTIONS(X)
#undef X
	};
	void *lib = dlopen(MICROHTTPD_SONAME, RTLD_NOW | RTLD_LOCAL);

	for (size_t i = 0; lib && i < ARRAY_SIZE(all); i++)
		if (!(*all[i].to = dlsym(lib, all[i].name)))
			lib = NULL;
	return lib ? 0
	           : mesh_fail(err, MESH_E_UNSUPPORTED, "the dashboard needs the library " MICROHTTPD_SONAME ": %s",
	                       dlerror());
}

struct server {
	const struct server_ops *ops;
	void *arg;
};
struct upgrade {
	websocket_fn fn;
	void *arg;
	int fd;
	struct buf early;
	struct MHD_UpgradeResponseHandle *handle;
};
struct exchange {
	struct request r;
	size_t body_max;
	struct upgrade *upgrade; /* answered with 101, but not open yet */
};

/* ---- requests ---- */

const char *request_header(const struct request *r, const char *name)
{
	return m.MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, name);
}

const char *request_cookie(const struct request *r, const char *name)
{
	return m.MHD_lookup_connection_value(r->conn, MHD_COOKIE_KIND, name);
}

const struct sockaddr *request_peer(const struct request *r)
{
	return m.MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr;
}

/* ---- answers ---- */

/* Without an answer the connection is closed. */
static void queue(struct request *r, unsigned status, struct MHD_Response *response)
{
	static const char *const always[][2] = {
		{ "Content-Security-Policy", GUARD_POLICY },
		{ "Cross-Origin-Opener-Policy", "same-origin" },
		{ "Cross-Origin-Resource-Policy", "same-origin" },
		{ "X-Content-Type-Options", "nosniff" },
		{ "X-Frame-Options", "DENY" },
		{ "Referrer-Policy", "same-origin" },
		{ "Cache-Control", "no-store" },
	};
	bool whole = !r->set_cookie || m.MHD_add_response_header(response, "Set-Cookie", r->set_cookie) == MHD_YES;

	for (size_t i = 0; i < ARRAY_SIZE(always); i++)
		whole &= m.MHD_add_response_header(response, always[i][0], always[i][1]) == MHD_YES;
	r->answered = whole && m.MHD_queue_response(r->conn, status, response) == MHD_YES;
	m.MHD_destroy_response(response);
}

void request_reply(struct request *r, unsigned status, const char *type, const void *p, size_t n)
{
	struct MHD_Response *response =
		m.MHD_create_response_from_buffer(n, (void *)(uintptr_t)p, MHD_RESPMEM_MUST_COPY);

	if (!response)
		return;
	(void)m.MHD_add_response_header(response, "Content-Type", type); /* no browser guesses one: nosniff */
	queue(r, status, response);
}

void request_reply_json(struct request *r, unsigned status, json_t *body)
{
	struct buf text = { 0 };

	json_put(&text, body, 0, false, true);
	request_reply(r, status, "application/json", text.data, text.len);
	buf_fini(&text);
	json_decref(body);
}

json_t *json_of_text(const char *p, size_t n)
{
	json_t *text = json_stringn(n ? p : "", n);
	struct buf escaped = { 0 };

	if (text)
		return text;
	terminal_escape(&escaped, p, n, true);
	text = json_stringn(buf_str(&escaped), escaped.len);
	buf_fini(&escaped);
	return text;
}

void request_fail(struct request *r, int code, const struct mesh_err *err)
{
	const char *text = mesh_err_text(err, code);

	request_reply_json(r, (unsigned)mesh_code_http(code),
	                   json_pack("{s:o}", "message", json_of_text(text, strlen(text))));
}

/* ---- WebSockets ---- */

/*
 * Before version 1.0, MHD_upgrade_action still writes to a connection that it has allowed the library's thread to free.
 * That thread calls on_connection first, and waits there for this lock.
 */
static pthread_mutex_t closing = PTHREAD_MUTEX_INITIALIZER;

static void on_connection(void *, struct MHD_Connection *, void **, enum MHD_ConnectionNotificationCode code)
{
	if (code != MHD_CONNECTION_NOTIFY_CLOSED)
		return;

	pthread_mutex_lock(&closing);
	pthread_mutex_unlock(&closing);
}

static void upgrade_close(struct upgrade *u)
{
	pthread_mutex_lock(&closing);
	(void)m.MHD_upgrade_action(u->handle, MHD_UPGRADE_ACTION_CLOSE); /* fails only the second time */
	pthread_mutex_unlock(&closing);

	buf_fini(&u->early);
	free(u);
}

static void *run_websocket(void *arg)
{
	struct upgrade *u = arg;

	(void)fcntl(u->fd, F_SETFL, fcntl(u->fd, F_GETFL) & ~O_NONBLOCK); /* cannot fail on an open socket */
	u->fn(u->arg, u->fd, &u->early);
	upgrade_close(u);
	return NULL;
}

/* With TLS the connection's own thread carries the bytes once this has returned. */
static void on_upgraded(void *, struct MHD_Connection *, void *exchange, const char *early, size_t n, MHD_socket fd,
                        struct MHD_UpgradeResponseHandle *handle)
{
	struct upgrade *u = TAKE(((struct exchange *)exchange)->upgrade);
	pthread_t thread;

	u->fd = fd;
	u->handle = handle;
	if (n)
		buf_put(&u->early, early, n);
	if (!thread_start(&thread, run_websocket, u)) {
		pthread_detach(thread);
		return;
	}
	free(u->arg);
	upgrade_close(u);
}

void request_websocket(struct request *r, websocket_fn fn, void *arg)
{
	struct exchange *x = CONTAINER_OF(r, struct exchange, r);
	const char *key = request_header(r, "Sec-WebSocket-Key"), *kind = request_header(r, "Upgrade");
	struct mesh_err err = { 0 };
	char accept[29];

	x->upgrade = XNEW(struct upgrade);
	*x->upgrade = (struct upgrade){ .fn = fn, .arg = arg };
	if (!key || !kind || strcasecmp(kind, "websocket") ||
	    !streq(request_header(r, "Sec-WebSocket-Version"), "13")) {
		request_fail(r, mesh_fail(&err, MESH_E_INVALID, "a stream is a WebSocket of version 13"), &err);
		return;
	}
	struct MHD_Response *response = m.MHD_create_response_for_upgrade(on_upgraded, NULL);
	if (!response)
		return;
	ws_accept(key, accept);
	/* The client refuses an answer that lacks one of them. */
	(void)m.MHD_add_response_header(response, "Upgrade", "websocket");
	(void)m.MHD_add_response_header(response, "Sec-WebSocket-Accept", accept);
	(void)m.MHD_add_response_header(response, "Sec-WebSocket-Protocol", "mesh");
	queue(r, 101, response);
}

/* ---- the library's callbacks ---- */

static void *on_target(void *, const char *target, struct MHD_Connection *conn)
{
	struct exchange *x = XNEW(struct exchange);

	x->r = (struct request){ .target = xstrdup(target), .conn = conn };
	return x;
}

static void on_completed(void *, struct MHD_Connection *, void **exchange, enum MHD_RequestTerminationCode)
{
	struct exchange *x = TAKE(*exchange);

	if (!x)
		return;
	if (x->upgrade)
		free(x->upgrade->arg);
	free(x->upgrade);
	free(x->r.target);
	buf_fini(&x->r.body);
	free(x);
}

static void admit(const struct server *s, struct exchange *x)
{
	const char *length = request_header(&x->r, "Content-Length");

	x->r.admitted = true;
	x->body_max = s->ops->admit(s->arg, &x->r);
	if (!x->r.answered && length && strtoull(length, NULL, 10) > x->body_max)
		request_reply_json(&x->r, 413, json_pack("{s:s}", "message", "the request is too large"));
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *, const char *, const char *method, const char *,
                                  const char *data, size_t *n, void **exchange)
{
	const struct server *s = cls;
	struct exchange *x = *exchange;

	x->r.method = method;
	if (!x->r.admitted) {
		admit(s, x);
		return MHD_YES;
	}
	if (*n > x->body_max - x->r.body.len)
		return MHD_NO;
	if (*n) {
		buf_put(&x->r.body, data, *n);
		*n = 0;
		return MHD_YES;
	}
	if (!x->r.answered)
		s->ops->handle(s->arg, &x->r);
	return x->r.answered ? MHD_YES : MHD_NO;
}

int server_start(int fd, const char *cert, const char *key, const struct server_ops *ops, void *arg,
                 struct mesh_err *err)
{
	static struct server s;
	struct MHD_OptionItem tls[] = {
		{ cert ? MHD_OPTION_HTTPS_MEM_CERT : MHD_OPTION_END, 0, (void *)(uintptr_t)cert },
		{ MHD_OPTION_HTTPS_MEM_KEY, 0, (void *)(uintptr_t)key },
		{ MHD_OPTION_HTTPS_PRIORITIES, 0, (void *)(uintptr_t)"NORMAL:-VERS-ALL:+VERS-TLS1.3:+VERS-TLS1.2" },
		{ MHD_OPTION_PER_IP_CONNECTION_LIMIT, CONNECTIONS_OF_ADDRESS, NULL },
		{ MHD_OPTION_END, 0, NULL },
	};
	unsigned flags = MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_THREAD_PER_CONNECTION | MHD_ALLOW_UPGRADE |
	                 MHD_USE_ITC | (cert ? MHD_USE_TLS : 0);
	int rc = load_library(err);

	if (rc)
		return rc;
	s = (struct server){ ops, arg };
	if (m.MHD_start_daemon(flags, 0, NULL, NULL, on_request, &s, MHD_OPTION_LISTEN_SOCKET, fd,
	                       MHD_OPTION_URI_LOG_CALLBACK, on_target, NULL, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
	                       NULL, MHD_OPTION_NOTIFY_CONNECTION, on_connection, NULL, MHD_OPTION_CONNECTION_LIMIT,
	                       CONNECTIONS_MAX, MHD_OPTION_CONNECTION_TIMEOUT, IDLE_SECONDS, MHD_OPTION_ARRAY, tls,
	                       MHD_OPTION_END))
		return 0;
	return cert ? mesh_fail(err, MESH_E_TLS, "TLS cannot use this certificate and key: both must be PEM, and match")
	            : mesh_fail(err, MESH_E_RUNTIME, "the HTTP server does not start");
}
