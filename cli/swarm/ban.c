/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Clients that may use no published port of the cluster. */
#include <stdio.h>

#include "base/os/clock.h"
#include "cli/commands.h"
#include "cli/core/api.h"
#include "cli/core/show.h"
#include "cli/swarm/blocklist.h"

#define FILE_MAX (64u << 20)

static int read_addresses(const char *path, json_t *out, struct mesh_err *err)
{
	char text[BAN_TEXT_MAX];
	struct ban_list bans = { 0 };
	struct bytes file = { 0 };
	int rc = read_input(path, FILE_MAX, &file, err);

	if (rc)
		return rc;
	rc = blocklist_parse((const char *)file.p, file.n, &bans, err);
	for (size_t i = 0; !rc && i < bans.len; i++)
		json_array_append_new(out, json_string(ban_format(&bans.data[i], text)));
	bytes_set(&file, NULL, 0);
	vec_fini(&bans);
	return rc ? mesh_wrap(err, rc, "%s", streq(path, "-") ? "standard input" : path) : 0;
}

/* Sends the addresses of the arguments and of --file. *answer stays NULL if the file has none. */
static int post(struct cli *c, const char *path, int64_t duration_ns, json_t **answer, struct mesh_err *err)
{
	JSON_CLEAN body = json_pack("{s:[],s:I}", "Addresses", "Duration", (json_int_t)duration_ns);
	json_t *addresses = jo(body, "Addresses");
	int rc = 0;

	for (int i = 0; i < c->nargs; i++)
		json_array_append_new(addresses, json_string(c->args[i]));
	if (flag_given(c, "file"))
		rc = read_addresses(flag_str(c, "file"), addresses, err);
	else if (!c->nargs)
		rc = mesh_fail(err, MESH_E_INVALID, "an address or --file is needed. See '%s --help'.", c->path);
	return rc || !json_array_size(addresses) ? rc : api_post(c, body, answer, err, "%s", path);
}

static int ban_add(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;

	if (flag_given(c, "for") && flag_int(c, "for") <= 0)
		return mesh_fail(err, MESH_E_INVALID, "--for needs a time above zero; without it a ban has no end");
	int rc = post(c, "/_mesh/bans", flag_int(c, "for"), &answer, err);
	EACH(text, jo(answer, "Warnings"))
		fprintf(stderr, "WARNING: %s\n", json_string_value(text));
	for (int k = 0; !rc && k < c->nargs; k++)
		printf("%s\n", c->args[k]);
	return rc;
}

static int ban_rm(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	int rc = post(c, "/_mesh/bans/remove", 0, &answer, err);

	if (rc || flag_bool(c, "force"))
		return rc;
	EACH(text, jo(answer, "Missing"))
		fprintf(stderr, "%s is not banned; 'meshctl ban ls' shows what is, ranges too\n",
		        json_string_value(text));
	return json_array_size(jo(answer, "Missing")) != 0;
}

static const struct column columns[] = { { "Address", "ADDRESS" }, { "ExpiresAt", "EXPIRES" } };
static const struct list_view view = { columns, ARRAY_SIZE(columns), "table {{.Address}}\t{{.ExpiresAt}}", "Address" };

static int ban_ls(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN rows = NULL;
	int rc = api_get(c, &rows, err, "/_mesh/bans");

	if (rc < 0)
		return rc;
	sort_rows(rows, "Address");
	EACH(o, rows) {
		CLEAN_FREE char *end = local_time_of(js(o, "ExpiresAt"));
		json_object_set_new(o, "ExpiresAt", json_string(*end ? end : "never"));
	}
	return list_print(&view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

#define FILE_FLAG { "file", 0, F_STR, "file", NULL, "Read an address from each line ('-': standard input)" }
static const struct flag add_flags[] = {
	FILE_FLAG,
	{ "for", 0, F_DURATION, NULL, NULL, "How long the ban lasts (default: until it is removed)" },
};
static const struct flag ls_flags[] = {
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display addresses" },
};
static const struct flag rm_flags[] = {
	FILE_FLAG,
	{ "force", 'f', F_BOOL, NULL, NULL, "An address that is not banned is no error" },
};
static const struct command sub_add = {
	.name = "add",
	.usage = "[ADDRESS...]",
	.summary = "Ban addresses or ranges; the word add may be left out",
	.more = "All nodes drop what these clients send to published ports, also on open\n"
		"connections. Other ports of the machines, as that of ssh, stay open.",
	FLAGS(add_flags),
	.run = ban_add,
	.max = -1,
	.example = "  meshctl ban 203.0.113.9 --for 1h\n"
		   "  meshctl ban 2001:db8:bad::/48\n"
		   "  meshctl ban --file blocklist.txt",
};
static const struct command sub_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List bans",
	FLAGS(ls_flags),
	.run = ban_ls,
	.example = "  meshctl ban ls",
};
static const struct command sub_rm = {
	.name = "rm",
	.alias = "remove",
	.usage = "[ADDRESS...]",
	.summary = "End bans",
	FLAGS(rm_flags),
	.run = ban_rm,
	.max = -1,
	.example = "  meshctl ban rm 203.0.113.9\n"
		   "  meshctl ban ls -q | meshctl ban rm --file -",
};
static const struct command *const subs[] = { &sub_add, &sub_ls, &sub_rm, NULL };
const struct command cmd_ban = {
	.name = "ban",
	.summary = "Keep clients from all published ports",
	.subs = subs,
	.bare = &sub_add,
	.example = "  meshctl ban 203.0.113.9 --for 1h\n"
		   "  meshctl ban --file blocklist.txt",
};
