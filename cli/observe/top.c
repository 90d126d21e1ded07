/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/observe/top.h"

#include <stdio.h>
#include <string.h>

#include "base/core/map.h"
#include "cli/core/poller.h"
#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/core/format.h"
#include "cli/core/units.h"
#include "cli/observe/top_names.h"
#include "cli/observe/top_outcomes.h"

const struct flag top_flags[TOP_FLAG_COUNT] = {
	{ "no-stream", 0, F_BOOL, NULL, NULL, "Print once, measured over one interval" },
	{ "interval", 0, F_DURATION, NULL, "1s", "Time between two measurements", NULL },
	{ "services", 0, F_BOOL, NULL, NULL, "Show only services, without their tasks" },
	{ "names", 0, F_BOOL, NULL, NULL, "Show only the requests for the names of the front door" },
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" },
};

static const struct column columns[] = {
	{ "Kind", "KIND" },
	{ "Service", "SERVICE" },
	{ "Network", "NETWORK" },
	{ "Task", "TASK" },
	{ "Node", "NODE" },
	{ "State", "STATE" },
	{ "Connections", "CONN/S" },
	{ "PacketsIn", "PKT/S IN" },
	{ "PacketsOut", "PKT/S OUT" },
	{ "BytesIn", "B/S IN" },
	{ "BytesOut", "B/S OUT" },
	{ "Resets", "RESET/S" },
	{ "Errors", "ERROR/S" },
	{ "Connect", "CONNECT" },
	{ "Reason", "REASON" },
	{ "Drops", "DROP/S" },
	{ "Tasks", "TASKS" },
	{ "Open", "OPEN" },
	{ "CPUs", "CPUS" },
	{ "Why", "WHY" },
	{ "Name", "NAME" },
	{ "Requests", "REQ/S" },
	{ "Status2xx", "2XX/S" },
	{ "Status3xx", "3XX/S" },
	{ "Status4xx", "4XX/S" },
	{ "Status5xx", "5XX/S" },
	{ "Mean", "MEAN" },
	{ "Median", "MEDIAN" },
	{ "P99", "P99" },
	{ "Peer", "CALLS" },
	{ "Answered", "ANSWERED/S" },
	{ "Refused", "REFUSED/S" },
	{ "TimedOut", "TIMEOUT/S" },
	{ "Aborted", "ABORTED/S" },
	{ "Dropped", "DROPPED/S" },
	{ "Count", "COUNT" },
	{ "Caller", "CALLER" },
	{ "GRPCErrors", "GRPC ERROR/S" },
	{ "Failed", "FAILED/S" },
};
static const struct list_view view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Service}}\t{{.Network}}\t{{.Task}}\t{{.Node}}\t{{.Connections}}\t{{.PacketsIn}}\t{{.PacketsOut}}\t"
	"{{.BytesIn}}\t{{.BytesOut}}\t{{.Resets}}\t{{.Errors}}\t{{.Connect}}",
	"Task"
};
static const struct list_view drops_view = { columns, ARRAY_SIZE(columns), "table {{.Reason}}\t{{.Node}}\t{{.Drops}}",
	                                     "Reason" };

static const struct list_view scaled_view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Service}}\t{{.Tasks}}\t{{.Open}}\t{{.Connections}}\t{{.Requests}}\t{{.CPUs}}\t{{.Why}}", "Service"
};
#define NAMES_TABLE                                                                                                    \
	"table "                                                                                                       \
	"{{.Name}}\t{{.Service}}\t{{.Requests}}\t{{.Status2xx}}\t{{.Status3xx}}\t{{.Status4xx}}\t{{.Status5xx}}\t"     \
	"{{.Mean}}\t{{.Median}}\t{{.P99}}"
static const struct list_view names_view = { columns, ARRAY_SIZE(columns), NAMES_TABLE "\t{{.Failed}}", "Name" };
static const struct list_view grpc_names_view = { columns, ARRAY_SIZE(columns),
	                                          NAMES_TABLE "\t{{.GRPCErrors}}\t{{.Failed}}", "Name" };
