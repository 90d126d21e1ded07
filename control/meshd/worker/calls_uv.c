/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/calls.h"

#include <stdlib.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/node/meshd.h"
#include "control/meshd/worker/network.h"
#include "control/model/json.h"
#include "control/model/objects/task.h"

/* More would be a long answer, and no rules that a person reads. */
#define CALLS_MAX 20000
#define HOSTS_MAX 4000

struct subnet {
	struct ip_addr net;
	unsigned bits;
};
struct caller {
	int pid;
	service_id service;
};
/* A call to the outside, with its address. */
struct outbound {
	struct dp_call call;
	service_id service;
};
struct counts VEC(int64_t);
struct calls {
	struct work work;
	struct rpc_call *call; /* NULL: cancelled */
	struct VEC(struct caller) callers;
	struct VEC(struct subnet) subnets;
	struct dp_calls found;
	struct counts sockets; /* for each of found */
	bool wants_hosts;
	struct VEC(struct outbound) outbound;
	bool more;
};

static bool add_caller(void *arg, const struct agent_container *c)
{
	struct calls *l = arg;
	if (c->pid)
		vec_push(&l->callers, ((struct caller){ c->pid, c->task->service }));
	return true;
}

static bool is_inside(const struct calls *c, const struct ip_addr *ip)
{
	for (size_t i = 0; i < c->subnets.len; i++)
		if (ip_addr_same_prefix(&c->subnets.data[i].net, ip, c->subnets.data[i].bits))
			return true;
	return false;
}

/* An address outside becomes none: all clients of a published port are one. */
static void place(const struct calls *c, struct ip_addr *ip)
{
	if (!is_inside(c, ip))
		*ip = (struct ip_addr){ 0 };
}

static int by_value(const void *a, const void *b)
{
	return memcmp(a, b, sizeof(struct dp_call));
}

/* Of the calls from number "from" on, keeps each once, and none of which both ends are outside, as on the loopback device. */
static void keep_distinct(struct dp_calls *l, size_t from, struct counts *sockets)
{
	size_t n = from;
	if (l->len > from + 1)
		qsort(l->data + from, l->len - from, sizeof(*l->data), by_value);
	for (size_t i = from; i < l->len; i++) {
		const struct dp_call *c = &l->data[i];
		bool inside = !ip_addr_is_none(&c->from) || !ip_addr_is_none(&c->to);
		if (!inside)
			continue;
		if (n == from || by_value(&l->data[n - 1], c) != 0) {
			l->data[n++] = *c;
			vec_push(sockets, 0);
		}
		sockets->data[n - 1]++;
	}
	l->len = n;
}

/* Of the calls from number "from" on, notes each one to the outside once. */
static void note_outbound(struct calls *c, size_t from, const service_id *service)
{
	struct dp_calls *l = &c->found;
	if (l->len > from + 1)
		qsort(l->data + from, l->len - from, sizeof(*l->data), by_value);
	for (size_t i = from; i < l->len; i++) {
		const struct dp_call *call = &l->data[i];
		bool repeated = i > from && by_value(call - 1, call) == 0;
		if (!repeated && is_inside(c, &call->from) && !is_inside(c, &call->to))
			vec_push(&c->outbound, ((struct outbound){ *call, *service }));
	}
}

static void on_work(struct work *w)
{
	struct calls *c = CONTAINER_OF(w, struct calls, work);
	for (size_t i = 0; i < c->callers.len && !c->more; i++) {
		const struct caller *caller = &c->callers.data[i];
		size_t before = c->found.len;
		(void)dp_calls(caller->pid, &c->found); /* a task that has just ended has none */
		if (c->wants_hosts)
			note_outbound(c, before, &caller->service);
		for (size_t k = before; k < c->found.len; k++) {
			place(c, &c->found.data[k].from);
			place(c, &c->found.data[k].to);
		}
		keep_distinct(&c->found, before, &c->sockets);
		c->more = c->found.len > CALLS_MAX || work_cancelled(w);
	}
}

static void write_end(struct jw *w, const char *key, const struct ip_addr *ip)
{
	char text[IP_ADDR_TEXT_MAX];
	jw_kstr(w, key, ip_addr_is_none(ip) ? "" : ip_addr_format(ip, text));
}

static void write_host(struct jw *w, const struct dp_call *call, const char *name)
{
	jw_open(w, '{');
	write_end(w, "From", &call->from);
	write_end(w, "To", &call->to);
	jw_kstr(w, "Host", name);
	jw_kint(w, "Port", call->port);
	jw_close(w, '}');
}

