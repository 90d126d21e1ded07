/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * A node's share in a measurement. It has two helpers: one on the host for the bare link, and one in a network namespace
 * of its own, which is attached to the overlay as a task is. A node takes part in one measurement at a time.
 */
#include "base/core/mem.h"
#include "base/net/underlay.h"
#include "base/os/log.h"
#include "control/features/bench/node/cgroup.h"
#include "control/features/bench/node/helper.h"
#include "control/features/bench/node/observe.h"
#include "control/features/bench/node/overlay.h"
#include "control/model/wire/tasks.h"
#include "control/rpc/call.h"

#define ANY_IPV4 ((struct ip_addr){ .b = { [10] = 0xff, [11] = 0xff } })

/* After ATTACHING, the receiver binds and serves, and the sender measures. */
enum state { OPENING_BARE, OPENING_APART, ATTACHING, BINDING_APART, BINDING_BARE, SERVING, MEASURING };

struct run {
	struct rpc_call *call;
	struct bench_order order;
	struct ip_addr own_addr, peer_addr;
	enum state state;
	struct bench_helper *bare, *apart;
	struct bench_report report;
	struct bench_evidence before, evidence[BENCH_PATH_MAX];
};

struct part {
	const struct node_env *env;
	struct run *run;    /* NULL: there is no measurement */
	unsigned detaching; /* while this is not 0, reports about the task belong to an earlier run */
};

/* ---- the end ---- */

static void remove_overlay(struct part *p)
{
	struct dp *dp = *p->env->dp;
	if (!dp)
		return;

	if (p->run->state >= ATTACHING) {
		/* The nft driver removes an unused chain with its next change, so the service goes first. */
		dp_submit(dp, bench_overlay_remove_service());
		p->detaching++;
		dp_detach_task(dp, (task_id){ BENCH_OWN_TASK });
		dp_submit(dp, bench_overlay_remove());
	}
	bench_cgroup_remove(dp);
}

/* Removes all that the run has made. Its call has ended. */
static void clear(void *self)
{
	struct part *p = self;
	struct run *run = p->run;

	bench_helper_close(run->bare);
	bench_helper_close(run->apart);
	remove_overlay(p);
	sch_clear(&bench_order_schema, &run->order);
	sch_clear(&bench_report_schema, &run->report);
	free(TAKE(p->run));
}

static void finish(struct part *p, const struct mesh_err *err)
{
	struct rpc_call *call = p->run->call;
	clear(p);
	rpc_end(call, err ? err->code : 0, err);
}

static void interrupt(struct part *p, const char *why)
{
	struct mesh_err err = MESH_ERR(MESH_E_CLOSED, "%s during the measurement: try again", why);
	if (p->run)
		finish(p, &err);
}

/* ---- requests to the helpers ---- */

static union bench_address address_of(struct ip_addr ip, uint32_t port)
{
	union bench_address a = { 0 };
	if (ip_addr_is_v4(&ip)) {
		a.v4 = (struct sockaddr_in){ .sin_family = AF_INET, .sin_port = htons((uint16_t)port) };
		memcpy(&a.v4.sin_addr, ip.b + 12, sizeof(a.v4.sin_addr));
	} else {
		a.v6 = (struct sockaddr_in6){ .sin6_family = AF_INET6, .sin6_port = htons((uint16_t)port) };
		memcpy(&a.v6.sin6_addr, ip.b, sizeof(a.v6.sin6_addr));
	}
	return a;
}

static void ask(struct run *run, enum state state, struct bench_helper *helper, struct bench_request request)
{
	run->state = state;
	memcpy(request.token, run->order.token, sizeof(request.token));
	bench_helper_ask(helper, &request);
}

static void ask_to_listen(struct run *run, enum state state, struct bench_helper *helper, struct ip_addr at)
{
	ask(run, state, helper, (struct bench_request){ .verb = BENCH_LISTEN, .own = address_of(at, run->order.port) });
}

static void ask_to_measure(struct run *run, enum bench_path_kind path, enum bench_measure measure)
{
	struct ip_addr own = run->own_addr, peer = run->peer_addr;
	if (path != BENCH_BARE) {
		own = bench_overlay_addr(&run->order, BENCH_SENDER);
		peer = bench_overlay_addr(&run->order, path == BENCH_OVERLAY ? BENCH_RECEIVER : BENCH_VIP);
	} else if (underlay_is_behind_nat(&own)) {
		own = ANY_IPV4; /* Packets from the placeholder would enter the tunnel. */
	}

	ask(run, MEASURING, path == BENCH_BARE ? run->bare : run->apart,
	    (struct bench_request){ .verb = BENCH_MEASURE,
	                            .measure = measure,
	                            .own = address_of(own, 0),
	                            .peer = address_of(peer, run->order.port) });
}

