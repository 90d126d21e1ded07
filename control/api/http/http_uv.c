/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * libmicrohttpd on the libuv loop, in external epoll mode: its epoll descriptor is one of our handles. Its inner epoll
 * is edge-triggered, so its timeout must be read again after every run.
 */
#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include "base/os/clock.h"
#include "base/os/io.h"
#include "base/os/log.h"
#include "base/core/map.h"
#include "base/core/mem.h"
#include "control/model/unsure.h"
#include "control/loop/loop_time.h"
#include "base/core/version.h"
#include "control/api/http/listen.h"

#define MEMORY_PER_CONNECTION                                                                                          \
	(128u << 10) /* a query of 100 kB fits; the library clears all of it twice for each request */
#define CONNECTIONS_MAX 4096
#define TOO_LARGE "request body is larger than %u bytes"

/* ---- request ---------------------------------------------------------------------------------- */

/*
 * The HTTP library keeps an address with each connection. For those from api_serve it is this one, of a family that the
 * kernel does not have.
 */
#define FAMILY_CLIENT 0xfffe
struct client_addr {
	sa_family_t family; /* FAMILY_CLIENT */
	struct api_client who;
};
static_assert(sizeof(struct client_addr) <= sizeof(struct sockaddr_storage), "the library's limit");

static const struct api_client *client_of(struct MHD_Connection *conn)
{
	const union MHD_ConnectionInfo *i = MHD_get_connection_info(conn, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
	const struct client_addr *addr = i ? (const void *)i->client_addr : NULL;
	return addr && addr->family == FAMILY_CLIENT ? &addr->who : NULL;
}

static struct req *req_new(struct api *a, struct MHD_Connection *conn)
{
	struct req *r = XNEW(struct req);
	*r = (struct req){ .api = a, .conn = conn, .refs = 1, .upload_fd = -1, .client = client_of(conn) };
	dlist_push(a->reqs, r);
	return r;
}

struct req *req_ref(struct req *r)
{
	r->refs++;
	return r;
}

static void drop_upload(struct req *r)
{
	if (r->upload_fd >= 0)
		close(r->upload_fd);
	if (r->upload_path)
		(void)unlink(r->upload_path); /* its new owner may have renamed it */
	free(r->upload_path);
	r->upload_path = NULL;
	r->upload_fd = -1;
}

/* Parsed JSON can take 80 times the bytes of its text, which the arena of each thread that has parsed some would keep. */
static void free_body(struct req *r)
{
	constexpr size_t large_bytes = 512 << 10;
	bool is_large = r->body.len >= large_bytes;

	mesh_wipe(r->body.data, r->body.len);
	buf_fini(&r->body);
	json_decref(r->json);
	if (is_large)
		malloc_trim(0);
}

void req_unref(struct req *r)
{
	if (--r->refs)
		return;
	if (r->data_free)
		r->data_free(r->data);
	else if (r->data_schema)
		sch_free(r->data_schema, r->data);
	if (r->response)
		MHD_destroy_response(r->response);
	drop_upload(r);
	free_body(r);
	strs_clear(&r->warnings);
	smap_clear(&r->headers);
	for (int i = 0; i < REQ_ARGS; i++)
		free(r->arg[i]);
	free(r->path);
	free(r->read_only_user);
	free(r->user);
	free(r->stack);
	free(r);
}

void req_own(struct req *r, void (*cancel)(void *job), void *job)
{
	r->cancel = cancel;
	r->job = job;
}

/* The connection is closed. Others may still hold a reference to the request. */
static void req_detach(struct req *r)
{
	gone_forget(TAKE(r->gone));
	if (!r->api)
		return;
	const struct body_ops *taker = TAKE(r->taker);
	if (taker)
		taker->gone(r->taker_arg);
	if (r->cancel)
		r->cancel(r->job);
	dlist_remove(r->api->reqs, r);
	r->api = NULL;
	r->conn = NULL;
	r->client = NULL;
	if (r->response) /* it was never sent; a stream learns of its end by this */
		MHD_destroy_response(TAKE(r->response));
	req_unref(r);
}

void req_clean(struct req **r)
{
	req_unref(*r);
}

bool req_live(const struct req *r)
{
	return r->api && !r->answered;
}

const char *req_query(struct req *r, const char *key)
{
	return r->conn ? MHD_lookup_connection_value(r->conn, MHD_GET_ARGUMENT_KIND, key) : NULL;
}

struct several {
	const char *key;
	struct str_list *out;
};

static enum MHD_Result take_value(void *arg, enum MHD_ValueKind, const char *key, const char *value)
{
	struct several *s = arg;
	if (strcmp(key, s->key) == 0)
		strs_add(s->out, value ? value : "");
	return MHD_YES;
}

void req_query_all(struct req *r, const char *key, struct str_list *out)
{
	struct several s = { key, out };
	if (r->conn)
		(void)MHD_get_connection_values(r->conn, MHD_GET_ARGUMENT_KIND, take_value, &s);
}

const char *req_header(struct req *r, const char *key)
{
	return r->conn ? MHD_lookup_connection_value(r->conn, MHD_HEADER_KIND, key) : NULL;
}

bool req_flag(struct req *r, const char *key)
{
	static const char *const no[] = { "", "0", "no", "false", "none" };
	const char *v = req_query(r, key);
	for (size_t i = 0; v && i < ARRAY_SIZE(no); i++)
		if (strcasecmp(v, no[i]) == 0)
			return false;
	return v != NULL;
}

int req_number(struct req *r, const char *key, int64_t def, int64_t *out, struct mesh_err *err)
{
	const char *v = req_query(r, key);
	char *end;
	*out = def;
	if (!v || !*v)
		return 0;
	errno = 0;
	*out = strtoll(v, &end, 10);
	if (*end || errno)
		return mesh_fail(err, MESH_E_INVALID, "invalid %s '%.64s': expected a number", key, v);
	return 0;
}

static void note_warnings(struct req *r, size_t from)
{
	for (size_t i = from; i < r->warnings.n; i++) {
		char *path = r->warnings.v[i];
		log_debug("field of a request is not known path=%s field=%s", r->path, path);
		r->warnings.v[i] = xasprintf("%s: not supported, ignored", path);
		free(path);
	}
}

int req_decode(struct req *r, const struct schema *s, void *obj)
{
	struct mesh_err err = { 0 };
	size_t before = r->warnings.n;
	json_t *j;
	int rc = req_parse(r, &j, &err);
	if (!rc)
		rc = md_json_read(s, obj, j, "", &r->warnings, &err);
	json_decref(TAKE(r->json));
	note_warnings(r, before);
	if (rc)
		req_fail(r, rc, &err);
	return rc;
}

json_t *req_json(struct req *r)
{
	struct mesh_err err = { 0 };
	json_t *j;
	if (!r->body.len)
		return json_object();
	int rc = req_parse(r, &j, &err);
	if (!rc && !json_is_object(j))
		rc = mesh_fail(&err, MESH_E_INVALID, "expected a JSON object");
	if (!rc)
		return json_incref(j);
	req_fail(r, rc, &err);
	return NULL;
}

void *req_decode_data(struct req *r, const struct schema *s)
{
	r->data = sch_new(s);
	r->data_schema = s;
	return req_decode(r, s, r->data) ? NULL : r->data;
}

void req_keep(struct req *r, void *data, void (*data_free)(void *))
{
	r->data = data;
	r->data_free = data_free;
}

/* ---- answers ---------------------------------------------------------------------------------- */

void api_response_headers(struct MHD_Response *response, const char *type)
{
	static const char *const fixed[][2] = {
		{ "Api-Version", API_VERSION },
		{ "Builder-Version", "1" }, /* the classic one */
		{ "Docker-Experimental", "false" },
		{ "Ostype", "linux" },
	};
	char server[96];
	snprintf(server, sizeof(server), "meshd/%s (linux)", mesh_version);
	(void)MHD_add_response_header(response, "Server", server);
	if (type)
		(void)MHD_add_response_header(response, "Content-Type", type);
	for (size_t i = 0; i < ARRAY_SIZE(fixed); i++)
		(void)MHD_add_response_header(response, fixed[i][0], fixed[i][1]);
}

void req_answer(struct req *r, unsigned status, struct MHD_Response *response)
{
	if (!req_live(r)) {
		MHD_destroy_response(response);
		return;
	}
	for (size_t i = 0; i < r->headers.n; i++)
		(void)MHD_add_response_header(response, r->headers.v[i].key, r->headers.v[i].value);
	gone_forget(TAKE(r->gone));
	r->answered = true;
	r->status = status;
	r->response = response;
	r->api->requests++;
	if (r->suspended) {
		r->suspended = false;
		MHD_resume_connection(r->conn);
		api_pump_soon(r->api);
	}
}

void req_reply(struct req *r, unsigned status, const char *type, struct buf *body)
{
	struct MHD_Response *response;
	struct mesh_err err = { 0 };
	if (req_live(r) && r->read_only_user && body && streq(type, "application/json") &&
	    r->api->hooks->mask(body, &err)) {
		buf_clear(body);
		buf_printf(body, "{\"message\":\"cannot hide the credentials in this answer: %s\"}\n", err.msg);
		status = 500;
	}
	if (body && body->len) {
		response = MHD_create_response_from_buffer(body->len, body->data, MHD_RESPMEM_MUST_FREE);
		*body = (struct buf){ 0 };
	} else {
		response = MHD_create_response_from_buffer(0, NULL, MHD_RESPMEM_PERSISTENT);
		if (body)
			buf_fini(body);
	}
	api_response_headers(response, type);
	req_answer(r, status, response);
}

void req_reply_json(struct req *r, unsigned status, struct jw *w)
{
	buf_put_u8(&w->b, '\n');
	req_reply(r, status, "application/json", &w->b);
}

void req_reply_close(struct req *r, unsigned status, struct jw *w)
{
	jw_close(w, w->b.data[0] == '[' ? ']' : '}');
	req_reply_json(r, status, w);
}

void req_reply_empty(struct req *r, unsigned status)
{
	req_reply(r, status, NULL, NULL);
}

void req_reply_id(struct req *r, unsigned status, const char *key, const char *id)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, key, id);
	if (r->warnings.n)
		jw_kstrs(&w, "Warnings", &r->warnings);
	req_reply_close(r, status, &w);
}

