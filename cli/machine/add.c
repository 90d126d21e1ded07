/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl machine add: checks machines, says what it found and what will happen, and then does it. Each run begins with
 * what the machines say of themselves, so a run after an interruption does what is left.
 */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "cli/core/api.h"
#include "cli/machine/commands.h"
#include "cli/machine/facts.h"
#include "cli/machine/fleet.h"
#include "cli/core/show.h"
#include "cli/core/units.h"

#define READY_NS (120 * NS_PER_SEC)

/* ---- what was asked for -------------------------------------------------------------------------- */

static int add_targets(struct cli *c, struct fleet *f, struct mesh_err *err)
{
	char path[PATH_MAX];

	for (int i = 0; i < c->nargs; i++) {
		struct remote r = { 0 };
		int rc = remote_parse(c->args[i], &r, err);
		for (size_t k = 0; !rc && k < f->all.len; k++)
			if (!strcmp(f->all.data[k].at.target, r.target) && !r.options.n)
				rc = mesh_fail(err, MESH_E_USAGE, "'%s' is there twice", c->args[i]);
		if (rc) {
			remote_fini(&r);
			return rc;
		}
		if (flag_given(c, "port")) {
			CLEAN_FREE char *o = xasprintf("Port=%lld", (long long)flag_int(c, "port"));
			strs_add(&r.options, o);
		}
		if (flag_given(c, "identity")) {
			const char *file = flag_str(c, "identity");
			CLEAN_FREE char *o = xasprintf("IdentityFile=\"%s\"", realpath(file, path) ? path : file);
			strs_add(&r.options, o);
		}
		for (size_t k = 0; k < flag_list(c, "option")->n; k++)
			strs_add(&r.options, flag_list(c, "option")->v[k]);
		book_share(&r);
		fleet_add(f, &r)->manager = flag_bool(c, "manager");
	}
	return 0;
}

/* A machine that is a manager already, because an earlier run was interrupted: its cluster is the one that is meant. */
static void look_for_cluster(struct fleet *f, struct cluster *cl)
{
	char state[FACT_WORD];
	struct mesh_err ignored;

	for (size_t i = 0; !cl->c && i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		facts_word(js(m->facts, "node"), 0, state);
		if (m->rc >= 0 && *state && strcmp(state, "inactive") && !cluster_through(&m->at, cl, &ignored))
			return; /* a worker's daemon does not know the cluster */
	}
}

static void manager_addresses(const struct cluster *cl, json_t *out)
{
	const json_t *a;
	size_t i;

	json_array_clear(out);
	json_array_foreach(jo(cl->info, "Swarm.RemoteManagers"), i, a)
		json_array_append_new(out, json_string(js(a, "Addr")));
}

/* ---- judging ------------------------------------------------------------------------------------- */

/* Host names of the cluster and of these machines, each with the node's id; a machine that is no node has its target. */
static json_t *names_taken(const struct fleet *f, const struct cluster *cl, const struct machine *but)
{
	json_t *names = json_object(), *n;
	size_t i;

	for (i = 0; i < f->all.len; i++)
		if (&f->all.data[i] != but && f->all.data[i].facts)
			json_object_set_new(names, js(f->all.data[i].facts, "host"),
			                    json_string(f->all.data[i].at.target));
	json_array_foreach(cl->nodes, i, n)
		json_object_set_new(names, js(n, "Description.Hostname"), json_string(js(n, "ID")));
	return names;
}

static void assess(struct fleet *f, const struct cluster *cl, bool keep_firewall)
{
	JSON_CLEAN ids = cl->c ? json_object() : NULL;
	const struct machine *first = &f->all.data[0];
	char id[FACT_WORD];
	const json_t *n;
	size_t i;

	json_array_foreach(cl->nodes, i, n)
		json_object_set_new(ids, js(n, "ID"), json_true());
	for (i = 0; i < f->all.len; i++) {
		struct machine *m = &f->all.data[i];
		if (m->rc < 0) {
			facts_add(m->findings, "error", "ssh", NULL, "%s", mesh_err_text(&m->why, m->rc));
			continue;
		}
		JSON_CLEAN names = names_taken(f, cl, m);
		struct wanted w = { .release = f->release,
			            .manager = m->manager,
			            .keep_firewall = keep_firewall,
			            .names = names,
			            .nodes = ids,
			            .networks = cl->networks,
			            .offset = m->ahead - (cl->c ? cl->ahead : first->ahead),
			            .error = m->error + (cl->c ? cl->error : first->error) };
		bool ok = facts_assess(m->facts, &w, m->findings);
		m->work = facts_work(m->facts, &w);
		if (cl->c && !(m->work & WORK_JOIN))
			m->node = xstrdup(facts_word(js(m->facts, "node"), 1, id));
		if (ok && m->work & WORK_INSTALL)
			ok = !package_find(&f->packages, m->facts, &m->package, &m->why) ||
			     facts_add(m->findings, "error", "package", NULL, "%s", m->why.msg);
		if (!ok)
			m->rc = mesh_fail(&m->why, MESH_E_INVALID, "the check found an error");
	}
}

