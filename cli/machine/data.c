/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/machine/data.h"

#include <stdio.h>
#include <time.h>

#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/on_node.h"

#define FAILURES_MAX 3
#define QUIET_LOOKS 3 /* the next move of a drain begins a moment after the last one has ended */

static void describe_volumes(const json_t *usage, const json_t *copies, struct buf *out)
{
	json_t *v;
	size_t i;

	json_array_foreach(jo(usage, "Volumes"), i, v) {
		const json_t *copy = json_object_get(copies, js(v, "Name"));
		if (ji(v, "UsageData.Size") && !jb(copy, "Shared"))
			volume_describe(js(v, "Name"), ji(v, "UsageData.Size"), copy, out);
	}
}

static void describe_rest(const json_t *usage, struct buf *out)
{
	json_t *v;
	size_t i;

	json_array_foreach(jo(usage, "Containers"), i, v) {
		const char *name = json_string_value(json_array_get(jo(v, "Names"), 0));
		if (name && !json_object_get(jo(v, "Labels"), "com.docker.swarm.task.id"))
			buf_printf(out, "  container %s\n", name + (*name == '/'));
	}
	json_array_foreach(jo(usage, "Images"), i, v) {
		const char *name = json_string_value(json_array_get(jo(v, "RepoTags"), 0));
		if (name && !json_array_size(jo(v, "RepoDigests")))
			buf_printf(out, "  image %s: in no registry\n", name);
	}
}

void data_look(struct machine *m)
{
	struct cli there = { 0 };
	struct mesh_err ignored = { 0 };
	json_t *info = NULL, *usage = NULL;

	json_decref(TAKE(m->info));
	json_decref(TAKE(m->usage));
	if (!remote_api(&m->at, &there, &ignored) && !api_get(&there, &info, &ignored, "/info"))
		m->info = info;
	if (m->info && !api_get(&there, &usage, &ignored, "/system/df"))
		m->usage = usage;
	remote_api_fini(&there);
}

void data_name(struct cluster *cl, struct machine *m, bool purge, bool drains)
{
	JSON_CLEAN copies = cl->c ? volumes_on_node(cl->c, m->node) : json_object();
	struct buf known = { 0 }, all = { 0 };
	bool bound = volumes_describe(copies, &known) && drains, answers = m->usage;

	describe_volumes(m->usage, copies, &all);
	describe_rest(m->usage, &all);
	struct buf *lines = answers ? &all : &known;

	if (lines->len)
		fprintf(stderr, "%s on %s:\n%s",
		        purge ? "This data is deleted" : "This data leaves the cluster, and stays", machine_name(m),
		        buf_str(lines));
	if (purge && !answers && *m->node)
		fprintf(stderr, "The daemon on %s %s, so it may have more data than the managers know.\n",
		        machine_name(m), *m->at.target ? "does not answer" : "cannot be asked from here");
	if (bound)
		fputs("Volumes that services are bound to first move to other nodes, if one can take them.\n", stderr);
	buf_fini(&known);
	buf_fini(&all);
}

/* A move of the node's volumes that has not ended, borrowed; NULL: none. */
static const json_t *open_move(const json_t *moves, const char *node)
{
	json_t *move;
	size_t i;

	json_array_foreach(moves, i, move)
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
	static const struct timespec pause = { .tv_nsec = 500000000 };

	for (int quiet = 0; quiet < QUIET_LOOKS; nanosleep(&pause, NULL)) {
		JSON_CLEAN moves = NULL;
		int rc = api_get(cl->c, &moves, err, "/_mesh/moves");
		if (rc == MESH_E_NOT_FOUND) /* managers of earlier releases move nothing */
			return 0;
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
