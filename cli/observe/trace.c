/* SPDX-License-Identifier: GPL-2.0-or-later */
/* "meshctl trace" and "meshctl drops": packets at the hooks of the cluster's nodes. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "cli/core/terminal.h"
#include "cli/core/api.h"
#include "cli/commands.h"
#include "cli/core/format.h"
#include "cli/core/show.h"
#include "cli/observe/refusals.h"

/* ---- one line ------------------------------------------------------------------------------------ */

/* Writes "web.1 (10.0.1.5:80)", or the address alone. */
static void put_place(struct buf *b, const char *addr, const char *name)
{
	if (*name && *addr)
		buf_printf(b, "%s (%s)", name, addr);
	else
		buf_puts(b, *name ? name : *addr ? addr : "?");
}

static void put_decision(struct buf *b, const json_t *e)
{
	const char *v = js(e, "Verdict"), *target = js(e, "Target");
	if (!strcmp(v, "drop"))
		buf_printf(b, "DROPPED %s: %s", js(e, "Reason"), *js(e, "Rule") ? js(e, "Rule") : js(e, "ReasonText"));
	else if (!strcmp(v, "refuse"))
		buf_printf(b, "REFUSED %s: %s", js(e, "Reason"), js(e, "ReasonText"));
	else if (!strcmp(v, "pass"))
		buf_puts(b, "left to the node's own stack");
	else if (!strcmp(v, "task"))
		buf_printf(b, "into task %s", *target ? target : js(e, "OutDevice"));
	else if (!strcmp(v, "tunnel"))
		buf_printf(b, "%s to %s%s%s%s%s", jb(e, "Encrypted") ? "encrypted" : "through the tunnel",
		           js(e, "Peer"), *js(e, "Network") ? ", network " : "", js(e, "Network"),
		           *target ? ", for task " : "", target);
	else if (!strcmp(v, "out"))
		buf_printf(b, "out of %s", js(e, "OutDevice"));
	else if (!strcmp(v, "host"))
		buf_puts(b, "to a client on this node");
	else if (!strcmp(v, "answer"))
		buf_puts(b, "answered here");
	else
		buf_printf(b, "connects to task %s at %s", target, js(e, "NewTo"));
	/* A socket that connects has no address of its own yet. */
	if (strcmp(v, "connect") != 0 && (*js(e, "NewFrom") || *js(e, "NewTo")))
		buf_printf(b, ", as %s > %s", *js(e, "NewFrom") ? js(e, "NewFrom") : js(e, "From"),
		           *js(e, "NewTo") ? js(e, "NewTo") : js(e, "To"));
}

static bool is_lost(const json_t *line)
{
	return !strcmp(js(line, "Event.Verdict"), "lost");
}

static void put_lost(struct buf *b, const json_t *line)
{
	const char *time = strchr(js(line, "Event.Time"), 'T');
	buf_printf(b, "%-15.15s  %-10s %lld events lost: %s\n", time ? time + 1 : "", js(line, "Hostname"),
	           (long long)ji(line, "Event.Lost"), js(line, "Event.ReasonText"));
}

static void put_event(struct buf *b, const json_t *line)
{
	const json_t *e = jo(line, "Event"), *n;
	const char *time = strchr(js(e, "Time"), 'T'), *hook = js(e, "Hook");
	size_t i;
	buf_printf(b, "%-15.15s  %-10s %-7s", time ? time + 1 : "", js(line, "Hostname"), hook);
	if (!strcmp(hook, "tunnel") && *js(e, "Peer") && strcmp(js(e, "Verdict"), "tunnel") != 0)
		buf_printf(b, " from %s%s", js(e, "Peer"), jb(e, "Encrypted") ? ", encrypted," : "");
	buf_printf(b, " %s ", js(e, "Protocol"));
	put_place(b, js(e, "From"), js(e, "FromName"));
	buf_puts(b, " > ");
	put_place(b, js(e, "To"), *js(e, "ToName") ? js(e, "ToName") : js(e, "ToHost"));
	if (*js(e, "Flags"))
		buf_printf(b, " %s", js(e, "Flags"));
	if (ji(e, "Length"))
		buf_printf(b, " %lld bytes", (long long)ji(e, "Length"));
	buf_puts(b, "\n                      ");
	put_decision(b, e);
	json_array_foreach(jo(e, "Notes"), i, n)
		buf_printf(b, "%s%s", i ? ", " : " [", json_string_value(n));
	if (json_array_size(jo(e, "Notes")))
		buf_puts(b, "]");
	buf_puts(b, "\n");
}

/* A node that cannot show packets sends the growth of its counters. */
static void put_count(struct buf *b, const json_t *line)
{
	const json_t *e = jo(line, "Event");
	const char *time = strchr(js(e, "Time"), 'T');
	long long n = ji(e, "Count");

	buf_printf(b, "%-15.15s  %-10s %-7s %lld packet%s", time ? time + 1 : "", js(line, "Hostname"), js(e, "Hook"),
	           n, n == 1 ? "" : "s");
	if (*js(e, "ToName"))
		buf_printf(b, " to %s", js(e, "ToName"));
	buf_puts(b, "\n                      ");
	put_decision(b, e);
	buf_puts(b, "\n");
}