/* The machine that begins the cluster; NULL when there is one, or no machine is left. */
static struct machine *founder(struct fleet *f, const struct cluster *cl)
{
	for (size_t i = 0; !cl->c && i < f->all.len; i++)
		if (f->all.data[i].rc >= 0)
			return &f->all.data[i];
	return NULL;
}

static void print_findings(const struct machine *m)
{
	static const char *const marks[][2] = { { "ok", "ok     " }, { "warning", "WARNING" }, { "error", "ERROR  " } };
	const json_t *o;
	size_t i;

	printf("%s%s%s%s\n", m->at.target, m->facts ? " (" : "", js(m->facts, "host"), m->facts ? ")" : "");
	json_array_foreach(m->findings, i, o) {
		for (size_t k = 0; k < ARRAY_SIZE(marks); k++)
			if (!strcmp(marks[k][0], js(o, "Severity")))
				printf("  %s  %-8s  %s\n", marks[k][1], js(o, "Check"), js(o, "Text"));
		if (*js(o, "Mend"))
			printf("                     mend: %s\n", js(o, "Mend"));
	}
}

static void print_plan(const struct machine *m, const struct machine *begins)
{
	if (m->rc < 0)
		printf("  -> nothing will be done here\n");
	else if (!m->work)
		printf("  -> nothing is left to do\n");
	else
		printf("  -> %s%s%s%s\n", m->work & WORK_INSTALL ? "install meshd " : "keep the installed meshd",
		       m->work & WORK_INSTALL ? m->fleet->release : "",
		       m->work & WORK_FIREWALL ? ", open the firewall" : "",
		       !(m->work & WORK_JOIN) ? ""
		       : m == begins          ? ", begin a new cluster with it"
		       : m->manager           ? ", join as a manager"
		                              : ", join as a worker");
	printf("\n");
}

/* ---- doing it ------------------------------------------------------------------------------------ */

static int install(struct machine *m, struct mesh_err *err)
{
	return m->work ? machine_install(m, err) : 0;
}

static void note(struct machine *m, const struct cluster *cl)
{
	JSON_CLEAN options = json_array();
	struct mesh_err err = { 0 };

	for (size_t i = 0; i < m->at.options.n; i++)
		json_array_append_new(options, json_string(m->at.options.v[i]));
	JSON_CLEAN o = json_pack("{s:s,s:O,s:s,s:s,s:s}", "Target", m->at.target, "Options", options, "NodeID", m->node,
	                         "Name", js(m->facts, "host"), "Cluster", js(cl->info, "Swarm.Cluster.ID"));
	if (!o || book_put(o, &err))
		fprintf(stderr, "%s: cannot remember how to reach it: %s\n", m->at.target, err.msg);
}

/* The state of the daemon there, in *info. Waits while it joins. */
static int await_node(struct cli *there, json_t **info, struct mesh_err *err)
{
	const struct timespec pause = { .tv_nsec = 200000000 };

	for (int64_t end = clock_wall_ns() + READY_NS;; nanosleep(&pause, NULL)) {
		int rc = api_get(there, info, err, "/info");
		if (rc)
			return rc;
		if (strcmp(js(*info, "Swarm.LocalNodeState"), "pending") || clock_wall_ns() > end)
			return 0;
		json_decref(TAKE(*info));
	}
}