static const struct list_view callers_view = { columns, ARRAY_SIZE(columns),
	                                       "table "
	                                       "{{.Caller}}\t{{.Service}}\t{{.Requests}}\t{{.Status4xx}}\t{{.Status5xx}"
	                                       "}\t{{.GRPCErrors}}\t{{.Mean}}\t{{.Median}}\t{{.P99}}\t{{.Failed}}",
	                                       "Caller" };
static const struct list_view calls_view = {
	columns, ARRAY_SIZE(columns),
	"table {{.Service}}\t{{.Peer}}\t{{.Answered}}\t{{.Refused}}\t{{.TimedOut}}\t{{.Aborted}}\t{{.Dropped}}", "Peer"
};
static const struct list_view troubles_view = { columns, ARRAY_SIZE(columns),
	                                        "table {{.Task}}\t{{.Node}}\t{{.Reason}}\t{{.Count}}", "Task" };

enum figure { CONNS, PKT_IN, PKT_OUT, B_IN, B_OUT, RESETS, ERRORS, OPENED, OPEN_NS, FIGURES };
static const char *const sources[FIGURES][2] = {
	[CONNS] = { "Connections" },
	[PKT_IN] = { "PacketsIn", "NetworkPacketsIn" },
	[PKT_OUT] = { "PacketsOut", "NetworkPacketsOut" },
	[B_IN] = { "BytesIn", "NetworkBytesIn" },
	[B_OUT] = { "BytesOut", "NetworkBytesOut" },
	[RESETS] = { "ResetsByTask", "ResetsByPeer" },
	[ERRORS] = { "Failed" },
	[OPENED] = { "Opened" },
	[OPEN_NS] = { "OpenNanoseconds" },
};

/* Rates between two samples. */
struct traffic {
	double v[FIGURES];
};

static double grown(int64_t was, int64_t is)
{
	return is >= was ? (double)(is - was) : (double)is;
}

static json_t *named(const json_t *list, const char *key, const char *value)
{
	EACH(o, list)
		if (streq(js(o, key), value))
			return o;
	return NULL;
}

static void add(struct traffic *t, const json_t *was, const json_t *is, double s)
{
	for (int f = 0; f < FIGURES; f++)
		for (int k = 0; k < 2 && sources[f][k]; k++)
			t->v[f] += grown(ji(was, sources[f][k]), ji(is, sources[f][k])) / s;
}

static void set_rate(json_t *row, const char *key, double v)
{
	char text[32];
	if (strncmp(key, "Bytes", 5) == 0)
		format_size(v, 3, text, sizeof(text));
	else
		snprintf(text, sizeof(text), v > 0 && v < 9.95 ? "%.1f" : "%.0f", v);
	json_object_set_new(row, key, json_string(text));
}

static void set_traffic(json_t *row, const struct traffic *t)
{
	static const char *const keys[] = { "Connections", "PacketsIn", "PacketsOut", "BytesIn",
		                            "BytesOut",    "Resets",    "Errors" };
	char text[32] = "";
	for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
		set_rate(row, keys[i], t->v[CONNS + (int)i]);
	if (t->v[OPENED] > 0)
		snprintf(text, sizeof(text), "%.1fms", t->v[OPEN_NS] / t->v[OPENED] / 1e6);
	json_object_set_new(row, "Connect", json_string(text));
}

static json_t *row_new(json_t *rows, const char *kind)
{
	json_t *row = json_object();
	for (size_t i = 0; i < ARRAY_SIZE(columns); i++)
		json_object_set_new(row, columns[i].field, json_string(""));
	json_object_set_new(row, "Kind", json_string(kind));
	json_array_append_new(rows, row);
	return row;
}

/* The task's name without its id: "web.1" of "web.1.<task id>". */
static char *task_name(const json_t *b)
{
	const char *name = js(b, "Task"), *id = js(b, "TaskID"), *at = *id ? strstr(name, id) : NULL;
	return at > name + 1 ? xstrndup(name, (size_t)(at - name - 1)) : xstrdup(name);
}

