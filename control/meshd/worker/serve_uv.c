/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/clock.h"
#include "base/mem.h"
#include "base/version.h"
#include "control/meshd/manager/clones.h"
#include "control/meshd/manager/streams.h"
#include "control/meshd/worker/calls.h"
#include "control/meshd/worker/doctor.h"
#include "control/meshd/worker/load.h"
#include "control/meshd/worker/network.h"
#include "control/meshd/worker/serve.h"
#include "control/meshd/worker/share.h"
#include "control/model/json.h"

struct served {
	struct serve *s;
	uint32_t stream;
	int watcher;           /* -1: none */
	struct doctor *doctor; /* NULL: none */
	struct calls *calls;   /* NULL: none */
	uint64_t lost;         /* events dropped while the connection was full */
};
struct serve {
	struct meshd *m;
	struct net_conn *conn;
	struct map calls; /* stream -> struct served, calls without an end yet */
	bool full;        /* the send queue is full, until serve_drain */
};

static void send_record(struct serve *s, uint32_t stream, struct jw *w)
{
	s->full = !net_send(s->conn, NET_DATA, stream, w->b.data, w->b.len);
	buf_fini(&w->b);
}

static void send_end(struct serve *s, uint32_t stream, int code, const struct mesh_err *err)
{
	struct buf b = { 0 };
	stream_end_encode(code, code ? mesh_err_text(err, code) : NULL, &b);
	(void)net_send(s->conn, NET_END, stream, b.data, b.len);
	buf_fini(&b);
}

static void serve_stats(struct serve *s, uint32_t stream)
{
	struct mesh_err err = { 0 };
	struct dp_stats st;
	struct jw w = { 0 };
	int rc =
		network_stats(s->m->network, &st) ? 0 : mesh_fail(&err, MESH_E_UNSUPPORTED, "no data plane runs there");
	if (!rc) {
		jw_open(&w, '{');
		md_json_members(&w, &dp_stats_schema, &st, 0, dp_stats_schema.n);
		jw_key(&w, "Loads");
		jw_open(&w, '[');
		for (size_t i = 0; s->m->loads && i < loads_last(s->m->loads)->services.n; i++)
			md_json_write(&w, &wire_load_schema, &loads_last(s->m->loads)->services.v[i]);
		jw_close(&w, ']');
		jw_close(&w, '}');
		send_record(s, stream, &w);
	}
	sch_clear(&dp_stats_schema, &st);
	send_end(s, stream, rc, &err);
}

/* ---- packet events ---- */

static void served_free(struct served *d)
{
	stream_del(&d->s->calls, d->stream);
	if (d->watcher >= 0)
		network_unwatch(d->s->m->network, d->watcher);
	if (d->doctor)
		doctor_cancel(d->doctor);
	if (d->calls)
		calls_cancel(d->calls);
	free(d);
}

static void on_event(void *arg, const struct dp_event *e, const struct mesh_err *err)
{
	struct served *d = arg;
	struct jw w = { 0 };
	if (err) {
		send_end(d->s, d->stream, err->code, err);
		served_free(d);
		return;
	}
	if (streq(e->verdict, "probe"))
		return; /* answers to the doctor's probes */
	if (d->s->full) {
		d->lost += e->lost ? e->lost : 1;
		return;
	}
	md_json_write(&w, &dp_event_schema, e);
	send_record(d->s, d->stream, &w);
}

static void tell_lost(struct served *d)
{
	struct dp_event e = { 0 };
	struct jw w = { 0 };
	if (!d->lost || d->s->full)
		return;
	dp_event_set_lost(&e, d->lost, "connection", "the node's connection to the manager was full");
	d->lost = 0;
	md_json_write(&w, &dp_event_schema, &e);
	send_record(d->s, d->stream, &w);
	sch_clear(&dp_event_schema, &e);
}

void serve_drain(struct serve *s)
{
	s->full = false;
	MAP_FOREACH(&s->calls, e)
		tell_lost(e->value);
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
		else if (strncmp(a, "protocol=", 9) == 0 && protocol > 0)
			f->protocol = protocol;
		else if (strncmp(a, "from=", 5) == 0 && dp_place_parse(a + 5, &p) == 0)
			vec_push(&f->from, p);
		else if (strncmp(a, "to=", 3) == 0 && dp_place_parse(a + 3, &p) == 0)
			vec_push(&f->to, p);
		else
			return mesh_fail(err, MESH_E_INVALID, "filter \"%.64s\" is not known here", a);
	}
	return 0;
}

