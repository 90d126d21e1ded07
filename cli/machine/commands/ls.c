/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine ls: the cluster's nodes, and all other machines that this user or a provider knows. */
#include <string.h>

#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/core/show.h"
#include "cli/machine/commands/commands.h"
#include "cli/machine/created/inventory.h"

static const struct column columns[] = {
	{ "Name", "NAME" },     { "Address", "ADDRESS" },
	{ "User", "USER" },     { "Release", "RELEASE" },
	{ "State", "STATE" },   { "Role", "ROLE" },
	{ "Target", "TARGET" }, { "ID", "ID" },
	{ "Driver", "DRIVER" }, { "MachineID", "MACHINE ID" },
	{ "Pool", "POOL" },     { "Tag", "TAG" },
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

/* created: its record, or NULL. */
static void add_row(json_t *rows, json_t *r, const json_t *created)
{
	jset(r, "Driver", json_string(js(created, "Driver")));
	jset(r, "MachineID", json_string(js(created, "ID")));
	jset(r, "Pool", json_string(js(created, "Pool")));
	jset(r, "Tag", json_string(js(created, "Tag")));
	if (created && !*js(r, "Role") && (jo(created, "Seen.ID") || !*js(r, "User")))
		jset(r, "Address", json_string(js(created, "Seen.Address")));
	json_array_append_new(rows, r);
}

static const char *state_at_provider(const struct cluster *cl, const json_t *m)
{
	const char *state = js(m, "Seen.State");

	if (streq(state, "gone") && !jb(m, "Removing") && record_is_recent(m))
		return "requested";
	return streq(state, "running") && cl->c ? "not joined" : state;
}

static json_t *all_rows(const struct cluster *cl, const struct inventory *inv)
{
	json_t *rows = json_array();

	EACH(n, cl->nodes)
		add_row(rows, row(n, book_find(cl->book, js(n, "ID")), ""),
		        record_find(inv->machines, "NodeID", js(n, "ID")));
	EACH(m, inv->machines)
		if (!cluster_node(cl, js(m, "NodeID")))
			add_row(rows, row(NULL, m, state_at_provider(cl, m)), m);
	EACH(m, cl->book) {
		bool ours = streq(js(m, "Cluster"), js(cl->info, "Swarm.Cluster.ID"));
		if (!cluster_node(cl, js(m, "NodeID")) && !record_find(inv->machines, "Token", js(m, "Token")))
			add_row(rows,
			        row(NULL, m,
			            !cl->c ? "unknown"
			            : ours ? "removed"
			                   : "other cluster"),
			        record_is_created(m) ? m : NULL);
	}
	sort_rows(rows, "Name");
	return rows;
}

static void print_warnings(const struct inventory *inv)
{
	CLEAN_STRS struct str_list errors = { 0 };
	const json_t *m;
	size_t i;

	if (inv->no_cluster.code)
		fprintf(stderr, "%s\n", inv->no_cluster.msg);
	json_array_foreach(inv->machines, i, m)
		if (*js(m, "Seen.Error"))
			strs_add_once(&errors, js(m, "Seen.Error"));
	for (i = 0; i < errors.n; i++)
		fprintf(stderr, "WARNING: machines that are no nodes may be missing: %s\n", errors.v[i]);
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	struct cluster cl = { 0 };
	struct inventory inv = { 0 };
	int rc = inventory_open(c, &cl, &inv, err);
	JSON_CLEAN rows = all_rows(&cl, &inv);

	if (!rc && inv.no_cluster.code && !json_array_size(rows)) {
		*err = inv.no_cluster;
		rc = err->code;
	}
	if (!rc) {
		print_warnings(&inv);
		rc = list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
	}
	inventory_close(&inv);
	cluster_close(&cl);
	return rc;
}

static const struct flag flags[] = {
	INVENTORY_FLAGS,
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
const struct command cmd_machine_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List the machines of the cluster, and how they are reached by ssh",
	.more = "A machine without a user is a node that was not added from here. `meshctl machine add` notes how to\n"
		"reach it. The drivers of created machines are asked too, for those that are paid for but no nodes.",
	FLAGS(flags),
	.run = run_ls,
	.local = true,
	.example = "  meshctl machine ls\n"
		   "  meshctl machine ls --format '{{.Name}} {{.Target}}'\n"
		   "  meshctl machine ls --driver aws --driver-opt region=eu-west-1 --tag 8k2f0c7w1q9d4x6m3b5n7v1za",
};