/* Beyond HOSTS_MAX, addresses count as unnamed, so that no call is missing. */
static void write_hosts(struct jw *w, const struct calls *c)
{
	const struct meshd *m = c->call->context;
	CLEAN_VEC struct dp_calls unnamed = { 0 };
	CLEAN_VEC struct counts repeats = { 0 };
	size_t named = 0;

	jw_kopen(w, "Hosts", '[');
	VEC_EACH(&c->outbound, const struct outbound, o) {
		CLEAN_STRS struct str_list names = { 0 };
		if (named < HOSTS_MAX && m->network)
			network_asked_names(m->network, &o->service, &o->call.to, &names);
		for (size_t i = 0; i < names.n; i++)
			write_host(w, &o->call, names.v[i]);
		named += names.n;
		if (names.n)
			continue;

		vec_push(&unnamed, o->call);
		unnamed.data[unnamed.len - 1].to = (struct ip_addr){ 0 };
	}

	keep_distinct(&unnamed, 0, &repeats);
	for (size_t i = 0; i < unnamed.len && i < CALLS_MAX; i++)
		write_host(w, &unnamed.data[i], "");
	jw_close(w, ']');
}

static void write_recent_call(struct jw *w, const struct dp_recent_call *call, const char *name)
{
	jw_open(w, '{');
	jw_kstr(w, "From", call->from.s);
	jw_kstr(w, "Service", call->to.s);
	write_end(w, "To", &call->addr);
	jw_kstr(w, "Host", name);
	jw_kint(w, "Port", call->port);
	jw_close(w, '}');
}

/* A connection leaves no socket if its server has closed it, or its task has ended. False: some are missing. */
static bool write_recent(struct jw *w, const struct calls *c)
{
	const struct meshd *m = c->call->context;
	CLEAN_VEC struct dp_recent_calls all = { 0 };
	size_t named = 0;

	if (m->network)
		network_recent_calls(m->network, &all);
	jw_kopen(w, "Recent", '[');
	VEC_EACH(&all, const struct dp_recent_call, call) {
		CLEAN_STRS struct str_list names = { 0 };
		if (c->wants_hosts && named < HOSTS_MAX && ID_EMPTY(call->to))
			network_asked_names(m->network, &call->from, &call->addr, &names);
		named += names.n;
		if (!names.n)
			strs_add(&names, "");
		for (size_t i = 0; i < names.n; i++)
			write_recent_call(w, call, names.v[i]);
	}
	jw_close(w, ']');
	return all.len < RECENT_CALLS_MAX;
}

static void on_worked(struct work *work, int status)
{
	CLEAN_FREE struct calls *c = CONTAINER_OF(work, struct calls, work);
	struct jw w = jw_begin('{');
	jw_kopen(&w, "Calls", '[');
	for (size_t i = 0; c->call && i < c->found.len && i < CALLS_MAX; i++) {
		jw_open(&w, '{');
		write_end(&w, "From", &c->found.data[i].from);
		write_end(&w, "To", &c->found.data[i].to);
		jw_kint(&w, "Port", c->found.data[i].port);
		jw_kint(&w, "Sockets", c->sockets.data[i]);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	if (c->call && c->wants_hosts)
		write_hosts(&w, c);
	if (c->call && !write_recent(&w, c))
		c->more = true;
	jw_kbool(&w, "More", c->more || status);
	jw_close(&w, '}');
	if (c->call)
		rpc_answer_json(c->call, &w);
	else
		buf_fini(&w.b);
	vec_fini(&c->callers);
	vec_fini(&c->outbound);
	vec_fini(&c->subnets);
	vec_fini(&c->found);
	vec_fini(&c->sockets);
}

static void cancel(void *job)
{
	struct calls *c = job;
	c->call = NULL;
	work_cancel(&c->work);
}

void calls_serve(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *subnets = &call->request->args;
	struct calls *c = XNEW(struct calls);
	*c = (struct calls){ .call = call, .wants_hosts = strs_has(subnets, "hosts") };
	for (size_t i = 0; i < subnets->n; i++) {
		struct subnet s;
		if (ip_addr_parse(subnets->v[i], &s.net, &s.bits))
			continue;
		s.bits += ip_addr_is_v4(&s.net) ? 96 : 0;
		vec_push(&c->subnets, s);
	}
	if (m->agent)
		agent_each_container(m->agent, false, add_caller, c);
	work_start(m->loop, &c->work, WORK_CPU, on_work, on_worked);
	rpc_defer(call, cancel, c);
}

void calls_serve_given(struct rpc_call *call)
{
	struct meshd *m = call->context;
	const struct str_list *args = &call->request->args;
	CLEAN_VEC struct dp_given_addresses all = { 0 };
	service_id service;

	if (m->network && args->n == 3 && mesh_id_valid(args->v[0])) {
		mesh_id_set(service.s, args->v[0]);
		network_given_addresses(m->network, &service, args->v[1], (uint16_t)atoi(args->v[2]), &all);
	}

	struct jw w = jw_begin('{');
	jw_kopen(&w, "Given", '[');
	VEC_EACH(&all, const struct dp_given_address, a) {
		jw_open(&w, '{');
		write_end(&w, "Address", &a->addr);
		jw_kbool(&w, "Open", a->open);
		jw_close(&w, '}');
	}
	jw_close(&w, ']');
	jw_close(&w, '}');
	rpc_answer_json(call, &w);
}