static int print_line(struct cli *c, const json_t *line, struct mesh_err *err)
{
	const char *format = flag_str(c, "format");
	JSON_CLEAN shown = json_escaped(line, false);
	struct buf b = { 0 };
	int rc = 0;
	if (!strcmp(format, "json")) {
		CLEAN_FREE char *text = json_line(line);
		terminal_data(text, strlen(text));
		buf_puts(&b, "\n");
	} else if (*format && strcmp(format, "table") != 0) {
		rc = template_show(format, line, false, &b, err);
		buf_puts(&b, "\n");
	} else if (is_lost(line)) {
		put_lost(&b, shown);
	} else if (ji(line, "Event.Count")) {
		put_count(&b, shown);
	} else {
		put_event(&b, shown);
	}
	if (!rc)
		terminal_raw(stdout, b.data, b.len);
	fflush(stdout);
	buf_fini(&b);
	return rc;
}

/* ---- the stream ---------------------------------------------------------------------------------- */

struct tracing {
	struct cli *c;
	int64_t left; /* packets to print, 0 = no end */
	bool json;    /* prints lines as they come */
	size_t watching, silent;
};

/* Returns 1 when enough packets were printed. */
static int on_line(struct tracing *t, const json_t *line, struct mesh_err *err)
{
	if (*js(line, "Error")) {
		fprintf(stderr, "node %s: %s\n", js(line, "Hostname"), js(line, "Error"));
		t->silent++;
		return 0;
	}
	if (*js(line, "Note")) {
		fprintf(stderr, "node %s: %s\n", js(line, "Hostname"), js(line, "Note"));
		return 0;
	}
	if (jb(line, "Watching")) {
		t->watching++;
		fprintf(stderr, "watching on %s\n", js(line, "Hostname"));
		return 0;
	}
	int rc = print_line(t->c, line, err);
	return rc ? rc : t->left && !is_lost(line) && !--t->left;
}

static int on_bytes(struct tracing *t, struct buf *in, struct mesh_err *err)
{
	size_t done = 0;
	int rc = 0;
	for (uint8_t *end; !rc && (end = memchr(in->data + done, '\n', in->len - done));) {
		JSON_CLEAN line = json_loadb((char *)in->data + done, (size_t)(end - in->data) - done, 0, NULL);
		done = (size_t)(end - in->data) + 1;
		rc = line ? on_line(t, line, err)
		          : mesh_fail(err, MESH_E_PROTOCOL, "the daemon sent a line that is no JSON");
	}
	buf_consume(in, done);
	return rc;
}

static int follow(struct cli *c, const char *path, int64_t count, struct mesh_err *err)
{
	struct http_request req = { .method = "GET", .path = path };
	struct tracing t = { .c = c, .left = count };
	struct buf in = { 0 };
	int rc = api_stream(c, &req, err);
	while (rc >= 0) {
		rc = http_read(c->http, &in, err);
		if (rc <= 0)
			break;
		if (in.len)
			rc = on_bytes(&t, &in, err);
		if (rc == 1)
			break; /* enough packets were printed */
		if (rc < 0)
			break;
		rc = 1;
	}
	buf_fini(&in);
	return rc < 0 ? rc : 0;
}

static void put_query(struct buf *b, const char *key, const char *value)
{
	if (!*value)
		return;
	buf_printf(b, "%s%s=", strchr(buf_str(b), '?') ? "&" : "?", key);
	url_escape(b, value);
}

static int run_trace(struct cli *c, struct mesh_err *err)
{
	struct buf path = { 0 };
	buf_puts(&path, "/_mesh/trace");
	put_query(&path, "from", flag_str(c, "from"));
	put_query(&path, "to", flag_str(c, "to"));
	put_query(&path, "protocol", flag_str(c, "protocol"));
	put_query(&path, "drops", flag_bool(c, "drops") ? "1" : "");
	int rc = follow(c, buf_str(&path), flag_int(c, "count"), err);
	buf_fini(&path);
	return rc;
}

