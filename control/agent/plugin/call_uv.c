/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/agent/plugin/call.h"

#include "base/net/http.h"
#include "control/agent/core/work.h"
#include "control/agent/logs/connection.h"

static const char *const methods[] = {
	[PLUGIN_LIST] = "VolumeDriver.List",   [PLUGIN_CREATE] = "VolumeDriver.Create",
	[PLUGIN_GET] = "VolumeDriver.Get",     [PLUGIN_REMOVE] = "VolumeDriver.Remove",
	[PLUGIN_MOUNT] = "VolumeDriver.Mount", [PLUGIN_UNMOUNT] = "VolumeDriver.Unmount",
};

struct call {
	struct work w;
	enum plugin_verb verb;
	struct plugin_address to;
	bool activate;
	char *driver, *volume, *id;
	struct str_map options;
	struct plugin_result result;
	plugin_call_fn cb;
	void *arg;
};

/* ---- on the thread ---- */

static bool has_ended(void *arg)
{
	return work_cancelled(arg);
}

static int read_body(struct call *c, struct connection *conn, struct http_parser *http, struct buf *body,
                     struct mesh_err *err)
{
	char part[8192];
	for (size_t total = 0, used; http->state != HP_DONE;) {
		int n = has_ended(&c->w) ? MESH_E_CLOSED : connection_read(conn, part, sizeof(part), err);
		if (n <= 0)
			return n ? n : http_parser_eof(http, err);
		total += (size_t)n;
		if (total > PLUGIN_ANSWER_MAX)
			return mesh_fail(err, MESH_E_PROTOCOL, "the answer is larger than %u MB",
			                 PLUGIN_ANSWER_MAX >> 20);
		if (http_parser_feed(http, part, (size_t)n, &used, body, err))
			return err->code;
	}
	return 0;
}

static enum plugin_outcome exchange(struct call *c, struct connection *conn, const char *method, struct mesh_err *err)
{
	bool own = method == methods[c->verb];
	CLEAN_BUF struct buf request = { 0 }, body = { 0 };
	struct http_parser http = { 0 };
	plugin_request_encode(&c->to, method, c->volume, own ? c->id : NULL,
	                      own && c->verb == PLUGIN_CREATE ? &c->options : NULL, &request);
	int rc = connection_write(conn, request.data, request.len, err);
	mesh_wipe(request.data, request.len);
	if (rc)
		return PLUGIN_NOT_SENT;
	http_parser_init(&http, false);
	rc = read_body(c, conn, &http, &body, err);
	if (!rc)
		rc = plugin_answer_decode(http.status, body.data, body.len, &c->result.answer, err);
	http_parser_fini(&http);
	if (rc)
		return rc == MESH_E_RUNTIME ? PLUGIN_REFUSED : PLUGIN_UNKNOWN;
	return PLUGIN_DONE;
}

/* Sets the result's error, or clears it. */
static enum plugin_outcome post(struct call *c, const char *method)
{
	const struct patience patience = { -1, has_ended, &c->w };
	struct md_log_receiver to = { .transport = c->to.tls ? MD_LOG_TLS : MD_LOG_TCP,
		                      .port = c->to.port,
		                      .ca = c->to.ca,
		                      .cert = c->to.cert,
		                      .key = c->to.key,
		                      .skip_verify = c->to.skip_verify };
	struct connection *conn = NULL;
	struct mesh_err err = { 0 };
	enum plugin_outcome outcome = PLUGIN_NOT_SENT;
	memcpy(to.host, c->to.host, sizeof(to.host));
	if (!to.port)
		to.transport = MD_LOG_UNIX;
	if (!has_ended(&c->w) && !connection_open(&to, &patience, &conn, &err))
		outcome = exchange(c, conn, method, &err);
	connection_close(conn);
	c->result.err = (struct mesh_err){ 0 };
	if (outcome != PLUGIN_DONE)
		(void)mesh_fail(&c->result.err, MESH_E_RUNTIME, "volume plugin %s: %s: %s", c->driver,
		                outcome == PLUGIN_NOT_SENT ? to.host : method, err.msg);
	return outcome;
}

static bool activate(struct call *c)
{
	if (post(c, "Plugin.Activate") != PLUGIN_DONE)
		return false;
	if (!c->result.answer.volume_driver)
		(void)mesh_fail(&c->result.err, MESH_E_UNSUPPORTED, "plugin %s is no volume driver", c->driver);
	return c->result.answer.volume_driver;
}