/* Sends path with body to the machine's daemon if it is in no cluster, and notes the node's id. */
static int enter(struct machine *m, const char *path, json_t *body, struct mesh_err *err)
{
	char addr[FACT_WORD];
	struct cli there = { 0 };
	JSON_CLEAN before = NULL;
	JSON_CLEAN after = NULL;
	int rc = remote_api(&m->at, &there, err);

	jset(body, "ListenAddr", json_string("0.0.0.0:2377"));
	jset(body, "AdvertiseAddr",
	     json_string(*m->fleet->address ? m->fleet->address : facts_address(m->facts, addr)));
	if (!rc)
		rc = await_node(&there, &before, err);
	if (!rc && !strcmp(js(before, "Swarm.LocalNodeState"), "inactive"))
		rc = api_post(&there, body, NULL, err, "%s", path);
	if (!rc)
		rc = await_node(&there, &after, err);
	if (!rc && strcmp(js(after, "Swarm.LocalNodeState"), "active"))
		rc = mesh_fail(err, MESH_E_RUNTIME, "it is no node yet, but %s%s%s", js(after, "Swarm.LocalNodeState"),
		               *js(after, "Swarm.Error") ? ": " : "", js(after, "Swarm.Error"));
	if (!rc)
		m->node = xstrdup(js(after, "Swarm.NodeID"));
	remote_api_fini(&there);
	return rc;
}

static int begin_cluster(struct machine *m, struct cluster *cl, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:{}}", "Spec");

	machine_say(m, "beginning a cluster");
	int rc = enter(m, "/swarm/init", body, err);
	if (!rc)
		rc = cluster_through(&m->at, cl, err);
	if (!rc)
		note(m, cl);
	return rc;
}

static int join(struct machine *m, struct mesh_err *err)
{
	if (m->node)
		return 0;
	JSON_CLEAN body = json_pack("{s:s,s:O}", "JoinToken", m->fleet->join_token, "RemoteAddrs", m->fleet->managers);
	if (m->work & WORK_JOIN)
		machine_say(m, "joining");
	return enter(m, "/swarm/join", body, err);
}

static int set_labels(struct cluster *cl, const struct machine *m, const struct str_list *labels, struct mesh_err *err)
{
	JSON_CLEAN node = NULL;
	int rc = labels->n ? api_get(cl->c, &node, err, "/nodes/%s", m->node) : 0;

	if (rc || !labels->n)
		return rc;
	json_t *spec = jo(node, "Spec");
	if (!json_is_object(jo(spec, "Labels")))
		json_object_set_new(spec, "Labels", json_object());
	for (size_t i = 0; i < labels->n; i++) {
		const char *eq = strchr(labels->v[i], '=');
		CLEAN_FREE char *key = eq ? xstrndup(labels->v[i], (size_t)(eq - labels->v[i])) : xstrdup(labels->v[i]);
		json_object_set_new(jo(spec, "Labels"), key, json_string(eq ? eq + 1 : ""));
	}
	return api_post(cl->c, spec, NULL, err, "/nodes/%s/update?version=%lld", m->node,
	                (long long)ji(node, "Version.Index"));
}

/* Waits until the cluster counts on every machine. */
static void await_ready(struct fleet *f, struct cluster *cl, const struct str_list *labels)
{
	const struct timespec pause = { .tv_nsec = 300000000 };
	int64_t end = clock_wall_ns() + READY_NS;
	struct mesh_err err = { 0 };
	size_t left;

	for (size_t i = 0; i < f->all.len; i++)
		if (f->all.data[i].rc >= 0)
			note(&f->all.data[i], cl);
	do {
		left = 0;
		int rc = cluster_refresh(cl, &err);
		for (size_t i = 0; i < f->all.len; i++) {
			struct machine *m = &f->all.data[i];
			const json_t *n = m->node ? cluster_node(cl, m->node) : NULL;
			if (m->rc != 0)
				continue;
			if (!rc && n && !strcmp(js(n, "Status.State"), "ready")) {
				m->rc = set_labels(cl, m, labels, &m->why);
				m->rc = m->rc ? m->rc : 1;
				if (m->rc < 0)
					machine_say(m, "failed: %s", m->why.msg);
			} else if (clock_wall_ns() > end) {
				m->rc = mesh_fail(&m->why, MESH_E_TIMEOUT, "the cluster does not see it as ready%s%s",
				                  rc ? ": " : "", rc ? err.msg : "");
				machine_say(m, "failed: %s", m->why.msg);
			}
			left += m->rc == 0;
		}
	} while (left && !nanosleep(&pause, NULL));
}

static int finish(struct machine *m, struct mesh_err *err)
{
	int rc = machine_await_driver(m, err);

	if (!rc)
		machine_say(m, "ready");
	return rc;
}

