/* SPDX-License-Identifier: GPL-2.0-or-later */
/* container prune, builder prune, and system prune, which prunes each kind of thing on the node that is asked. */
#include "cli/commands.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/image/image.h"

struct kind {
	const char *path, *member, *title;
};
static const struct kind containers = { "/containers/prune", "ContainersDeleted", "Deleted Containers" };
static const struct kind networks = { "/networks/prune", "NetworksDeleted", "Deleted Networks" };
static const struct kind volumes = { "/volumes/prune", "VolumesDeleted", "Deleted Volumes" };
static const struct kind images = { "/images/prune", "ImagesDeleted", "Deleted Images" };
static const struct kind caches = { "/build/prune", "CachesDeleted", "Deleted build cache objects" };

static void print_deleted(const struct kind *k, const json_t *answer)
{
	json_t *list = jo(answer, k->member);

	if (*js(answer, "Warning"))
		fprintf(stderr, "WARNING: %s\n", js(answer, "Warning"));
	if (!json_array_size(list))
		return;
	printf("%s:\n", k->title);
	EACH(v, list)
		if (json_is_string(v))
			printf("%s\n", json_string_value(v));
		else
			image_print_pruned(v);
	printf("\n");
}

/* Adds the space that was freed to *bytes. */
static int prune(struct cli *c, const struct kind *k, int64_t *bytes, struct mesh_err *err)
{
	const struct str_list *given = flag_list(c, "filter");
	bool all = flag_known(c, "all") && flag_bool(c, "all");
	struct str_list filters = { 0 };
	JSON_CLEAN answer = NULL;

	for (size_t i = 0; i < given->n; i++)
		strs_add(&filters, given->v[i]);
	if (k == &images)
		strs_add(&filters, all ? "dangling=false" : "dangling=true");
	CLEAN_FREE char *query = api_filters(&filters, err);
	strs_clear(&filters);
	if (!query)
		return MESH_E_USAGE;
	int rc = api_post(c, NULL, &answer, err, "%s?%s%s", k->path, k == &caches && all ? "all=1&" : "", query);
	print_deleted(k, answer);
	*bytes += ji(answer, "SpaceReclaimed");
	return rc;
}

/* kinds ends with NULL. what: the words after "This will remove". */
static int ask_and_prune(struct cli *c, const struct kind *const *kinds, const char *what, struct mesh_err *err)
{
	CLEAN_FREE char *question =
		xasprintf("WARNING! This will remove%s%s\nAre you sure you want to continue?", what,
	                  flag_given(c, "filter") ? "\nOnly what matches --filter is removed." : "");
	int64_t bytes = 0;
	char size[32];
	int rc = 0;

	if (!flag_bool(c, "force") && !confirm(question))
		return 0;
	for (; *kinds && !rc; kinds++)
		rc = prune(c, *kinds, &bytes, err);
	format_size((double)bytes, 4, size, sizeof(size));
	if (!rc)
		printf("Total reclaimed space: %s\n", size);
	return rc;
}

static int run_containers(struct cli *c, struct mesh_err *err)
{
	return ask_and_prune(c, (const struct kind *[]){ &containers, NULL }, " all stopped containers.", err);
}

static int run_builder(struct cli *c, struct mesh_err *err)
{
	return ask_and_prune(c, (const struct kind *[]){ &caches, NULL }, " the build cache.", err);
}

static int run_system(struct cli *c, struct mesh_err *err)
{
	static const struct kind *const with[] = { &containers, &networks, &volumes, &images, &caches, NULL };
	static const struct kind *const without[] = { &containers, &networks, &images, &caches, NULL };
	const struct str_list *filters = flag_list(c, "filter");
	bool data = flag_bool(c, "volumes");

	for (size_t i = 0; data && i < filters->n; i++)
		if (!strncmp(filters->v[i], "until=", 6))
			return mesh_fail(err, MESH_E_INVALID, "the filter \"until\" does not work with --volumes");
	CLEAN_FREE char *what =
		xasprintf(":\n  - all stopped containers\n  - all networks that no container or service uses\n%s"
	                  "  - all %s images\n  - the build cache",
	                  data ? "  - all anonymous volumes that no container uses\n" : "",
	                  flag_bool(c, "all") ? "unused" : "dangling");
	return ask_and_prune(c, data ? with : without, what, err);
}

#define PRUNE_FLAGS                                                                                                    \
	{ "filter", 0, F_LIST, "filter", NULL, "Only what matches (until=24h, label=KEY=VALUE)" },                     \
		{ "force", 'f', F_BOOL, NULL, NULL, "Do not prompt for confirmation" }
static const struct flag container_flags[] = { PRUNE_FLAGS };
static const struct flag builder_flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "For Docker's engine; meshd always removes all of it" },
	PRUNE_FLAGS,
};
static const struct flag system_flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "Remove all unused images, not just dangling ones" },
	PRUNE_FLAGS,
	{ "volumes", 0, F_BOOL, NULL, NULL, "Also remove unused anonymous volumes" },
};

const struct command cmd_container_prune = {
	.name = "prune",
	.summary = "Remove all stopped containers",
	FLAGS(container_flags),
	.run = run_containers,
	.example = "  meshctl container prune -f --filter until=24h",
};
const struct command cmd_system_prune = {
	.name = "prune",
	.summary = "Remove stopped containers, and unused networks and images",
	.more = "It prunes the node that is asked; a manager also removes unused networks of the cluster.\n"
		"'meshctl image prune' reaches the images of the other nodes.",
	FLAGS(system_flags),
	.run = run_system,
	.example = "  meshctl system prune -af",
};
static const struct command builder_prune = {
	.name = "prune",
	.summary = "Remove the build cache",
	.more = "It stays while a build runs. With --filter until=24h it goes if no build has begun since then.",
	FLAGS(builder_flags),
	.run = run_builder,
	.example = "  meshctl builder prune -f",
};
static const struct command *const builder_subs[] = { &builder_prune, NULL };
const struct command cmd_builder = {
	.name = "builder",
	.summary = "Manage the build cache",
	.subs = builder_subs,
};
