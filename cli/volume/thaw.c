/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl volume thaw: the owner says that the tasks which this node's fence has frozen may go on. */
#include <stdio.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/volume/commands.h"

#define LOOKS 100
#define POLL_NS (100 * NS_PER_MS)

static bool is_frozen(const json_t *answer)
{
	return json_array_size(jo(answer, "Volumes"));
}

static void tell(const json_t *answer)
{
	EACH(name, jo(answer, "Volumes"))
		fprintf(stderr, "The tasks of volume %s are frozen, because most nodes were silent to this one.\n",
		        json_string_value(name));
}

void volume_warn_of_frozen(struct cli *c)
{
	JSON_CLEAN answer = NULL;
	struct mesh_err ignored = { 0 };
	if (api_get(c, &answer, &ignored, "/_mesh/node/frozen") || !is_frozen(answer))
		return;
	tell(answer);
	fprintf(stderr, "To go on without a manager, %s. Then: meshctl volume thaw\n", js(answer, "Check"));
}

static int await_thaw(struct cli *c, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS };

	for (int answers = 0; answers < LOOKS; poller_sleep(&poller)) {
		JSON_CLEAN answer = NULL;
		int rc = api_get(c, &answer, err, "/_mesh/node/frozen");
		if (poller_retries(&poller, rc, err))
			continue;
		if (rc || !is_frozen(answer))
			return rc;
		answers++;
	}
	return mesh_fail(err, MESH_E_CONFLICT, "the tasks are still frozen; the daemon's log may say why");
}

static int run(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &answer, err, "/_mesh/node/frozen");
	if (rc)
		return rc;
	if (!is_frozen(answer)) {
		fputs("No task is frozen on this node.\n", stderr);
		return 0;
	}
	tell(answer);
	fprintf(stderr, "WARNING: %s. Otherwise two copies take writes, and only one of them goes on.\n",
	        js(answer, "Check"));
	if (!flag_bool(c, "force") && !confirm("Let them go on?"))
		return mesh_fail(err, MESH_E_CONFLICT, "the tasks stay frozen");

	rc = api_post(c, NULL, NULL, err, "/_mesh/node/thaw");
	rc = rc ?: await_thaw(c, err);
	EACH(name, rc ? NULL : jo(answer, "Volumes"))
		puts(json_string_value(name));
	return rc;
}

static const struct flag flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Do not prompt for confirmation" },
};
const struct command sub_volume_thaw = {
	.name = "thaw",
	.summary = "Let the tasks go on that this node has frozen because their standbys may take over",
	.more = "Run it on that node. It needs no manager. Make sure first that no standby has taken over, and that "
		"no\n"
		"manager runs which cannot reach this node.",
	FLAGS(flags),
	.run = run,
	.example = "  meshctl volume thaw",
};
