/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * meshctl volume ls. People see the copies on all nodes. With docker's flags it lists this node's volumes, because scripts
 * give those names to volume rm and volume inspect.
 */
#include <stdio.h>

#include "base/core/buf.h"
#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/restoring.h"
#include "cli/core/show.h"
#include "cli/core/units.h"
#include "cli/volume/commands.h"

#define LOCAL_COLUMNS 4
static const struct column columns[] = {
	{ "Driver", "DRIVER" }, { "Name", "VOLUME NAME" }, { "Scope", "SCOPE" },   { "Mountpoint", "MOUNTPOINT" },
	{ "Node", "NODE" },     { "Size", "SIZE" },        { "State", "STATE" },   { "Users", "USED BY" },
	{ "Bytes", "BYTES" },   { "NodeID", "NODE ID" },   { "Backup", "BACKUP" },
};
static const struct list_view local_view = { columns, LOCAL_COLUMNS, "table {{.Driver}}\t{{.Name}}", "Name" };
#define CLUSTER_TABLE "table {{.Driver}}\t{{.Name}}\t{{.Node}}\t{{.Size}}\t{{.State}}\t{{.Users}}"
#define BACKUP_COLUMNS 1 /* the last ones, of a cluster that makes backups */
static const struct list_view cluster_view = { columns, ARRAY_SIZE(columns) - BACKUP_COLUMNS, CLUSTER_TABLE, "Name" };
static const struct list_view backups_view = { columns, ARRAY_SIZE(columns), CLUSTER_TABLE "\t{{.Backup}}", "Name" };

/* ---- this node ---- */

static void print_warnings(const json_t *answer)
{
	EACH(v, jo(answer, "Warnings"))
		if (json_is_string(v))
			fprintf(stderr, "%s\n", json_string_value(v));
}

static int local_rows(struct cli *c, const struct str_list *filter, json_t *rows, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;

	CLEAN_FREE char *filters = api_filters(filter, err);
	if (!filters)
		return MESH_E_USAGE;
	int rc = api_get(c, &answer, err, "/volumes%s%s", *filters ? "?" : "", filters);
	if (rc < 0)
		return rc;
	print_warnings(answer);
	if (jo(answer, "Volumes"))
		sort_rows(jo(answer, "Volumes"), "Name");
	EACH(v, jo(answer, "Volumes"))
		json_array_append_new(rows,
		                      json_pack("{s:s,s:s,s:s,s:s}", "Driver", js(v, "Driver"), "Name", js(v, "Name"),
		                                "Scope", js(v, "Scope"), "Mountpoint", js(v, "Mountpoint")));
	return 0;
}

static int list_local(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN rows = json_array();
	int rc = local_rows(c, flag_list(c, "filter"), rows, err);
	return rc ? rc : list_print(&local_view, rows, flag_str(c, "format"), flag_bool(c, "quiet"), err);
}

/* ---- all nodes ---- */

static void put_users(struct buf *b, const json_t *names)
{
	EACH(name, names)
		buf_printf(b, "%s%s", b->len ? ", " : "", json_is_string(name) ? json_string_value(name) : "");
}

static const char *words_of(const json_t *status)
{
	static const char *const words[][2] = {
		{ "auto", ", can fail over" },
		{ "manual", ", fails over by hand" },
		{ "pending", ", cannot fail over yet" },
		{ "blocked", ", cannot fail over" },
		{ "frozen", ", frozen" },
	};
	for (size_t i = 0; i < ARRAY_SIZE(words); i++)
		if (streq(js(status, "State"), words[i][0]))
			return words[i][1];
	return "";
}

/* status: of the volume; may be NULL. */
static char *state_of(const json_t *copy, const json_t *status)
{
	struct buf b = { 0 };
	char age[CLOCK_TEXT_MAX];
	buf_puts(&b, js(copy, "State"));
	if (*js(copy, "TakenAt"))
		buf_printf(&b, ", %s ago", duration_format(ji(copy, "AgeSeconds") * NS_PER_SEC, age));
	else if (streq(js(copy, "State"), "standby"))
		buf_puts(&b, ", first pass");
	if (*js(copy, "Error"))
		buf_puts(&b, ", failing");
	if (jb(copy, "Diverged"))
		buf_puts(&b, ", diverged");
	if (!streq(js(copy, "NodeState"), "ready"))
		buf_printf(&b, ", node %s", js(copy, "NodeState"));
	if (streq(js(status, "NodeID"), js(copy, "NodeID")))
		buf_puts(&b, words_of(status));
	return buf_take_str(&b);
}

