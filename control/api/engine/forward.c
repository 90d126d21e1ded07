/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A manager answers for containers of other nodes: it sends the request to the API of the container's node and passes
 * the reply on as it arrives, raw connections included. The request names a read-only user, and that node checks it.
 * The limits of a stack's key are checked here alone.
 * Memory: 256 kB each way (MUX_CREDIT), and the buffer of the client's connection (hijack_uv.c, stream_uv.c).
 */
#include <ctype.h>

#include "base/net/http.h"
#include "base/core/mem.h"
#include "control/api/common/stack_key.h"
#include "control/model/nodes/replace.h"
#include "control/model/unsure.h"
#include "control/api/engine/containers.h"
#include "control/api/http/duplex.h"

#define ID_ANSWER_MAX 4096
#define MASKED_MAX (4 * API_BODY_MAX)

struct forward {
	struct req *r; /* NULL once it is answered */
	struct api *api;
	struct api_pipe *pipe; /* NULL once it has ended */
	char node[MESH_ID_LEN + 1];
	char *stack; /* of the request */
	struct http_parser parser;
	struct str_map headers;
	struct stream *stream;
	struct hijack *hijack;
	bool raw;     /* the node answered 101 */
	bool framed;  /* the bytes after the 101 come in frames */
	bool opening; /* the client's connection is not open yet */
	struct buf
		held; /* raw bytes that wait for the connection or for the rest of their frame; or a reply to be masked */
	bool full;    /* the node takes no more of the request's body for now */
	bool exec;    /* the reply names a new exec */
	bool was_absent;  /* the node was down before the request went out */
	struct buf reply; /* beginning of the reply, if exec */
};

/* The caller answers the request and drops the rest of its body. */
static struct req *take_request(struct forward *f)
{
	req_take_body(f->r, NULL, NULL);
	return TAKE(f->r);
}

static void let_go(struct forward *f)
{
	if (f->pipe || f->stream || f->hijack || f->opening)
		return;
	if (f->r)
		req_unref(take_request(f));
	http_parser_fini(&f->parser);
	smap_clear(&f->headers);
	buf_fini(&f->held);
	buf_fini(&f->reply);
	free(f->stack);
	free(f);
}

static void hang_up(struct forward *f)
{
	if (f->pipe)
		f->api->ops->pipe_close(TAKE(f->pipe));
}

/* ---- raw connections -------------------------------------------------------------------------- */

/* How many bytes at the front are whole frames? */
static size_t whole_frames(const struct buf *b)
{
	size_t at = 0;
	while (b->len - at >= 8) {
		const uint8_t *h = b->data + at;
		size_t n = 8 + ((size_t)h[4] << 24 | (size_t)h[5] << 16 | (size_t)h[6] << 8 | h[7]);
		if (b->len - at < n)
			break;
		at += n;
	}
	return at;
}

/* Frames are passed on whole, so that an error can follow in a frame of its own when the node is lost. */
static bool give_raw(struct forward *f)
{
	size_t n = f->framed ? whole_frames(&f->held) : f->held.len;
	if (!f->hijack)
		return false;
	bool room = !n || hijack_write(f->hijack, f->held.data, n);
	buf_consume(&f->held, n);
	return room;
}

static void on_open(void *arg, struct hijack *h)
{
	struct forward *f = arg;
	f->hijack = h;
	f->opening = false;
	bool room = give_raw(f);
	if (!f->pipe)
		hijack_end(h);
	else if (room)
		f->api->ops->pipe_resume(f->pipe);
}

static void on_input(void *arg, const uint8_t *p, size_t n)
{
	struct forward *f = arg;
	if (f->pipe && !f->api->ops->pipe_write(f->pipe, p, n) && n)
		hijack_hold(f->hijack, true);
}

static void on_drained(void *arg)
{
	struct forward *f = arg;
	if (f->pipe)
		f->api->ops->pipe_resume(f->pipe);
}

static void on_closed(void *arg)
{
	struct forward *f = arg;
	f->hijack = NULL;
	f->stream = NULL;
	f->opening = false;
	hang_up(f);
	let_go(f);
}

