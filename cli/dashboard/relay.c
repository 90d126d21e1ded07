/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Passes the page's requests on to the daemon. No header of the browser goes along, and none of the daemon comes back. */
#include <pthread.h>

#include "cli/dashboard/dashboard.h"

#define IDLE_MAX 4 /* connections that are kept: one by ssh or TLS takes long to make */
#define CALL_MS 60000
#define ANSWER_BYTES (128u << 20)

static struct {
	pthread_mutex_t lock;
	struct http *v[IDLE_MAX];
	size_t n;
} idle = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct http *take_connection(const char *host)
{
	pthread_mutex_lock(&idle.lock);
	struct http *h = idle.n ? idle.v[--idle.n] : NULL;
	pthread_mutex_unlock(&idle.lock);
	return h ? h : http_new(host);
}

static void keep_connection(struct http *h)
{
	pthread_mutex_lock(&idle.lock);
	if (idle.n < IDLE_MAX)
		idle.v[idle.n++] = TAKE(h);
	pthread_mutex_unlock(&idle.lock);
	http_free(h);
}

int relay_call(const struct dashboard *d, const struct http_request *req, int *status, struct buf *body,
               struct mesh_err *err)
{
	CLEAN_FREE char *path = xasprintf("%s%s", d->prefix, req->path);
	struct http *h = take_connection(d->host);
	struct http_request whole = *req;
	int64_t end = clock_mono_ns() + CALL_MS * NS_PER_MS;

	whole.path = path;
	whole.timeout_ms = CALL_MS;
	int rc = http_begin(h, &whole, err);
	while (rc >= 0 && (rc = http_read(h, body, err)) > 0)
		if (body->len > ANSWER_BYTES || clock_mono_ns() > end)
			rc = mesh_fail(err, MESH_E_TIMEOUT, "the daemon's answer does not end");
	*status = h->parser.status;
	if (rc)
		http_free(h);
	else
		keep_connection(h);
	return rc;
}

char *relay_rights(const struct session *who)
{
	return who->read_only ? xasprintf("X-Mesh-Read-Only: %s\r\n", *who->user ? who->user : "dashboard") : NULL;
}

/* The Engine API has no code for why it cannot list a cluster's objects. Returns nullptr for another error. */
static const char *outage_of(const char *message)
{
	if (text_has_any(message, "not a swarm manager"))
		return "not-manager";
	return text_has_any(message, "leader") ? "no-leader" : nullptr;
}

/* Adds the field "outage" to the daemon's error, if the page has a title for its cause. */
static void name_outage(struct buf *body)
{
	JSON_CLEAN error = json_loads(buf_str(body), 0, NULL);
	if (!json_is_object(error))
		return;

	const char *outage = outage_of(js(error, "message"));
	if (!outage)
		return;

	json_object_set_new(error, "outage", json_string(outage));
	CLEAN_FREE char *text = json_dumps(error, JSON_COMPACT);
	buf_clear(body);
	buf_puts(body, text);
}

void relay_request(const struct dashboard *d, const struct session *who, struct request *r, const char *target)
{
	CLEAN_FREE char *rights = relay_rights(who);
	struct http_request req = { .method = r->method, .path = target, .headers = rights };
	struct mesh_err err = { 0 };
	struct buf body = { 0 };
	int status, rc = guard_route(r->method, target, who->read_only, &err);

	if (rc) {
		request_fail(r, rc, &err);
		return;
	}
	if (r->body.len && streq(r->method, "POST")) {
		req.body = buf_str(&r->body);
		req.body_len = r->body.len;
	}

	rc = relay_call(d, &req, &status, &body, &err);
	if (!rc && status >= 500)
		name_outage(&body);

	if (rc)
		request_reply_json(r, 502, json_pack("{s:o}", "message", json_of_text(err.msg, strlen(err.msg))));
	else /* Whatever the daemon calls it, a browser must not take it for a page or a script. */
		request_reply(r, (unsigned)status, "application/json", body.data, body.len);
	buf_fini(&body);
}