static void reply_message(struct req *r, unsigned status, const char *text, enum cause cause)
{
	struct jw w = jw_begin('{');
	jw_kstr(&w, "message", text);
	if (cause && starts_with(r->path ?: "", "/_mesh/"))
		jw_kint(&w, "Cause", cause);
	req_reply_close(r, status, &w);
}

void req_fail(struct req *r, int code, const struct mesh_err *err)
{
	reply_message(r, (unsigned)mesh_code_http(code), mesh_err_text(err, code), err ? err->cause : CAUSE_NONE);
}

bool req_goes_on(struct req *r, int code, const struct mesh_err *err)
{
	if (code)
		req_fail(r, code, err);
	return req_live(r);
}

void req_error(struct req *r, unsigned status, const char *fmt, ...)
{
	char text[800];
	FORMAT_ARGS(text, fmt);
	reply_message(r, status, text, CAUSE_NONE);
}

/* ---- the server ------------------------------------------------------------------------------- */

static void open_upload(struct req *r)
{
	const char *dir = getenv("TMPDIR");
	r->upload_path = xasprintf("%s/mesh-load-XXXXXX", dir && *dir ? dir : "/var/tmp");
	r->upload_fd = mkostemp(r->upload_path, O_CLOEXEC);
	if (r->upload_fd < 0) {
		r->upload_error = errno;
		free(TAKE(r->upload_path));
	}
}

