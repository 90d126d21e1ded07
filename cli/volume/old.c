/* SPDX-License-Identifier: GPL-2.0-or-later */
/* volume prune --old: removes the old copies of volumes from all nodes. */
#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/volume/commands.h"
#include "cli/volume/on_node.h"

static bool is_meant(const struct cli *c, const char *volume)
{
	for (int i = 0; i < c->nargs; i++)
		if (streq(c->args[i], volume))
			return true;
	return !c->nargs;
}

/* Returns how many copies stay. */
static size_t print_node(const struct cli *c, const json_t *n, size_t *removed)
{
	const char *host = js(n, "Hostname");
	size_t left = 0;

	EACH(v, jo(n, "Pruned.Volumes")) {
		if (*js(v, "Error"))
			fprintf(stderr, "%s stays on %s: %s\n", js(v, "Name"), host, js(v, "Error"));
		else
			printf("Deleted: %s on %s\n", js(v, "Name"), host);
		*(*js(v, "Error") ? &left : removed) += 1;
	}
	EACH(v, jo(n, "Left"))
		if (json_string_value(v) && is_meant(c, json_string_value(v))) {
			fprintf(stderr, "%s stays on %s: %s\n", json_string_value(v), host, js(n, "Error"));
			left++;
		}
	return left;
}

static void tell_own_writes(const json_t *list)
{
	EACH(v, jo(list, "Volumes"))
		EACH(copy, jo(v, "Copies"))
			if (jb(copy, "Diverged") || (jb(copy, "OwnWrites") && streq(js(copy, "State"), "old")))
				fprintf(stderr,
				        "%s stays on %s: it may have writes that no other copy has. To save it and "
				        "remove it: "
				        "meshctl volume backup --node %s %s FILE && meshctl volume rm --node %s %s\n",
				        js(v, "Name"), js(copy, "Hostname"), volume_copy_node(copy), js(v, "Name"),
				        volume_copy_node(copy), js(v, "Name"));
}

int volume_prune_old(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	struct buf b = { 0 };
	size_t left = 0, removed = 0;

	if (flag_bool(c, "all") || flag_given(c, "filter"))
		return mesh_fail(err, MESH_E_USAGE, "--old goes with neither --all nor --filter");
	if (!flag_bool(c, "force") &&
	    !confirm(c->nargs ? "WARNING! This will remove the old copies of these volumes from all nodes, also "
	                        "diverged ones, "
	                        "whose writes no other copy has.\n"
	                        "Are you sure you want to continue?"
	                      : "WARNING! This will remove the copies that 'meshctl volume ls' calls old from all "
	                        "nodes.\n"
	                        "Are you sure you want to continue?"))
		return 0;
	for (int k = 0; k < c->nargs; k++) {
		CLEAN_FREE char *name = volume_url_name(c->args[k]);
		buf_printf(&b, "%cname=%s", k ? '&' : '?', name);
	}
	CLEAN_FREE char *query = buf_take_str(&b);
	JSON_CLEAN list = NULL;
	int rc = api_get(c, &list, err, "/_mesh/volumes");
	if (!rc)
		rc = api_post(c, NULL, &answer, err, "/_mesh/volumes/prune%s", query);
	if (rc)
		return rc;
	EACH(n, jo(answer, "Nodes"))
		left += print_node(c, n, &removed);
	if (!c->nargs)
		tell_own_writes(list);
	if (!removed && !left)
		printf("Nothing was removed: no old copy has all its files in a copy in use on a node that is "
		       "ready.\n");
	return left != 0;
}