/* ---- the answer ------------------------------------------------------------------------------- */

static const char *header(const struct forward *f, const char *key)
{
	for (size_t i = 0; i < f->headers.n; i++)
		if (strcasecmp(f->headers.v[i].key, key) == 0)
			return f->headers.v[i].value;
	return NULL;
}

static void take_over(struct forward *f)
{
	static const struct hijack_ops ops = { on_open, on_input, on_drained, on_closed };
	static const char *const passed[] = { "Content-Type", "Upgrade", "Sec-WebSocket-Accept" };
	struct str_map headers = { 0 };
	struct req *r = take_request(f);
	for (size_t i = 0; i < ARRAY_SIZE(passed); i++)
		if (header(f, passed[i]))
			smap_set(&headers, passed[i], header(f, passed[i]));
	f->framed = streq(smap_get(&headers, "Content-Type"), "application/vnd.docker.multiplexed-stream");
	if (f->framed && r->minor && r->minor < 42)
		smap_set(&headers, "Content-Type", "application/vnd.docker.raw-stream");
	f->raw = true;
	f->opening = req_hijack(r, &headers, &ops, f);
	smap_clear(&headers);
	req_unref(r);
}

/* The reply's head is complete, perhaps its body too: answers the client, or begins to. */
static void begin_answer(struct forward *f, const struct buf *body)
{
	static const struct stream_ops ops = { .drained = on_drained, .closed = on_closed };
	static const char *const usual[] = { "Api-Version",    "Docker-Experimental", "Ostype",
		                             "Server",         "Content-Type",        "Date",
		                             "Content-Length", "Transfer-Encoding",   "Connection" };
	if (f->parser.state == HP_TAKEN) {
		take_over(f);
		return;
	}
	struct req *r = take_request(f);
	for (size_t i = 0; i < f->headers.n; i++) {
		bool skip = false;
		for (size_t k = 0; k < ARRAY_SIZE(usual); k++)
			skip |= strcasecmp(f->headers.v[i].key, usual[k]) == 0;
		if (!skip)
			smap_set(&r->headers, f->headers.v[i].key, f->headers.v[i].value);
	}
	struct buf all = { 0 };
	if (f->parser.state == HP_DONE) {
		buf_put(&all, body->data, body->len);
		req_reply(r, (unsigned)f->parser.status, header(f, "Content-Type"), &all);
	} else
		f->stream = req_stream(r, (unsigned)f->parser.status, header(f, "Content-Type"), &ops, f);
	req_unref(r);
}

/* A read-only user gets a JSON document only when it is complete, for req_reply to mask. Streams have no credentials. */
static int answer_masked(struct forward *f, const struct buf *body, struct mesh_err *err)
{
	buf_put(&f->held, body->data, body->len);
	if (f->held.len > MASKED_MAX)
		return mesh_fail(err, MESH_E_PROTOCOL, "the answer of node %s is larger than %u bytes", f->node,
		                 MASKED_MAX);
	if (f->parser.state == HP_DONE)
		begin_answer(f, &f->held);
	return 0;
}

/* POST /containers/X/exec replied {"Id": "..."}: remember that this exec is on that node. */
static void note_exec(struct forward *f)
{
	json_error_t why;
	json_auto_t *j = json_loadb((const char *)f->reply.data, f->reply.len, 0, &why);
	const char *id = json_string_value(json_object_get(j, "Id"));
	if (id && f->parser.status == 201)
		execs_elsewhere(f->api->execs, id, f->node, f->stack);
}

/* Returns NULL unless the cluster counts the node as down. */
static const struct md_node *absent_node(const struct api *a, const char *id)
{
	const struct store *s = a->closing ? NULL : a->ops->store(a->arg);
	const struct md_node *n = s ? store_get(s, STORE_NODE, id) : NULL;
	return n && md_node_absent(n) ? n : NULL;
}

static bool refuse_for_absent_node(struct req *r, const char *node)
{
	const struct md_node *n = absent_node(r->api, node);
	if (!n)
		return false;

	req_error(r, 503, "the container's node %s is down; more: meshctl why %s", md_node_name(n), md_node_name(n));
	return true;
}