/* Two answers of one node. */
struct node_samples {
	double seconds;           /* between them; 0: one is missing */
	struct map before, after; /* "SERVICE NETWORK" -> its statistics */
};
struct samples {
	const json_t *after; /* the array of nodes */
	struct node_samples *nodes;
	size_t n;
	const char *service, *network, *key;
};

static void index_services(struct map *to, const json_t *node)
{
	EACH(s, jo(node, "Stats.Services")) {
		CLEAN_FREE char *key = xasprintf("%s %s", js(s, "Name"), js(s, "Network"));
		map_put(to, key, s);
	}
}

/* The sum of a task's figures over all nodes. Its index differs between the nodes' answers. */
static struct traffic task_traffic(const struct samples *l, const char *task)
{
	struct traffic t = { 0 };
	for (const struct node_samples *n = l->nodes; n < l->nodes + l->n; n++) {
		const json_t *was = named(jo(map_get(&n->before, l->key), "Backends"), "TaskID", task);
		const json_t *is = named(jo(map_get(&n->after, l->key), "Backends"), "TaskID", task);
		if (n->seconds > 0 && is)
			add(&t, was, is, n->seconds);
	}
	return t;
}

static double refusals(const struct samples *l)
{
	double v = 0;
	for (const struct node_samples *n = l->nodes; n < l->nodes + l->n; n++)
		if (n->seconds > 0)
			v += grown(ji(map_get(&n->before, l->key), "Refused"),
			           ji(map_get(&n->after, l->key), "Refused")) /
			     n->seconds;
	return v;
}

static void place(json_t *row, const struct samples *l)
{
	json_object_set_new(row, "Service", json_string(l->service));
	json_object_set_new(row, "Network", json_string(l->network));
}

/* A task has one such row, whatever the number of its networks. */
static void share_row(json_t *rows, const struct samples *l, const json_t *backend)
{
	const json_t *ejected = json_array_get(jo(backend, "Ejected"), 0), *r;
	long long weight = ji(backend, "Weight");
	size_t i;
	if (!streq(js(backend, "State"), "serving") || (!ejected && (!weight || weight == 100)))
		return;

	CLEAN_FREE char *name = task_name(backend);
	json_array_foreach(rows, i, r)
		if (streq(js(r, "Kind"), "trouble") && streq(js(r, "Task"), name))
			return;
	json_t *row = row_new(rows, "trouble");
	json_object_set_new(row, "Service", json_string(l->service));
	json_object_set_new(row, "Task", json_string(name));
	json_object_set_new(row, "Node", json_string(js(named(l->after, "ID", js(backend, "NodeID")), "Hostname")));
	json_object_set_new(row, "Reason",
	                    ejected ? json_sprintf("ejected at port %lld", (long long)ji(ejected, "Port"))
	                            : json_sprintf("%lld%% of a share, by load", weight));
}

/* Adds the rows of a service. backends: all its tasks that any node knows, without duplicates. */
static void service_rows(json_t *rows, const struct samples *l, const json_t *backends, bool services_only)
{
	struct traffic sum = { 0 };
	json_t *head = row_new(rows, "service");
	const json_t *b;
	size_t i;
	place(head, l);
	json_array_foreach(backends, i, b) {
		struct traffic t = task_traffic(l, js(b, "TaskID"));
		for (int f = 0; f < FIGURES; f++)
			sum.v[f] += t.v[f];
		if (services_only)
			continue;
		json_t *row = row_new(rows, "task");
		CLEAN_FREE char *name = task_name(b);
		place(row, l);
		json_object_set_new(row, "Task", json_string(name));
		json_object_set_new(row, "State", json_string(js(b, "State")));
		json_object_set_new(row, "Node", json_string(js(named(l->after, "ID", js(b, "NodeID")), "Hostname")));
		set_traffic(row, &t);
		share_row(rows, l, b);
	}
	sum.v[ERRORS] += refusals(l);
	set_traffic(head, &sum);
}

