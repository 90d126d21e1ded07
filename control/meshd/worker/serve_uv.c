/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/clock.h"
#include "base/core/mem.h"
#include "control/agent/volume/volume.h"
#include "control/api/images/images.h"
#include "control/api/mesh/handlers.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/manager.h"
#include "control/meshd/worker/busy.h"
#include "control/meshd/worker/calls.h"
#include "control/meshd/worker/connect.h"
#include "control/meshd/worker/discover.h"
#include "control/meshd/worker/disk.h"
#include "control/meshd/worker/doctor.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/outcomes.h"
#include "control/meshd/worker/sample.h"
#include "control/meshd/worker/serve.h"
#include "control/meshd/worker/why.h"
#include "control/model/json.h"
#include "control/rpc/streams/logs.h"
#include "control/rpc/streams/pipe.h"
#include "dataplane/report/refusals.h"

static void serve_ping(struct rpc_call *call)
{
	rpc_end(call, 0, NULL);
}

static void serve_logs(struct rpc_call *call)
{
	struct meshd *m = call->context;
	logs_serve(call, m->agent);
}

static void serve_api(struct rpc_call *call)
{
	struct meshd *m = call->context;
	pipe_serve(call, m->loop, m->opt->socket);
}

static void serve_stats(struct rpc_call *call)
{
	struct meshd *m = call->context;
	SCH_LOCAL(dp_stats, st);
	SCH_LOCAL(node_outcomes, outcomes);
	struct jw w = { 0 };
	if (network_stats(m->network, &st)) {
		jw_open(&w, '{');
		md_json_members(&w, &dp_stats_schema, &st, 0, dp_stats_schema.n);
		outcomes_get(m, &outcomes);
		md_json_members(&w, &node_outcomes_schema, &outcomes, 0, node_outcomes_schema.n);
		NODE_PARTS_CALL(&m->parts, stats, &w);
		jw_close(&w, '}');
		rpc_answer_json(call, &w);
	} else {
		rpc_fail(call, MESH_E_UNSUPPORTED, "no data plane runs there");
	}
}

/* The argument, if there is one, is the time at which the window begins. */
static void serve_refusals(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *args = &call->request->args;
	SCH_LOCAL(refusals_window, window);
	int64_t since = 0;

	if (args->n && clock_parse(args->v[0], &since))
		rpc_fail(call, MESH_E_INVALID, "the argument is no time");
	else if (network_refusals(m->network, since, &window))
		rpc_answer(call, &window);
	else
		rpc_fail(call, MESH_E_UNSUPPORTED, "no data plane runs there");
}

/* ---- images and volumes ---- */

static void serve_images(struct rpc_call *call)
{
	struct meshd *m = call->context;
	struct jw w = { 0 };
	api_images_tell(m->agent ? agent_images(m->agent) : NULL, &w);
	rpc_answer_json(call, &w);
}

static void serve_prune_images(struct rpc_call *call)
{
	struct meshd *m = call->context;
	struct mesh_err err = { 0 };
	struct jw w = { 0 };
	int rc = m->api ? api_images_prune_call(m->api, &call->request->args, &w, &err)
	                : mesh_fail(&err, MESH_E_CLOSED, "meshd is stopping");
	if (rc)
		rpc_end(call, rc, &err);
	else
		rpc_answer_json(call, &w);
}

