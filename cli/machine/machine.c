/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine ls, ssh and scp. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/format.h"
#include "cli/machine/cluster.h"
#include "cli/machine/commands.h"
#include "cli/core/show.h"

/* ---- ls ------------------------------------------------------------------------------------------ */

static const struct column columns[] = {
	{ "Name", "NAME" },   { "Address", "ADDRESS" }, { "User", "USER" },     { "Release", "RELEASE" },
	{ "State", "STATE" }, { "Role", "ROLE" },       { "Target", "TARGET" }, { "ID", "ID" },
};
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Name}}\t{{.Address}}\t{{.User}}\t{{.Release}}\t{{.State}}\t{{.Role}}",
	                               "Name" };

/* "10.0.0.1:2377", "[fd00::1]:2377", or an address alone */
static char *without_port(const char *addr)
{
	if (*addr == '[')
		return xstrndup(addr + 1, strcspn(addr + 1, "]"));
	return strchr(addr, ':') == strrchr(addr, ':') ? xstrndup(addr, strcspn(addr, ":")) : xstrdup(addr);
}

/* node: as the cluster sees it, or NULL. m: as this user reaches it, or NULL. */
static json_t *row(const json_t *node, const json_t *m, const char *state)
{
	static const char *const roles[] = { "worker", "manager", "leader" };
	const char *target = js(m, "Target"), *at = strrchr(target, '@'), *addr = js(node, "Status.Addr");
	CLEAN_FREE char *user = at ? xstrndup(target, (size_t)(at - target)) : xstrdup("");

	if ((!*addr || !strcmp(addr, "0.0.0.0")) && *js(node, "ManagerStatus.Addr"))
		addr = js(node, "ManagerStatus.Addr");
	CLEAN_FREE char *plain = without_port(addr);
	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "Name",
	                 node ? js(node, "Description.Hostname") : js(m, "Name"), "Address",
	                 node ? plain
	                 : at ? at + 1
	                      : target,
	                 "User", user, "Release", js(node, "Description.Engine.EngineVersion"), "State",
	                 node ? js(node, "Status.State") : state, "Role", node ? roles[node_rank(node)] : "", "Target",
	                 target, "ID", node ? js(node, "ID") : js(m, "NodeID"));
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	struct cluster cl = { 0 };
	JSON_CLEAN rows = json_array();
	const json_t *n, *m;
	size_t i, k;
	int rc = cluster_open(c, &cl, err);

	if (rc && !json_array_size(cl.book)) {
		cluster_close(&cl);
		return rc;
	}
	if (rc)
		fprintf(stderr, "%s\n", err->msg);
	json_array_foreach(cl.nodes, i, n) {
		const json_t *known = NULL;
		json_array_foreach(cl.book, k, m)
			if (!strcmp(js(m, "NodeID"), js(n, "ID")))
				known = m;
		json_array_append_new(rows, row(n, known, ""));
	}
	json_array_foreach(cl.book, i, m)
		if (!cluster_node(&cl, js(m, "NodeID")))
			json_array_append_new(rows, row(NULL, m,
			                                !cl.c ? "unknown"
			                                : strcmp(js(m, "Cluster"), js(cl.info, "Swarm.Cluster.ID"))
			                                        ? "other cluster"
			                                        : "removed"));
	sort_rows(rows, "Name");
	rc = list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
	cluster_close(&cl);
	return rc;
}

/* ---- ssh, scp ------------------------------------------------------------------------------------ */

static int known(const json_t *book, const char *name, const json_t **out, struct mesh_err *err)
{
	*out = book_find(book, name);
	return *out ? 0
	            : mesh_fail(err, MESH_E_NOT_FOUND,
	                        "no machine '%s' was added from here, or more than one: see `meshctl machine ls`, and "
	                        "`meshctl machine add [user@]host` for nodes without a user",
	                        name);
}

static int become(const struct str_list *args, struct mesh_err *err)
{
	char **argv = xcalloc(args->n + 1, sizeof(*argv));

	memcpy(argv, args->v, args->n * sizeof(*argv));
	fflush(stdout);
	execvp(argv[0], argv);
	int rc = mesh_fail(err, -errno, "cannot run %s", argv[0]);
	free(argv);
	return rc;
}

