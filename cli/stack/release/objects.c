/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/stack/release/objects.h"

#include "cli/compose/compose.h"
#include "cli/core/api.h"
#include "cli/core/show.h"

int stack_name_check(const char *name, struct mesh_err *err)
{
	if (!*name || strpbrk(name, " \t\r\n'\"") || strlen(name) > 50)
		return mesh_fail(err, MESH_E_INVALID, "invalid stack name: \"%.80s\"", name);
	return 0;
}

int stack_objects(struct cli *c, const char *kind, const char *stack, json_t **out, struct mesh_err *err)
{
	CLEAN_FREE char *label = xasprintf(STACK_LABEL "=%s", stack);
	CLEAN_FREE char *filters = api_filter1("label", label);
	int rc = api_get(c, out, err, "/%s?filters=%s", kind, filters);

	if (!rc && *out)
		sort_rows(*out, strcmp(kind, "networks") ? "Spec.Name" : "Name");
	return rc;
}

bool stack_route_missing(const struct cli *c, int rc)
{
	return rc == MESH_E_NOT_FOUND || (rc == MESH_E_FORBIDDEN && c->http && c->http->parser.status == 403);
}
