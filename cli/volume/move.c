/* SPDX-License-Identifier: GPL-2.0-or-later */
/* volume move and volume moves: begins, follows, cancels and lists moves of volumes between nodes. */
#include "cli/core/poller.h"
#include "cli/volume/commands.h"

#include <stdio.h>
#include <unistd.h>

#include "cli/core/api.h"
#include "cli/core/screen.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/on_node.h"

#define POLL_NS (200 * NS_PER_MS)
#define FAILURES 3 /* in a row, after which the command stops waiting */

static bool in_state(const json_t *m, const char *state)
{
	return streq(js(m, "State"), state);
}

/* Caller frees. */
static char *volumes_text(const json_t *m, const char *between)
{
	struct buf b = { 0 };
	json_t *name;
	size_t i;

	json_array_foreach(jo(m, "Volumes"), i, name) {
		const json_t *path = json_object_get(jo(m, "Paths"), js(name, ""));
		buf_printf(&b, "%s%s", i ? between : "", js(path ?: name, ""));
	}
	return buf_take_str(&b);
}

static char *pass_text(const json_t *m)
{
	char done[32], total[32], sent[32];

	format_size((double)ji(m, "DoneBytes"), 3, done, sizeof(done));
	format_size((double)ji(m, "TotalBytes"), 3, total, sizeof(total));
	format_size((double)ji(m, "SentBytes"), 3, sent, sizeof(sent));
	if (!ji(m, "TotalBytes") && !jb(m, "PassEnded"))
		return xasprintf("pass %lld", (long long)ji(m, "Pass"));
	return xasprintf("pass %lld, %s of %s, %s sent", (long long)ji(m, "Pass"), done, total, sent);
}

/* What the move does or waits for. Caller frees. */
static char *detail_text(const json_t *m)
{
	if (*js(m, "Waits"))
		return xasprintf("waits for %s", js(m, "Waits"));
	if (*js(m, "Error") && (jb(m, "PassEnded") || !in_state(m, "copying")))
		return xstrdup(js(m, "Error"));
	if (ji(m, "Pass") && (in_state(m, "copying") || in_state(m, "finishing")))
		return pass_text(m);
	if (in_state(m, "done") && ji(m, "AwayNanoseconds"))
		return xasprintf("its tasks were away for %.1f s", (double)ji(m, "AwayNanoseconds") / NS_PER_SEC);
	return xstrdup("");
}

static void show(struct screen *s, const json_t *m)
{
	CLEAN_FREE char *volumes = volumes_text(m, ", "), *detail = detail_text(m);
	CLEAN_FREE char *text = xasprintf("%s -> %s: %s%s%s", js(m, "FromHostname"), js(m, "ToHostname"),
	                                  js(m, "State"), *detail ? ": " : "", detail);
	screen_line(s, volumes, text);
}

/* 0: the move is done. 1: it goes on. Negative: there is no use in waiting for it. */
static int verdict(const struct cli *c, const json_t *m, int64_t failures, struct mesh_err *err)
{
	const char *from = js(m, "FromHostname"), *error = js(m, "Error");

	if (in_state(m, "done") && *error)
		return mesh_fail(err, MESH_E_RUNTIME, "the data is in use on %s now, but %s", js(m, "ToHostname"),
		                 error);
	if (in_state(m, "done"))
		return 0;
	if (in_state(m, "cancelled"))
		return mesh_fail(err, MESH_E_RUNTIME, "the move was cancelled: %s", error);
	if (in_state(m, "paused"))
		return mesh_fail(err, MESH_E_RUNTIME, "the data stays on %s: %s. Run the command again to go on", from,
		                 error);
	if (ji(m, "Failures") >= failures + FAILURES)
		return mesh_fail(
			err, MESH_E_RUNTIME,
			"the data is still on %s: %s. The cluster keeps trying; 'meshctl volume move --cancel %s' "
			"ends that",
			from, error, c->args[0]);
	return 1;
}

static void tell_what_stays(const json_t *m)
{
	size_t folders = json_object_size(jo(m, "Paths"));

	if (json_array_size(jo(m, "Volumes")) > folders)
		printf("The old copy stays on %s until it is pruned: meshctl volume prune --old\n",
		       js(m, "FromHostname"));
	if (folders)
		printf("The old files of a folder stay on %s until you delete them there.\n", js(m, "FromHostname"));
}

