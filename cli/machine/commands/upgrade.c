/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine upgrade: one machine after the other, the leader last. */
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/driver/driver.h"
#include "cli/machine/facts.h"
#include "cli/machine/fleet.h"
#include "cli/core/units.h"

#define READY_NS (120 * NS_PER_SEC)

static bool wanted(const struct cli *c, const json_t *book, const json_t *node)
{
	if (flag_bool(c, "all"))
		return true;
	for (int i = 0; i < c->nargs; i++) {
		const json_t *m = book_find(book, c->args[i]);
		if (!strcmp(c->args[i], js(node, "Description.Hostname")) || !strcmp(c->args[i], js(node, "ID")) ||
		    (m && !strcmp(js(m, "NodeID"), js(node, "ID"))))
			return true;
	}
	return false;
}

/* Adds the machines in the order of their upgrade. */
static int choose(struct cli *c, const struct cluster *cl, struct fleet *f, struct mesh_err *err)
{
	const json_t *n, *known;
	struct remote r;
	size_t i;

	json_array_foreach(cl->nodes, i, n) {
		if (!wanted(c, cl->book, n))
			continue;
		known = book_find(cl->book, js(n, "ID"));
		bool current = !strcmp(js(n, "Description.Engine.EngineVersion"), f->release);
		if (!known && current && flag_bool(c, "all") && !flag_bool(c, "force"))
			continue; /* such as the node where meshctl runs */
		if (!known && flag_bool(c, "all") && json_object_get(jo(n, "Spec.Labels"), LABEL_MACHINE_POOL)) {
			const char *name = js(n, "Description.Hostname");
			fprintf(stderr,
			        "%s belongs to a pool: afterwards, `meshctl machine pool evict %s` replaces it\n", name,
			        name);
			continue;
		}
		if (!known)
			return mesh_fail(
				err, MESH_E_NOT_FOUND,
				"it is not known here how to reach %s by ssh: `meshctl machine add [user@]host` notes "
				"it. That also upgrades an older node, so add one at a time",
				js(n, "Description.Hostname"));
		book_remote(known, false, &r);
		struct machine *m = fleet_add(f, &r);
		m->node = xstrdup(js(n, "ID"));
		m->manager = node_rank(n) > 0;
	}
	if (f->all.len < (size_t)c->nargs)
		return mesh_fail(err, MESH_E_NOT_FOUND,
		                 "one of these is no node of the cluster: see `meshctl machine ls`");
	return 0;
}

static int check_peers(const struct cluster *cl, const struct fleet *f, struct mesh_err *err)
{
	for (size_t i = 0; i < f->all.len; i++) {
		int rc = facts_assess_peers(cl->nodes, f->all.data[i].node, f->release, err);
		if (rc)
			return mesh_wrap(err, rc, "nothing was upgraded");
	}
	return 0;
}

/* A manager that answers this has all changes that the others have. */
static bool is_back(struct machine *m, struct mesh_err *err)
{
	struct cli there = { 0 };
	JSON_CLEAN answer = NULL;
	int rc = remote_api(&m->at, &there, err);

	if (!rc)
		rc = api_get(&there, &answer, err, m->manager ? "/nodes" : "/info");
	remote_api_fini(&there);
	return !rc && (m->manager || !strcmp(js(answer, "Swarm.LocalNodeState"), "active"));
}

static int await_upgraded(struct machine *m, struct cluster *cl, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = 300 * NS_PER_MS, .deadline_ns = poller_deadline(READY_NS) };
	struct mesh_err last = { 0 };

	for (; !poller_expired(&poller); poller_sleep(&poller)) {
		if (!is_back(m, &last) || cluster_refresh(cl, &last))
			continue;
		const json_t *n = cluster_node(cl, m->node);
		if (n && !strcmp(js(n, "Status.State"), "ready") &&
		    !strcmp(js(n, "Description.Engine.EngineVersion"), m->fleet->release))
			return 0;
	}
	return mesh_fail(err, MESH_E_TIMEOUT, "the cluster does not see it as ready with meshd %s%s%s",
	                 m->fleet->release, *last.msg ? ": " : "", last.msg);
}

/* Below 0: the machine has an earlier build than it shall get. */
static int compare_builds(const struct machine *m)
{
	return strverscmp(js(m->facts, "release"), m->fleet->release);
}

