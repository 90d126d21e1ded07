/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The dashboard's routes. The page's files are open to everyone; all else needs a session, or opens one. */
#include <stdio.h>

#include "base/core/version.h"
#include "cli/dashboard/dashboard.h"

#define ENTRY_BYTES (2 * TICKET_MAX)
#define BODY_BYTES (16u << 20)

static const char *after(const char *text, const char *prefix)
{
	return strncmp(text, prefix, strlen(prefix)) ? NULL : text + strlen(prefix);
}

/* ---- files ---- */

static const char *type_of(const char *path)
{
	static const char *const types[][2] = {
		{ ".html", "text/html; charset=utf-8" },
		{ ".js", "text/javascript; charset=utf-8" },
		{ ".css", "text/css; charset=utf-8" },
		{ ".svg", "image/svg+xml" },
	};

	for (size_t i = 0; i < ARRAY_SIZE(types); i++)
		if (streq(strrchr(path, '.'), types[i][0]))
			return types[i][1];
	return "application/octet-stream";
}

static void serve_file(struct request *r)
{
	CLEAN_FREE char *path = xstrndup(r->target, strcspn(r->target, "?"));
	const struct page_file *f = page_files;
	struct mesh_err err = { 0 };

	while (f->path && strcmp(f->path, streq(path, "/") ? "/index.html" : path))
		f++;
	if (f->path && (streq(r->method, "GET") || streq(r->method, "HEAD")))
		request_reply(r, 200, type_of(f->path), f->begin, (size_t)(f->end - f->begin));
	else
		request_fail(r, mesh_fail(&err, MESH_E_NOT_FOUND, "page not found"), &err);
}

/* ---- sessions ---- */

/* Dashboards on several ports of one host must not replace each other's cookie. */
static char *cookie_name(const struct dashboard *d)
{
	return xasprintf("%smesh-%u", d->site.tls ? "__Host-" : "", d->port);
}

/* value "": the browser forgets it. */
static char *cookie_header(const struct dashboard *d, const char *value)
{
	CLEAN_FREE char *name = cookie_name(d);

	return xasprintf("%s=%s; Path=/; HttpOnly; SameSite=Strict%s%s", name, value, d->site.tls ? "; Secure" : "",
	                 *value ? "" : "; Max-Age=0");
}

/* The command that gives a link. */
static json_t *new_link(const struct dashboard *d, const struct request *r)
{
	return d->site.tls ? json_sprintf("meshctl dashboard --link https://%s", request_header(r, "Host"))
	                   : json_string("meshctl dashboard");
}

static void refuse(const struct dashboard *d, struct request *r, const char *why)
{
	const char *mend = d->site.tls ? "" : " Press Enter where meshctl dashboard runs, and it prints a new link.";

	request_reply_json(
		r, 401, json_pack("{s:o,s:o}", "message", json_sprintf("%s.%s", why, mend), "NewLink", new_link(d, r)));
}

static json_t *describe(const struct dashboard *d, const struct request *r, const struct session *who)
{
	return json_pack("{s:s,s:b,s:s,s:s,s:b,s:o}", "User", who->user, "ReadOnly", who->read_only, "Host", d->host,
	                 "Version", mesh_version, "Team", d->site.tls, "NewLink", new_link(d, r));
}

static void enter(const struct dashboard *d, struct request *r)
{
	JSON_CLEAN body = json_loadb(buf_str(&r->body), r->body.len, 0, NULL);
	const char *code = js(body, "Code");
	struct mesh_err err = { 0 };
	struct session who = { 0 };
	int rc = 0;

	if (d->site.tls && strchr(code, '.'))
		rc = team_enter(d, code, request_header(r, "Host"), &who, &err);
	else if (!sessions_use_code(d->sessions, code, d->site.tls ? ANY_UID : browser_owner(request_peer(r), d->port),
	                            clock_mono_ns()))
		rc = mesh_fail(&err, MESH_E_UNAUTHORIZED, "This link has been used, or is not of this dashboard");
	if (rc == MESH_E_UNAUTHORIZED) {
		refuse(d, r, err.msg);
		return;
	}
	if (rc) {
		request_fail(r, MESH_E_NO_LEADER, &err);
		return;
	}
	who.read_only |= d->read_only;
	sessions_open(d->sessions, &who, clock_mono_ns());
	CLEAN_FREE char *cookie = cookie_header(d, who.cookie);
	json_t *answer = describe(d, r, &who);
	json_object_set_new(answer, "Token", json_string(who.token));
	r->set_cookie = cookie;
	request_reply_json(r, 200, answer);
}