static json_t *backends_of(const struct samples *l)
{
	json_t *all = json_array();
	for (const struct node_samples *n = l->nodes; n < l->nodes + l->n; n++)
		EACH(b, jo(map_get(&n->after, l->key), "Backends"))
			if (!named(all, "TaskID", js(b, "TaskID")))
				json_array_append(all, b);
	return all;
}

static void drop_rows(json_t *rows, const json_t *before, const json_t *after)
{
	const json_t *n, *d;
	size_t i, k;
	json_array_foreach(after, i, n) {
		const json_t *was = named(before, "ID", js(n, "ID"));
		double s = top_seconds(was, n);
		if (s <= 0)
			continue;
		json_array_foreach(jo(n, "Stats.Drops"), k, d) {
			double v = grown(ji(named(jo(was, "Stats.Drops"), "ID", js(d, "ID")), "Count"), ji(d, "Count"));
			if (v <= 0)
				continue;
			json_t *row = row_new(rows, "drop");
			json_object_set_new(row, "Reason", json_string(js(d, "ID")));
			json_object_set_new(row, "Node", json_string(js(n, "Hostname")));
			set_rate(row, "Drops", v / s);
		}
	}
}

static void outcome_rows(json_t *rows, const json_t *before, const json_t *after)
{
	struct top_outcomes all = { 0 };
	const json_t *n;
	size_t i;
	json_array_foreach(after, i, n)
		top_outcomes_add(&all, named(before, "ID", js(n, "ID")), n);
	MAP_FOREACH(&all.calls, e) {
		const struct call_rates *r = e->value;
		json_t *row = row_new(rows, "call");
		json_object_set_new(row, "Service", json_string(r->service));
		json_object_set_new(row, "Peer", json_string(r->peer));
		for (int k = 0; k < TOP_OUTCOMES; k++)
			set_rate(row, top_outcome_keys[k], r->v[k]);
	}
	VEC_EACH(&all.troubles, const struct task_trouble, t) {
		json_t *row = row_new(rows, "trouble");
		CLEAN_FREE char *name = task_name(t->task);
		json_object_set_new(row, "Service", json_string(js(t->task, "Service")));
		json_object_set_new(row, "Task", json_string(name));
		json_object_set_new(row, "Node", json_string(js(t->node, "Hostname")));
		json_object_set_new(row, "Reason", json_string(t->text));
		json_object_set_new(row, "Count", json_sprintf("%lld", t->count));
	}
	top_outcomes_fini(&all);
}

static void request_rows(json_t *rows, const json_t *before, const json_t *after, enum top_requests by)
{
	static const char *const keys[] = { "Requests", "Status2xx", "Status3xx", "Status4xx", "Status5xx" };
	size_t n;
	CLEAN_FREE struct name_rates *all = top_name_rates(jo(before, "Nodes"), jo(after, "Nodes"), by, &n);
	for (const struct name_rates *r = all; r < all + n; r++) {
		json_t *row = row_new(rows, by == TOP_BY_NAME ? "name" : "caller");
		char mean[32] = "";
		if (by == TOP_BY_NAME)
			json_object_set_new(row, "Name", json_string(*r->name ? r->name : "(unknown)"));
		else
			json_object_set_new(row, "Caller", json_string(*r->name ? r->name : "(container)"));
		json_object_set_new(row, "Service", json_string(*r->service ? r->service : "(proxy)"));
		for (size_t i = 0; i < ARRAY_SIZE(keys); i++)
			set_rate(row, keys[i], r->v[NAME_REQUESTS + i]);
		set_rate(row, "Failed", r->v[NAME_FAILED]);
		if (r->grpc || by == TOP_BY_CALLER)
			set_rate(row, "GRPCErrors", r->v[NAME_GRPC]);
		if (r->v[NAME_TIMED] > 0)
			snprintf(mean, sizeof(mean), "%.1fms", r->v[NAME_MS] / r->v[NAME_TIMED]);
		json_object_set_new(row, "Mean", json_string(mean));
		json_object_set_new(row, "Median", json_string(r->median));
		json_object_set_new(row, "P99", json_string(r->p99));
	}
}

