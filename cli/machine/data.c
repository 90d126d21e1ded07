/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/data.h"

#include <stdio.h>

#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/on_node.h"

#define FAILURES_MAX 3
#define QUIET_LOOKS 3 /* the next move of a drain begins a moment after the last one has ended */

void data_look(struct machine *m)
{
	struct cli there = { 0 };
	struct mesh_err ignored = { 0 };
	JSON_CLEAN answer = NULL;

	json_decref(TAKE(m->info));
	json_decref(TAKE(m->data));
	bool answers = !remote_api(&m->at, &there, &ignored) && !api_get(&there, &m->info, &ignored, "/info");
	if (answers && !api_get(&there, &answer, &ignored, "/_mesh/node/data"))
		m->data = json_incref(jo(answer, "Data"));
	remote_api_fini(&there);
}

void data_ask_managers(struct cluster *cl, struct machine *machines, size_t n)
{
	CLEAN_STRS struct str_list ids = { 0 };

	for (size_t i = 0; cl->c && i < n; i++)
		if (cluster_node(cl, machines[i].node))
			strs_add(&ids, machines[i].node);
	JSON_CLEAN all = ids.n ? losses_of_nodes(cl->c, &ids) : NULL;

	for (struct machine *m = machines; m < machines + n; m++) {
		const json_t *node = json_object_get(all, m->node);
		m->answers_managers = jb(node, "Answered");
		if (!node || (!m->answers_managers && m->data))
			continue;
		json_decref(m->data);
		m->data = json_incref(jo(node, "Data"));
	}
}

int data_guard(const struct machine *m, bool drains, struct mesh_err *err)
{
	CLEAN_STRS struct str_list volumes = { 0 }, reasons = { 0 };
	CLEAN_BUF struct buf text = { 0 };
	const json_t *item;
	size_t i;

	json_array_foreach(m->data, i, item)
		if (!strstr(js(item, "Type"), "volume"))
			strs_add(&reasons, js(item, "Reason"));
		else if (!drains || !jb(item, "Moves"))
			strs_add(&volumes, js(item, "Name"));
	if (!m->data)
		strs_add(&reasons, "neither it nor a manager says what is on its disk");
	if (!volumes.n && !reasons.n)
		return 0;

	if (volumes.n) {
		buf_printf(&text, "its disk has the only copy of volume%s ", volumes.n > 1 ? "s" : "");
		strs_put(&text, &volumes, ", ");
		buf_puts(&text, reasons.n ? "; " : "");
	}
	strs_put(&text, &reasons, "; ");
	return mesh_fail(err, MESH_E_IN_USE, "%.350s%s: move or back up the data, or delete it with --purge",
	                 buf_str(&text), text.len > 350 ? "..." : "");
}

static bool is_complete(const json_t *data)
{
	const json_t *item;
	size_t i;

	json_array_foreach(data, i, item)
		if (!*js(item, "Name"))
			return false;
	return data;
}

void data_name(struct cluster *cl, struct machine *m, bool purge, bool drains)
{
	JSON_CLEAN copies = cl->c ? volumes_on_node(cl->c, m->node) : NULL;
	CLEAN_BUF struct buf lines = { 0 };
	bool moves = losses_describe(m->data, copies, &lines) && drains;

	if (lines.len)
		fprintf(stderr, "%s on %s:\n%s",
		        purge ? "This data is deleted" : "This data leaves the cluster, and stays", machine_name(m),
		        buf_str(&lines));
	if (purge && *m->node && !is_complete(m->data))
		fprintf(stderr, "The daemon on %s %s, so it may have more data than the managers know.\n",
		        machine_name(m), *m->at.target ? "does not answer" : "cannot be asked from here");
	if (moves)
		fputs("Volumes that services are bound to first move to other nodes, if one can take them.\n", stderr);
}

/* A move of the node's volumes that has not ended, borrowed; NULL: none. */
static const json_t *open_move(const json_t *moves, const char *node)
{
	EACH(move, moves)
		if (streq(js(move, "From"), node) && !streq(js(move, "State"), "done") &&
		    !streq(js(move, "State"), "cancelled") && !streq(js(move, "State"), "starting"))
			return move;
	return NULL;
}

static int follow(struct machine *m, const json_t *move, struct mesh_err *err)
{
	const char *volume = json_string_value(json_array_get(jo(move, "Volumes"), 0));
	char done[32], total[32];

	if (streq(js(move, "State"), "paused") || ji(move, "Failures") >= FAILURES_MAX)
		return mesh_fail(err, MESH_E_RUNTIME, "volume %s does not move to %s: %s. --force goes on without it",
		                 volume ? volume : "", js(move, "ToHostname"), js(move, "Error"));
	format_size((double)ji(move, "DoneBytes"), 3, done, sizeof(done));
	format_size((double)ji(move, "TotalBytes"), 3, total, sizeof(total));
	machine_say(m, "volume %s is moving to %s: %s of %s%s%s", volume ? volume : "", js(move, "ToHostname"), done,
	            total, *js(move, "Waits") ? "; " : "", js(move, "Waits"));
	return 0;
}

int data_await_moves(struct cluster *cl, struct machine *m, bool force, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 500 * NS_PER_MS, .needs_first_answer = force };

	for (int quiet = 0; quiet < QUIET_LOOKS; poller_sleep(&poller)) {
		JSON_CLEAN moves = NULL;
		int rc = api_get(cl->c, &moves, err, "/_mesh/moves");
		if (poller_retries(&poller, rc, err)) {
			quiet = 0; /* A new leader may not have begun the next move yet. */
			continue;
		}
		const json_t *move = rc ? NULL : open_move(moves, m->node);
		if (move)
			rc = follow(m, move, err);
		if (rc)
			return force ? 0 : rc;
		quiet = move ? 0 : quiet + 1;
	}
	return 0;
}

void data_unmoved(struct cluster *cl, const struct machine *m, bool purge, struct buf *out)
{
	JSON_CLEAN copies = volumes_on_node(cl->c, m->node);
	const char *name;
	json_t *copy;

	json_object_foreach(copies, name, copy) {
		const char *service = json_string_value(json_array_get(jo(copy, "Services"), 0));
		if (service && streq(js(copy, "State"), "in use") && !jb(copy, "Shared"))
			buf_printf(out,
			           "WARNING: volume %s of service %s did not move, and %s %s. The service waits for it "
			           "until `meshctl volume forget %s`.\n",
			           name, service, purge ? "was deleted with" : "stays on", machine_name(m), name);
	}
}
