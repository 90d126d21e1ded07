/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The names of the front door: "meshctl route", and the lines that other commands have about them. */
#include "cli/service/route.h"

#include "base/os/clock.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/service/route_configure.h"

#define URLS_SHOWN 3 /* of one service, where a line or a cell has them */

bool routes_has_names(const json_t *service)
{
	return json_object_get(jo(service, "Spec.Labels"), "mesh.http.host");
}

/* An error gives NULL: the command that asks has done its own work. */
static json_t *fetch(struct cli *c, const char *service_id)
{
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, NULL, "/_mesh/routes?service=%s", service_id);
	return rc < 0 ? NULL : json_escaped(answer, false);
}

static bool has_only_rules(const json_t *target)
{
	return !ji(target, "Weight") && jb(target, "ByRule");
}

/* "web", or with a split "web=90 web-canary=10, web-beta (by rule)". */
static char *services_text(const json_t *route)
{
	const json_t *targets = jo(route, "Targets"), *t;
	struct buf b = { 0 };
	size_t i, shares = 0;

	if (!json_array_size(targets))
		return xstrdup(js(route, "Service"));
	json_array_foreach(targets, i, t)
		shares += !has_only_rules(t);
	json_array_foreach(targets, i, t) {
		if (has_only_rules(t))
			continue;
		buf_printf(&b, "%s%s", b.len ? " " : "", js(t, "Service"));
		if (shares > 1)
			buf_printf(&b, "=%lld", (long long)ji(t, "Weight"));
	}
	json_array_foreach(targets, i, t)
		if (has_only_rules(t))
			buf_printf(&b, ", %s (by rule)", js(t, "Service"));
	if (*js(route, "Route"))
		buf_printf(&b, " (route %s)", js(route, "Route"));
	return buf_take_str(&b);
}

static char *state_text(const json_t *route)
{
	const json_t *t;
	long long tasks = 0;
	size_t i;

	if (!streq(js(route, "State"), "serving"))
		return xstrdup(js(route, "State"));
	json_array_foreach(jo(route, "Targets"), i, t)
		if (ji(t, "Weight") || jb(t, "ByRule"))
			tasks += ji(t, "Tasks");
	return xasprintf("%lld task%s", tasks, tasks == 1 ? "" : "s");
}

static char *certificate_text(const json_t *route)
{
	const json_t *cert = jo(route, "Certificate");
	bool failed = *js(cert, "Error");
	int64_t end;

	if (streq(js(route, "TLS"), "off") || streq(js(route, "State"), "taken"))
		return xstrdup("none");
	if (streq(js(route, "TLS"), "passthrough"))
		return xstrdup("the task's");
	if (!*js(cert, "NotAfter"))
		return xstrdup(failed ? "failed" : "pending");
	if (!clock_parse(js(cert, "NotAfter"), &end) && end < clock_wall_ns())
		return xasprintf("%s (expired)", js(cert, "Source"));
	return xasprintf("%s%s", js(cert, "Source"),
	                 jb(cert, "StandsIn") ? " (stands in)"
	                 : failed             ? " (not renewed)"
	                                      : "");
}

/* ---- route ls ---- */

static const struct column columns[] = {
	{ "URL", "URL" },
	{ "Host", "HOST" },
	{ "Path", "PATH" },
	{ "Service", "SERVICE" },
	{ "Port", "PORT" },
	{ "State", "STATE" },
	{ "Certificate", "CERTIFICATE" },
	{ "ExpiresAt", "EXPIRES" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.URL}}\t{{.Service}}\t{{.Port}}\t{{.State}}\t{{.Certificate}}\t{{.ExpiresAt}}", "URL"
};

/* Each port once: "80", or with a split "80, 8080". */
static char *ports_of(const json_t *route)
{
	struct str_list seen = { 0 };
	struct buf b = { 0 };
	const json_t *t;
	size_t i;

	json_array_foreach(jo(route, "Targets"), i, t) {
		CLEAN_FREE char *port = xasprintf("%lld", (long long)ji(t, "Port"));
		if (!ji(t, "Port") || strs_has(&seen, port))
			continue;
		buf_printf(&b, "%s%s", seen.n ? ", " : "", port);
		strs_add(&seen, port);
	}
	strs_clear(&seen);
	return buf_take_str(&b);
}

static json_t *row_of(const json_t *route)
{
	CLEAN_FREE char *services = services_text(route);
	CLEAN_FREE char *ports = ports_of(route);
	CLEAN_FREE char *state = state_text(route);
	CLEAN_FREE char *certificate = certificate_text(route);
	CLEAN_FREE char *end = local_time_of(js(route, "Certificate.NotAfter"));

	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "URL", js(route, "URL"), "Host", js(route, "Host"),
	                 "Path", js(route, "Path"), "Service", services, "Port", ports, "State", state, "Certificate",
	                 certificate, "ExpiresAt", end);
}

/* What keeps a route from answering, when its row cannot say that; NULL: nothing. */
static char *trouble_of(const json_t *route)
{
	const char *state = js(route, "State"), *error = js(route, "Certificate.Error");

	if (streq(state, "taken") || streq(state, "closed"))
		return xasprintf("%s: %s", js(route, "Service"), js(route, "Message"));
	if (streq(state, "no port") && *js(route, "Message"))
		return xasprintf("%s: %s", js(route, "Host"), js(route, "Message"));
	if (streq(state, "no port"))
		return xasprintf(
			"%s: the tasks listen on several ports or on none, or not on the route's; see meshctl why %s",
			js(route, "Host"), js(route, "Service"));
	return *error ? xasprintf("the certificate of %s: %s", js(route, "Host"), error) : NULL;
}

