/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/service/suggest.h"

#include <string.h>

#include "cli/commands.h"
#include "cli/compose/compose.h"
#include "cli/core/api.h"

#define SUGGESTIONS_MAX 5

/* Adds the services of stacks that have this name in their files. A dot there is a hyphen in the cluster. */
static void find_services(struct cli *c, const char *name, struct str_list *found)
{
	CLEAN_FREE char *filter = api_filter1("label", STACK_LABEL), *plain = xstrdup(name);
	JSON_CLEAN services = NULL;

	for (char *dot = plain; (dot = strchr(dot, '.'));)
		*dot = '-';
	if (api_get(c, &services, NULL, "/services?filters=%s", filter))
		return;

	EACH(s, services) {
		const char *stack = js(json_object_get(jo(s, "Spec.Labels"), STACK_LABEL), "");
		CLEAN_FREE char *full = xasprintf("%s_%s", stack, plain);
		if (streq(js(s, "Spec.Name"), full) && found->n < SUGGESTIONS_MAX)
			strs_add(found, full);
	}
	strs_sort(found);
}

char *service_suggestion(struct cli *c, const char *name)
{
	CLEAN_STRS struct str_list found = { 0 };

	find_services(c, name, &found);
	if (!found.n)
		return xstrdup("");

	CLEAN_BUF struct buf names = { 0 };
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

/* Appends an argument NAME=REPLICAS, with the whole name if one stack alone has such a service. */
static void put_scaling(struct cli *c, const char *arg, struct buf *out)
{
	size_t n = strcspn(arg, "=");
	CLEAN_FREE char *name = xstrndup(arg, n);
	CLEAN_STRS struct str_list found = { 0 };

	if (arg[n])
		find_services(c, name, &found);
	buf_printf(out, " %s%s", found.n == 1 ? found.v[0] : name, arg + n);
}

static int run_scale(struct cli *c, struct mesh_err *err)
{
	CLEAN_BUF struct buf args = { 0 };

	for (int i = 0; i < c->nargs; i++)
		put_scaling(c, c->args[i], &args);
	return mesh_fail(err, MESH_E_INVALID, "'scale' is not a meshctl command. Did you mean 'service scale%s'?",
	                 c->nargs ? buf_str(&args) : " SERVICE=REPLICAS");
}

/* Compose has this command. Here it only names the right one. */
const struct command cmd_scale_hint = {
	.name = "scale",
	.usage = "SERVICE=REPLICAS...",
	.summary = "Name the command that scales a service: meshctl service scale",
	.run = run_scale,
	.max = -1,
	.hidden = true,
};
