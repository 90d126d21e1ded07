/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/suggest.h"

#include "cli/compose/compose.h"
#include "cli/core/api.h"

#define SUGGESTIONS_MAX 5

char *service_suggestion(struct cli *c, const char *name)
{
	CLEAN_FREE char *filter = api_filter1("label", STACK_LABEL);
	JSON_CLEAN services = NULL;
	CLEAN_STRS struct str_list found = { 0 };

	if (api_get(c, &services, NULL, "/services?filters=%s", filter))
		return xstrdup("");
	EACH(s, services) {
		const char *stack = js(json_object_get(jo(s, "Spec.Labels"), STACK_LABEL), "");
		CLEAN_FREE char *full = xasprintf("%s_%s", stack, name);
		if (streq(js(s, "Spec.Name"), full) && found.n < SUGGESTIONS_MAX)
			strs_add(&found, full);
	}
	if (!found.n)
		return xstrdup("");

	CLEAN_BUF struct buf names = { 0 };
	strs_sort(&found);
	strs_put(&names, &found, " or ");
	return xasprintf("\nDid you mean %s?", buf_str(&names));
}

int service_suggest(struct cli *c, const char *name, int rc, struct mesh_err *err)
{
	if (rc != MESH_E_NOT_FOUND || !err)
		return rc;

	CLEAN_FREE char *said = xstrdup(err->msg), *suggestion = service_suggestion(c, name);
	return *suggestion ? mesh_fail(err, rc, "%s%s", said, suggestion) : rc;
}
