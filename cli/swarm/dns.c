/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The cluster's DNS records, and the domains that have name servers of their own. */
#include <stdio.h>

#include "base/core/buf.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"
#include "cli/service/delivery.h"

constexpr int64_t POLL_NS = 10 * NS_PER_MS;
constexpr int64_t DELIVERY_NS = 5 * NS_PER_SEC;

static bool await_delivery(struct cli *c)
{
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(DELIVERY_NS) };

	for (;; poller_sleep(&poller)) {
		bool delivered = false;
		if (!poller_retries(&poller, delivery_fetch(c, &delivered), NULL) &&
		    (delivered || poller_expired(&poller)))
			return delivered;
	}
}

/* Sends the first argument as the name, and the others as its values. */
static int change(struct cli *c, const char *path, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:[]}", "Values");
	for (int i = 0; i < c->nargs; i++) {
		if (!json_text_ok(c->args[i]))
			return mesh_fail(err, MESH_E_INVALID, "names and addresses are written in ASCII");
		if (i)
			json_array_append_new(jo(body, "Values"), json_string(c->args[i]));
	}
	jset(body, "Name", json_string(c->args[0]));

	/* An empty variable in a script must not give the record to all networks. */
	if (flag_known(c, "network") && flag_given(c, "network")) {
		const char *network = flag_str(c, "network");
		if (!*network || !json_text_ok(network))
			return mesh_fail(err, MESH_E_INVALID, "--network needs the name of a network");
		jset(body, "Network", json_string(network));
	}
	if (flag_known(c, "replace"))
		jset(body, "Replace", json_boolean(flag_bool(c, "replace")));

	int rc = api_post(c, body, NULL, err, "/_mesh/dns/%s", path);
	if (rc)
		return rc;

	if (!await_delivery(c))
		fputs("WARNING: the change is stored, but not all nodes have confirmed it yet; see 'meshctl node ls'\n",
		      stderr);
	printf("%s\n", c->args[0]);
	return 0;
}

static int dns_add(struct cli *c, struct mesh_err *err)
{
	return change(c, "records", err);
}

static int dns_forward(struct cli *c, struct mesh_err *err)
{
	return change(c, "forwards", err);
}

static int dns_rm(struct cli *c, struct mesh_err *err)
{
	return change(c, "remove", err);
}

static const struct column columns[] = {
	{ "Name", "NAME" }, { "Type", "TYPE" }, { "Value", "VALUE" }, { "Network", "NETWORK" }
};
static const struct list_view view = { columns, ARRAY_SIZE(columns),
	                               "table {{.Name}}\t{{.Type}}\t{{.Value}}\t{{.Network}}", "Name" };

static void add_row(json_t *rows, const char *name, const char *type, const char *value, const char *network)
{
	json_array_append_new(
		rows, json_pack("{s:s,s:s,s:s,s:s}", "Name", name, "Type", type, "Value", value, "Network", network));
}

static char *joined(const json_t *texts)
{
	struct buf all = { 0 };
	EACH(text, texts)
		buf_printf(&all, "%s%s", all.len ? ", " : "", json_string_value(text) ?: "");
	return buf_take_str(&all);
}

static int dns_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &all, err, "/_mesh/dns");
	if (rc)
		return rc;

	EACH(r, jo(all, "Records")) {
		CLEAN_FREE char *addresses = joined(jo(r, "Addresses"));
		const char *target = js(r, "Target");
		if (*target)
			add_row(rows, js(r, "Name"), "name", target, js(r, "Network"));
		else
			add_row(rows, js(r, "Name"), "address", addresses, js(r, "Network"));
	}
	EACH(f, jo(all, "Forwards")) {
		CLEAN_FREE char *servers = joined(jo(f, "Servers"));
		add_row(rows, js(f, "Domain"), "forward", servers, "");
	}
	sort_rows(rows, "Name");
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static const struct flag add_flags[] = {
	{ "network", 0, F_STR, "network", NULL, "Only the tasks on this network get the record", "network" },
	{ "replace", 0, F_BOOL, NULL, NULL, "Drop what the record has led to so far" },
};
static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct flag rm_flags[] = {
	{ "network", 0, F_STR, "network", NULL, "The network of the record", "network" },
};
static const struct command sub_add = {
	.name = "add",
	.usage = "NAME ADDRESS...|TARGET",
	.summary = "Give a name addresses, or those of another name",
	.more = "A record keeps the addresses that it has, unless you give --replace. The target is\n"
		"a name of the cluster, or one outside. No task is restarted.",
	FLAGS(add_flags),
	.run = dns_add,
	.min = 2,
	.max = -1,
	.example = "  meshctl dns add nas.corp.example 192.0.2.7 2001:db8::7\n"
		   "  meshctl dns add postgres db.shop.internal --network shop_default",
};
static const struct command sub_forward = {
	.name = "forward",
	.usage = "DOMAIN|RANGE SERVER...",
	.summary = "Have other name servers answer for a domain",
	.more = "Up to three servers are asked in their order, and take the place of earlier ones.\n"
		"A range of addresses stands for its reverse lookups. Write another port as\n"
		"10.8.0.1#5353.",
	.run = dns_forward,
	.min = 2,
	.max = -1,
	.example = "  meshctl dns forward corp.example 10.8.0.1\n"
		   "  meshctl dns forward 10.8.0.0/16 10.8.0.1",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List records and forwarded domains",
	FLAGS(ls_flags),
	.run = dns_ls,
	.example = "  meshctl dns ls",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "NAME [ADDRESS...]",
	.summary = "Remove a record, some of its addresses, or a forwarded domain",
	FLAGS(rm_flags),
	.run = dns_rm,
	.min = 1,
	.max = -1,
	.example = "  meshctl dns rm nas.corp.example 2001:db8::7\n"
		   "  meshctl dns rm corp.example",
};
static const struct command *const subs[] = { &sub_add, &sub_forward, &sub_ls, &sub_rm, NULL };
const struct command cmd_dns = {
	.name = "dns",
	.summary = "Manage DNS records and forwarded domains",
	.subs = subs,
	.example = "  meshctl dns add nas.corp.example 192.0.2.7\n"
		   "  meshctl dns forward corp.example 10.8.0.1",
};