static int follow(struct cli *c, const json_t *begun, struct mesh_err *err)
{
	struct screen s = { .tty = isatty(STDOUT_FILENO), .quiet = flag_bool(c, "quiet") };
	CLEAN_FREE char *id = url_dup(js(begun, "ID"));
	struct poller poller = { .interval_ns = POLL_NS };
	int rc = 1;

	show(&s, begun);
	while (rc > 0) {
		JSON_CLEAN m = NULL;
		struct mesh_err why = { 0 };
		poller_sleep(&poller);
		int got = api_get(c, &m, &why, "/_mesh/moves/%s", id);
		if (poller_retries(&poller, got, NULL))
			continue;
		if (got) {
			rc = mesh_fail(err, got, "cannot follow the move (run the command again): %s", why.msg);
			break;
		}

		show(&s, m);
		rc = verdict(c, m, ji(begun, "Failures"), err);
		if (!rc && !s.quiet)
			tell_what_stays(m);
	}
	screen_free(&s);
	return rc;
}

static int cancel(struct cli *c, const char *name, struct mesh_err *err)
{
	JSON_CLEAN m = NULL;

	if (c->nargs > 1)
		return mesh_fail(err, MESH_E_INVALID, "--cancel takes only the volume. See '%s --help'.", c->path);
	int rc = api_delete(c, &m, err, "/_mesh/volumes/%s/move", name);
	if (!rc && !flag_bool(c, "quiet"))
		printf("%s stays on %s\n", c->args[0], js(m, "FromHostname"));
	return rc;
}

static int volume_move(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = volume_url_name(c->args[0]);
	JSON_CLEAN m = NULL;

	if (flag_bool(c, "cancel"))
		return volume_error_by_path(cancel(c, name, err), c->args[0], err);
	if (c->nargs < 2)
		return mesh_fail(err, MESH_E_INVALID, "a node is needed. See '%s --help'.", c->path);
	CLEAN_FREE char *node = url_dup(c->args[1]);
	CLEAN_FREE char *from = url_dup(flag_str(c, "from"));
	int rc = api_post(c, NULL, &m, err, "/_mesh/volumes/%s/move?node=%s&from=%s", name, node, from);
	if (rc)
		return volume_error_by_path(rc, c->args[0], err);
	if (!*js(m, "ID")) {
		if (!flag_bool(c, "quiet"))
			printf("%s is on %s already\n", c->args[0], c->args[1]);
		return 0;
	}
	if (!flag_bool(c, "detach"))
		return follow(c, m, err);
	printf("%s\n", js(m, "ID"));
	return 0;
}

static const struct column columns[] = {
	{ "ID", "ID" }, { "Volumes", "VOLUMES" }, { "From", "FROM" },
	{ "To", "TO" }, { "State", "STATE" },     { "Detail", "DETAIL" },
};
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Volumes}}\t{{.From}}\t{{.To}}\t{{.State}}\t{{.Detail}}", "ID" };

static int volume_moves(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN moves = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &moves, err, "/_mesh/moves");

	if (rc)
		return rc;
	EACH(m, moves) {
		if (!flag_bool(c, "all") && (in_state(m, "done") || in_state(m, "cancelled")))
			continue;
		CLEAN_FREE char *volumes = volumes_text(m, ", "), *detail = detail_text(m);
		json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s,s:s,s:s}", "ID", js(m, "ID"), "Volumes",
		                                      volumes, "From", js(m, "FromHostname"), "To", js(m, "ToHostname"),
		                                      "State", js(m, "State"), "Detail", detail));
	}
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static const struct flag move_flags[] = {
	{ "cancel", 0, F_BOOL, NULL, NULL, "End the volume's move; the data stays where it is" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting until the data has moved" },
	{ "from", 0, F_STR, "NODE", NULL, "The node of the copy to move, if each member has its own", "node" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Suppress progress output" },
};
const struct command sub_volume_move = {
	.name = "move",
	.usage = "VOLUME [NODE]",
	.summary = "Move a volume and its tasks to another node",
	.more = "The data is copied while the tasks run. Then they stop, what has changed is copied and\n"
		"verified, and they start on the other node. Other volumes of these tasks and their pods go\n"
		"along. The move goes on without this command; run it again to follow or resume it.",
	FLAGS(move_flags),
	.run = volume_move,
	.min = 1,
	.max = 2,
	.comp = "volume",
	.example = "  meshctl volume move shop_db node2\n"
		   "  meshctl volume move --cancel shop_db",
};
static const struct flag moves_flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "Also show those that ended in the last hour" },
	FORMAT_LIST_FLAG,
	QUIET_IDS_FLAG,
};
const struct command sub_volume_moves = {
	.name = "moves",
	.summary = "List the moves of volumes that are under way, also those of a drain",
	FLAGS(moves_flags),
	.run = volume_moves,
	.example = "  meshctl volume moves",
};