static void print_troubles(const json_t *answer)
{
	JSON_CLEAN safe = json_escaped(answer, false);
	CLEAN_FREE char *last = NULL;
	const json_t *o;
	size_t i;

	fflush(stdout);
	json_array_foreach(jo(safe, "Routes"), i, o) {
		CLEAN_FREE char *text = trouble_of(o);
		if (text && !streq(text, last))
			fprintf(stderr, "WARNING: %s\n", text);
		str_set(&last, text);
	}
	json_array_foreach(jo(safe, "Problems"), i, o)
		fprintf(stderr, "WARNING: the front door of %s: %s\n", js(o, "Hostname"), js(o, "Text"));
}

static int route_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	JSON_CLEAN rows = json_array();
	CLEAN_FREE char *service = url_dup(c->nargs ? c->args[0] : "");
	const json_t *route;
	size_t i;
	int rc = api_get(c, &answer, err, "/_mesh/routes?service=%s", service);

	if (rc < 0)
		return rc;
	json_array_foreach(jo(answer, "Routes"), i, route)
		json_array_append_new(rows, row_of(route));
	rc = list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
	if (!rc && !flag_bool(c, "quiet"))
		print_troubles(answer);
	return rc;
}

static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display URLs" },
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.usage = "[SERVICE]",
	.summary = "List names, their services, and their certificates",
	.more = "STATE says how many tasks get the requests. What keeps a name from answering\n"
		"follows as a warning.",
	FLAGS(ls_flags),
	.run = route_ls,
	.max = 1,
	.comp = "service",
	.example = "  meshctl route ls\n"
		   "  meshctl route ls --format '{{.Host}} {{.ExpiresAt}}' shop",
};
static const struct command *const subs[] = { &cmd_route_configure, &sub_ls, NULL };
const struct command cmd_route = {
	.name = "route",
	.summary = "Show the names at which services answer over HTTPS",
	.more = "A service gets a name by its label mesh.http.host. Every node then answers for it\n"
		"on the ports 80 and 443.",
	.subs = subs,
	.example = "  meshctl service create --name shop --label mesh.http.host=shop.example.com nginx\n"
		   "  meshctl route ls",
};

/* ---- for the commands of services ---- */

json_t *routes_of_services(struct cli *c, const json_t *services)
{
	const json_t *s;
	size_t i;

	json_array_foreach(services, i, s)
		if (routes_has_names(s))
			return fetch(c, "");
	return NULL;
}

char *routes_text(const json_t *routes, const char *service_id)
{
	struct buf b = { 0 };
	const json_t *route;
	size_t i, n = 0;

	json_array_foreach(jo(routes, "Routes"), i, route)
		if (streq(json_string_value(json_object_get(route, "ServiceID")), service_id) &&
		    !streq(js(route, "State"), "taken") && n++ < URLS_SHOWN)
			buf_printf(&b, "%s%s", b.len ? ", " : "", js(route, "URL"));
	if (n > URLS_SHOWN)
		buf_printf(&b, " and %zu more", n - URLS_SHOWN);
	return buf_take_str(&b);
}

void routes_print(struct cli *c, const json_t *service)
{
	JSON_CLEAN answer = routes_has_names(service) ? fetch(c, js(service, "ID")) : NULL;
	const json_t *route;
	size_t i;

	json_array_foreach(jo(answer, "Routes"), i, route) {
		JSON_CLEAN row = row_of(route);
		printf("%s URL = %s\n  State = %s\n", i ? "" : "Routes:\n", js(row, "URL"), js(row, "State"));
		if (*js(row, "Port"))
			printf("  TargetPort = %s\n", js(row, "Port"));
		printf("  Certificate = %s%s%s\n", js(row, "Certificate"), *js(row, "ExpiresAt") ? ", until " : "",
		       js(row, "ExpiresAt"));
	}
}

void routes_tell(struct cli *c, const json_t *service)
{
	JSON_CLEAN answer = routes_has_names(service) ? fetch(c, js(service, "ID")) : NULL;
	CLEAN_FREE char *urls = routes_text(answer, js(service, "ID"));
	const json_t *route;
	bool own_authority = false, pending = false;
	size_t i;

	if (!*urls)
		return;
	json_array_foreach(jo(answer, "Routes"), i, route) {
		const json_t *cert = jo(route, "Certificate");
		bool waits = cert && (jb(cert, "StandsIn") || !*js(cert, "NotAfter"));
		pending |= waits;
		own_authority |= !waits && streq(js(cert, "Source"), "cluster");
	}
	const char *note = json_array_size(jo(answer, "Problems")) ? " (not every node answers: meshctl route ls)"
	                   : pending       ? " (a certificate has not come yet: meshctl route ls)"
	                   : own_authority ? " (clients must trust: meshctl certificate root)"
	                                   : "";
	printf("%s is at %s%s\n", js(service, "Spec.Name"), urls, note);
}