static const struct flag trace_flags[] = {
	{ "from", 0, F_STR, "PLACE", NULL, "One side: an address, node, service or task, with or without :PORT",
	  "service" },
	{ "to", 0, F_STR, "PLACE", NULL, "The other side, as in --from", "service" },
	{ "protocol", 'p', F_STR, NULL, NULL, "Only tcp, udp or sctp", "tcp udp sctp" },
	{ "drops", 0, F_BOOL, NULL, NULL, "All dropped packets; without --from and --to only these" },
	{ "count", 'c', F_UINT, NULL, "0", "Stop after this many packets (0: when interrupted)" },
	{ "format", 0, F_STR, NULL, NULL, "'json' or a Go template for each packet" },
};
const struct command cmd_trace = {
	.name = "trace",
	.summary = "Show the way of packets through the nodes",
	.more = "Each line is one packet at one hook of one node, with the decision made there: where the\n"
		"packet goes, for which task, what is rewritten, or why it is dropped. Both directions are\n"
		"shown. Lines are ordered by the nodes' clocks. After the last line, the packet is in the\n"
		"node's own network stack or on a link.\n"
		"\n"
		"Hooks:\n"
		"  uplink   from the node's own links\n"
		"  host     from the node itself\n"
		"  tunnel   from other nodes\n"
		"  task     from a task\n"
		"  socket   a task connects to a service's address, which is translated here once\n"
		"  counter  a node with the nft driver has dropped so many packets (--drops alone)\n"
		"\n"
		"PLACE is an address, or the name of a node, a service, a task (web.1) or a peer (vpn:laptop),\n"
		"with or without :PORT. A service means its addresses, its published ports on every node, and the\n"
		"tasks it has when the trace begins. On a busy cluster give at least one side; without --from and\n"
		"--to all packets are shown.\n"
		"\n"
		"If there are more packets than can be shown, a line tells how many events were lost, and where\n"
		"(JSON: verdict \"lost\", \"Lost\"). Ask a manager. Nodes with the nft driver cannot show packets.",
	.example = "  meshctl trace --to web\n"
		   "  meshctl trace --from 192.0.2.7 --to n1:8080 -p tcp -c 10\n"
		   "  meshctl trace --from api.1 --to db\n"
		   "  meshctl trace --drops --format '{{.Hostname}} {{.Event.Reason}} {{.Event.From}} {{.Event.To}}'",
	FLAGS(trace_flags),
	.run = run_trace,
};

/* ---- drops --------------------------------------------------------------------------------------- */

static const struct column drop_columns[] = {
	{ "Node", "NODE" }, { "Reason", "REASON" }, { "Packets", "PACKETS" }, { "Text", "MEANS" }
};
static const struct list_view drop_view = { drop_columns, ARRAY_SIZE(drop_columns),
	                                    "table {{.Node}}\t{{.Reason}}\t{{.Packets}}\t{{.Text}}", "Reason" };

static int print_drops(struct cli *c, struct mesh_err *err)
{
	JSON_CLEAN stats = NULL;
	JSON_CLEAN rows = json_array();
	const json_t *n, *d;
	size_t i, k;
	int rc = api_get(c, &stats, err, "/_mesh/stats");
	if (rc < 0)
		return rc;
	json_array_foreach(jo(stats, "Nodes"), i, n) {
		if (*js(n, "Error"))
			fprintf(stderr, "node %s: %s\n", js(n, "Hostname"), js(n, "Error"));
		json_array_foreach(jo(n, "Stats.Drops"), k, d) {
			char count[24];
			if (!ji(d, "Count") && !flag_bool(c, "all"))
				continue;
			snprintf(count, sizeof(count), "%lld", (long long)ji(d, "Count"));
			json_array_append_new(rows, json_pack("{s:s,s:s,s:s,s:s}", "Node", js(n, "Hostname"), "Reason",
			                                      js(d, "ID"), "Packets", count, "Text", js(d, "Text")));
		}
	}
	return list_print(&drop_view, rows, flag_str(c, "format"), false, err);
}

static int run_drops(struct cli *c, struct mesh_err *err)
{
	if (flag_given(c, "since") && (flag_bool(c, "follow") || flag_bool(c, "all")))
		return mesh_fail(err, MESH_E_INVALID, "--since goes with neither --follow nor --all");
	if (flag_given(c, "since"))
		return refusals_print(c, err);
	return flag_bool(c, "follow") ? follow(c, "/_mesh/trace?drops=1", 0, err) : print_drops(c, err);
}

static const struct flag drops_flags[] = {
	{ "follow", 'f', F_BOOL, NULL, NULL, "Show each packet as it is dropped" },
	{ "since", 0, F_STR, NULL, NULL, "Show who was refused by a policy since a time, or \"24h\" for a day" },
	{ "all", 'a', F_BOOL, NULL, NULL, "Also list reasons without packets" },
	{ "format", 0, F_STR, NULL, NULL, "'table', 'table TEMPLATE', 'json' or a Go template" },
};
const struct command cmd_drops = {
	.name = "drops",
	.summary = "Show dropped packets and the reasons",
	.more = "Counts packets by node and reason since the programs were loaded. With -f, shows each packet\n"
		"as it is dropped, like \"meshctl trace --drops\".\n"
		"\n"
		"With --since, lists whom mesh.allow.from, mesh.allow.to and mesh.default=deny have refused,\n"
		"also if the task or its service has gone. Each node keeps a summary of seven days. \"up to\"\n"
		"marks a count that includes packets from before the time asked for. Nodes that do not answer,\n"
		"and packets for which a summary had no room, are named on standard error.",
	.example = "  meshctl drops\n  meshctl drops -f\n  meshctl drops --since 24h\n"
		   "  meshctl drops --since 168h   # all seven days",
	FLAGS(drops_flags),
	.run = run_drops,
};