/* Finds all packages first: a missing one would leave the cluster with two builds. */
static int find_packages(struct fleet *f, bool force, struct mesh_err *err)
{
	int rc = 0;

	for (size_t i = 0; i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		if ((force || compare_builds(m) < 0) && package_find(&f->packages, m->facts, &m->package, &m->why)) {
			machine_say(m, "failed: %s", m->why.msg);
			rc = MESH_E_NOT_FOUND;
		}
	}
	return rc ? mesh_fail(err, rc, "nothing was upgraded, because not all of these machines have a package") : 0;
}

/* A second run must not take a build that has failed on this machine to the next ones. */
static int keep_build(struct machine *m, struct cluster *cl, struct mesh_err *err)
{
	JSON_CLEAN node = NULL;
	int rc = api_get(cl->c, &node, err, "/_mesh/nodes/%s", m->node);

	if (!rc)
		rc = facts_assess_driver(node, err);
	if (!rc)
		machine_say(m, "has meshd %s already", m->fleet->release);
	return rc;
}

static int upgrade_one(struct machine *m, struct cluster *cl, bool force, struct mesh_err *err)
{
	int by = compare_builds(m);

	if (!force && by == 0)
		return keep_build(m, cl, err);
	if (!force && by > 0)
		return mesh_fail(err, MESH_E_VERSION, "it has meshd %s, which is newer than %s (--force installs that)",
		                 js(m->facts, "release"), m->fleet->release);

	m->work = WORK_INSTALL;
	if (facts_firewall_is_outdated(m->facts, &(struct wanted){ .data_path_port = m->fleet->data_path_port })) {
		machine_say(m, "the cluster's rule in the firewall lacks ports, which will be opened");
		m->work |= WORK_FIREWALL;
	}
	int rc = machine_install(m, err);
	if (!rc)
		rc = await_upgraded(m, cl, err);
	if (!rc)
		rc = machine_await_driver(m, err);
	if (!rc)
		machine_say(m, "runs meshd %s", m->fleet->release);
	return rc;
}

static int run_upgrade(struct cli *c, struct mesh_err *err)
{
	struct cluster cl = { 0 };
	struct fleet f;

	if (!c->nargs != flag_bool(c, "all"))
		return mesh_fail(err, MESH_E_USAGE, "name machines, or use --all");
	fleet_init(&f, flag_list(c, "package"), false);
	int rc = packages_check(&f.packages, &f.release, err);
	if (!rc)
		rc = cluster_open(c, &cl, err);
	if (!rc && !cl.c)
		rc = mesh_fail(err, MESH_E_NOT_FOUND, "no machine was added from here, and no daemon answers at %s",
		               c->host);
	f.data_path_port = cluster_data_path_port(&cl);
	if (!rc)
		rc = choose(c, &cl, &f, err);
	if (!rc)
		rc = check_peers(&cl, &f, err);
	if (!rc)
		fleet_each(&f, machine_check);
	if (!rc && fleet_failed(&f))
		rc = mesh_fail(err, MESH_E_RUNTIME, "nothing was upgraded, because not all of these machines answer");
	if (!rc)
		rc = find_packages(&f, flag_bool(c, "force"), err);
	for (size_t i = 0; !rc && i < f.all.len; i++) {
		struct machine *m = &f.all.data[i];
		rc = upgrade_one(m, &cl, flag_bool(c, "force"), err);
		if (rc) {
			machine_say(m, "failed: %s", err->msg);
			rc = mesh_fail(err, rc, "the upgrade of %s failed. The machines after it were left as they are",
			               m->at.target);
		}
	}
	cluster_close(&cl);
	fleet_fini(&f);
	return rc;
}

static const struct flag flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "All machines of the cluster" },
	{ "force", 'f', F_BOOL, NULL, NULL, "Also those that have this build or a newer one" },
	{ "package", 0, F_LIST, "FILE", NULL, "The package to install: meshd_*.deb or mesh-*.tar.gz" },
};
const struct command cmd_machine_upgrade = {
	.name = "upgrade",
	.usage = "NAME [NAME...] | --all",
	.summary = "Install the build of this meshctl, or --package, on machines, one after the other",
	.more = "Workers are first, then managers, then the leader. The next one follows when the cluster\n"
		"counts on the last one again. Tasks and their traffic go on. It stops at the first failure.",
	.example = "  meshctl machine upgrade --all\n"
		   "  meshctl machine upgrade --package meshd_1.1_amd64.deb n2",
	FLAGS(flags),
	.run = run_upgrade,
	.max = -1,
	.local = true,
	.comp = "node",
};