/* ---- the sender's steps ---- */

static bool is_stream(uint32_t step)
{
	return bench_step_measure(step) >= BENCH_ONE_STREAM;
}

static bool is_skipped(const struct run *run, uint32_t step)
{
	enum bench_path_kind path = bench_step_path(step);
	return run->report.paths[path].error || (path == BENCH_BARE && run->order.skips_bare);
}

static void begin_step(struct part *p)
{
	struct run *run = p->run;
	struct bench_report *report = &run->report;

	while (report->step < BENCH_STEPS && is_skipped(run, report->step))
		report->step++;
	if (report->step == BENCH_STEPS) {
		bench_observe_side(p->env, &run->order, &report->side);
		rpc_send(run->call, report);
		finish(p, NULL);
		return;
	}

	rpc_send(run->call, report);
	if (is_stream(report->step))
		run->before = bench_observe_counters(p->env);
	ask_to_measure(run, bench_step_path(report->step), bench_step_measure(report->step));
}

static void note_way(struct part *p, enum bench_path_kind kind, uint64_t bits_per_s)
{
	struct run *run = p->run;
	struct bench_evidence *e = &run->evidence[kind];
	const struct bench_evidence now = bench_observe_counters(p->env);

	e->bytes += bits_per_s / 8 * BENCH_COUNT_MS / 1000;
	e->shortcut += now.shortcut - run->before.shortcut;
	e->tunnelled += now.tunnelled - run->before.tunnelled;
	e->translated_sockets += now.translated_sockets - run->before.translated_sockets;
	run->report.paths[kind].way = bench_way_of(kind, e);
	run->report.paths[kind].translation = bench_translation_of(kind, e);
}

static void end_step(struct part *p, const struct bench_answer *a)
{
	struct bench_report *report = &p->run->report;
	enum bench_path_kind kind = bench_step_path(report->step);

	report->paths[kind].error = (uint32_t)a->error;
	if (!a->error)
		report->paths[kind].figures[bench_step_measure(report->step)] = (struct opt_u64){ true, a->value };
	if (!a->error && is_stream(report->step))
		note_way(p, kind, a->value);
	report->step++;
	begin_step(p);
}

/* ---- the preparation ---- */

static void attach(struct part *p)
{
	struct run *run = p->run;
	struct dp *dp = *p->env->dp;
	struct dp_attach *a = XNEW(struct dp_attach);

	*a = (struct dp_attach){
		.task = { BENCH_OWN_TASK }, .pid = bench_helper_pid(run->apart), .dns_udp_fd = -1, .dns_tcp_fd = -1
	};
	*LIST_ADD(&a->nets) = (struct dp_attach_net){
		.network = { BENCH_NETWORK },
		.addr = bench_overlay_cidr(&run->order, run->order.sends ? BENCH_SENDER : BENCH_RECEIVER),
	};

	run->state = ATTACHING;
	bench_cgroup_enter(dp, a->pid);
	dp_submit(dp, bench_overlay_add(&run->order));
	dp_attach_task(dp, a);
}

static void on_attached(struct part *p, const struct dp_report *r)
{
	struct run *run = p->run;
	struct mesh_err err = MESH_ERR(MESH_E_RUNTIME, "the overlay of the measurement cannot be made: %s", r->text);

	if (r->code)
		finish(p, &err);
	else if (run->order.sends)
		begin_step(p);
	else
		ask_to_listen(run, BINDING_APART, run->apart, bench_overlay_addr(&run->order, BENCH_RECEIVER));
}

/* The other paths are measured also if the port of the bare link is taken. */
static void on_listening(struct part *p, const struct bench_answer *a)
{
	struct run *run = p->run;
	run->state = SERVING;
	run->report.paths[BENCH_BARE].error = (uint32_t)a->error;
	bench_observe_side(p->env, &run->order, &run->report.side);
	rpc_send(run->call, &run->report);
}

