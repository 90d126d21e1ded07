/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/access/access.h"

#include <strings.h>

#include "base/core/mem.h"

/* "localhost:2375", "127.0.0.1", "[::1]:2375", "docker.localhost" */
static bool names_loopback(const char *host)
{
	size_t n = strcspn(host, ":");
	if (*host == '[')
		return starts_with(host, "[::1]");
	return (n >= 9 && strncasecmp(host + n - 9, "localhost", 9) == 0 && (n == 9 || host[n - 10] == '.')) ||
	       (starts_with(host, "127.") && strspn(host, "0123456789.") == n);
}

bool api_refuse_client(struct req *r)
{
	const struct api_client *who = r->client;
	const char *host = req_header(r, "Host");
	const char *limited = who && who->read_only ? who->name : req_header(r, API_READ_ONLY_HEADER);
	str_set(&r->read_only_user, limited);
	/* Without TLS: a page in a browser on this machine could send requests, too. */
	if (who && !*who->name && (req_header(r, "Origin") || (host && !names_loopback(host)))) {
		req_error(r, 403,
		          "without TLS, the API answers neither web pages nor requests to other names than "
		          "localhost");
		return true;
	}
	if (!limited || r->route->flags & R_READ_ONLY)
		return false;
	req_error(r, 403,
	          "user %.64s may only look, and not at secrets or files; more needs a certificate without "
	          "--read-only",
	          limited);
	return true;
}
