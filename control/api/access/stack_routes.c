/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/api/access/stack_routes.h"

#include "base/core/mem.h"

/* STACK_READS, STACK_CHANGES and STACK_ENTERS rely on api_find or req_container, so the handler must find its object with one of these. */
static const struct {
	const char *method, *pattern;
	enum stack_access access;
} routes[] = {
	{ "GET", "/_ping", STACK_OPEN },
	{ "GET", "/version", STACK_OPEN },
	{ "GET", "/info", STACK_OPEN },
	{ "GET", "/events", STACK_OPEN },
	{ "GET", "/nodes", STACK_OPEN },
	{ "GET", "/nodes/{}", STACK_OPEN },

	{ "GET", "/_mesh/stacks/{}", STACK_NAMED },
	{ "GET", "/_mesh/stacks/{}/status", STACK_NAMED },
	{ "GET", "/_mesh/stacks/{}/plan", STACK_NAMED },
	{ "GET", "/_mesh/stacks/{}/source", STACK_NAMED },
	{ "POST", "/_mesh/stacks/{}/releases", STACK_NAMED },
	{ "POST", "/_mesh/stacks/{}/services/{}/run", STACK_NAMED },
	{ "POST", "/_mesh/stacks/{}/runs/{}", STACK_NAMED },
	{ "DELETE", "/_mesh/stacks/{}/runs/{}", STACK_NAMED },
	{ "POST", "/_mesh/folders", STACK_OPEN },
	{ "GET", "/_mesh/volumes", STACK_OPEN },
	{ "POST", "/auth", STACK_OPEN },
	{ "GET", "/distribution/{*}/json", STACK_IMAGE },
	{ "GET", "/images/{*}/json", STACK_IMAGE },

	{ "GET", "/services", STACK_OPEN },
	{ "POST", "/services/create", STACK_OPEN },
	{ "GET", "/services/{}", STACK_READS },
	{ "GET", "/services/{}/logs", STACK_READS },
	{ "GET", "/_mesh/services/{}", STACK_READS },
	{ "GET", "/_mesh/services/{}/history", STACK_READS },
	{ "GET", "/_mesh/services/{}/change", STACK_READS },
	{ "POST", "/services/{}/update", STACK_CHANGES },
	{ "DELETE", "/services/{}", STACK_CHANGES },
	{ "POST", "/_mesh/services/{}/rollback", STACK_CHANGES },
	{ "POST", "/_mesh/services/{}/wake", STACK_CHANGES },
	{ "POST", "/_mesh/services/{}/capture", STACK_ENTERS },

	{ "GET", "/tasks", STACK_OPEN },
	{ "GET", "/tasks/{}", STACK_READS },
	{ "GET", "/tasks/{}/logs", STACK_READS },

	{ "GET", "/networks", STACK_OPEN },
	{ "POST", "/networks/create", STACK_OPEN },
	{ "GET", "/networks/{}", STACK_READS },
	{ "GET", "/secrets", STACK_OPEN },
	{ "POST", "/secrets/create", STACK_OPEN },
	{ "GET", "/secrets/{}", STACK_READS },
	{ "POST", "/secrets/{}/update", STACK_CHANGES },
	{ "GET", "/configs", STACK_OPEN },
	{ "POST", "/configs/create", STACK_OPEN },
	{ "GET", "/configs/{}", STACK_READS },
	{ "POST", "/configs/{}/update", STACK_CHANGES },

	{ "GET", "/containers/json", STACK_OPEN },
	{ "GET", "/containers/{}/json", STACK_READS },
	{ "GET", "/containers/{}/logs", STACK_READS },
	{ "GET", "/containers/{}/stats", STACK_READS },
	{ "GET", "/containers/{}/archive", STACK_ENTERS }, /* A deploy looks for files that a task has written. */
	{ "PUT", "/containers/{}/archive", STACK_ENTERS },
	{ "POST", "/containers/{}/attach", STACK_ENTERS },
	{ "POST", "/containers/{}/wait", STACK_ENTERS },
	{ "POST", "/containers/{}/resize", STACK_ENTERS },
	{ "POST", "/containers/{}/exec", STACK_ENTERS },
	{ "POST", "/_mesh/containers/{}/connect", STACK_ENTERS },
	{ "POST", "/exec/{}/start", STACK_OPEN },
	{ "POST", "/exec/{}/resize", STACK_OPEN },
	{ "GET", "/exec/{}/json", STACK_OPEN },
};

enum stack_access stack_access_of(const char *method, const char *pattern)
{
	for (size_t i = 0; i < ARRAY_SIZE(routes); i++)
		if (streq(routes[i].method, method) && streq(routes[i].pattern, pattern))
			return routes[i].access;
	return STACK_CLOSED;
}