static void leave(const struct dashboard *d, const struct session *who, struct request *r)
{
	CLEAN_FREE char *cookie = cookie_header(d, "");

	sessions_end(d->sessions, who);
	r->set_cookie = cookie;
	request_reply_json(r, 200, json_object());
}

/* False: it has answered. A WebSocket can have no headers of its own, so its token is a subprotocol. */
static bool find_session(const struct dashboard *d, struct request *r, struct session *who)
{
	CLEAN_FREE char *name = cookie_name(d);
	const char *token = request_header(r, "X-Mesh-Token");
	char protocol[SECRET_TEXT + 1];

	guard_protocol_token(request_header(r, "Sec-WebSocket-Protocol"), protocol, sizeof(protocol));
	if (sessions_find(d->sessions, request_cookie(r, name), token ? token : protocol, who))
		return true;
	refuse(d, r, "This browser has no session, or it has ended");
	return false;
}

/* ---- dispatch ---- */

static bool is_file(const struct request *r)
{
	return !streq(r->target, "/session") && !streq(r->target, "/run") && !after(r->target, "/api/") &&
	       !after(r->target, "/stream/");
}

static bool is_entry(const struct request *r)
{
	return streq(r->target, "/session") && streq(r->method, "POST");
}

/* False: it has answered. Other sites may link to the page, so its files need no origin. */
static bool from_own_site(const struct dashboard *d, struct request *r)
{
	const struct guard_headers h = { request_header(r, "Host"), request_header(r, "Origin"),
		                         request_header(r, "Sec-Fetch-Site") };
	struct mesh_err err = { 0 };
	int rc = guard_host(&d->site, h.host, &err);

	if (!rc && !is_file(r))
		rc = guard_origin(&d->site, &h, !streq(r->method, "GET") || after(r->target, "/stream/"), &err);
	if (rc)
		request_fail(r, rc, &err);
	return !rc;
}

static size_t admit(void *arg, struct request *r)
{
	struct session who;

	if (!from_own_site(arg, r) || is_file(r))
		return 0;
	if (is_entry(r))
		return ENTRY_BYTES;
	return find_session(arg, r, &who) ? BODY_BYTES : 0;
}

static void serve_session(const struct dashboard *d, const struct session *who, struct request *r)
{
	struct mesh_err err = { 0 };
	bool get = streq(r->method, "GET");

	if (after(r->target, "/api/"))
		relay_request(d, who, r, after(r->target, "/api"));
	else if (after(r->target, "/stream/") && get)
		stream_request(d, who, r, after(r->target, "/stream"));
	else if (streq(r->target, "/run") && streq(r->method, "POST"))
		run_request(d, who, r);
	else if (streq(r->target, "/session") && get)
		request_reply_json(r, 200, describe(d, r, who));
	else if (streq(r->target, "/session") && streq(r->method, "DELETE"))
		leave(d, who, r);
	else
		request_fail(r, mesh_fail(&err, MESH_E_NOT_FOUND, "page not found"), &err);
}

/* It checks again: the session may have ended while the body came. */
static void handle(void *arg, struct request *r)
{
	const struct dashboard *d = arg;
	struct session who;

	if (!from_own_site(d, r))
		return;
	if (is_file(r))
		serve_file(r);
	else if (is_entry(r))
		enter(d, r);
	else if (find_session(d, r, &who))
		serve_session(d, &who, r);
}

const struct server_ops dashboard_routes = { admit, handle };
