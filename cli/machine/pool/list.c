/* SPDX-License-Identifier: GPL-2.0-or-later */
/* meshctl machine pool ls, ps and inspect. */
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/machine/pool/commands.h"

int pools_get(struct cli *c, json_t **out, struct mesh_err *err)
{
	int rc = api_get(c, out, err, POOLS);

	return rc == MESH_E_NOT_FOUND ? mesh_fail(err, rc, "this daemon has no pools") : rc;
}

int64_t pool_machines_in(const json_t *pool, const char *state)
{
	int64_t n = 0;

	EACH(m, jo(pool, "Machines"))
		n += streq(js(m, "State"), state);
	return n;
}

/* ---- ls ---- */

static const struct column pool_columns[] = { { "Name", "NAME" },   { "Driver", "DRIVER" },  { "Machines", "MACHINES" },
	                                      { "Min", "MIN" },     { "Max", "MAX" },        { "Size", "SIZE" },
	                                      { "State", "STATE" }, { "Message", "MESSAGE" } };
static const struct list_view pool_view = {
	pool_columns, ARRAY_SIZE(pool_columns),
	"table {{.Name}}\t{{.Driver}}\t{{.Machines}}\t{{.Min}}\t{{.Max}}\t{{.Size}}\t{{.State}}\t{{.Message}}", "Name"
};

static const char *state_of(const json_t *p)
{
	if (*js(p, "Removal"))
		return "removing";
	if (jb(p, "Spec.Paused"))
		return "paused";
	return *js(p, "Error") ? "backing off" : *js(p, "ListError") ? "failing" : "active";
}

static json_t *message_of(const json_t *p)
{
	int64_t at;

	if (!*js(p, "Error"))
		return json_string(js(p, *js(p, "ListError") ? "ListError" : "Message"));
	if (parse_time(js(p, "RetryAt"), &at) || at <= clock_wall_ns())
		return json_string(js(p, "Error"));
	return json_sprintf("%s (again in %lld s)", js(p, "Error"),
	                    (long long)((at - clock_wall_ns()) / NS_PER_SEC + 1));
}

static json_t *size_of(const json_t *resources)
{
	char memory[32];

	format_bytes((double)ji(resources, "MemoryBytes"), memory, sizeof(memory));
	return resources ? json_sprintf("%g CPU, %s", (double)ji(resources, "NanoCPUs") / 1e9, memory)
	                 : json_string("");
}

static json_t *pool_row(const json_t *p)
{
	json_t *machines =
		json_sprintf("%lld/%zu", (long long)pool_machines_in(p, "ready"), json_array_size(jo(p, "Machines")));

	return json_pack("{s:s,s:s,s:o,s:I,s:I,s:o,s:s,s:o}", "Name", js(p, "Spec.Name"), "Driver",
	                 js(p, "Spec.Driver"), "Machines", machines, "Min", (json_int_t)ji(p, "Spec.Min"), "Max",
	                 (json_int_t)ji(p, "Spec.Max"), "Size", size_of(jo(p, "Template.Resources")), "State",
	                 state_of(p), "Message", message_of(p));
}

static int run_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN pools = NULL;
	JSON_CLEAN rows = json_array();
	int rc = pools_get(c, &pools, err);

	EACH(p, pools)
		json_array_append_new(rows, pool_row(p));
	return rc ?: list_print(&pool_view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

/* ---- ps ---- */

static const struct column machine_columns[] = { { "Name", "NAME" },       { "Pool", "POOL" },     { "ID", "ID" },
	                                         { "Address", "ADDRESS" }, { "State", "STATE" },   { "Since", "SINCE" },
	                                         { "Reason", "REASON" },   { "NodeID", "NODE ID" } };
static const struct list_view machine_view = { machine_columns, ARRAY_SIZE(machine_columns),
	                                       "table {{.Name}}\t{{.Address}}\t{{.State}}\t{{.Since}}\t{{.Reason}}",
	                                       "Name" };

static void add_machines(const json_t *p, json_t *rows)
{
	EACH(m, jo(p, "Machines")) {
		CLEAN_FREE char *since = age_of(js(m, "Since"));
		const char *address =
			js(m, *js(m, "Instance.Address") ? "Instance.Address" : "Instance.PrivateAddress");
		json_t *row =
			json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "Name", js(m, "Instance.Name"), "Pool",
		                  js(p, "Spec.Name"), "ID", js(m, "Instance.ID"), "Address", address, "State",
		                  js(m, "State"), "Since", since, "Reason", js(m, "Reason"), "NodeID", js(m, "NodeID"));
		json_array_append_new(rows, row);
	}
}

static int run_ps(struct cli *c, struct mesh_err *err)
{
	CLEAN_FREE char *name = c->nargs ? url_dup(c->args[0]) : NULL;
	JSON_CLEAN answer = NULL;
	JSON_CLEAN rows = json_array();
	int rc = name ? api_get(c, &answer, err, POOLS "/%s", name) : pools_get(c, &answer, err);

	add_machines(answer, rows);
	EACH(p, answer)
		add_machines(p, rows);
	return rc ?: list_print(&machine_view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

static int run_inspect(struct cli *c, struct mesh_err *err)
{
	return inspect_each(c, POOLS, "", NULL, err);
}

static const struct flag list_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display names" },
};
static const struct flag inspect_flags[] = { FORMAT_ITEM_FLAG };

const struct command cmd_pool_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List the pools, in the order in which they grow",
	FLAGS(list_flags),
	.run = run_ls,
	.example = "  meshctl machine pool ls",
};
const struct command cmd_pool_ps = {
	.name = "ps",
	.usage = "[POOL]",
	.summary = "List the machines of pools, and why each is there",
	FLAGS(list_flags),
	.run = run_ps,
	.max = 1,
	.comp = "pool",
	.example = "  meshctl machine pool ps\n"
		   "  meshctl machine pool ps --format '{{.Name}} {{.ID}}' web",
};
const struct command cmd_pool_inspect = {
	.name = "inspect",
	.usage = "POOL [POOL...]",
	.summary = "Display detailed information on pools",
	FLAGS(inspect_flags),
	.run = run_inspect,
	.min = 1,
	.max = -1,
	.comp = "pool",
	.example = "  meshctl machine pool inspect web",
};
