/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl policy": who may begin a connection with whom. */
#include <stdio.h>
#include <string.h>

#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/observe/policy.h"
#include "cli/core/show.h"

/* ---- ls ------------------------------------------------------------------------------------------ */

static const struct column columns[] = {
	{ "ID", "ID" },
	{ "Name", "SERVICE" },
	{ "CalledBy", "CALLED BY" },
	{ "Calls", "CALLS" },
	{ "WithoutEffect", "WITHOUT EFFECT" },
};
static const struct list_view view = { columns, ARRAY_SIZE(columns), "table {{.Name}}\t{{.CalledBy}}\t{{.Calls}}",
	                               "Name" };
static const struct list_view idle_view = { columns, ARRAY_SIZE(columns),
	                                    "table {{.Name}}\t{{.CalledBy}}\t{{.Calls}}\t{{.WithoutEffect}}", "Name" };

static json_t *joined(const json_t *list)
{
	struct buf b = { 0 };
	const json_t *v;
	size_t i;
	json_array_foreach(list, i, v)
		buf_printf(&b, "%s%s", i ? ", " : "", json_string_value(v));
	json_t *text = json_string(buf_str(&b));
	buf_fini(&b);
	return text;
}

static json_t *row_of(const json_t *service)
{
	json_t *row = json_object();
	json_object_set(row, "ID", jo(service, "ID"));
	json_object_set(row, "Name", jo(service, "Name"));
	for (size_t i = 2; i < ARRAY_SIZE(columns); i++)
		json_object_set_new(row, columns[i].field, joined(jo(service, columns[i].field)));
	return row;
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN services = NULL;
	JSON_CLEAN rows = json_array();
	const char *format = flag_str(c, "format");
	const json_t *s;
	size_t i, hidden = 0;
	bool idle = false;
	int rc = api_get(c, &services, err, "/_mesh/policy");
	if (rc < 0)
		return rc;
	json_array_foreach(services, i, s) {
		bool shown = jb(s, "Ruled") || flag_bool(c, "all");
		hidden += !shown;
		idle |= json_array_size(jo(s, "WithoutEffect")) > 0;
		if (shown)
			json_array_append_new(rows, row_of(s));
	}
	sort_rows(rows, "Name");
	rc = list_print(idle ? &idle_view : &view, rows, format, flag_bool(c, "quiet"), err);
	fflush(stdout);
	if (!rc && hidden && !*format && !flag_bool(c, "quiet"))
		fprintf(stderr, "%zu %sservice%s without rules: open to everybody on a common network (--all)\n",
		        hidden, json_array_size(rows) ? "other " : "", hidden == 1 ? "" : "s");
	return rc;
}

static const struct flag ls_flags[] = {
	{ "all", 'a', F_BOOL, NULL, NULL, "Also list services without rules" },
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List who may connect with whom",
	.more = "CALLED BY and CALLS name services, @stacks, vpn:peers, addresses and dns:hosts, with :PORT if\n"
		"only that port of the called end is open. Everybody: whoever shares a network, and clients of\n"
		"published ports, unless a rule of their own forbids it. WITHOUT EFFECT lists parts of the labels\n"
		"that let nobody through, such as the name of a service that does not exist.",
	FLAGS(ls_flags),
	.run = run_ls,
	.example = "  meshctl policy ls --all\n  meshctl policy --format '{{.Name}}: {{.CalledBy}}'",
};

/* ---- test ---------------------------------------------------------------------------------------- */

static void print_verdicts(const json_t *answer)
{
	const json_t *v;
	size_t i;
	json_array_foreach(jo(answer, "Verdicts"), i, v)
		printf("%s%s%s: %s\n", jb(v, "Allowed") ? "yes" : "no", *js(v, "Network") ? ", on network " : "",
		       js(v, "Network"), js(v, "Rule"));

	fflush(stdout);
	if (*js(answer, "Unknown"))
		fprintf(stderr, "not known: %s\n", js(answer, "Unknown"));
}

static int test(struct cli *c, bool *allowed, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	CLEAN_FREE char *from = url_dup(c->args[0]);
	CLEAN_FREE char *to = url_dup(c->args[1]);
	int rc = api_get(c, &answer, err, "/_mesh/policy/test?from=%s&to=%s", from, to);
	if (rc < 0)
		return rc;
	*allowed = jb(answer, "Allowed");
	if (!*flag_str(c, "format")) {
		print_verdicts(answer);
		return 0;
	}
	JSON_CLEAN items = json_array();
	json_array_append(items, answer);
	return inspect_print(items, flag_str(c, "format"), err);
}

/* Whoever asks in a script must not take an error for a "no". */
static int run_test(struct cli *c, struct mesh_err *err)
{
	bool allowed = false;
	int rc = test(c, &allowed, err);
	if (rc >= 0)
		return allowed ? 0 : 1;
	fprintf(stderr, "%s\n", mesh_err_text(err, rc));
	return 2;
}

static const struct flag test_flags[] = { FORMAT_ITEM_FLAG };
static const struct command sub_test = {
	.name = "test",
	.usage = "FROM TO[:PORT]",
	.summary = "Say whether one may connect with the other, and which rule decides",
	.more = "FROM and TO are services, vpn:PEER, addresses, or 'outside': all outside the cluster's networks.\n"
		"TO may also be dns:NAME, a host outside the cluster. The name is not looked up: the nodes\n"
		"say which addresses they have given FROM for it. Without any, a yes says what it assumes.\n"
		"PORT is the port that the called task listens on, not the published one. Without it, the\n"
		"question is about all ports. If both are on several networks, there is an answer for each.\n"
		"\n"
		"The exit status is 0 for yes, 1 for no, and 2 if there is no answer. Nothing is sent: a task\n"
		"that does not listen makes no difference.",
	FLAGS(test_flags),
	.run = run_test,
	.min = 2,
	.max = 2,
	.comp = "service",
	.example = "  meshctl policy test web db:5432\n"
		   "  meshctl policy test 192.0.2.7 web:80        # a client of a published port\n"
		   "  meshctl policy test vpn:laptop db:5432      # a peer of the VPN\n"
		   "  meshctl policy test web outside:443         # a server outside\n"
		   "  meshctl policy test web dns:api.pay.example:443",
};

/* ---- the group ----------------------------------------------------------------------------------- */

static const struct command *const subs[] = { &sub_ls, &policy_record_command, &sub_test, NULL };
const struct command cmd_policy = {
	.name = "policy",
	.summary = "Show who may connect with whom",
	.more = "Services say it with labels, which apply at once:\n"
		"\n"
		"  meshctl service update --label-add mesh.allow.from=web:5432 db    # nobody else calls db\n"
		"  meshctl service update --label-add mesh.allow.to=db,outside web   # web calls nobody else\n"
		"  meshctl service update --label-add mesh.allow.to=dns:api.pay.example:443 pay   # one host\n"
		"  meshctl network create -d overlay --opt mesh.default=deny shop    # only who is named connects\n"
		"\n"
		"\"meshctl policy\" alone is \"meshctl policy ls\".",
	.subs = subs,
	.bare = &sub_ls,
	.example = "  meshctl policy\n  meshctl policy test web db:5432\n  meshctl policy record db",
};