static void fail(struct forward *f, int code, const struct mesh_err *err)
{
	if (f->r) {
		struct req *r = take_request(f);
		struct mesh_err unsure;
		(void)mesh_fail_unsure(&unsure, code,
		                       mesh_err_text(err, code)); /* the other node may have the request */
		if (req_live(r) && !(f->was_absent && refuse_for_absent_node(r, f->node)))
			req_fail(r, code, mesh_method_changes(r->method) ? &unsure : err);
		req_unref(r);
	} else if (f->raw && f->hijack) {
		CLEAN_FREE char *text = xasprintf("%s\r\n", mesh_err_text(err, code));
		uint8_t head[8];
		frame_head(head, 3, strlen(text)); /* stream 3: clients stop with an error */
		if (f->framed)
			(void)hijack_write(f->hijack, head, sizeof(head));
		(void)hijack_write(f->hijack, text, strlen(text)); /* the last write: room does not matter */
		hijack_end(f->hijack);
	} else if (f->stream) {
		stream_fail(f->stream);
	}
}

static void on_end(void *arg, int code, const struct mesh_err *err)
{
	struct forward *f = arg;
	struct mesh_err local = { 0 };
	f->pipe = NULL;
	if (!code && f->raw)
		err = &local;
	else if (!code)
		code = http_parser_eof(&f->parser, &local);
	if (code)
		fail(f, code, local.code ? &local : err);
	else if (f->hijack)
		hijack_end(f->hijack);
	else if (f->stream)
		stream_end(f->stream);
	let_go(f);
}

static bool on_data(void *arg, const uint8_t *p, size_t n)
{
	struct forward *f = arg;
	struct mesh_err err = { 0 };
	struct buf body = { 0 };
	size_t used = 0;
	bool room = true;
	if (f->r && !req_live(f->r)) { /* the client left before the reply came */
		hang_up(f);
		let_go(f);
		return true;
	}
	int rc = f->raw ? 0 : http_parser_feed(&f->parser, p, n, &used, &body, &err);
	bool answers = !rc && f->r && f->parser.state > HP_HEADER;
	if (answers && f->r->read_only_user && f->parser.has_length &&
	    streq(f->parser.content_type, "application/json"))
		rc = answer_masked(f, &body, &err);
	else if (answers)
		begin_answer(f, &body);
	if (f->raw) {
		buf_put(&f->held, p + used, n - used);
		buf_fini(&body);
		return give_raw(f);
	}
	if (f->exec && f->reply.len + body.len <= ID_ANSWER_MAX)
		buf_put(&f->reply, body.data, body.len);
	if (f->stream && body.len)
		room = stream_write(f->stream, body.data, body.len);
	buf_fini(&body);
	if (!rc && f->parser.state != HP_DONE)
		return room;
	if (f->exec && !rc)
		note_exec(f);
	hang_up(f);
	if (rc)
		fail(f, rc, &err);
	else if (f->stream)
		stream_end(f->stream);
	let_go(f);
	return true;
}

static void on_room(void *arg)
{
	struct forward *f = arg;
	f->full = false;
	if (f->hijack)
		hijack_hold(f->hijack, false);
	else if (f->r)
		req_body_more(f->r);
}

/* ---- the request ------------------------------------------------------------------------------ */

struct line {
	struct buf *out;
	char before; /* the character before the next parameter: '?', then '&' */
	bool upgrade;
	bool malformed; /* a header could be read as another one, or as several */
};

/* Escapes n bytes that may contain NUL, and are followed by one. */
static void put_escaped(struct buf *out, const char *text, size_t n)
{
	url_escape(out, text);
	for (size_t at = strlen(text); at < n; at += 1 + strlen(text + at + 1)) {
		buf_puts(out, "%00");
		url_escape(out, text + at + 1);
	}
}

static void put_path(struct buf *out, const char *path)
{
	while (*path == '/') {
		CLEAN_FREE char *segment = xstrndup(path + 1, strcspn(path + 1, "/"));
		buf_put_u8(out, '/');
		url_escape(out, segment);
		path += 1 + strlen(segment);
	}
}

