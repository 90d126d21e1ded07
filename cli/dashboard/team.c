/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A user of the cluster enters with a ticket that a manager has signed (docs/internals/dashboard.md). */
#include <ctype.h>
#include <stdio.h>

#include "base/text/base64.h"
#include "base/text/url.h"
#include "cli/core/tls.h"
#include "cli/dashboard/dashboard.h"

/* "https://name:port" as a browser writes it: in small letters, and without the port 443. NULL: host is none. */
static char *origin_of(const char *host)
{
	char name[256];
	unsigned port;

	if (!guard_split_host(host, name, &port))
		return NULL;
	for (char *c = name; *c; c++)
		*c = (char)tolower((unsigned char)*c);
	CLEAN_FREE char *origin = xasprintf(strchr(name, ':') ? "https://[%s]" : "https://%s", name);
	return port && port != 443 ? xasprintf("%s:%u", origin, port) : TAKE(origin);
}

int team_link(struct cli *c, const char *url, const char *user, bool read_only, struct mesh_err *err)
{
	const char *rest = url_after(url, "https") ?: url;
	CLEAN_FREE char *host = url_part_dup(url_parse(url, URL_ADDRESS).authority);
	CLEAN_FREE char *origin = url_rest(rest) ? NULL : origin_of(host);
	JSON_CLEAN answer = NULL;

	if (!origin)
		return mesh_fail(err, MESH_E_USAGE, "--link %s: expected the dashboard's address, https://HOST:PORT",
		                 url);
	JSON_CLEAN body = json_pack("{s:s,s:s,s:b}", "Dashboard", origin, "User", user, "ReadOnly", read_only);
	int rc = api_post(c, body, &answer, err, "/_mesh/dashboard/tickets");
	if (rc)
		return rc;
	printf("%s/#enter=%s\n", origin, js(answer, "Ticket"));
	return 0;
}

int team_certificate(struct cli *c, const struct str_list *names, char **cert, char **key, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	struct bytes public_key = { 0 };
	struct buf pem = { 0 };
	int rc = tls_key_make(&pem, &public_key, err);

	*key = buf_take_str(&pem);
	if (rc)
		return rc;
	CLEAN_FREE char *text = base64_dup(public_key.p, public_key.n, false);
	JSON_CLEAN body = json_pack("{s:s,s:[]}", "PublicKey", text, "Names");
	bytes_set(&public_key, NULL, 0);
	for (size_t i = 0; i < names->n; i++)
		json_array_append_new(json_object_get(body, "Names"), json_string(names->v[i]));
	rc = api_post(c, body, &answer, err, "/_mesh/dashboard/certificate");
	if (rc)
		return mesh_wrap(err, rc, "no certificate for the dashboard (see --tls-cert)");
	*cert = xstrdup(js(answer, "Certificate"));
	return 0;
}

/* MESH_E_UNAUTHORIZED: the cluster says no. Other errors: it has not said anything. */
static int check(const struct dashboard *d, const char *ticket, json_t **out, struct mesh_err *err)
{
	JSON_CLEAN question = json_pack("{s:s}", "Ticket", ticket);
	CLEAN_FREE char *text = json_line(question);
	struct http_request req = {
		.method = "POST", .path = "/_mesh/dashboard/tickets/check", .body = text, .body_len = strlen(text)
	};
	struct buf body = { 0 };
	int status, rc = relay_call(d, &req, &status, &body, err);

	*out = rc ? NULL : json_loads(buf_str(&body), 0, NULL);
	buf_fini(&body);
	if (rc || (status == 200 && json_is_boolean(json_object_get(*out, "ReadOnly"))))
		return rc;
	return status == 401 ? mesh_fail(err, MESH_E_UNAUTHORIZED, "This link opens nothing: %s", js(*out, "message"))
	                     : mesh_fail(err, MESH_E_NO_LEADER, "%s", js(*out, "message"));
}

int team_enter(const struct dashboard *d, const char *ticket, const char *host, struct session *who,
               struct mesh_err *err)
{
	CLEAN_FREE char *origin = origin_of(host);
	JSON_CLEAN answer = NULL;
	int rc = strlen(ticket) < sizeof(who->ticket) ? check(d, ticket, &answer, err)
	                                              : mesh_fail(err, MESH_E_UNAUTHORIZED, "This link is too long");
	int64_t now = clock_mono_ns(), age = ji(answer, "AgeNanoseconds");

	if (rc)
		return rc;
	if (!origin || !streq(js(answer, "Dashboard"), origin))
		return mesh_fail(err, MESH_E_UNAUTHORIZED, "This link was made for %s", js(answer, "Dashboard"));
	/* This process does not know which tickets were used before it started. */
	if (age > LINK_NS || age < -LINK_NS / 2 || age > now - d->since)
		return mesh_fail(err, MESH_E_UNAUTHORIZED, "This link has expired");
	if (!sessions_use_ticket(d->sessions, ticket, now))
		return mesh_fail(err, MESH_E_UNAUTHORIZED, "This link has been used");
	snprintf(who->user, sizeof(who->user), "%s", js(answer, "User"));
	snprintf(who->ticket, sizeof(who->ticket), "%s", ticket);
	who->read_only = jb(answer, "ReadOnly");
	return 0;
}

struct review {
	const struct dashboard *d;
	bool silent; /* the cluster does not answer, so the other sessions are not asked about */
};

/* Without a leader nobody can be removed, so sessions stay. */
static bool still_valid(void *arg, const char *ticket)
{
	struct review *r = arg;
	JSON_CLEAN answer = NULL;
	int rc = r->silent ? 0 : check(r->d, ticket, &answer, NULL);

	r->silent |= rc && rc != MESH_E_UNAUTHORIZED;
	return rc != MESH_E_UNAUTHORIZED;
}

void team_review(const struct dashboard *d)
{
	sessions_review(d->sessions, clock_mono_ns(), still_valid, &(struct review){ .d = d });
}
