/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl volume: the commands that docker has too. */
#include <stdio.h>

#include "base/spec/folders.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/core/spec.h"
#include "cli/core/units.h"
#include "cli/volume/commands.h"
#include "cli/volume/on_node.h"

static int volume_create(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	JSON_CLEAN labels = spec_labels(flag_list(c, "label"));
	JSON_CLEAN options = spec_labels(flag_list(c, "opt"));
	JSON_CLEAN body =
		json_pack("{s:s,s:O,s:O}", "Driver", flag_str(c, "driver"), "DriverOpts", options, "Labels", labels);

	if (c->nargs)
		json_object_set_new(body, "Name", json_string(c->args[0]));
	spec_warn_of_labels(flag_list(c, "label"), LABEL_VOLUME);
	spec_warn_of_labels(flag_list(c, "opt"), LABEL_ELSEWHERE);
	int rc = api_post(c, body, &answer, err, "/volumes/create");
	if (!rc)
		printf("%s\n", js(answer, "Name"));
	return rc;
}

static bool is_here(struct cli *c, const char *volume)
{
	struct mesh_err ignored = { 0 };
	JSON_CLEAN here = NULL;
	CLEAN_FREE char *name = url_dup(volume);
	return api_get(c, &here, &ignored, "/volumes/%s", name) != MESH_E_NOT_FOUND;
}

/* The list shows all nodes, but nothing is deleted on another one unless the user names it. */
static void tell_where(struct cli *c, const char *volume)
{
	JSON_CLEAN copies = volume_copies(c, volume);
	EACH(copy, copies)
		fprintf(stderr, "Node %s has a volume %s. To remove that one: meshctl volume rm --node %s %s\n",
		        js(copy, "Hostname"), volume, volume_copy_node(copy), volume);
}

/* Replaces each path among the arguments by the name of its folder's volume, which names owns. */
static void name_folders(struct cli *c, struct str_list *names)
{
	for (int i = 0; i < c->nargs; i++) {
		CLEAN_FREE char *name = folder_name_or_word(c->args[i]);
		strs_add(names, name);
		c->args[i] = names->v[i];
	}
}

static int volume_rm(struct cli *c, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	name_folders(c, &names);

	CLEAN_STRS struct str_list absent = { 0 };
	CLEAN_FREE char *node = url_dup(flag_str(c, "node")),
			*query = xasprintf("?force=%d&node=%s", flag_bool(c, "force"), node);
	if (flag_given(c, "node"))
		return remove_each(c, "/_mesh/volumes", query, err);
	for (int i = 0; i < c->nargs; i++)
		if (!is_here(c, c->args[i]))
			strs_add(&absent, c->args[i]);
	int rc = remove_each(c, "/volumes", flag_bool(c, "force") ? "?force=1" : "", err);
	for (size_t i = 0; i < absent.n; i++)
		tell_where(c, absent.v[i]);
	return rc;
}

static int volume_inspect(struct cli *c, struct mesh_err *err)
{
	CLEAN_STRS struct str_list names = { 0 };
	name_folders(c, &names);

	CLEAN_FREE char *node = url_dup(flag_str(c, "node")), *query = xasprintf("?node=%s", node);
	bool elsewhere = flag_given(c, "node");
	for (int i = 0; i < c->nargs && !elsewhere; i++) {
		JSON_CLEAN copies = is_here(c, c->args[i]) ? NULL : volume_copies(c, c->args[i]);
		/* A manager that lists no generations lacks the route. */
		elsewhere = json_object_get(json_array_get(copies, 0), "Generation");
	}
	return inspect_each(c, elsewhere ? "/_mesh/volumes" : "/volumes", elsewhere ? query : "", NULL, err);
}