static void fail_all(struct fleet *f, const char *why)
{
	for (size_t i = 0; i < f->all.len; i++)
		if (f->all.data[i].rc >= 0) {
			f->all.data[i].rc = mesh_fail(&f->all.data[i].why, MESH_E_RUNTIME, "%s", why);
			machine_say(&f->all.data[i], "failed: %s", why);
		}
}

static int make_members(struct fleet *f, struct cluster *cl, struct machine *begins, struct mesh_err *err)
{
	JSON_CLEAN swarm = NULL;

	if (begins && begins->rc >= 0) {
		begins->rc = begin_cluster(begins, cl, &begins->why);
		if (begins->rc < 0)
			machine_say(begins, "failed: %s", begins->why.msg);
	}
	if (!cl->c) {
		fail_all(f, "there is no cluster to join, because the first machine failed");
		return 0;
	}
	int rc = cluster_refresh(cl, err);
	if (!rc)
		rc = api_get(cl->c, &swarm, err, "/swarm");
	if (rc)
		return rc;
	manager_addresses(cl, f->managers);
	for (size_t i = 0; begins && i < f->all.len; i++) { /* the new cluster's networks were not known before */
		struct machine *m = &f->all.data[i];
		if (m != begins && m->rc >= 0 && !facts_assess_networks(m->facts, cl->networks, m->findings)) {
			const json_t *last = json_array_get(m->findings, json_array_size(m->findings) - 1);
			m->rc = mesh_fail(&m->why, MESH_E_INVALID, "%s", js(last, "Text"));
			machine_say(m, "failed: %s", m->why.msg);
		}
	}
	bool manager = f->all.data[f->all.len - 1].manager;
	f->join_token = js(swarm, manager ? "JoinTokens.Manager" : "JoinTokens.Worker");
	fleet_each(f, join);
	return 0;
}

/* ---- the command --------------------------------------------------------------------------------- */

static void print_json(const struct fleet *f, bool dry)
{
	for (size_t i = 0; i < f->all.len; i++) {
		const struct machine *m = &f->all.data[i];
		JSON_CLEAN o =
			json_pack("{s:s,s:s,s:s,s:s,s:s,s:O}", "Target", m->at.target, "Name", js(m->facts, "host"),
		                  "NodeID", m->node ? m->node : "", "State",
		                  m->rc < 0 ? "failed"
		                  : dry     ? "checked"
		                            : "ready",
		                  "Error", m->rc < 0 ? mesh_err_text(&m->why, m->rc) : "", "Findings", m->findings);
		CLEAN_FREE char *text = json_line(o);
		puts(text);
	}
}

/* How to ask the new cluster from here, if nothing does it yet. */
static void print_use(const struct cluster *cl)
{
	const char *port = "";

	if (cl->c != &cl->own)
		return;
	for (size_t i = 0; i < cl->via.options.n; i++) {
		if (strncmp(cl->via.options.v[i], "Port=", 5) != 0)
			return; /* these belong into ssh's configuration */
		port = cl->via.options.v[i] + 5;
	}
	CLEAN_FREE char *host = remote_place(&cl->via);
	printf("\nTo use the cluster from here:\n  export MESH_HOST=ssh://%s%s%s\n  meshctl node ls\n", host,
	       *port ? ":" : "", port);
}

static int work(struct cli *c, struct fleet *f, struct cluster *cl, bool json, struct mesh_err *err)
{
	bool dry = flag_bool(c, "dry-run");
	size_t to_do = 0;

	if (cl->c)
		manager_addresses(cl, f->managers);
	f->tells_later = f->screen.quiet = true;
	fleet_each(f, machine_greet); /* questions of ssh come before the lines of progress */
	f->screen.quiet = json;
	fleet_each(f, machine_check);
	f->tells_later = false;
	look_for_cluster(f, cl);
	assess(f, cl, flag_bool(c, "keep-firewall"));
	struct machine *begins = founder(f, cl);
	if (!json)
		printf("\n");
	for (size_t i = 0; i < f->all.len; i++) {
		to_do += f->all.data[i].rc >= 0 && f->all.data[i].work;
		if (json)
			continue;
		print_findings(&f->all.data[i]);
		print_plan(&f->all.data[i], begins);
	}
	fflush(stdout);
	if (dry)
		return 0;
	if (to_do && !flag_bool(c, "yes")) {
		if (!isatty(0))
			return mesh_fail(err, MESH_E_USAGE,
			                 "nothing was changed: add --yes to go on without a question");
		if (!confirm("Go on?"))
			return mesh_fail(err, MESH_E_RUNTIME, "nothing was changed");
	}
	screen_free(&f->screen);
	f->screen = (struct screen){ .tty = f->screen.tty, .quiet = json };
	fleet_each(f, install);
	int rc = make_members(f, cl, begins, err);
	if (rc || !cl->c)
		return rc;
	await_ready(f, cl, flag_list(c, "label"));
	fleet_each(f, finish);
	return 0;
}

