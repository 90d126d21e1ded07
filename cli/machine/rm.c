/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine rm: a machine's tasks move, it leaves the cluster, and the programs are removed. */
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/core/api.h"
#include "cli/machine/commands.h"
#include "cli/machine/data.h"
#include "cli/machine/fleet.h"
#include "cli/machine/scripts.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/drain.h"

#define DRAIN_NS (120 * NS_PER_SEC)
static const struct timespec pause_ = { .tv_nsec = 300000000 };

struct removal {
	struct cluster *cl;
	struct machine *m;
	bool last; /* the only manager: the cluster ends with it */
	bool force, purge;
	struct buf unmoved; /* warnings, for when the machine is removed */
};

static size_t managers(const struct cluster *cl)
{
	const json_t *n;
	size_t i, count = 0;

	json_array_foreach(cl->nodes, i, n)
		count += node_rank(n) > 0;
	return count;
}

/* The cluster must not be asked through the machine that leaves it. */
static int step_aside(struct cluster *cl, const char *node, struct mesh_err *err)
{
	struct mesh_err ignored;
	const json_t *m;
	size_t i;

	if (strcmp(js(cl->info, "Swarm.NodeID"), node))
		return 0;
	json_array_foreach(cl->book, i, m) {
		const json_t *n = cluster_node(cl, js(m, "NodeID"));
		if (!n || !node_rank(n) || !strcmp(js(m, "NodeID"), node))
			continue;
		struct remote r;
		book_remote(m, true, &r);
		int rc = cluster_through(&r, cl, &ignored);
		remote_fini(&r);
		if (!rc)
			return 0;
	}
	return mesh_fail(err, MESH_E_INVALID,
	                 "it is the manager that meshctl asks: choose another one with -H ssh://USER@HOST");
}

static int set_node(struct cluster *cl, const char *node, const char *field, const char *value, struct mesh_err *err)
{
	JSON_CLEAN n = NULL;
	int rc = api_get(cl->c, &n, err, "/nodes/%s", node);

	if (rc || (!streq(value, "drain") && streq(js(jo(n, "Spec"), field), value)))
		return rc;
	drain_set_stops(jo(n, "Spec"), true); /* the machine goes */
	json_object_set_new(jo(n, "Spec"), field, json_string(value));
	return api_post(cl->c, jo(n, "Spec"), NULL, err, "/nodes/%s/update?version=%lld", node,
	                (long long)ji(n, "Version.Index"));
}

/* Does a task of a service still run there? */
static int count_tasks(struct cluster *cl, const char *node, size_t *out, struct mesh_err *err)
{
	JSON_CLEAN tasks = NULL;
	CLEAN_FREE char *filter = api_filter1("node", node);
	const json_t *t;
	size_t i;
	int rc = api_get(cl->c, &tasks, err, "/tasks?filters=%s", filter);

	*out = 0;
	json_array_foreach(tasks, i, t)
		*out += !strcmp(js(t, "Status.State"), "running");
	return rc;
}

static int drain(struct removal *r, struct mesh_err *err)
{
	size_t left;
	int rc = set_node(r->cl, r->m->node, "Availability", "drain", err);

	if (!rc && r->m->rc >= 0)
		rc = data_await_moves(r->cl, r->m, r->force, err);
	int64_t end = clock_wall_ns() + DRAIN_NS;
	while (!rc && !(rc = count_tasks(r->cl, r->m->node, &left, err)) && left) {
		machine_say(r->m, "%zu task%s moving to other machines", left, left == 1 ? " is" : "s are");
		if (clock_wall_ns() > end && !r->force)
			return mesh_fail(err, MESH_E_TIMEOUT, "%zu task%s still there: --force ends %s", left,
			                 left == 1 ? " is" : "s are", left == 1 ? "it" : "them");
		if (clock_wall_ns() > end)
			return 0;
		nanosleep(&pause_, NULL);
	}
	return rc;
}

static int demote(struct removal *r, struct mesh_err *err)
{
	int64_t end = clock_wall_ns() + DRAIN_NS;
	int rc = set_node(r->cl, r->m->node, "Role", "worker", err);

	for (; !rc; nanosleep(&pause_, NULL)) {
		rc = cluster_refresh(r->cl, err);
		const json_t *n = cluster_node(r->cl, r->m->node);
		if (!rc && (!n || !jo(n, "ManagerStatus")))
			return 0;
		if (!rc && clock_wall_ns() > end)
			return mesh_fail(err, MESH_E_TIMEOUT, "it is still a manager");
	}
	return rc;
}

static int leave(struct removal *r, struct mesh_err *err)
{
	struct cli there = { 0 };
	JSON_CLEAN info = NULL;
	int rc = remote_api(&r->m->at, &there, err);

	if (!rc)
		rc = api_get(&there, &info, err, "/info");
	if (!rc && strcmp(js(info, "Swarm.LocalNodeState"), "inactive"))
		rc = api_post(&there, NULL, NULL, err, "/swarm/leave%s", r->last || r->force ? "?force=1" : "");
	remote_api_fini(&there);
	return rc;
}