static json_t *row_of(const char *name, const json_t *copy, const json_t *status)
{
	char size[32] = "N/A", bytes[24] = "";
	struct buf users = { 0 };
	if (ji(copy, "Size") >= 0) {
		format_size((double)ji(copy, "Size"), 3, size, sizeof(size));
		snprintf(bytes, sizeof(bytes), "%lld", (long long)ji(copy, "Size"));
	}
	put_users(&users, jo(copy, "Services"));
	put_users(&users, jo(copy, "Containers"));
	CLEAN_FREE char *used = buf_take_str(&users);
	CLEAN_FREE char *state = state_of(copy, status);
	return json_pack("{s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s,s:s}", "Driver",
	                 *js(copy, "Driver") ? js(copy, "Driver") : "local", "Name", name, "Scope", "local",
	                 "Mountpoint", "", "Node", js(copy, "Hostname"), "NodeID", js(copy, "NodeID"), "Size", size,
	                 "Bytes", bytes, "State", state, "Users", used);
}

/* Adds what only this node knows: where its volumes are, and the anonymous ones. */
static void merge_local(json_t *rows, json_t *local, const json_t *info)
{
	JSON_CLEAN here = json_object();
	EACH(row, rows)
		if (streq(js(row, "NodeID"), js(info, "Swarm.NodeID")))
			json_object_set(here, js(row, "Name"), row);
	EACH(row, local) {
		json_t *known = json_object_get(here, js(row, "Name"));
		if (!known) {
			JSON_CLEAN copy = json_pack("{s:s,s:s,s:s,s:i}", "NodeID", js(info, "Swarm.NodeID"), "Hostname",
			                            js(info, "Name"), "NodeState", "ready", "Size", -1);
			json_array_append_new(rows, known = row_of(js(row, "Name"), copy, NULL));
		}
		json_object_update(known, row);
	}
}

static bool has_key(const char *filter, const char *key)
{
	return strncmp(filter, key, strlen(key)) == 0 && filter[strlen(key)] == '=';
}

static bool matches(const json_t *row, const char *key, const char *value)
{
	if (streq(key, "name"))
		return strstr(js(row, "Name"), value);
	if (streq(key, "node"))
		return streq(js(row, "Node"), value) || streq(js(row, "NodeID"), value);
	/* Nothing is known of the users of an anonymous volume, so it is never called dangling. */
	return (*js(row, "State") && !starts_with(js(row, "State"), "standby") && !*js(row, "Users")) ==
	       (parse_bool(value) == 1);
}

static const char *const keys[] = { "name", "node", "dangling" };

/* Filters with the same key are alternatives. */
static bool passes(const json_t *row, const struct str_list *filters)
{
	for (size_t k = 0; k < ARRAY_SIZE(keys); k++) {
		bool asked = false, found = false;
		for (size_t i = 0; i < filters->n; i++)
			if (has_key(filters->v[i], keys[k])) {
				asked = true;
				found = found || matches(row, keys[k], strchr(filters->v[i], '=') + 1);
			}
		if (asked && !found)
			return false;
	}
	return true;
}

static int check_filters(const struct str_list *filters, struct mesh_err *err)
{
	for (size_t i = 0; i < filters->n; i++) {
		const char *f = filters->v[i];
		if (!has_key(f, "name") && !has_key(f, "node") &&
		    !(has_key(f, "dangling") && parse_bool(strchr(f, '=') + 1) >= 0))
			return mesh_fail(err, MESH_E_USAGE,
			                 "invalid filter '%.60s': the list of all nodes has name=TEXT, node=NODE and "
			                 "dangling=true|false",
			                 f);
	}
	return 0;
}

static void add_backup(json_t *row, const json_t *volumes)
{
	CLEAN_FREE char *age = age_of(js(list_find(volumes, "Name", js(row, "Name")), "BackupAt"));
	json_object_set_new(row, "Backup", *age ? json_sprintf("%s ago", age) : json_string("never"));
}

/* Users know a folder by its path, which all commands take for its name. */
static void show_path(json_t *row, const json_t *volumes)
{
	json_t *path = jo(list_find(volumes, "Name", js(row, "Name")), "Path");
	if (!path)
		return;

	json_object_set(row, "Name", path);
	json_object_set(row, "Mountpoint", path);
}

static void print_notes(struct cli *c, const json_t *answer)
{
	fflush(stdout);
	EACH(v, jo(answer, "Volumes")) {
		if (*js(v, "Status.Remedy"))
			fprintf(stderr, "WARNING: %s; %s\n", js(v, "Status.Message"), js(v, "Status.Remedy"));
		else if (*js(v, "Status.StayBehind"))
			fprintf(stderr, "If %s fails over, its tasks leave behind: %s\n", js(v, "Name"),
			        js(v, "Status.StayBehind"));
	}
	restoring_print_note(c);
}