static void serve_events(struct serve *s, uint32_t stream, const struct str_list *args)
{
	struct mesh_err err = { 0 };
	struct dp_filter f = { 0 };
	struct jw w = { 0 };
	int rc = read_filter(args, &f, &err);
	if (rc) {
		dp_filter_fini(&f);
		send_end(s, stream, rc, &err);
		return;
	}
	struct served *d = XNEW(struct served);
	*d = (struct served){ .s = s, .stream = stream };
	d->watcher = network_watch(s->m->network, &f, on_event, d, &err);
	if (d->watcher < 0) {
		send_end(s, stream, d->watcher, &err);
		free(d);
		return;
	}
	stream_put(&s->calls, stream, d);
	/* An empty record says that the watcher is active. */
	jw_raw(&w, "{}");
	send_record(s, stream, &w);
}

/* ---- work that ends by itself ---- */

static struct served *served_new(struct serve *s, uint32_t stream)
{
	struct served *d = XNEW(struct served);
	*d = (struct served){ .s = s, .stream = stream, .watcher = -1 };
	stream_put(&s->calls, stream, d);
	return d;
}

/* Everything was sent. */
static void served_end(struct served *d)
{
	send_end(d->s, d->stream, 0, NULL);
	served_free(d);
}

/* ---- the doctor ---- */

static void send_report(struct serve *s, uint32_t stream, const struct doctor_report *r)
{
	struct jw w = { 0 };
	md_json_write(&w, &doctor_report_schema, r);
	send_record(s, stream, &w);
}

static void on_checked(void *arg, const struct doctor_report *r)
{
	struct served *d = arg;
	d->doctor = NULL;
	struct doctor_report *all = sch_dup(&doctor_report_schema, r);
	clones_report(d->s->m, all);
	send_report(d->s, d->stream, all);
	sch_free(&doctor_report_schema, all);
	served_end(d);
}

/* Sends the time at once, before the slow checks: the manager compares clocks. */
static void serve_check(struct serve *s, uint32_t stream, const struct str_list *args)
{
	struct served *d = served_new(s, stream);
	struct doctor_report now = { .time = clock_wall_ns() };
	send_report(s, stream, &now);
	d->doctor = doctor_run(s->m, args, on_checked, d);
}

/* ---- connections ---- */

static void on_calls(void *arg, struct jw *w)
{
	struct served *d = arg;
	d->calls = NULL;
	send_record(d->s, d->stream, w);
	served_end(d);
}

static void serve_calls(struct serve *s, uint32_t stream, const struct str_list *args)
{
	struct served *d = served_new(s, stream);
	d->calls = calls_run(s->m, args, on_calls, d);
}

void serve_end(struct serve *s, uint32_t stream)
{
	struct served *d = stream_get(&s->calls, stream);
	if (d)
		served_free(d);
}

struct serve *serve_new(struct meshd *m, struct net_conn *c)
{
	struct serve *s = XNEW(struct serve);
	*s = (struct serve){ .m = m, .conn = c };
	return s;
}

bool serve_call(struct serve *s, uint32_t stream, const struct wire_call *call)
{
	if (streq(call->what, "logs"))
		return false;
	if (streq(call->what, "stats")) {
		serve_stats(s, stream);
		return true;
	}
	if (streq(call->what, "image")) {
		struct wire_has has;
		struct jw w = { 0 };
		share_describe(s->m->share, call->args.n ? call->args.v[0] : "", &has);
		sch_encode(&wire_has_schema, &has, &w.b);
		send_record(s, stream, &w);
		send_end(s, stream, 0, NULL);
		return true;
	}
	if (streq(call->what, "seen")) {
		serve_events(s, stream, &call->args);
		return true;
	}
	if (streq(call->what, "check")) {
		serve_check(s, stream, &call->args);
		return true;
	}
	if (streq(call->what, "calls")) {
		serve_calls(s, stream, &call->args);
		return true;
	}
	struct mesh_err err = { 0 };
	int rc = mesh_fail(&err, MESH_E_UNSUPPORTED, "this node's meshd %s does not know \"%.32s\": upgrade it",
	                   mesh_version, call->what ? call->what : "");
	send_end(s, stream, rc, &err);
	return true;
}

void serve_free(struct serve *s)
{
	while (s->calls.count)
		MAP_FOREACH(&s->calls, e) {
			served_free(e->value);
			break;
		}
	map_fini(&s->calls);
	free(s);
}