static void on_answer(void *self, const struct bench_answer *a)
{
	struct part *p = self;
	struct run *run = p->run;

	if (!a || !*p->env->dp) {
		interrupt(p, a ? "its data plane has stopped" : BENCH_PROGRAM " has ended");
	} else if (run->state == MEASURING) {
		end_step(p, a);
	} else if (run->state == BINDING_BARE) {
		on_listening(p, a);
	} else if (a->error) {
		struct mesh_err err = MESH_ERR(-(int)a->error, BENCH_PROGRAM " cannot prepare its network namespace");
		finish(p, &err);
	} else if (run->state == OPENING_BARE) {
		ask(run, OPENING_APART, run->apart, (struct bench_request){ .verb = BENCH_OPEN_APART });
	} else if (run->state == OPENING_APART) {
		attach(p);
	} else {
		ask_to_listen(run, BINDING_BARE, run->bare, run->own_addr);
	}
}

static int find_addresses(const struct node_env *env, struct run *run, struct mesh_err *err)
{
	char tunnel[DP_TUNNEL_TEXT_MAX];
	if (!*env->dp)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "no data plane runs there: %s", env->why_no_dp);
	if (!env->tunnel(env->arg, tunnel))
		return mesh_fail(err, MESH_E_CONFLICT, "its data plane is still starting: try again");

	tunnel[strcspn(tunnel, " ")] = '\0';
	if (ip_addr_parse(tunnel, &run->own_addr, NULL) || ip_addr_parse(run->order.peer_addr, &run->peer_addr, NULL))
		return mesh_fail(err, MESH_E_INVALID, "a data path address is not valid");
	return 0;
}

static int prepare(struct part *p, const struct str_list *args, struct mesh_err *err)
{
	struct run *run = p->run;
	int rc = bench_order_parse(args->n ? args->v[0] : "", &run->order, err);
	if (rc)
		return rc;
	rc = find_addresses(p->env, run, err);
	if (rc)
		return rc;

	rc = bench_helper_start(p->env->loop, on_answer, p, &run->bare);
	if (!rc)
		rc = bench_helper_start(p->env->loop, on_answer, p, &run->apart);
	return rc ? mesh_fail(err, rc, "cannot start " BENCH_PROGRAM) : 0;
}

static void serve(struct rpc_call *call)
{
	struct part *p = call->context;
	struct mesh_err err = { 0 };
	if (p->run) {
		rpc_fail(call, MESH_E_CONFLICT, "another measurement runs there: try again in half a minute");
		return;
	}

	p->run = XNEW(struct run);
	p->run->call = call;
	if (prepare(p, &call->request->args, &err)) {
		finish(p, &err);
		return;
	}

	log_info("a measurement of the network begins peer=%s", p->run->order.peer.s);
	rpc_defer(call, clear, p);
	ask(p->run, OPENING_BARE, p->run->bare, (struct bench_request){ .verb = BENCH_OPEN_ON_HOST });
}

/* ---- hooks ---- */

static bool on_report(void *self, const struct dp_report *r)
{
	struct part *p = self;
	if (!streq(r->task.s, BENCH_OWN_TASK))
		return false;

	if (r->kind == DP_DETACHED && p->detaching)
		p->detaching--;
	else if (r->kind == DP_ATTACHED && !p->detaching && p->run && p->run->state == ATTACHING)
		on_attached(p, r);
	return true;
}

/* A snapshot removes the overlay, because the leader does not know it. */
static void on_follow(void *self, const struct wire_assign *a)
{
	if (a->snapshot)
		interrupt(self, "it has reconnected to the leader");
}

/* The cgroup of a daemon that was killed shows that the saved state still has the overlay. */
static void on_dp_opens(void *self)
{
	struct part *p = self;
	struct dp *dp = *p->env->dp;

	p->detaching = 0;
	interrupt(p, "its data plane has restarted");
	if (bench_cgroup_remove(dp))
		dp_submit(dp, bench_overlay_remove());
}

static void on_alone(void *self)
{
	interrupt(self, "it has left the cluster");
}

static void *on_open(const struct node_env *env)
{
	struct part *p = XNEW(struct part);
	p->env = env;
	return p;
}

static void on_close(void *self)
{
	interrupt(self, "its daemon has stopped");
	free(self);
}

static const struct rpc_method methods[] = { { BENCH_CALL, &bench_report_schema, serve }, { 0 } };

const struct node_hooks bench_node = {
	.open = on_open,
	.close = on_close,
	.alone = on_alone,
	.methods = methods,
	.follow = on_follow,
	.dp_opens = on_dp_opens,
	.report = on_report,
};