static enum MHD_Result put_query(void *cls, enum MHD_ValueKind, const char *key, size_t key_len, const char *value,
                                 size_t value_len)
{
	struct line *l = cls;
	buf_put_u8(l->out, (uint8_t)l->before);
	put_escaped(l->out, key, key_len);
	if (value) {
		buf_put_u8(l->out, '=');
		put_escaped(l->out, value, value_len);
	}
	l->before = '&';
	return MHD_YES;
}

/* The name is a token, and the value has no control character but the tab (RFC 9110, 5.1 and 5.5). */
static bool is_field(const char *name, const char *value)
{
	for (const char *p = name; *p; p++)
		if (!isalnum((unsigned char)*p) && !strchr("!#$%&'*+-.^_`|~", *p))
			return false;
	for (const char *p = value; *p; p++)
		if (iscntrl((unsigned char)*p) && *p != '\t')
			return false;
	return *name;
}

static enum MHD_Result put_header(void *cls, enum MHD_ValueKind, const char *key, const char *value)
{
	static const char *const own[] = { "Host",         "Content-Length", "Transfer-Encoding",  "Expect",
		                           "Connection",   "Keep-Alive",     API_READ_ONLY_HEADER, API_STACK_HEADER,
		                           API_USER_HEADER };
	struct line *l = cls;
	for (size_t i = 0; i < ARRAY_SIZE(own); i++)
		if (strcasecmp(key, own[i]) == 0)
			return MHD_YES;
	l->upgrade |= strcasecmp(key, "Upgrade") == 0;
	l->malformed |= !is_field(key, value ? value : "");
	buf_printf(l->out, "%s: %s\r\n", key, value ? value : "");
	return MHD_YES;
}

/* The other node must read exactly the request whose rights were checked here. False: a header is malformed. */
static bool put_request(struct req *r, const char *path, struct buf *out)
{
	struct line l = { .out = out, .before = '?' };
	buf_printf(out, "%s /v%s", r->method, API_VERSION);
	put_path(out, path);
	(void)MHD_get_connection_values_n(r->conn, MHD_GET_ARGUMENT_KIND, put_query, &l);
	buf_puts(out, " HTTP/1.1\r\nHost: node\r\n");
	if (r->read_only_user) {
		buf_puts(out, API_READ_ONLY_HEADER ": ");
		url_escape(out, *r->read_only_user ? r->read_only_user : "-");
		buf_puts(out, "\r\n");
	}
	if (r->user && is_field(API_USER_HEADER, r->user))
		buf_printf(out, API_USER_HEADER ": %s\r\n", r->user);
	if (r->route->flags & R_BODY)
		buf_puts(out, "Transfer-Encoding: chunked\r\n");
	else
		buf_printf(out, "Content-Length: %zu\r\n", r->body.len);
	(void)MHD_get_connection_values(r->conn, MHD_HEADER_KIND, put_header, &l);
	buf_printf(out, "Connection: %s\r\n\r\n", l.upgrade ? "Upgrade" : "close");
	buf_put(out, r->body.data, r->body.len);
	return !l.malformed;
}

/* The id in a path is what its node has reported, and could have slashes. */
static bool has_route(const struct req *r, const char *path)
{
	char *arg[REQ_ARGS] = { NULL };
	bool known, same = r->api->hooks->find(r->method, path, arg, &known) == r->route;
	for (size_t i = 0; i < REQ_ARGS; i++)
		free(arg[i]);
	return same;
}

/* Sends a piece of the body as a chunk. */
static size_t body_data(void *arg, const char *p, size_t n)
{
	struct forward *f = arg;
	CLEAN_BUF struct buf b = { 0 };
	if (f->full)
		return 0;
	buf_printf(&b, "%zx\r\n", n);
	buf_put(&b, p, n);
	buf_puts(&b, "\r\n");
	f->full = f->pipe && !f->api->ops->pipe_write(f->pipe, b.data, b.len);
	return n;
}