static int uninstall(struct removal *r, struct mesh_err *err)
{
	struct remote_run run = { .settings = r->purge ? "purge=yes\n" : "purge=\n", .script = script_remove };
	int rc = remote_run(&r->m->at, &run, err);

	buf_fini(&run.out);
	return rc;
}

/* Each step has no effect when an earlier run has done it. */
static int remove_one(struct removal *r, struct mesh_err *err)
{
	struct machine *m = r->m;
	const json_t *n = r->cl->c ? cluster_node(r->cl, m->node) : NULL;
	bool reached = m->rc >= 0, leads = n && node_rank(n) > 0;
	int rc = 0;

	if (!reached && !r->force)
		return mesh_fail(err, MESH_E_CLOSED,
		                 "it does not answer: --force removes it from the cluster, and leaves it as it is");
	r->last = leads && managers(r->cl) == 1;
	if (r->last && !r->force)
		return mesh_fail(err, MESH_E_INVALID,
		                 "it is the only manager: the cluster would end. Promote another node, or use --force");
	if (n && !r->last) {
		rc = step_aside(r->cl, m->node, err);
		if (!rc)
			rc = drain(r, err);
		if (!rc)
			data_unmoved(r->cl, m, reached && r->purge, &r->unmoved);
		if (!rc && leads)
			rc = demote(r, err);
	}
	if (!rc && reached) {
		machine_say(m, "leaving the cluster");
		rc = leave(r, err);
	}
	if (!rc && n && !r->last)
		rc = api_delete(r->cl->c, NULL, err, "/nodes/%s?force=1", m->node);
	if (!rc && reached) {
		machine_say(m, r->purge ? "removing meshd and its data" : "removing meshd");
		rc = uninstall(r, err);
	}
	if (!rc)
		rc = book_forget(m->node, err);
	if (!rc)
		machine_say(m, reached ? "removed" : "removed from the cluster");
	return rc;
}

static int choose(struct cli *c, const struct cluster *cl, struct fleet *f, struct mesh_err *err)
{
	for (int i = 0; i < c->nargs; i++) {
		const json_t *known = book_find(cl->book, c->args[i]);
		struct remote r;
		if (!known)
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"no machine '%s' was added from here, or more than one: see `meshctl machine ls`. "
				"`meshctl node rm` removes a node from the cluster alone",
				c->args[i]);
		book_remote(known, false, &r);
		fleet_add(f, &r)->node = xstrdup(js(known, "NodeID"));
	}
	return 0;
}

static int run_rm(struct cli *c, struct mesh_err *err)
{
	const struct str_list none = { 0 };
	struct cluster cl = { 0 };
	struct fleet f;
	struct mesh_err why = { 0 };
	struct buf warnings = { 0 };

	fleet_init(&f, &none, false);
	int open = cluster_open(c, &cl, &why), rc = choose(c, &cl, &f, err);
	if (!rc && open && !flag_bool(c, "force"))
		rc = mesh_fail(err, open, "%s", why.msg);
	for (size_t i = 0; !rc && i < f.all.len; i++)
		data_name(&cl, &f.all.data[i], flag_bool(c, "purge"));
	if (!rc && !flag_bool(c, "yes")) {
		if (!isatty(0))
			rc = mesh_fail(err, MESH_E_USAGE, "nothing was changed: add --yes to go on without a question");
		else if (!confirm(flag_bool(c, "purge")
		                          ? "Remove these machines from the cluster, with all images, volumes and "
		                            "containers on them?"
		                          : "Remove these machines from the cluster, and meshd from them?"))
			rc = mesh_fail(err, MESH_E_RUNTIME, "nothing was changed");
	}
	if (!rc)
		fleet_each(&f, machine_check);
	for (size_t i = 0; !rc && i < f.all.len; i++) {
		struct removal r = { &cl, &f.all.data[i], .force = flag_bool(c, "force"),
			             .purge = flag_bool(c, "purge") };
		int one = remove_one(&r, &f.all.data[i].why);
		if (one)
			machine_say(r.m, "failed: %s", f.all.data[i].why.msg);
		f.all.data[i].rc = one;
		if (!one)
			buf_put(&warnings, r.unmoved.data, r.unmoved.len);
		buf_fini(&r.unmoved);
	}
	size_t failed = fleet_failed(&f);
	cluster_close(&cl);
	fleet_fini(&f);
	fputs(buf_str(&warnings), stderr);
	buf_fini(&warnings);
	return rc ? rc : failed ? 1 : 0;
}

static const struct flag flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL,
	  "Also one that does not answer, whose tasks or data cannot move, or that is the only manager" },
	{ "purge", 0, F_BOOL, NULL, NULL, "Also remove images, volumes, containers and settings there" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask" },
};
const struct command cmd_machine_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "NAME [NAME...]",
	.summary = "Remove machines from the cluster, and meshd from them",
	.more = "The data on a machine is named first. Its tasks and their volumes move elsewhere. Then it\n"
		"leaves the cluster, and the package is removed. Images, volumes and containers of `run` stay,\n"
		"unless --purge is given.",
	.example = "  meshctl machine rm n3\n"
		   "  meshctl machine rm --purge --yes n2 n3",
	FLAGS(flags),
	.run = run_rm,
	.min = 1,
	.max = -1,
	.local = true,
	.comp = "node",
};
