/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl volume forget and volume use: the user says which copy, or which source of a mount, a next task gets. */
#include <stdio.h>
#include <string.h>

#include "base/core/mem.h"
#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/volume/commands.h"
#include "cli/volume/on_node.h"

static int post(struct cli *c, const char *volume, const char *verb, const char *node, struct mesh_err *err)
{
	CLEAN_FREE char *name = volume_url_name(volume);
	CLEAN_FREE char *to = url_dup(node);
	CLEAN_FREE char *from = url_dup(flag_str(c, "from"));
	int rc = api_post(c, NULL, NULL, err, "/_mesh/volumes/%s/%s?node=%s&from=%s", name, verb, to, from);
	if (!rc)
		printf("%s\n", volume);
	return volume_error_by_path(rc, volume, err);
}

/* Is the word SERVICE:/TARGET? No volume has a colon in its name, and a folder begins with a slash. */
static bool is_mount(const char *word)
{
	const char *colon = strchr(word, ':');
	return colon && colon[1] == '/' && strchr(word, '/') == colon + 1;
}

static int post_answer(struct cli *c, const char *mount, const char *answer, struct mesh_err *err)
{
	if (flag_given(c, "from"))
		return mesh_fail(err, MESH_E_USAGE, "--from is for a volume, and not for SERVICE:/TARGET");

	const char *colon = strchr(mount, ':');
	CLEAN_FREE char *name = xstrndup(mount, (size_t)(colon - mount));
	CLEAN_FREE char *service = url_dup(name);
	CLEAN_FREE char *target = url_dup(colon + 1);
	int rc = api_post(c, NULL, NULL, err, "/_mesh/folders/answer?service=%s&target=%s&answer=%s", service, target,
	                  answer);
	if (!rc)
		printf("%s\n", mount);
	return rc;
}

static int forget_one(struct cli *c, const char *volume, struct mesh_err *err)
{
	if (is_mount(volume))
		return post_answer(c, volume, "follow", err);
	return post(c, volume, "forget", "", err);
}

static int run_forget(struct cli *c, struct mesh_err *err)
{
	return each_arg(c, forget_one, err);
}

static void tell_loss(const char *volume, const json_t *copy)
{
	char age[CLOCK_TEXT_MAX];
	if (*js(copy, "TakenAt"))
		fprintf(stderr,
		        "The standby on %s has the files of %.19sZ, %s ago. What was written to %s since then is only "
		        "in the copy that was in use, which is kept.\n",
		        js(copy, "Hostname"), js(copy, "TakenAt"),
		        duration_format(ji(copy, "AgeSeconds") * NS_PER_SEC, age), volume);
	else if (streq(js(copy, "State"), "old"))
		fprintf(stderr, "The copy on %s may lack what was written to %s since it was last in use.\n",
		        js(copy, "Hostname"), volume);
}

static int run_use(struct cli *c, struct mesh_err *err)
{
	if (c->nargs != (is_mount(c->args[0]) ? 1 : 2))
		return mesh_fail(err, MESH_E_USAGE, "volume use takes VOLUME NODE, or SERVICE:/TARGET");
	if (c->nargs == 1)
		return post_answer(c, c->args[0], "keep", err);

	JSON_CLEAN copies = volume_copies(c, c->args[0]);
	int rc = post(c, c->args[0], "use", c->args[1], err);
	EACH(copy, rc ? NULL : copies)
		if (streq(js(copy, "Hostname"), c->args[1]) ||
		    (strlen(c->args[1]) > 3 && starts_with(js(copy, "NodeID"), c->args[1])))
			tell_loss(c->args[0], copy);
	return rc;
}

static const struct flag flags[] = {
	{ "from", 0, F_STR, "NODE", NULL, "The node of the copy to give up, if several are in use", "node" },
};
const struct command sub_volume_forget = {
	.name = "forget",
	.usage = "VOLUME|SERVICE:/TARGET...",
	.summary = "Let a task that waits for its volume start on an empty one",
	.more = "No data is deleted. The copies become old, and meshctl volume use goes back to one of them.\n"
		"\n"
		"SERVICE:/TARGET answers a deploy that has stopped: from now on, that mount gets what the file names.",
	FLAGS(flags),
	.run = run_forget,
	.min = 1,
	.max = -1,
	.comp = "volume",
	.example = "  meshctl volume forget shop_rows\n"
		   "  meshctl volume forget shop_app:/app",
};
const struct command sub_volume_use = {
	.name = "use",
	.usage = "VOLUME NODE | SERVICE:/TARGET",
	.summary = "Make a node's copy of a volume, or its standby, the one in use",
	.more = "No data is copied or deleted. The other copies become old. Scale the volume's services to 0 first.\n"
		"\n"
		"SERVICE:/TARGET answers a deploy that has stopped: from now on, that mount keeps its data.",
	FLAGS(flags),
	.run = run_use,
	.min = 1,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume use shop_rows n2\n"
		   "  meshctl volume use shop_db:/data",
};