/* Another task may create the volume at the same time, and then the plugin may refuse this one. */
static void create(struct call *c, struct plugin_result *r)
{
	r->outcome = post(c, methods[PLUGIN_GET]);
	if (r->outcome < PLUGIN_REFUSED || r->answer.found)
		return;
	r->outcome = post(c, methods[PLUGIN_CREATE]);
	if (r->outcome != PLUGIN_REFUSED)
		return;
	const struct mesh_err refusal = r->err;
	if (post(c, methods[PLUGIN_GET]) == PLUGIN_DONE && r->answer.found)
		r->outcome = PLUGIN_DONE;
	else
		r->err = refusal;
}

static void mount_volume(struct call *c, struct plugin_result *r)
{
	r->outcome = post(c, methods[PLUGIN_MOUNT]);
	if (r->outcome != PLUGIN_DONE || r->answer.mountpoint)
		return;
	if (post(c, "VolumeDriver.Path") != PLUGIN_DONE || !r->answer.mountpoint)
		(void)mesh_fail(&r->err, MESH_E_RUNTIME, "volume plugin %s names no valid mount point", c->driver);
}

static void run(struct work *w)
{
	struct call *c = CONTAINER_OF(w, struct call, w);
	struct plugin_result *r = &c->result;
	if (r->err.code || (c->activate && !activate(c)))
		return;
	if (c->verb == PLUGIN_LIST)
		(void)post(c, "VolumeDriver.Capabilities"); /* it is optional */
	if (c->verb == PLUGIN_CREATE)
		create(c, r);
	else if (c->verb == PLUGIN_MOUNT)
		mount_volume(c, r);
	else
		r->outcome = post(c, methods[c->verb]);
}

static void release(struct work *w)
{
	CLEAN_FREE struct call *c = CONTAINER_OF(w, struct call, w);
	free(c->driver);
	free(c->volume);
	free(c->id);
	smap_clear(&c->options);
	plugin_answer_fini(&c->result.answer);
}

/* ---- on the loop ---- */

static void done(struct work *w, int status)
{
	struct call *c = CONTAINER_OF(w, struct call, w);
	struct plugins *ps = agent_of(w)->plugins;
	struct plugin_result lost = { .outcome = PLUGIN_UNKNOWN };
	const struct plugin_result *r = status ? &lost : &c->result;
	struct plugin *p = plugin_of(ps, c->driver);
	if (status)
		(void)mesh_wrap(&lost.err, work_fail(&lost.err, status, methods[c->verb]), "volume plugin %s",
		                c->driver);
	if (p && (c->verb == PLUGIN_CREATE || c->verb == PLUGIN_REMOVE) && !r->answer.found)
		p->outdated = true;
	if (p && p->answers && r->outcome < PLUGIN_REFUSED)
		p->list_at = 0;
	c->cb(c->arg, r);
	plugins_wake(ps);
	plugins_unref(ps);
}

struct work *plugin_call(struct plugins *ps, const struct plugin_request *q, plugin_call_fn cb, void *arg)
{
	const struct plugin *p = plugin_of(ps, q->driver);
	struct call *c = XNEW(struct call);
	*c = (struct call){ .w = { .timeout_ms = q->timeout_ms ? q->timeout_ms : ps->timeout_ms, .release = release },
		            .verb = q->verb,
		            .driver = xstrdup(q->driver),
		            .volume = xstrdup(q->volume),
		            .id = xstrdup(q->id),
		            .cb = cb,
		            .arg = arg };
	if (q->options)
		smap_set_all(&c->options, q->options);
	if (ps->a->closing) {
		(void)mesh_fail(&c->result.err, MESH_E_CLOSED, "the daemon stops");
	} else if (!p) {
		(void)mesh_fail(&c->result.err, MESH_E_NOT_FOUND,
		                "error looking up volume plugin %.100s: plugin \"%.100s\" not found", q->driver,
		                q->driver);
	} else {
		c->to = p->file.address;
		c->activate = !p->answers;
		c->result.err = p->file.err;
	}
	ps->refs++;
	work_group_start(&ps->a->work, &c->w, WORK_STREAM, run, done);
	return &c->w;
}