static void take_upload(struct req *r, const char *p, size_t n)
{
	if (!r->upload_error)
		r->upload_error = -write_all(r->upload_fd, p, n);
}

void req_take_body(struct req *r, const struct body_ops *ops, void *arg)
{
	r->taker = ops;
	r->taker_arg = arg;
	r->had_taker = true;
	req_body_more(r);
}

void req_body_more(struct req *r)
{
	if (!r->suspended || !r->taker)
		return;
	r->suspended = false;
	MHD_resume_connection(r->conn);
	api_pump_soon(r->api);
}

/* Archives have any size. The body of every other request is limited, also when it is only read to be dropped. */
static bool body_is_limited(const struct req *r)
{
	return !r->route || !(r->route->flags & (R_UPLOAD | R_BODY));
}

static bool announces_too_much(struct req *r)
{
	const char *length = req_header(r, "Content-Length");
	return length && body_is_limited(r) && strtoull(length, NULL, 10) > API_BODY_MAX;
}

/*
 * A chunked body has passed the limit. The HTTP library takes no answer in the middle of a body, so this one is written
 * to the socket, and the library closes it.
 */
static enum MHD_Result refuse_rest(struct req *r)
{
	const union MHD_ConnectionInfo *i = MHD_get_connection_info(r->conn, MHD_CONNECTION_INFO_CONNECTION_FD);
	CLEAN_FREE char *body = xasprintf("{\"message\":\"" TOO_LARGE "\"}\n", API_BODY_MAX);
	CLEAN_FREE char *answer = xasprintf("HTTP/1.1 413 Content Too Large\r\nContent-Type: application/json\r\n"
	                                    "Content-Length: %zu\r\nConnection: close\r\n\r\n%s",
	                                    strlen(body), body);
	if (i) /* a client that reads nothing learns it from the closed connection */
		(void)send(i->connect_fd, answer, strlen(answer), MSG_NOSIGNAL | MSG_DONTWAIT);
	r->api->requests += !r->answered;
	r->answered = true;
	return MHD_NO;
}

