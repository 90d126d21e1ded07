/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/access/access.h"

#include <strings.h>

#include "base/core/mem.h"
#include "control/api/access/stack_routes.h"

/* "localhost:2375", "127.0.0.1", "[::1]:2375", "docker.localhost" */
static bool names_loopback(const char *host)
{
	size_t n = strcspn(host, ":");
	if (*host == '[')
		return starts_with(host, "[::1]");
	return (n >= 9 && strncasecmp(host + n - 9, "localhost", 9) == 0 && (n == 9 || host[n - 10] == '.')) ||
	       (starts_with(host, "127.") && strspn(host, "0123456789.") == n);
}

static void identify(struct req *r)
{
	const struct api_client *who = r->client;
	const char *user = who ? who->name : req_header(r, API_USER_HEADER);
	const char *stack = who && *who->stack ? who->stack : req_header(r, API_STACK_HEADER);

	str_set(&r->user, streq(user, "") ? NULL : user);
	if (stack)
		str_set(&r->stack, *stack ? stack : "-");
}

static bool refuse_stack_key(struct req *r)
{
	if (!r->stack || stack_access_of(r->route->method, r->route->pattern) != STACK_CLOSED)
		return false;

	if (streq(r->route->pattern, "/build"))
		req_error(r, 403,
		          "the key of stack %.64s cannot build, because builds run on a manager: "
		          "build the image elsewhere, push it to a registry, and deploy without --build",
		          r->stack);
	else
		req_error(r, 403, "this key is for stack %.64s, and %s %.200s needs an administrator", r->stack,
		          r->method, r->path);
	return true;
}

bool api_refuse_client(struct req *r)
{
	const struct api_client *who = r->client;
	const char *host = req_header(r, "Host");
	const char *limited = who && who->read_only ? who->name : req_header(r, API_READ_ONLY_HEADER);
	str_set(&r->read_only_user, limited);
	identify(r);
	/* Without TLS: a page in a browser on this machine could send requests, too. */
	if (who && !*who->name && (req_header(r, "Origin") || (host && !names_loopback(host)))) {
		req_error(r, 403,
		          "without TLS, the API answers neither web pages nor requests to other names than "
		          "localhost");
		return true;
	}
	if (refuse_stack_key(r))
		return true;
	if (!limited || r->route->flags & R_READ_ONLY)
		return false;
	req_error(r, 403,
	          "user %.64s may only look, and not at secrets or files; more needs a certificate without "
	          "--read-only",
	          limited);
	return true;
}
