/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/worker/calls.h"

#include <stdlib.h>

#include "base/core/mem.h"
#include "control/agent/containers.h"
#include "control/blocking/work_uv.h"
#include "control/meshd/node/meshd.h"
#include "control/model/json.h"

/* More would be a long answer, and no rules that a person reads. */
#define CALLS_MAX 20000

struct subnet {
	struct ip_addr net;
	unsigned bits;
};
struct counts VEC(int64_t);
struct calls {
	struct work work;
	struct rpc_call *call; /* NULL: cancelled */
	struct VEC(int) pids;
	struct VEC(struct subnet) subnets;
	struct dp_calls found;
	struct counts sockets; /* for each of found */
	bool more;
};

static bool add_pid(void *arg, const struct agent_container *c)
{
	struct calls *l = arg;
	if (c->pid)
		vec_push(&l->pids, c->pid);
	return true;
}

/* An address outside becomes none: all clients of a published port are one. */
static void place(const struct calls *c, struct ip_addr *ip)
{
	for (size_t i = 0; i < c->subnets.len; i++)
		if (ip_addr_same_prefix(&c->subnets.data[i].net, ip, c->subnets.data[i].bits))
			return;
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

static void on_work(struct work *w)
{
	struct calls *c = CONTAINER_OF(w, struct calls, work);
	for (size_t i = 0; i < c->pids.len && !c->more; i++) {
		size_t before = c->found.len;
		(void)!dp_calls(c->pids.data[i], &c->found); /* a task that has just ended has none */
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
	jw_kbool(&w, "More", c->more || status);
	jw_close(&w, '}');
	if (c->call)
		rpc_answer_json(c->call, &w);
	else
		buf_fini(&w.b);
	vec_fini(&c->pids);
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
	*c = (struct calls){ .call = call };
	for (size_t i = 0; i < subnets->n; i++) {
		struct subnet s;
		if (ip_addr_parse(subnets->v[i], &s.net, &s.bits))
			continue;
		s.bits += ip_addr_is_v4(&s.net) ? 96 : 0;
		vec_push(&c->subnets, s);
	}
	if (m->agent)
		agent_each_container(m->agent, false, add_pid, c);
	work_start(m->loop, &c->work, WORK_CPU, on_work, on_worked);
	rpc_defer(call, cancel, c);
}