static int run_ssh(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN book = NULL;
	struct str_list args = { 0 };
	struct remote r;
	const json_t *m;
	int rc = book_read(&book, err);

	if (!rc)
		rc = known(book, c->args[0], &m, err);
	if (rc)
		return rc;
	book_remote(m, true, &r);
	strs_add(&args, "ssh");
	remote_options(&r, &args);
	strs_add(&args, "--");
	strs_add(&args, r.target);
	for (int i = 1; i < c->nargs; i++)
		if (i > 1 || strcmp(c->args[i], "--"))
			strs_add(&args, c->args[i]);
	rc = become(&args, err);
	strs_clear(&args);
	remote_fini(&r);
	return rc;
}

/* "n2:/etc/hosts" -> "root@10.0.0.2:/etc/hosts", with the machine's options. Other words are files here. */
static int add_place(const json_t *book, const char *word, struct str_list *options, struct str_list *places,
                     struct mesh_err *err)
{
	const char *colon = strchr(word, ':'), *slash = strchr(word, '/');
	const json_t *m;
	struct remote r;

	if (!colon || (slash && slash < colon)) {
		CLEAN_FREE char *plain = xasprintf("%s%s", *word == '-' ? "./" : "", word);
		strs_add(places, plain);
		return 0;
	}
	CLEAN_FREE char *name = xstrndup(word, (size_t)(colon - word));
	int rc = known(book, name, &m, err);
	if (rc)
		return rc;
	book_remote(m, true, &r);
	remote_options(&r, options);
	CLEAN_FREE char *host = remote_place(&r);
	CLEAN_FREE char *place = xasprintf("%s%s", host, colon);
	strs_add(places, place);
	remote_fini(&r);
	return 0;
}

static int run_scp(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN book = NULL;
	struct str_list args = { 0 }, places = { 0 };
	int rc = book_read(&book, err);

	strs_add(&args, "scp");
	if (flag_bool(c, "recursive"))
		strs_add(&args, "-r");
	for (int i = 0; !rc && i < c->nargs; i++)
		rc = add_place(book, c->args[i], &args, &places, err);
	strs_add(&args, "--");
	for (size_t i = 0; i < places.n; i++)
		strs_add(&args, places.v[i]);
	if (!rc)
		rc = become(&args, err);
	strs_clear(&args);
	strs_clear(&places);
	return rc;
}

static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct flag scp_flags[] = {
	{ "recursive", 'r', F_BOOL, NULL, NULL, "Copy directories with all that is in them" },
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List the machines of the cluster, and how they are reached by ssh",
	.more = "A machine without a user is a node that was not added from here. `meshctl machine add` notes how to\n"
		"reach it.",
	FLAGS(ls_flags),
	.run = run_ls,
	.local = true,
	.example = "  meshctl machine ls\n"
		   "  meshctl machine ls --format '{{.Name}} {{.Target}}'",
};
static const struct command sub_ssh = {
	.name = "ssh",
	.usage = "NAME [COMMAND...]",
	.summary = "Log in to a machine, or run a command there",
	.run = run_ssh,
	.min = 1,
	.max = -1,
	.verbatim = true,
	.local = true,
	.comp = "node",
	.example = "  meshctl machine ssh n2\n"
		   "  meshctl machine ssh n2 journalctl -u meshd -n 20",
};
static const struct command sub_scp = {
	.name = "scp",
	.usage = "[NAME:]PATH [[NAME:]PATH...] [NAME:]PATH",
	.summary = "Copy files from or to machines",
	FLAGS(scp_flags),
	.run = run_scp,
	.min = 2,
	.max = -1,
	.local = true,
	.example = "  meshctl machine scp daemon.log n2:/tmp/\n"
		   "  meshctl machine scp -r n2:/var/log/nginx .",
};
static const struct command *const subs[] = { &cmd_machine_add,     &sub_ls, &cmd_machine_rm, &sub_scp, &sub_ssh,
	                                      &cmd_machine_upgrade, NULL };
const struct command cmd_machine = {
	.name = "machine",
	.summary = "Make other machines nodes of the cluster, over ssh",
	.subs = subs,
};