static int volume_prune(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	struct str_list filters = { 0 };
	json_t *v;
	size_t i;

	if (flag_bool(c, "old"))
		return volume_prune_old(c, err);
	if (c->nargs)
		return mesh_fail(err, MESH_E_USAGE, "'%s' accepts no arguments without --old", c->path);
	for (i = 0; i < flag_list(c, "filter")->n; i++)
		strs_add(&filters, flag_list(c, "filter")->v[i]);
	if (flag_bool(c, "all"))
		strs_add(&filters, "all=1");
	CLEAN_FREE char *query = api_filters(&filters, err);
	strs_clear(&filters);
	if (!query)
		return MESH_E_USAGE;
	CLEAN_FREE char *question =
		xasprintf("WARNING! This will remove %s volumes not used by at least one container.\nAre you sure you "
	                  "want to continue?",
	                  flag_bool(c, "all") ? "all" : "anonymous local");
	if (!flag_bool(c, "force") && !confirm(question))
		return 0;
	int rc = api_post(c, NULL, &answer, err, "/volumes/prune%s%s", *query ? "?" : "", query);
	if (rc < 0)
		return rc;
	if (json_array_size(jo(answer, "VolumesDeleted")))
		printf("Deleted Volumes:\n");
	json_array_foreach(jo(answer, "VolumesDeleted"), i, v)
		printf("%s\n", json_string_value(v));
	if (json_array_size(jo(answer, "VolumesDeleted")))
		printf("\n");
	if (*js(answer, "Warning"))
		fprintf(stderr, "WARNING: %s\n", js(answer, "Warning"));
	char space[32];
	format_size((double)ji(answer, "SpaceReclaimed"), 4, space, sizeof(space));
	printf("Total reclaimed space: %s\n", space);
	return 0;
}

static const struct flag volume_prune_flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "Remove all unused volumes, not just anonymous ones" },
	{ "filter", 0, F_LIST, "filter", NULL, "Provide filter values (e.g. \"label=<label>\")" },
	{ "force", 'f', F_BOOL, NULL, NULL, "Do not prompt for confirmation" },
	{ "old", 0, F_BOOL, NULL, NULL, "Remove the old copies of volumes, or of the named ones, from all nodes" },
};
static const struct flag volume_create_flags[] = {
	{ "driver", 'd', F_STR, NULL, "local", "Specify volume driver name" },
	{ "label", 0, F_LIST, NULL, NULL, "Set metadata for a volume" },
	{ "opt", 'o', F_LIST, "map", NULL, "Set driver specific options" },
};
static const struct flag volume_rm_flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Force the removal of one or more volumes" },
	{ "node", 0, F_STR, "node", NULL, "Node whose copy is removed; without it, this one", "node" },
};
static const struct flag inspect_flags[] = {
	FORMAT_ITEM_FLAG,
	{ "node", 0, F_STR, "node", NULL, "Node whose copy is shown; without it, this one's, or else the copy in use",
	  "node" },
};

static const struct command sub_vcreate = {
	.name = "create",
	.usage = "[VOLUME]",
	.summary = "Create a volume",
	FLAGS(volume_create_flags),
	.run = volume_create,
	.max = 1,
	.example = "  meshctl volume create data",
};
static const struct command sub_vrm = {
	.name = "rm",
	.alias = "remove",
	.usage = "VOLUME [VOLUME...]",
	.summary = "Remove one or more volumes",
	FLAGS(volume_rm_flags),
	.run = volume_rm,
	.min = 1,
	.max = -1,
	.comp = "volume",
	.example = "  meshctl volume rm data",
};
static const struct command sub_vprune = {
	.name = "prune",
	.usage = "[VOLUME...]",
	.summary = "Remove unused local volumes",
	.more = "The copy in use of a service stays, also while the service has no task.",
	FLAGS(volume_prune_flags),
	.run = volume_prune,
	.max = -1,
	.example = "  meshctl volume prune -a -f",
};
static const struct command sub_vinspect = {
	.name = "inspect",
	.usage = "VOLUME [VOLUME...]",
	.summary = "Display detailed information on one or more volumes",
	FLAGS(inspect_flags),
	.run = volume_inspect,
	.min = 1,
	.max = -1,
	.comp = "volume",
	.example = "  meshctl volume inspect data",
};

static const struct command *const volume_subs[] = {
	&sub_volume_backup,
	&sub_vcreate,
	&sub_volume_forget,
	&sub_vinspect,
	&sub_volume_ls,
	&sub_volume_move,
	&sub_volume_moves,
	&sub_vprune,
	&sub_volume_restore,
	&sub_vrm,
	&sub_volume_thaw,
	&sub_volume_use,
	NULL,
};
const struct command cmd_volume = {
	.name = "volume",
	.summary = "Manage volumes",
	.subs = volume_subs,
};
