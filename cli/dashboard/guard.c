/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/dashboard/guard.h"

#include <ctype.h>
#include <fnmatch.h>
#include <stdio.h>
#include <strings.h>

#include "base/core/mem.h"
#include "base/text/url.h"

#define TARGET_MAX 8192

/* ---- sites ---- */

bool guard_split_host(const char *text, char name[256], unsigned *port)
{
	struct url url = url_parse(text, URL_ADDRESS);
	int number = url.port.p ? url_port(&url) : 0;

	if (url.server.n != strlen(text) || !url_host_is_plain(&url) || url.name.n > 255)
		return false;
	if (number < 0 || url.port.n > strlen("65535"))
		return false;
	snprintf(name, 256, "%.*s", (int)url.name.n, url.name.p);
	*port = (unsigned)number;
	return true;
}

int guard_host(const struct guard_site *site, const char *host, struct mesh_err *err)
{
	char name[256];
	unsigned port;

	if (host && guard_split_host(host, name, &port))
		for (size_t i = 0; i < site->names.n; i++)
			if (!strcasecmp(site->names.v[i], name))
				return 0;
	return mesh_fail(err, MESH_E_FORBIDDEN, "this dashboard does not answer to that name%s",
	                 site->tls ? ": start it with --name" : ", only to 127.0.0.1 and localhost");
}

int guard_origin(const struct guard_site *site, const struct guard_headers *h, bool needs_origin, struct mesh_err *err)
{
	CLEAN_FREE char *own = xasprintf("%s://%s", site->tls ? "https" : "http", h->host ? h->host : "");
	/* Another port of the same host is "same-site". */
	bool foreign = h->fetch_site && strcmp(h->fetch_site, "same-origin") && strcmp(h->fetch_site, "none");

	if (foreign || (h->origin ? strcasecmp(h->origin, own) != 0 : needs_origin))
		return mesh_fail(err, MESH_E_FORBIDDEN, "this dashboard answers only its own page");
	return 0;
}

void guard_protocol_token(const char *header, char *out, size_t size)
{
	const char *at = header ? strstr(header, "token.") : NULL;

	at = at ? at + strlen("token.") : "";
	snprintf(out, size, "%.*s", (int)strcspn(at, ", "), at);
}

/* ---- routes ---- */

enum access { CLOSED, LOOK, CHANGE };
/* The first match counts. "*" stands for one segment, but for several in a pattern that begins with "~". */
static const struct {
	const char *method, *patterns; /* method NULL: any */
	enum access access;
} routes[] = {
	/* Keys, credentials and files of the cluster, and files that this process has open. */
	{ NULL, "~/_mesh/swarm* ~/_mesh/dashboard* /_mesh/users/* /_mesh/images/load", CLOSED },
	{ NULL, "/_mesh/volumes/*/backup /_mesh/volumes/*/restore", CLOSED },
	{ "GET", "/_mesh/stacks/*/source /_mesh/stacks/*/plan", CHANGE },
	{ "GET", "/_ping /version /info /system/df /events ~/_mesh/* /nodes /nodes/* /networks /networks/*", LOOK },
	{ "GET", "/services /services/* /services/*/logs /tasks /tasks/* /tasks/*/logs /secrets /secrets/*", LOOK },
	{ "GET", "/volumes /volumes/* /images/json ~/images/*/json ~/images/*/history /exec/*/json", LOOK },
	{ "GET", "/containers/json /containers/*/json /containers/*/logs /containers/*/stats", LOOK },
	{ "GET", "/configs /configs/* /containers/*/top", CHANGE },
	{ "POST", "~/_mesh/* /nodes/*/update /services/create /services/*/update /secrets/create", CHANGE },
	{ "POST", "/configs/create /networks/create /networks/prune /volumes/create /volumes/prune", CHANGE },
	{ "POST", "/images/prune /containers/*/exec /exec/*/start /exec/*/resize", CHANGE },
	{ "POST", "/containers/*/stop /containers/*/kill /containers/*/restart", CHANGE },
	{ "DELETE", "~/_mesh/* /nodes/* /services/* /networks/* /secrets/* /configs/* /volumes/*", CHANGE },
	{ "DELETE", "/containers/* ~/images/*", CHANGE },
};

static bool matches(const char *patterns, const char *path)
{
	for (const char *p = patterns; *p; p += strspn(p, " ")) {
		bool deep = *p == '~';
		size_t n = strcspn(p, " ");
		CLEAN_FREE char *one = xstrndup(p + deep, n - deep);
		if (!fnmatch(one, path, deep ? 0 : FNM_PATHNAME))
			return true;
		p += n;
	}
	return false;
}

/* The path as the daemon will read it. NULL: the target could break the request's line, or has a second reading. */
static char *path_of(const char *target)
{
	size_t len = strcspn(target, "?"), n = 0;

	if (*target != '/' || strlen(target) > TARGET_MAX)
		return NULL;
	for (const unsigned char *p = (const unsigned char *)target; *p; p++)
		if (*p <= ' ' || *p >= 0x7f || *p == '#')
			return NULL;
	CLEAN_FREE char *path = xcalloc(len + 2, 1);
	for (size_t i = 0; i < len; i++) {
		unsigned long c = (unsigned char)target[i];
		if (c == '%') {
			if (!isxdigit((unsigned char)target[i + 1]) || !isxdigit((unsigned char)target[i + 2]))
				return NULL;
			c = strtoul((char[]){ target[i + 1], target[i + 2], 0 }, NULL, 16);
			i += 2;
		}
		if (c < ' ')
			return NULL;
		path[n++] = (char)c;
	}
	path[n] = '/';
	if (strstr(path, "//") || strstr(path, "/./") || strstr(path, "/../"))
		return NULL;
	path[n] = 0;
	return TAKE(path);
}

int guard_route(const char *method, const char *target, bool read_only, struct mesh_err *err)
{
	CLEAN_FREE char *path = path_of(target);
	size_t i = 0;

	if (!path)
		return mesh_fail(err, MESH_E_INVALID, "this is no path of the API");
	while (i < ARRAY_SIZE(routes) &&
	       ((routes[i].method && strcmp(routes[i].method, method)) || !matches(routes[i].patterns, path)))
		i++;
	if (i == ARRAY_SIZE(routes) || routes[i].access == CLOSED)
		return mesh_fail(err, MESH_E_FORBIDDEN, "the dashboard does not pass this request on: use meshctl");
	if (read_only && routes[i].access != LOOK)
		return mesh_fail(err, MESH_E_FORBIDDEN, "this user may only look, and not at secrets or files");
	return 0;
}

bool guard_is_terminal(const char *target)
{
	CLEAN_FREE char *path = path_of(target);

	return path && matches("/exec/*/start", path);
}
