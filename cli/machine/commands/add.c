/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl machine add: checks machines, says what it found and what will happen, and then does it. Each run begins with
 * what the machines say of themselves, so a run after an interruption does what is left.
 */
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/facts.h"
#include "cli/machine/join.h"
#include "cli/core/show.h"

/* ---- what was asked for -------------------------------------------------------------------------- */

static int add_targets(struct cli *c, struct fleet *f, struct mesh_err *err)
{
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
		fleet_ssh_flags(c, &r);
		book_share(&r);
		struct machine *m = fleet_add(f, &r);
		m->manager = flag_bool(c, "manager");
		m->address = flag_str(c, "advertise-addr");
		strs_add_all(&m->labels, flag_list(c, "label"));
	}
	return 0;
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

/* ---- the command --------------------------------------------------------------------------------- */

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

	f->tells_later = f->screen.quiet = true;
	fleet_each(f, machine_greet); /* questions of ssh come before the lines of progress */
	f->screen.quiet = json;
	join_check(f, cl, flag_bool(c, "keep-firewall"));
	f->tells_later = false;
	const struct machine *begins = join_founder(f, cl);
	if (!json)
		printf("\n");
	for (size_t i = 0; i < f->all.len; i++) {
		to_do += f->all.data[i].rc >= 0 && f->all.data[i].work;
		if (json)
			continue;
		machine_print_findings(&f->all.data[i]);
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
	return join_all(f, cl, err);
}

static int run_add(struct cli *c, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	struct cluster cl = { 0 };
	struct fleet f;

	if (*format && strcmp(format, "json"))
		return mesh_fail(err, MESH_E_USAGE, "--format '%s': must be json", format);
	fleet_init(&f, flag_list(c, "package"), false);
	f.joined = join_remember;
	int rc = packages_check(&f.packages, &f.release, err);
	if (!rc)
		rc = add_targets(c, &f, err);
	if (!rc && !flag_bool(c, "init"))
		rc = cluster_open(c, &cl, err);
	if (!rc)
		rc = work(c, &f, &cl, *format != 0, err);
	size_t failed = fleet_failed(&f);
	if (!rc && *format)
		fleet_print_json(&f, flag_bool(c, "dry-run"));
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