/* Returns how many bytes were taken. */
static size_t take_body(struct req *r, const char *p, size_t n)
{
	if (r->answered)
		return n;
	if (r->route->flags & R_BODY) {
		if (!r->had_taker) /* the handler is called when the store is fresh */
			return 0;
		return r->taker ? r->taker->data(r->taker_arg, p, n) : n;
	} else if (r->route->flags & R_UPLOAD) {
		if (!r->upload_path && !r->upload_error)
			open_upload(r);
		take_upload(r, p, n);
	} else {
		buf_put(&r->body, p, n);
	}
	return n;
}

static enum MHD_Result send_answer(struct req *r, struct MHD_Connection *conn)
{
	struct MHD_Response *response = TAKE(r->response);
	enum MHD_Result ok = MHD_queue_response(conn, r->status, response);
	if (ok == MHD_NO)
		log_debug("answer was refused by the HTTP library status=%u path=%s", r->status, r->path);
	MHD_destroy_response(response);
	return ok;
}

static enum MHD_Result on_request(void *cls, struct MHD_Connection *conn, const char *url, const char *method,
                                  const char *, const char *data, size_t *size, void **con_cls)
{
	struct api *a = cls;
	struct req *r = *con_cls;
	if (!r) {
		*con_cls = r = req_new(a, conn);
		if (r->client && r->client->over_limit) {
			req_error(r, 503,
			          "this manager has reached its limit of %u connections over TLS; close some, or use "
			          "another manager",
			          r->client->over_limit);
			return send_answer(r, conn);
		}
		if (a->closing)
			req_error(r, 503, "the daemon is shutting down");
		else
			a->hooks->route(r, method, url);
		if (!announces_too_much(r))
			return MHD_YES;
		if (!r->answered)
			req_error(r, 413, TOO_LARGE, API_BODY_MAX);
		return send_answer(r, conn); /* the library closes the connection after an answer as early as this */
	}
	if (body_is_limited(r) && (r->body_bytes += *size) > API_BODY_MAX)
		return refuse_rest(r);
	if (!r->dispatched && !r->answered && (!*size || r->route->flags & R_BODY)) {
		r->dispatched = true;
		a->hooks->dispatch(r);
	}
	if (*size) {
		*size -= take_body(r, data, *size);
		r->suspended = *size > 0;
		if (r->suspended)
			MHD_suspend_connection(conn);
		return MHD_YES;
	}
	const struct body_ops *taker = TAKE(r->taker);
	if (taker)
		taker->end(r->taker_arg);
	if (r->response)
		return send_answer(r, conn);
	r->suspended = true;
	MHD_suspend_connection(conn);
	return MHD_YES;
}

static void on_completed(void *, struct MHD_Connection *, void **con_cls, enum MHD_RequestTerminationCode)
{
	struct req *r = *con_cls;
	*con_cls = NULL;
	if (!r)
		return;
	if (r->hijack)
		hijack_abandon(r->hijack);
	req_detach(r);
}

static void on_timer(uv_timer_t *t);

static void pump(struct api *a)
{
	MHD_UNSIGNED_LONG_LONG ms;
	struct turn_piece piece;
	turn_begin(&piece, "HTTP", NULL);
	(void)MHD_run(a->daemon);
	turn_end(&piece);
	if (MHD_get_timeout(a->daemon, &ms) == MHD_YES)
		(void)uv_timer_start(&a->timer, on_timer, ms, 0);
	else
		(void)uv_timer_stop(&a->timer);
}

static void on_timer(uv_timer_t *t)
{
	pump(CONTAINER_OF(t, struct api, timer));
}

void api_pump_soon(struct api *a)
{
	if (!a->closing)
		(void)uv_timer_start(&a->timer, on_timer, 0, 0);
}

static void on_ready(uv_poll_t *p, int, int)
{
	pump(CONTAINER_OF(p, struct api, poll));
}

void api_serve(struct api *a, int fd, const struct api_client *who)
{
	struct client_addr addr = { .family = AF_UNIX };
	if (who)
		addr = (struct client_addr){ FAMILY_CLIENT, *who };
	if (a->closing) {
		close(fd);
		return;
	}
	if (MHD_add_connection(a->daemon, fd, (const struct sockaddr *)&addr, sizeof(addr)) != MHD_YES)
		log_warn("the HTTP server takes no more connections"); /* and has closed fd */
	api_pump_soon(a);
}

