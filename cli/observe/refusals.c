/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/observe/refusals.h"

#include <stdio.h>

#include "base/core/map.h"
#include "base/os/clock.h"
#include "cli/core/api.h"
#include "cli/core/show.h"

static const struct column columns[] = {
	{ "Node", "NODE" },         { "Caller", "FROM" },
	{ "Called", "TO" },         { "Ports", "PORT" },
	{ "Rule", "RULE" },         { "Count", "PACKETS" },
	{ "FirstSeen", "FIRST" },   { "LastSeen", "LAST" },
	{ "Service", "SERVICE" },   { "Task", "TASK" },
	{ "TaskID", "TASK ID" },    { "From", "FROM ADDRESS" },
	{ "To", "TO ADDRESS" },     { "ToService", "TO SERVICE" },
	{ "ToHost", "HOST" },       { "Port", "PORT" },
	{ "Protocol", "PROTOCOL" }, { "Reason", "REASON" },
	{ "Packets", "PACKETS" },   { "First", "FIRST AT" },
	{ "Last", "LAST AT" },      { "Earlier", "EARLIER" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Node}}\t{{.Caller}}\t{{.Called}}\t{{.Ports}}\t{{.Rule}}\t{{.Count}}\t{{.FirstSeen}}\t{{.LastSeen}}",
	"Caller"
};

/* Returns 0 for a text that is no time. */
static int64_t time_of(const json_t *v, const char *key)
{
	int64_t ns;
	return clock_parse(js(v, key), &ns) ? 0 : ns;
}

/* Nodes count by the hour, so an entry may have packets from before the window. */
static bool began_earlier(const json_t *r, int64_t since)
{
	return time_of(r, "First") < since;
}

static char *count_text(const json_t *r, int64_t since)
{
	return xasprintf("%s%lld", began_earlier(r, since) ? "up to " : "", (long long)ji(r, "Packets"));
}

static char *caller_text(const json_t *r)
{
	if (*js(r, "Task"))
		return xstrdup(js(r, "Task"));
	return xstrdup(*js(r, "Service") ? js(r, "Service") : js(r, "From"));
}

static char *called_text(const json_t *r)
{
	if (*js(r, "ToHost"))
		return xasprintf("%s (%s)", js(r, "ToHost"), js(r, "To"));
	return xstrdup(*js(r, "ToService") ? js(r, "ToService") : js(r, "To"));
}

static char *ports_text_of(const json_t *r)
{
	if (!ji(r, "Port"))
		return xstrdup(js(r, "Protocol"));
	return xasprintf("%lld/%s", (long long)ji(r, "Port"), js(r, "Protocol"));
}

static char *ago_text(const json_t *r, const char *key)
{
	CLEAN_FREE char *age = age_of(js(r, key));
	return xasprintf("%s ago", age);
}

/* Takes text. */
static void put(json_t *row, const char *key, char *text)
{
	json_object_set_new(row, key, json_string(text));
	free(text);
}

static json_t *row_of(const char *node, const json_t *r, int64_t since)
{
	static const char *const copied[] = { "Service", "Task",     "TaskID", "From", "To",    "ToService",
		                              "ToHost",  "Protocol", "Reason", "Rule", "First", "Last" };
	json_t *row = json_object();

	for (size_t i = 0; i < ARRAY_SIZE(copied); i++)
		put(row, copied[i], xstrdup(js(r, copied[i])));
	put(row, "Node", xstrdup(node));
	put(row, "Port", xasprintf("%lld", (long long)ji(r, "Port")));
	put(row, "Packets", xasprintf("%lld", (long long)ji(r, "Packets")));
	put(row, "Earlier", xstrdup(began_earlier(r, since) ? "true" : "false"));

	put(row, "Caller", caller_text(r));
	put(row, "Called", called_text(r));
	put(row, "Ports", ports_text_of(r));
	put(row, "Count", count_text(r, since));
	put(row, "FirstSeen", ago_text(r, "First"));
	put(row, "LastSeen", ago_text(r, "Last"));
	return row;
}

static char *left_out_caller(const json_t *r)
{
	if (*js(r, "Service"))
		return xstrdup(js(r, "Service"));
	if (*js(r, "ToService"))
		return xasprintf("%s that called %s", jb(r, "Outside") ? "clients" : "containers", js(r, "ToService"));
	return xstrdup("other callers");
}

static void note_left_out(struct buf *notes, const char *node, const json_t *r, int64_t since)
{
	CLEAN_FREE char *count = count_text(r, since);
	CLEAN_FREE char *caller = left_out_caller(r);
	buf_printf(notes, "node %s: no room to list %s more packet%s of %s\n", node, count,
	           ji(r, "Packets") == 1 ? "" : "s", caller);
}

struct timed_row {
	int64_t last;
	json_t *row;
};

static int by_last(const void *a, const void *b)
{
	const struct timed_row *x = a, *y = b;
	return (x->last > y->last) - (x->last < y->last);
}

json_t *refusal_rows(const json_t *answer, int64_t since, struct buf *notes)
{
	CLEAN_VEC struct VEC(struct timed_row) all = { 0 };
	const char *kept_since = NULL;

	EACH(n, jo(answer, "Nodes")) {
		const char *node = js(n, "Hostname");
		if (*js(n, "Error"))
			buf_printf(notes, "node %s is missing: %s\n", node, js(n, "Error"));
		EACH(r, jo(n, "Summary.Refusals"))
			vec_push(&all, ((struct timed_row){ time_of(r, "Last"), row_of(node, r, since) }));
		EACH(r, jo(n, "Summary.LeftOut"))
			note_left_out(notes, node, r, since);
		if (time_of(n, "Summary.KeptSince") - since > 60 * NS_PER_SEC)
			kept_since = js(n, "Summary.KeptSince");
	}
	if (kept_since) {
		CLEAN_FREE char *time = local_time_of(kept_since);
		buf_printf(notes, "the nodes have forgotten what was refused before %s\n", time);
	}

	json_t *rows = json_array();
	if (all.len)
		qsort(all.data, all.len, sizeof(*all.data), by_last);
	VEC_EACH(&all, const struct timed_row, t)
		json_array_append_new(rows, t->row);
	return rows;
}

int refusals_print(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN answer = NULL;
	CLEAN_BUF struct buf notes = { 0 };
	char text[64];
	int64_t since;

	int rc = since_param(flag_str(c, "since"), text, sizeof(text), err);
	if (rc)
		return rc;
	if (clock_parse(text, &since) || since < 0)
		return mesh_fail(err, MESH_E_INVALID, "'%s' is neither a time nor a duration", flag_str(c, "since"));
	rc = api_get(c, &answer, err, "/_mesh/refusals?since=%s", text);
	if (rc < 0)
		return rc;

	JSON_CLEAN rows = refusal_rows(answer, since, &notes);
	rc = list_print(&view, rows, flag_str(c, "format"), false, err);
	fflush(stdout);
	fprintf(stderr, "%s", buf_str(&notes));
	return rc;
}