static int run_add(struct cli *c, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	struct cluster cl = { 0 };
	struct fleet f;

	if (*format && strcmp(format, "json"))
		return mesh_fail(err, MESH_E_USAGE, "--format '%s': must be json", format);
	fleet_init(&f, flag_list(c, "package"), false);
	f.address = flag_str(c, "advertise-addr");
	int rc = packages_check(&f.packages, &f.release, err);
	if (!rc)
		rc = add_targets(c, &f, err);
	if (!rc && !flag_bool(c, "init"))
		rc = cluster_open(c, &cl, err);
	if (!rc)
		rc = work(c, &f, &cl, *format != 0, err);
	size_t failed = fleet_failed(&f);
	if (!rc && *format)
		print_json(&f, flag_bool(c, "dry-run"));
	else if (!rc && !flag_bool(c, "dry-run") && failed < f.all.len)
		print_use(&cl);
	if (!rc && failed && !*format)
		fprintf(stderr, "%zu of %zu machines failed. The same command goes on where they are.\n", failed,
		        f.all.len);
	cluster_close(&cl);
	fleet_fini(&f);
	return rc ? rc : failed ? 1 : 0;
}

static const struct flag flags[] = {
	{ "advertise-addr", 0, F_STR, "ADDR|LINK", NULL,
	  "What the other machines reach these at (default: the address that reaches the managers)" },
	{ "dry-run", 'n', F_BOOL, NULL, NULL, "Only check the machines" },
	{ "format", 0, F_STR, NULL, NULL, "'json': an object for each machine, without progress", "json" },
	{ "identity", 'i', F_STR, "FILE", NULL, "ssh's private key" },
	{ "init", 0, F_BOOL, NULL, NULL, "Begin a new cluster with the first machine" },
	{ "keep-firewall", 0, F_BOOL, NULL, NULL, "Do not open ports in ufw or firewalld" },
	{ "label", 'l', F_LIST, "KEY=VALUE", NULL, "Label of the nodes, for constraints" },
	{ "manager", 0, F_BOOL, NULL, NULL, "Let them join as managers" },
	{ "option", 'o', F_LIST, "OPTION", NULL, "An option of ssh, as in its configuration file" },
	{ "package", 0, F_LIST, "FILE", NULL, "The package to install: meshd_*.deb or mesh-*.tar.gz" },
	{ "port", 'p', F_UINT, NULL, NULL, "ssh's port" },
	{ "yes", 'y', F_BOOL, NULL, NULL, "Do not ask before changing anything" },
};
const struct command cmd_machine_add = {
	.name = "add",
	.usage = "[user@]host[:port] [[user@]host[:port]...]",
	.summary = "Install meshd on machines over ssh, and join them",
	.more = "First checks all machines, without changing anything, and says what it found and what will\n"
		"happen. Then it asks. A machine with an error is left out.\n"
		"\n"
		"Uses the installed ssh with its configuration: names, keys, jump hosts, known hosts. The\n"
		"user must be root, or be allowed to use sudo without a password, and may then use the\n"
		"daemon.\n"
		"\n"
		"The machines join the cluster of the daemon that meshctl asks (-H, $MESH_HOST). If there is\n"
		"no daemon here, they join the cluster of the machines that were added from here before. If\n"
		"there are none, the first machine begins a new cluster.\n"
		"\n"
		"They get the release of this meshctl: --package, a package beside this program, or else the\n"
		"files that are installed here. After an interruption the same command does what is left.",
	.example = "  meshctl machine add root@10.0.0.2 root@10.0.0.3\n"
		   "  meshctl machine add --dry-run debian@10.0.0.4\n"
		   "  meshctl machine add --manager --label zone=b -p 2222 -i ~/.ssh/rented root@203.0.113.7",
	FLAGS(flags),
	.run = run_add,
	.min = 1,
	.max = -1,
	.local = true,
};
