/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/swarm/reboot.h"

#include <stdio.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "cli/core/poller.h"

#define POLL_NS (500 * NS_PER_MS)
#define SILENCE_NS (900 * NS_PER_SEC) /* the manager that is asked may be the one that reboots */

const char *node_machine_state(const json_t *n)
{
	const char *reboot = js(n, "Reboot.State");
	if (streq(reboot, "failed"))
		return "Reboot failed";
	if (streq(reboot, "rebooting") || streq(reboot, "recovering"))
		return "Rebooting";
	if (jb(n, "Description.ShutDown"))
		return streq(js(n, "Status.State"), "ready") ? "Shutting down" : "Shut down";
	if (streq(reboot, "waiting"))
		return "Reboot waits";

	bool required = jb(n, "Description.RebootRequired") || json_array_size(jo(n, "Description.ReplacedLibraries"));
	return required ? "Reboot required" : "";
}

void reboot_window_warn(struct cli *c)
{
	JSON_CLEAN answer = NULL;
	struct mesh_err ignored = { 0 };
	if (api_get(c, &answer, &ignored, "/_mesh/reboots"))
		return;

	EACH(text, jo(answer, "Warnings"))
		fprintf(stderr, "WARNING: %s\n", json_string_value(text) ?: "");
}

struct watch {
	json_t *ids;
	struct str_map said; /* node id -> its last line */
	size_t open, cancelled;
	char *failure;
};

static char *line_of(const json_t *n)
{
	const char *state = js(n, "Reboot.State"), *message = js(n, "Reboot.Message");
	if (streq(state, "waiting"))
		return xstrdup(message);
	if (streq(state, "recovering"))
		return xasprintf("back%s%s", *message ? ", " : "", message);
	return xasprintf("%s%s%s", streq(state, "done") ? "rebooted" : state, *message ? ": " : "", message);
}

/* Prints what has changed. A node that was removed is passed over. */
static void show(struct watch *w, const json_t *nodes)
{
	w->open = w->cancelled = 0;
	EACH(n, nodes) {
		const char *id = js(n, "ID"), *name = js(n, "Description.Hostname"), *state = js(n, "Reboot.State");
		CLEAN_FREE char *line = line_of(n);
		if (!list_find(w->ids, "", id))
			continue;
		if (*line && !streq(line, smap_get(&w->said, id)))
			printf("%s: %s\n", name, line);
		smap_set(&w->said, id, line);
		w->open += streq(state, "waiting") || streq(state, "rebooting") || streq(state, "recovering");
		w->cancelled += streq(state, "cancelled");
		if (streq(state, "failed") && !w->failure)
			w->failure = xasprintf("the reboot of %s has failed: %s", name, js(n, "Reboot.Message"));
	}
	fflush(stdout);
}

static int watch(struct cli *c, struct watch *w, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = POLL_NS, .patience_ns = SILENCE_NS };

	for (int64_t heard = clock_mono_ns(), told = 0;; poller_sleep(&poller)) {
		JSON_CLEAN nodes = NULL;
		struct mesh_err why = { 0 };
		int rc = api_get(c, &nodes, &why, "/nodes");
		int64_t silent = clock_mono_ns() - heard;
		/* The list always exists, so a 404 comes from a proxy whose manager reboots. */
		bool retries = poller_retries(&poller, rc == MESH_E_NOT_FOUND ? API_UNAVAILABLE : rc, NULL);
		if (rc && !retries)
			return mesh_fail(err, rc, "no manager has answered for 15 minutes: %s",
			                 mesh_err_text(&why, rc));
		if (rc && silent > 5 * NS_PER_SEC && told != heard) {
			fprintf(stderr, "the manager does not answer; the reboots go on without this command\n");
			told = heard;
		}
		if (rc)
			continue;
		heard = clock_mono_ns();
		show(w, nodes);
		if (w->failure)
			return mesh_fail(err, MESH_E_CONFLICT, "%s", w->failure);
		if (!w->open)
			return w->cancelled ? mesh_fail(err, MESH_E_CONFLICT, "not all machines were rebooted") : 0;
	}
}

static int run(struct cli *c, struct mesh_err *err)
{
	if (flag_bool(c, "cancel") + flag_bool(c, "all") + (c->nargs > 0) != 1)
		return mesh_fail(err, MESH_E_USAGE, "name the nodes to reboot, or give one of --all and --cancel");
	if (flag_bool(c, "cancel"))
		return api_delete(c, NULL, err, "/_mesh/reboots");

	JSON_CLEAN names = json_array();
	JSON_CLEAN info = NULL;
	JSON_CLEAN answer = NULL;
	int rc = api_get(c, &info, err, "/info");
	for (int i = 0; i < c->nargs; i++)
		json_array_append_new(names,
		                      json_string(streq(c->args[i], "self") ? js(info, "Swarm.NodeID") : c->args[i]));
	JSON_CLEAN body = json_pack("{s:O,s:b,s:b}", "Nodes", names, "All", flag_bool(c, "all"), "IfRequired",
	                            flag_bool(c, "if-required"));
	rc = rc ?: api_post(c, body, &answer, err, "/_mesh/reboots");
	if (rc || flag_bool(c, "detach"))
		return rc;

	struct watch w = { jo(answer, "Nodes") };
	rc = watch(c, &w, err);
	smap_clear(&w.said);
	free(w.failure);
	return rc;
}

static const struct flag flags[] = {
	{ "all", 0, F_BOOL, .help = "Reboot all machines" },
	{ "cancel", 0, F_BOOL, .help = "Cancel the reboots that wait, and end the alert about one that has failed" },
	{ "detach", 'd', F_BOOL, .help = "Return at once; meshctl node ls shows the progress" },
	{ "if-required", 0, F_BOOL, .help = "Only machines that have /run/reboot-required, or use replaced libraries" },
};

const struct command cmd_node_reboot = {
	.name = "reboot",
	.usage = "[NODE...]",
	.summary = "Reboot machines, one at a time",
	.more = "The leader reboots a machine when all others are well, and no job, release, move or backup would be "
		"cut "
		"off. The next one goes when its services are well again. That goes on without this command.",
	.example = "meshctl node reboot --all --if-required",
	FLAGS(flags),
	.run = run,
	.max = -1,
	.comp = "node",
};