/* Each argument is "NAME ID GENERATION". */
static void serve_prune_volumes(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *names = &call->request->args;
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Volumes", '[');
	for (size_t i = 0; i < names->n; i++) {
		struct mesh_err err = { 0 };
		jw_open(&w, '{');
		CLEAN_FREE char *name = xstrndup(names->v[i], strcspn(names->v[i], " "));
		char *rest;
		struct md_stamp expected = { name, .id = strtoll(names->v[i] + strlen(name), &rest, 10) };
		expected.generation = strtoull(rest, NULL, 10);
		jw_kstr(&w, "Name", name);
		if (agent_volume_remove_old(m->agent, &expected, &err))
			jw_kstr(&w, "Error", err.msg);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	jw_close(&w, '}');
	rpc_answer_json(call, &w);
}

/* ---- packet events ---- */

struct watch {
	struct rpc_call *call;
	struct network *network;
	int watcher;
	uint64_t lost; /* events dropped while the connection's send queue was full */
};

static void watch_free(void *arg)
{
	CLEAN_FREE struct watch *w = arg;
	network_unwatch(w->network, w->watcher);
}

static void on_event(void *arg, const struct dp_event *e, const struct mesh_err *err)
{
	struct watch *w = arg;
	if (err) {
		rpc_end(w->call, err->code, err);
		watch_free(w);
		return;
	}
	if (streq(e->verdict, "probe"))
		return; /* answers to the doctor's probes */
	if (w->call->waits)
		w->lost += e->lost ? e->lost : 1;
	else
		rpc_send(w->call, e);
}

static void tell_lost(void *arg)
{
	struct watch *w = arg;
	struct dp_event e = { 0 };
	if (!w->lost)
		return;
	dp_event_set_lost(&e, w->lost, "connection", "the node's connection to the manager was full");
	w->lost = 0;
	rpc_send(w->call, &e);
	sch_clear(&dp_event_schema, &e);
}

/* "from=10.0.0.1:80", "to=...", "protocol=tcp", "drops", "packets" */
static int read_filter(const struct str_list *args, struct dp_filter *f, struct mesh_err *err)
{
	for (size_t i = 0; i < args->n; i++) {
		const char *a = args->v[i], *eq = strchr(a, '=');
		struct dp_place p;
		int protocol = eq ? sch_enum_parse(&dp_protocol_names, eq + 1) : -1;
		if (streq(a, "drops"))
			f->drops = true;
		else if (streq(a, "packets"))
			f->packets = true;
		else if (starts_with(a, "protocol=") && protocol > 0)
			f->protocol = protocol;
		else if (starts_with(a, "from=") && dp_place_parse(a + 5, &p) == 0)
			vec_push(&f->from, p);
		else if (starts_with(a, "to=") && dp_place_parse(a + 3, &p) == 0)
			vec_push(&f->to, p);
		else
			return mesh_fail(err, MESH_E_INVALID, "filter \"%.64s\" is not known here", a);
	}
	return 0;
}

static void serve_events(struct rpc_call *call)
{
	struct meshd *m = call->context;
	static const struct rpc_call_ops ops = { .on_room = tell_lost };
	struct mesh_err err = { 0 };
	struct dp_filter f = { 0 };
	CLEAN_FREE struct watch *w = XNEW(struct watch);
	*w = (struct watch){ call, m->network };
	int rc = read_filter(&call->request->args, &f, &err);
	if (rc)
		dp_filter_fini(&f);
	else
		rc = w->watcher = network_watch(m->network, &f, on_event, w, &err);
	if (rc < 0) {
		rpc_end(call, rc, &err);
		return;
	}
	call->ops = &ops;
	rpc_defer(call, watch_free, TAKE(w));
	(void)rpc_write(call, "{}", 2); /* an empty record says that the watcher is active */
}

/* ---- the doctor ---- */

static void on_checked(void *arg, const struct doctor_report *r)
{
	struct rpc_call *call = arg;
	struct meshd *m = call->context;
	struct doctor_report *all = sch_dup(&doctor_report_schema, r);
	checks_of_state(m, &all->problems);
	rpc_answer(call, all);
	sch_free(&doctor_report_schema, all);
}

static void cancel_check(void *job)
{
	doctor_cancel(job);
}

/* Sends the time at once, before the slow checks: the manager compares clocks. */
static void serve_check(struct rpc_call *call)
{
	rpc_send(call, &(struct doctor_report){ .time = clock_wall_ns() });
	rpc_defer(call, cancel_check, doctor_run(call->context, &call->request->args, on_checked, call));
}

const struct rpc_method serve_methods[] = {
	{ WIRE_PING, NULL, serve_ping },
	{ "logs", &wire_log_line_schema, serve_logs },
	{ "api", NULL, serve_api },
	{ "stats", NULL, serve_stats, RPC_JSON },
	{ "refusals", &refusals_window_schema, serve_refusals, RPC_JSON },
	{ WIRE_USAGE, &wire_usage_schema, sample_serve },
	{ WIRE_BUSY, &wire_busy_schema, busy_serve },
	{ "images", NULL, serve_images, RPC_JSON },
	{ "prune-images", NULL, serve_prune_images, RPC_JSON },
	{ "prune-volumes", NULL, serve_prune_volumes, RPC_JSON },
	{ "seen", &dp_event_schema, serve_events, RPC_JSON },
	{ "check", &doctor_report_schema, serve_check, RPC_JSON },
	{ "connect", &doctor_news_schema, connect_serve, RPC_JSON },
	{ "calls", NULL, calls_serve, RPC_JSON },
	{ "given", NULL, calls_serve_given, RPC_JSON },
	{ WHY_CALL, &why_record_schema, why_serve, RPC_JSON },
	{ DISCOVER_MANAGERS, &wire_welcome_schema, discover_serve, RPC_NODE_PORT },
	{ 0 },
};

const struct rpc_method *serve_other(struct rpc_call *call, bool node_port)
{
	return node_method(&((struct meshd *)call->context)->parts, call, node_port);
}
