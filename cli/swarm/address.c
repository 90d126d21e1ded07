/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Addresses of the cluster, which outlive the node that holds them. */
#include <stdio.h>
#include <unistd.h>

#include "base/os/clock.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/poller.h"
#include "cli/core/show.h"

#define PATH "/_mesh/addresses"
#define POLL_NS (100 * NS_PER_MS)
#define WAIT_NS (40 * NS_PER_SEC) /* longer than the leader waits for a check or a move, and an election */

static const char *first_problem(const json_t *a)
{
	const char *text = json_string_value(json_array_get(jo(a, "Problems"), 0));
	return text ? text : "";
}

/* 0: a node holds it; to: this one, unless it is "". 1: not yet. */
static int verdict(const json_t *a, const char *to, struct mesh_err *err)
{
	if (streq(js(a, "State"), "refused"))
		return mesh_fail(err, MESH_E_IN_USE, "%s is refused: %s", js(a, "Address"), js(a, "Reason"));
	if (*js(a, "TargetNodeID") || !jb(a, "Held"))
		return 1;
	if (*to && !streq(js(a, "NodeID"), to))
		return mesh_fail(err, MESH_E_RUNTIME, "%s is on %s: %s", js(a, "Address"), js(a, "Hostname"),
		                 js(a, "Reason"));
	return 0;
}

/* Waits for the end of what the daemon's answer has begun. */
static int follow(struct cli *c, const json_t *begun, struct mesh_err *err)
{
	CLEAN_FREE char *id = url_dup(js(begun, "ID"));
	struct mesh_err why = { 0 };
	struct poller poller = { .interval_ns = POLL_NS, .deadline_ns = poller_deadline(WAIT_NS) };

	for (; !poller_expired(&poller); poller_sleep(&poller)) {
		JSON_CLEAN a = NULL;
		why = (struct mesh_err){ 0 };
		int rc = api_get(c, &a, &why, PATH "/%s", id);
		if (poller_retries(&poller, rc, NULL))
			continue;
		if (rc == MESH_E_NOT_FOUND)
			return mesh_fail(err, rc, "%s was removed meanwhile", c->args[0]);
		if (rc)
			break;
		rc = verdict(a, js(begun, "TargetNodeID"), err);
		if (!rc && flag_bool(c, "quiet"))
			printf("%s\n", js(a, "Address"));
		else if (!rc)
			printf("%s is on %s\n", js(a, "Address"), js(a, "Hostname"));
		if (rc <= 0)
			return rc;
		snprintf(why.msg, sizeof(why.msg), "%s", first_problem(a));
	}
	return mesh_fail(err, MESH_E_TIMEOUT,
	                 "gave up waiting for %s%s%s. The cluster keeps trying: see 'meshctl address ls'", c->args[0],
	                 *why.msg ? ": " : "", why.msg);
}

static int finish(struct cli *c, const json_t *begun, struct mesh_err *err)
{
	if (!flag_bool(c, "detach"))
		return follow(c, begun, err);
	printf("%s\n", c->args[0]);
	return 0;
}

static int address_create(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN body =
		json_pack("{s:s,s:b,s:[]}", "Address", c->args[0], "Routed", flag_bool(c, "routed"), "Constraints");
	JSON_CLEAN answer = NULL;
	const struct str_list *constraints = flag_list(c, "constraint");
	json_t *text;
	size_t i;

	for (i = 0; i < constraints->n; i++)
		json_array_append_new(jo(body, "Constraints"), json_string(constraints->v[i]));
	int rc = api_post(c, body, &answer, err, PATH);
	json_array_foreach(jo(answer, "Warnings"), i, text)
		fprintf(stderr, "WARNING: %s\n", json_string_value(text));
	return rc ? rc : finish(c, answer, err);
}

static int address_move(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *address = url_dup(c->args[0]), *node = url_dup(c->nargs > 1 ? c->args[1] : "");
	JSON_CLEAN answer = NULL;
	int rc = api_post(c, NULL, &answer, err, PATH "/%s/move?node=%s", address, node);

	return rc ? rc : finish(c, answer, err);
}

static int address_rm(struct cli *c, struct mesh_err *err)
{
	return remove_each(c, PATH, flag_bool(c, "force") ? "?force=1" : "", err);
}

static int address_inspect(struct cli *c, struct mesh_err *err)
{
	return inspect_each(c, PATH, "", NULL, err);
}

static const char *state_of(const json_t *a)
{
	if (!streq(js(a, "State"), "active"))
		return js(a, "State");
	return *js(a, "TargetNodeID") ? "moving" : jb(a, "Held") ? "held" : "not held";
}