json_t *top_name_rows(const json_t *before, const json_t *after)
{
	json_t *rows = json_array();
	request_rows(rows, before, after, TOP_BY_NAME);
	return rows;
}

/* Autoscaled services: how many tasks run and are wanted, and what all nodes have measured of them. */
void top_add_scaled(json_t *rows, const json_t *services, const json_t *stats)
{
	const json_t *s, *n;
	size_t i, k;
	json_array_foreach(services, i, s) {
		int64_t open = 0, rate = 0, cpu = 0, requests = 0;
		if (!jo(s, "Autoscale"))
			continue;
		json_array_foreach(jo(stats, "Nodes"), k, n) {
			const json_t *l = named(jo(n, "Stats.Loads"), "ID", js(s, "ID"));
			open += ji(l, "OpenConnections");
			rate += ji(l, "MilliConnectionsPerSecond");
			cpu += ji(l, "MilliCPUs");
			requests += ji(named(jo(n, "Stats.Requests"), "ID", js(s, "ID")), "MilliRequestsPerSecond");
		}
		json_t *row = row_new(rows, "autoscale");
		char text[80];
		snprintf(text, sizeof(text), "%lld/%lld (%lld-%lld)", (long long)ji(s, "ServiceStatus.RunningTasks"),
		         (long long)ji(s, "Autoscale.Target"), (long long)ji(s, "Autoscale.Min"),
		         (long long)ji(s, "Autoscale.Max"));
		json_object_set_new(row, "Tasks", json_string(text));
		json_object_set_new(row, "Service", json_string(js(s, "Spec.Name")));
		json_object_set_new(
			row, "Why",
			json_string(js(s, jo(s, "Autoscale.Withheld") ? "Autoscale.Withheld" : "Autoscale.Why")));
		set_rate(row, "Requests", (double)requests / 1000);
		set_rate(row, "Open", (double)open);
		set_rate(row, "Connections", (double)rate / 1000);
		snprintf(text, sizeof(text), "%.2f", (double)cpu / 1000);
		json_object_set_new(row, "CPUs", json_string(text));
	}
}

static int by_key(const void *a, const void *b)
{
	return strcmp(((const struct map_entry *)a)->key, ((const struct map_entry *)b)->key);
}

static void traffic_rows(json_t *rows, const json_t *before, const json_t *after, bool services_only)
{
	struct samples l = { .after = after, .n = json_array_size(after) };
	struct map services = { 0 };
	l.nodes = xcalloc(l.n + 1, sizeof(*l.nodes));
	for (size_t i = 0; i < l.n; i++) {
		const json_t *is = json_array_get(after, i), *was = named(before, "ID", js(is, "ID"));
		l.nodes[i].seconds = top_seconds(was, is);
		index_services(&l.nodes[i].before, was);
		index_services(&l.nodes[i].after, is);
		index_services(&services, is);
	}
	CLEAN_FREE struct map_entry *sorted = xcalloc(services.count + 1, sizeof(*sorted));
	size_t count = 0;
	MAP_FOREACH(&services, e)
		sorted[count++] = *e;
	qsort(sorted, count, sizeof(*sorted), by_key);
	for (size_t i = 0; i < count; i++) {
		l.key = sorted[i].key;
		l.service = js(sorted[i].value, "Name");
		l.network = js(sorted[i].value, "Network");
		JSON_CLEAN backends = backends_of(&l);
		service_rows(rows, &l, backends, services_only);
	}
	for (size_t i = 0; i < l.n; i++) {
		map_fini(&l.nodes[i].before);
		map_fini(&l.nodes[i].after);
	}
	free(l.nodes);
	map_fini(&services);
}

json_t *top_rows(const json_t *before, const json_t *after, bool services_only)
{
	const json_t *was = jo(before, "Nodes"), *is = jo(after, "Nodes");
	json_t *rows = json_array();
	traffic_rows(rows, was, is, services_only);
	request_rows(rows, before, after, TOP_BY_NAME);
	request_rows(rows, before, after, TOP_BY_CALLER);
	drop_rows(rows, was, is);
	if (!services_only)
		outcome_rows(rows, was, is);
	return rows;
}

