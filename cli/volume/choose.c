/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl volume forget and volume use: the user says which copy a service's next task gets. */
#include <stdio.h>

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

static int forget_one(struct cli *c, const char *volume, struct mesh_err *err)
{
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
	.usage = "VOLUME [VOLUME...]",
	.summary = "Let a task that waits for its volume start on an empty one",
	.more = "No data is deleted. The copies become old, and meshctl volume use goes back to one of them.",
	FLAGS(flags),
	.run = run_forget,
	.min = 1,
	.max = -1,
	.comp = "volume",
	.example = "  meshctl volume forget shop_rows",
};
const struct command sub_volume_use = {
	.name = "use",
	.usage = "VOLUME NODE",
	.summary = "Make a node's copy of a volume, or its standby, the one in use",
	.more = "No data is copied or deleted. The other copies become old. Scale the volume's services to 0 first.",
	FLAGS(flags),
	.run = run_use,
	.min = 2,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume use shop_rows n2",
};