static json_t *row_of(const json_t *a)
{
	struct buf names = { 0 };
	size_t i, serving = 0;
	json_t *v;

	json_array_foreach(jo(a, "Nodes"), i, v)
		serving += jb(v, "Serves");
	json_array_foreach(jo(a, "Services"), i, v)
		buf_printf(&names, "%s%s", i ? ", " : "", json_is_string(v) ? json_string_value(v) : "");
	CLEAN_FREE char *services = buf_take_str(&names), *age = age_of(js(a, "Since"));
	CLEAN_FREE char *nodes = xasprintf("%zu/%zu", serving, json_array_size(jo(a, "Nodes")));
	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "ID", js(a, "ID"), "Address", js(a, "Address"),
	                 "Mode", jb(a, "Routed") ? "routed" : "link", "Node", jb(a, "Held") ? js(a, "Hostname") : "",
	                 "State", state_of(a), "Since", age, "Nodes", nodes, "Services", services, "Problem",
	                 first_problem(a));
}

static const struct column columns[] = {
	{ "ID", "ID" },       { "Address", "ADDRESS" },   { "Mode", "MODE" },
	{ "Node", "NODE" },   { "State", "STATE" },       { "Since", "SINCE" },
	{ "Nodes", "NODES" }, { "Services", "SERVICES" }, { "Problem", "PROBLEM" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Address}}\t{{.Mode}}\t{{.Node}}\t{{.State}}\t{{.Since}}\t{{.Nodes}}\t{{.Services}}\t{{.Problem}}",
	"Address"
};

static int address_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN all = NULL;
	JSON_CLEAN rows = json_array();
	int rc = api_get(c, &all, err, PATH);

	if (rc)
		return rc;
	EACH(a, all)
		json_array_append_new(rows, row_of(a));
	sort_rows(rows, "Address");
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static const struct flag create_flags[] = {
	{ "constraint", 0, F_LIST, NULL, NULL, "Only nodes that meet this hold it (node.labels.edge==true)" },
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting until a node holds it" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display the address" },
	{ "routed", 0, F_BOOL, NULL, NULL,
	  "A router or a cloud sends it to the nodes, although it is in their subnet" },
};
static const struct flag move_flags[] = {
	{ "detach", 'd', F_BOOL, NULL, NULL, "Exit immediately instead of waiting until it has moved" },
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display the address" },
};
static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display addresses" },
};
static const struct flag inspect_flags[] = { FORMAT_ITEM_FLAG };
static const struct flag rm_flags[] = {
	{ "force", 'f', F_BOOL, NULL, NULL, "Also if services name it" },
};
static const struct command sub_create = {
	.name = "create",
	.usage = "ADDRESS",
	.summary = "Give the cluster an address",
	.more = "Choose a free address of the nodes' subnet. One node answers for it, and another takes\n"
		"over when that one fails. An address outside their subnets is routed: BIRD announces it\n"
		"to your routers, or the address-program of meshd.conf tells your cloud.",
	FLAGS(create_flags),
	.run = address_create,
	.min = 1,
	.max = 1,
	.example = "  meshctl address create 192.0.2.50\n"
		   "  meshctl address create --constraint node.labels.edge==true 2001:db8::50",
};
static const struct command sub_inspect = {
	.name = "inspect",
	.usage = "ADDRESS [ADDRESS...]",
	.summary = "Show addresses, and what each node says about them",
	FLAGS(inspect_flags),
	.run = address_inspect,
	.min = 1,
	.max = -1,
	.comp = "address",
	.example = "  meshctl address inspect --format '{{.Hostname}}' 192.0.2.50",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List addresses and the nodes that hold them",
	FLAGS(ls_flags),
	.run = address_ls,
	.example = "  meshctl address ls",
};
static const struct command sub_move = {
	.name = "move",
	.usage = "ADDRESS [NODE]",
	.summary = "Move an address to another node",
	.more = "Without a node it goes to the one that has the fewest. Open connections go on.",
	FLAGS(move_flags),
	.run = address_move,
	.min = 1,
	.max = 2,
	.comp = "address",
	.example = "  meshctl address move 192.0.2.50 node2",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "ADDRESS [ADDRESS...]",
	.summary = "Remove addresses",
	FLAGS(rm_flags),
	.run = address_rm,
	.min = 1,
	.max = -1,
	.comp = "address",
	.example = "  meshctl address rm 192.0.2.50",
};
static const struct command *const subs[] = { &sub_create, &sub_inspect, &sub_ls, &sub_move, &sub_rm, NULL };
const struct command cmd_address = {
	.name = "address",
	.summary = "Manage addresses that outlive their node",
	.subs = subs,
	.example = "  meshctl address create 192.0.2.50\n"
		   "  meshctl address ls",
};