static int start_daemon(struct api *a, int fd, struct mesh_err *err)
{
	a->daemon =
		MHD_start_daemon(MHD_USE_EPOLL | MHD_ALLOW_SUSPEND_RESUME | MHD_ALLOW_UPGRADE, 0, NULL, NULL,
	                         on_request, a, MHD_OPTION_LISTEN_SOCKET, fd, MHD_OPTION_NOTIFY_COMPLETED, on_completed,
	                         NULL, MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)MEMORY_PER_CONNECTION,
	                         MHD_OPTION_CONNECTION_LIMIT, (unsigned)CONNECTIONS_MAX, MHD_OPTION_END);
	if (!a->daemon)
		return mesh_fail(err, MESH_E_RUNTIME, "the HTTP server does not start");
	const union MHD_DaemonInfo *info = MHD_get_daemon_info(a->daemon, MHD_DAEMON_INFO_EPOLL_FD);
	int rc = uv_poll_init(a->loop, &a->poll, info->epoll_fd);
	if (rc) {
		MHD_stop_daemon(a->daemon);
		return mesh_fail(err, rc, "epoll of the HTTP server");
	}
	(void)uv_timer_init(a->loop, &a->timer); /* cannot fail */
	a->handles = 2;
	(void)uv_poll_start(&a->poll, UV_READABLE, on_ready);
	return 0;
}

int api_server_open(struct api *a, const struct api_socket *at, struct mesh_err *err)
{
	int fd = listener_open(a, at, &a->listener, err);
	if (fd < 0)
		return fd;
	int rc = start_daemon(a, fd, err);
	if (rc) {
		close(fd);
		listener_free(a->listener);
		return rc;
	}
	listener_watch(a->listener);
	pump(a);
	return 0;
}

void api_handle_opened(struct api *a)
{
	a->handles++;
}

void api_handle_closed(struct api *a)
{
	if (--a->handles || !a->closing)
		return;
	a->hooks->release(a);
	listener_free(a->listener);
	void (*cb)(void *) = a->closed;
	void *arg = a->closed_arg;
	free(a);
	if (cb)
		cb(arg);
}

static void on_own_closed(uv_handle_t *h)
{
	api_handle_closed(h->data);
}

/* Answers or breaks off everything that waits: the HTTP library must have no suspended connection when it stops. */
static void finish_requests(struct api *a)
{
	static const char why[] = "the daemon is shutting down";
	struct mesh_err unsure;
	(void)mesh_fail_unsure(&unsure, MESH_E_CLOSED, why);
	for (struct req *r = a->reqs; r; r = r->next)
		if (!r->answered && r->dispatched)
			req_error(r, 503, "%s", mesh_method_changes(r->method) ? unsure.msg : why);
	streams_fail(a);
}

void api_close(struct api *a, void (*cb)(void *arg), void *arg)
{
	a->closing = true;
	a->closed = cb;
	a->closed_arg = arg;
	a->hooks->close(a);
	strs_clear(&a->confirmed);
	/*
	 * MHD_stop_daemon would shut the socket down for every process that holds it. With MHD_quiesce_daemon, new
	 * clients wait for the next daemon.
	 */
	int fd = MHD_quiesce_daemon(a->daemon);
	listener_close(a->listener);
	finish_requests(a);
	/* Each resumed connection needs several runs: one takes it up, the next send its answer. */
	for (int i = 0; i < 4; i++)
		(void)MHD_run(a->daemon);
	hijacks_close(a);
	(void)MHD_run(a->daemon);
	(void)uv_poll_stop(&a->poll);
	MHD_stop_daemon(a->daemon);
	if (fd >= 0)
		close(fd);
	while (a->reqs)
		req_detach(a->reqs);
	a->poll.data = a->timer.data = a;
	uv_close((uv_handle_t *)&a->poll, on_own_closed);
	uv_close((uv_handle_t *)&a->timer, on_own_closed);
}

int req_time(struct req *r, const char *key, int64_t *out, struct mesh_err *err)
{
	const char *v = req_query(r, key);
	*out = 0;
	if (!v || !*v)
		return 0;
	return clock_parse(v, out) ? mesh_fail(err, MESH_E_INVALID, "invalid value for \"%s\": %.64s", key, v) : 0;
}