/* A share is no folder. An anonymous volume that is no data is listed only on its own node, as Docker does. */
static bool is_shown(const json_t *volume, const json_t *copy, const json_t *info)
{
	if (*js(volume, "Path"))
		return !jb(copy, "Shared") || jb(copy, "File");
	if (!*js(volume, "WrittenBy") || streq(js(copy, "NodeID"), js(info, "Swarm.NodeID")))
		return true;
	return jb(copy, "Written") || json_array_size(jo(copy, "Bound")) || !streq(js(copy, "State"), "in use");
}

static int print_cluster(struct cli *c, const json_t *answer, struct mesh_err *err)
{
	JSON_CLEAN rows = json_array();
	JSON_CLEAN local = json_array();
	JSON_CLEAN shown = json_array();
	JSON_CLEAN info = NULL;

	int rc = local_rows(c, &(struct str_list){ 0 }, local, err);
	if (!rc)
		rc = api_get(c, &info, err, "/info");
	if (rc)
		return rc;
	EACH(v, jo(answer, "Volumes"))
		EACH(copy, jo(v, "Copies"))
			if (is_shown(v, copy, info))
				json_array_append_new(rows, row_of(js(v, "Name"), copy, jo(v, "Status")));
	merge_local(rows, local, info);
	EACH(v, rows) {
		CLEAN_FREE char *order = xasprintf("%s %s", js(v, "Name"), js(v, "Node"));
		json_object_set_new(v, "order", json_string(order));
	}
	sort_rows(rows, "order");
	const char *last = "";
	EACH(v, rows) {
		json_object_del(v, "order");
		if (!passes(v, flag_list(c, "filter")) || (flag_bool(c, "quiet") && streq(last, js(v, "Name"))))
			continue;
		if (jb(answer, "Backups"))
			add_backup(v, jo(answer, "Volumes"));
		json_array_append(shown, v);
		last = js(v, "Name");
	}
	EACH(v, shown)
		show_path(v, jo(answer, "Volumes"));
	rc = list_print(jb(answer, "Backups") ? &backups_view : &cluster_view, shown, flag_str(c, "format"),
	                flag_bool(c, "quiet"), err);
	print_warnings(answer);
	if (!flag_given(c, "format") && !flag_given(c, "filter") && !flag_bool(c, "quiet"))
		print_notes(c, answer);
	return rc;
}

/* Do the flags ask for something that only the list of all nodes has? */
static bool asks_for_all(const struct cli *c)
{
	for (size_t i = LOCAL_COLUMNS; i < ARRAY_SIZE(columns); i++) {
		CLEAN_FREE char *field = xasprintf(".%s", columns[i].field);
		if (strstr(flag_str(c, "format"), field))
			return true;
	}
	for (size_t i = 0; i < flag_list(c, "filter")->n; i++)
		if (has_key(flag_list(c, "filter")->v[i], "node"))
			return true;
	return flag_bool(c, "all-nodes");
}

static int run(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	bool all = asks_for_all(c);
	if (!all && (flag_given(c, "filter") || flag_given(c, "format") || flag_bool(c, "quiet")))
		return list_local(c, err);
	int rc = check_filters(flag_list(c, "filter"), err);
	if (!rc)
		rc = api_ping(c, err);
	if (rc)
		return rc;
	rc = api_get(c, &answer, err, "/_mesh/volumes?quick=1");
	if (!rc)
		return print_cluster(c, answer, err);
	if (all)
		return rc;
	/* A worker, a node outside a cluster, or Docker's engine knows its own volumes only. */
	if (rc != MESH_E_NOT_FOUND && err->cause != CAUSE_NOT_MANAGER)
		fprintf(stderr, "Only this node's volumes are listed. %s\n", err->msg);
	*err = (struct mesh_err){ 0 };
	rc = list_local(c, err);
	volume_warn_of_frozen(c);
	return rc;
}

static const struct flag flags[] = {
	{ "all-nodes", 0, F_BOOL, NULL, NULL, "List all nodes also with --filter, --format or --quiet" },
	FILTER_FLAG("dangling=true"),
	FORMAT_LIST_FLAG,
	{ "quiet", 'q', F_BOOL, NULL, NULL, "Only display volume names" },
};
const struct command sub_volume_ls = {
	.name = "ls",
	.alias = "list",
	.summary = "List volumes",
	.more = "On a manager it lists the copies on all nodes, with their size and users. With --filter, --format or\n"
		"--quiet it lists this node's, as docker does, unless you add --all-nodes, the filter node=NODE, or "
		"one of\n"
		"the fields .Node, .NodeID, .Size, .Bytes, .State, .Users and .Backup.",
	FLAGS(flags),
	.run = run,
	.example = "  meshctl volume ls\n  meshctl volume ls --all-nodes --format json",
};
