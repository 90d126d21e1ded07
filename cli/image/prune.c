/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl image prune: on this node and, from a manager, on the others. */
#include <stdio.h>

#include "cli/image/image.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

void image_print_pruned(const json_t *item)
{
	bool deleted = *js(item, "Deleted");

	printf("%s: %s\n", deleted ? "deleted" : "untagged", js(item, deleted ? "Deleted" : "Untagged"));
}

/* node: NULL for the one that was asked. Returns the bytes that were freed. */
static int64_t print_pruned(const json_t *answer, const char *node)
{
	if (json_array_size(jo(answer, "ImagesDeleted")))
		printf("Deleted Images%s%s:\n", node ? " on " : "", node ? node : "");
	EACH(v, jo(answer, "ImagesDeleted"))
		image_print_pruned(v);
	if (*js(answer, "Warning"))
		fprintf(stderr, "WARNING: %s\n", js(answer, "Warning"));
	return ji(answer, "SpaceReclaimed");
}

/* Returns the number of nodes that have not pruned. */
static int print_nodes(json_t *nodes, int64_t *bytes)
{
	int missed = 0;

	sort_rows(nodes, "Hostname");
	EACH(n, nodes) {
		const char *name = *js(n, "Hostname") ? js(n, "Hostname") : js(n, "ID");
		*bytes += print_pruned(jo(n, "Pruned"), name);
		if (*js(n, "Error"))
			fprintf(stderr, "WARNING: node %s was not pruned: %s\n", name, js(n, "Error"));
		missed += *js(n, "Error") != 0;
	}
	return missed;
}

static char *query_of(struct cli *c, struct mesh_err *err)
{
	struct str_list filters = { 0 };

	for (size_t f = 0; f < flag_list(c, "filter")->n; f++)
		strs_add(&filters, flag_list(c, "filter")->v[f]);
	strs_add(&filters, flag_bool(c, "all") ? "dangling=false" : "dangling=true");
	char *query = api_filters(&filters, err);
	strs_clear(&filters);
	return query;
}

/* Engines other than meshd do not have this route. */
static bool is_manager(struct cli *c)
{
	JSON_CLEAN node = NULL;
	struct mesh_err ignored = { 0 };

	return api_get(c, &node, &ignored, "/_mesh/node") >= 0 && jb(node, "Manager");
}

static int run_prune(struct cli *c, struct mesh_err *err)
{
	bool all = flag_bool(c, "all-nodes"), local = flag_bool(c, "local");
	JSON_CLEAN here = NULL;
	JSON_CLEAN others = NULL;
	struct mesh_err why = { 0 };
	char size[32];

	if (all && local)
		return mesh_fail(err, MESH_E_USAGE, "--all-nodes and --local exclude each other");
	CLEAN_FREE char *query = query_of(c, err);
	if (!query)
		return MESH_E_USAGE;
	if (!flag_bool(c, "force") &&
	    !confirm(all ? "WARNING! This will remove unused images on all nodes, also those that were loaded or built "
	                   "there.\nAre you sure you want to continue?"
	                 : "WARNING! This will remove unused images.\nAre you sure you want to continue?"))
		return 0;
	int rc = all ? api_post(c, NULL, &others, err, "/_mesh/images/prune?all=1&%s", query)
	             : api_post(c, NULL, &here, err, "/images/prune?%s", query);
	if (rc < 0)
		return rc;
	if (!all && !local && !*js(here, "Warning") && is_manager(c) &&
	    api_post(c, NULL, &others, &why, "/_mesh/images/prune?%s", query) < 0)
		fprintf(stderr, "WARNING: the other nodes were not pruned: %s\n", why.msg);
	int64_t bytes = print_pruned(here, NULL);
	int missed = print_nodes(jo(others, "Nodes"), &bytes);
	format_size((double)bytes, 4, size, sizeof(size));
	printf("\nTotal reclaimed space: %s\n", size);
	return all && missed;
}

static const struct flag flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "Remove all unused images, not just dangling ones" },
	{ "all-nodes", 0, F_BOOL, NULL, NULL, "Prune every node as this one; fail if one does not answer" },
	{ "filter", 0, F_LIST, "filter", NULL, "Provide filter values (e.g. \"until=<timestamp>\")" },
	{ "force", 'f', F_BOOL, NULL, NULL, "Do not prompt for confirmation" },
	{ "local", 0, F_BOOL, NULL, NULL, "Leave the other nodes alone" },
};
const struct command cmd_image_prune = {
	.name = "prune",
	.summary = "Remove unused images",
	.more = "An image is in use if a container has it, a service or its previous spec names it,\n"
		"or one of a stack's last two releases that have not failed does.\n"
		"On a manager, the other nodes also remove now what they would later remove by themselves.\n"
		"Named images that were loaded or built on them stay, unless --all-nodes is given.",
	FLAGS(flags),
	.run = run_prune,
	.example = "  meshctl image prune -af\n"
		   "  meshctl image prune -af --all-nodes --filter until=720h",
};