static void body_end(void *arg)
{
	struct forward *f = arg;
	if (f->pipe)
		(void)f->api->ops->pipe_write(f->pipe, "0\r\n\r\n", 5); /* the last write: room does not matter */
}

static void body_gone(void *arg)
{
	struct forward *f = arg;
	hang_up(f);
	let_go(f);
}

void forward_to(struct req *r, const char *node, const char *path)
{
	static const struct api_pipe_ops ops = { on_data, on_room, on_end };
	static const struct body_ops body = { body_data, body_end, body_gone };
	struct api *a = r->api;
	CLEAN_BUF struct buf request = { 0 };
	if (!has_route(r, path)) {
		req_error(r, 502, "node %s has reported a malformed id of this container", node);
		return;
	}
	if (!put_request(r, path, &request)) {
		req_error(r, 400, "a header of the request has a malformed name, or a control character in its value");
		return;
	}
	struct forward *f = XNEW(struct forward);
	*f = (struct forward){ .api = a, .exec = r->route->fn == api_exec_create, .stack = xstrdup(r->stack) };
	mesh_id_set(f->node, node);
	f->was_absent = absent_node(a, node);
	http_parser_init(&f->parser, streq(r->method, "HEAD"));
	f->parser.headers = &f->headers;
	f->pipe = a->ops->pipe_open ? a->ops->pipe_open(a->arg, node, &ops, f) : NULL;
	if (!f->pipe) {
		if (!refuse_for_absent_node(r, node))
			req_error(r, 503, "the container's node %s is not connected to this manager", node);
		let_go(f);
		return;
	}
	f->r = req_ref(r);
	if (r->route->flags & R_BODY)
		req_take_body(r, &body, f);
	(void)a->ops->pipe_write(f->pipe, request.data,
	                         request.len); /* the pipe takes it all; a body's size is limited */
}

bool forward_container(struct req *r)
{
	const struct md_task *found = NULL, *starting = NULL, *lost = NULL;
	struct store *s = r->api->ops->store(r->api->arg);
	const char *ref = r->arg[0], *own = starts_with(r->path, "/_mesh/") ? "/_mesh" : "";
	const char *path = r->path + strlen(own);
	struct api_local_state local;
	size_t n = strlen(ref);
	api_local(r->api, &local);
	if (!s || !n || !starts_with(path, "/containers/"))
		return false;
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		const struct md_container_status *c = t->status.container;
		if (ID_EMPTY(t->node) || streq(t->node.s, local.node_id) || !c || !c->container_id || !*c->container_id)
			continue;
		CLEAN_FREE char *name = md_task_container_name(t);
		bool in_slot = md_task_slot_named(t, name, ref);
		bool starts = t->status.state == MD_TASK_STARTING;
		bool may_run = starts || t->status.state == MD_TASK_RUNNING || t->status.state == MD_TASK_ORPHANED;
		if (in_slot && may_run && absent_node(r->api, t->node.s)) {
			lost = t; /* The slot's name means its successor, if that runs. */
			continue;
		}

		if (in_slot && starts) {
			starting = t; /* The slot's name means its predecessor, if that runs. */
			continue;
		}

		bool exact = streq(name, ref) || streq(c->container_id, ref) || streq(t->meta.id, ref) ||
		             (t->status.state == MD_TASK_RUNNING && in_slot);
		bool id = strncmp(c->container_id, ref, n) == 0 || (n >= 12 && strncmp(t->meta.id, ref, n) == 0);
		if (!exact && !id)
			continue;
		if (found && !exact) {
			req_error(r, 400, "Multiple IDs found with provided prefix: %.128s", ref);
			return true;
		}
		found = t;
		if (exact)
			break;
	}
	if (!found)
		found = starting ?: lost;
	if (!found || (r->route->fn == api_container_inspect &&
	               api_means_task(ref, found, found->status.container->container_id)))
		return false;
	if (stack_key_refuse_task(r, found))
		return true;
	const char *verb = strchrnul(path + 12, '/');
	CLEAN_FREE char *there = xasprintf("%s/containers/%s%s", own, found->status.container->container_id, verb);
	forward_to(r, found->node.s, there);
	return true;
}