/* ---- the screen ---------------------------------------------------------------------------------- */

static void say_silent(const json_t *stats, bool handshakes)
{
	const json_t *n;
	size_t i;
	json_array_foreach(jo(stats, "Nodes"), i, n) {
		if (handshakes && *js(n, "Stats.OutcomesError"))
			fprintf(stderr, "node %s: calls are not counted: %s\n", js(n, "Hostname"),
			        js(n, "Stats.OutcomesError"));
		if (*js(n, "Error"))
			fprintf(stderr, "node %s: %s\n", js(n, "Hostname"), js(n, "Error"));
		else if (handshakes && jo(n, "Stats.Driver") && !jb(n, "Stats.Handshakes"))
			fprintf(stderr,
			        "node %s: the nft driver does not see handshakes: no CONNECT, no failed ones in "
			        "ERROR/S\n",
			        js(n, "Hostname"));
	}
}

static json_t *only(const json_t *rows, const char *kind, const char *or_kind)
{
	json_t *out = json_array();
	EACH(r, rows)
		if (streq(js(r, "Kind"), kind) || streq(js(r, "Kind"), or_kind))
			json_array_append(out, r);
	return out;
}

/* The table has a column for gRPC only where some call has failed. */
static const struct list_view *view_of_names(const json_t *rows)
{
	EACH(r, rows)
		if (streq(js(r, "Kind"), "name") && *js(r, "GRPCErrors"))
			return &grpc_names_view;
	return &names_view;
}

static int print_rows(const json_t *rows, const char *format, struct mesh_err *err)
{
	const struct {
		const char *kind;
		const struct list_view *view;
	} tables[] = { { "name", view_of_names(rows) }, { "caller", &callers_view }, { "autoscale", &scaled_view },
		       { "drop", &drops_view },         { "call", &calls_view },     { "trouble", &troubles_view } };
	if (*format && strncmp(format, "table", 5) != 0)
		return list_print(&view, rows, format, false, err);
	JSON_CLEAN traffic = only(rows, "service", "task");
	int rc = list_print(&view, traffic, format, false, err);
	for (size_t i = 0; i < ARRAY_SIZE(tables) && !rc; i++) {
		JSON_CLEAN some = only(rows, tables[i].kind, "");
		if (!json_array_size(some))
			continue;
		printf("\n");
		rc = list_print(tables[i].view, some, "", false, err);
	}
	return rc;
}

int top_traffic(struct cli *c, struct mesh_err *err)
{
	struct poller poller = { .interval_ns = flag_int(c, "interval") };
	bool once = flag_bool(c, "no-stream"), names = flag_bool(c, "names");
	JSON_CLEAN before = NULL;
	if (poller.interval_ns < NS_PER_SEC / 10)
		return mesh_fail(err, MESH_E_USAGE, "--interval: at least 100ms");
	int rc = api_get(c, &before, err, "/_mesh/stats");
	while (rc >= 0) {
		json_t *after = NULL;
		poller_sleep(&poller);
		rc = api_get(c, &after, err, "/_mesh/stats");
		if (rc < 0)
			break;
		JSON_CLEAN services = NULL;
		JSON_CLEAN rows =
			names ? top_name_rows(before, after) : top_rows(before, after, flag_bool(c, "services"));
		if (!names && !api_get(c, &services, NULL, "/services?status=true"))
			top_add_scaled(rows, services, after);
		if (!once && isatty(STDOUT_FILENO))
			terminal_control(stdout, "\033[H\033[2J");
		const char *format = flag_str(c, "format");
		rc = names ? list_print(view_of_names(rows), rows, format, false, err) : print_rows(rows, format, err);
		say_silent(after, !names);
		fflush(stdout);
		json_decref(before);
		before = after;
		if (once)
			break;
	}
	return rc < 0 ? rc : 0;
}
