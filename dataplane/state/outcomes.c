/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/outcomes.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/prom.h"

#define PAUSE_MAX_MS 600000 /* a longer pause ends a series, and frees a row for another peer */

static const char *const outcomes[] = { "answered", "refused", "timed_out", "aborted", "dropped" };
static const char *const peers[] = { "service", "address", "localhost", "outside", "proxy", "others" };
static const char *const resources[] = { "memory", "cpu", "pids", "files" };
static const struct sch_enum outcome_names = { outcomes, OUTCOME_MAX };
static const struct sch_enum peer_names = { peers, OUTCOME_PEER_MAX };
static const struct sch_enum resource_names = { resources, OUTCOME_RESOURCE_MAX };

#define T outcome_series
static SCHEMA(SF(1, U64, "Count", count, 0),
                 SF(2, U64, "First", first_ms, 0),
                 SF(3, U64, "Last", last_ms, 0),
                 SF(4, U64, "Gap", gap_ms, 0));
#undef T

#define T outcome_call
static SCHEMA(SF(1, BOOL, "Inbound", inbound, SCH_ALWAYS),
                 SF_ENUM(2, "Kind", kind, &peer_names, SCH_ALWAYS),
                 SF(3, STR, "Peer", peer, SCH_ALWAYS),
                 SF(4, U16, "Port", port, SCH_ALWAYS),
                 SF(5, U64, "Answered", n[OUTCOME_ANSWERED], 0),
                 SF(6, U64, "Refused", n[OUTCOME_REFUSED], 0),
                 SF(7, U64, "TimedOut", n[OUTCOME_TIMED_OUT], 0),
                 SF(8, U64, "Aborted", n[OUTCOME_ABORTED], 0),
                 SF(9, U64, "Dropped", n[OUTCOME_DROPPED], 0),
                 SF(10, U64, "LastAnswer", answered_ms, 0),
                 SF_OBJ(11, "Failures", failures, outcome_series, 0),
                 SF_ENUM(12, "Failure", failure, &outcome_names, 0),
                 SF(13, STR, "Reason", reason, 0),
                 SF(14, STR, "Host", host, 0),
 SF(15, BOOL, "Requests", requests, 0),
                 SF(16, U64, "FirstAnswer", first_answered_ms, 0));
#undef T

#define T outcome_port
static SCHEMA(SF(1, U16, "Port", port, SCH_ALWAYS),
                 SF(2, U64, "LastServed", served_ms, 0),
                 SF_OBJ(3, "Unanswered", unanswered, outcome_series, 0));
#undef T

#define T outcome_name
static SCHEMA(SF(1, STR, "Name", name, SCH_ALWAYS),
                 SF(2, U64, "Count", count, SCH_ALWAYS),
                 SF(3, U64, "Last", last_ms, 0));
#undef T

#define T outcome_limit
static SCHEMA(SF_ENUM(1, "Resource", resource, &resource_names, SCH_ALWAYS),
                 SF(2, U64, "Count", count, SCH_ALWAYS),
                 SF(3, U64, "Value", value, 0),
                 SF_OBJ(4, "Reached", reached, outcome_series, 0));
#undef T

#define T task_outcomes
SCHEMA(SF(1, ID, "TaskID", task, 0),
       SF(2, STR, "Task", name, 0),
       SF(3, STR, "Service", service, 0),
       SF(4, U64, "Now", now_ms, SCH_ALWAYS),
       SF(5, U64, "Ended", ended_ms, 0),
       SF_LIST(6, "Calls", calls, outcome_call, 0),
       SF_LIST(7, "Names", names, outcome_name, 0),
       SF_LIST(8, "Limits", limits, outcome_limit, 0),
       SF_LIST(9, "Ports", ports, outcome_port, 0));
#undef T

#define T node_outcomes
SCHEMA(SF_LIST(1, "Outcomes", tasks, task_outcomes, SCH_ALWAYS), SF(2, STR, "OutcomesError", error, 0),
 SF_OBJ(3, "Lookups", lookups, node_lookups, 0));
#undef T

struct task_outcomes *outcomes_ensure(struct node_outcomes *all, const char *task)
{
	LIST_EACH(&all->tasks, struct task_outcomes, t)
		if (streq(t->task.s, task))
			return t;
	struct task_outcomes *added = LIST_ADD(&all->tasks);
	mesh_id_set(added->task.s, task);
	return added;
}

/* ---- series ---- */

static uint64_t since(uint64_t then_ms, uint64_t now_ms)
{
	return now_ms > then_ms ? now_ms - then_ms : 0;
}

int64_t outcome_age_ns(const struct task_outcomes *t, uint64_t at_ms)
{
	uint64_t ms = since(at_ms, t->now_ms);
	return (int64_t)(ms < UINT32_MAX ? ms : UINT32_MAX) * NS_PER_MS;
}

void outcome_series_add(struct outcome_series *s, uint64_t count, uint64_t at_ms)
{
	uint64_t pause = since(s->last_ms, at_ms);
	if (!s->count || pause > PAUSE_MAX_MS) {
		*s = (struct outcome_series){ count, at_ms, at_ms, 0 };
		return;
	}
	s->count += count;
	s->last_ms += pause;
	s->gap_ms = pause > s->gap_ms ? pause : s->gap_ms;
}

/* ---- calls ---- */

static uint64_t last_used(const struct outcome_call *c)
{
	return c->failures.count ? c->failures.last_ms : c->answered_ms;
}

/* A failure is worth more than the row of a peer that answers. */
static bool gives_way(const struct outcome_call *c, const struct outcome_event *e)
{
	return since(last_used(c), e->at_ms) > PAUSE_MAX_MS || (e->outcome != OUTCOME_ANSWERED && !c->failures.count);
}

/* NULL: there is no room. */
static struct outcome_call *row_of(struct task_outcomes *t, const struct outcome_event *e)
{
	const char *peer = e->peer ? e->peer : peers[e->kind];
	bool service = e->kind == OUTCOME_SERVICE;
	struct outcome_call *row = NULL;
	size_t used = 0;
	LIST_EACH(&t->calls, struct outcome_call, c) {
		if (c->inbound != e->inbound || (c->kind == OUTCOME_SERVICE) != service)
			continue;
		if (c->kind == (int)e->kind && c->port == e->port && streq(c->peer, peer) && c->requests == e->requests)
			return c;
		if (c->kind == OUTCOME_OTHERS)
			continue;
		used++;
		if (gives_way(c, e) && (!row || last_used(c) < last_used(row)))
			row = c;
	}
	if (e->kind == OUTCOME_OTHERS || used < (service ? OUTCOME_SERVICES_MAX : OUTCOME_ADDRESSES_MAX))
		row = LIST_ADD(&t->calls);
	if (!row)
		return NULL;
	sch_clear(&outcome_call_schema, row);
	*row = (struct outcome_call){ e->inbound, e->kind, xstrdup(peer), e->port, .requests = e->requests };
	return row;
}

/* Of the failures that were counted before an answer, only the last one is known to have followed it. */
static void end_series(struct outcome_series *s, uint64_t answered_ms)
{
	uint64_t failed_ms = s->last_ms;
	if (answered_ms >= failed_ms)
		*s = (struct outcome_series){ 0 };
	else if (answered_ms >= s->first_ms)
		*s = (struct outcome_series){ 1, failed_ms, failed_ms, 0 };
}

static void add_answer(struct outcome_call *c, uint64_t at_ms)
{
	if (!c->first_answered_ms)
		c->first_answered_ms = at_ms;
	if (at_ms > c->answered_ms)
		c->answered_ms = at_ms;
	end_series(&c->failures, at_ms);
}

static void add_failure(struct outcome_call *c, const struct outcome_event *e)
{
	if (e->at_ms <= c->answered_ms || (!e->count && !c->failures.count))
		return;
	if (e->at_ms >= c->failures.last_ms) {
		c->failure = e->outcome;
		str_set(&c->reason, e->reason);
	}
	outcome_series_add(&c->failures, e->count, e->at_ms);
}

void outcomes_add(struct task_outcomes *t, const struct outcome_event *e)
{
	struct outcome_call *c = row_of(t, e);
	if (!c)
		c = row_of(t, &(struct outcome_event){ .inbound = e->inbound, .kind = OUTCOME_OTHERS });
	if (e->host && c->kind == OUTCOME_ADDRESS)
		str_set(&c->host, e->host);
	c->n[e->outcome] += e->count;
	if (e->outcome == OUTCOME_ANSWERED)
		add_answer(c, e->at_ms);
	else
		add_failure(c, e);
}

/* ---- clients ---- */

/* Returns NULL if there is no room. Programs such as FTP servers open a port for each client, so old rows give way. */
static struct outcome_port *port_of(struct task_outcomes *t, const struct outcome_event *e)
{
	struct outcome_port *row = NULL;
	LIST_EACH(&t->ports, struct outcome_port, p) {
		if (p->port == e->port)
			return p;
		if (since(MAX(p->served_ms, p->unanswered.last_ms), e->at_ms) > PAUSE_MAX_MS)
			row = p;
	}

	if (t->ports.n < OUTCOME_PORTS_MAX)
		row = LIST_ADD(&t->ports);
	if (row)
		*row = (struct outcome_port){ .port = e->port };
	return row;
}

void outcomes_add_reply(struct task_outcomes *t, enum outcome_reply reply, const struct outcome_event *e)
{
	struct outcome_port *p = e->port ? port_of(t, e) : NULL;
	if (!p)
		return;

	if (reply == REPLY_SERVED) {
		p->served_ms = MAX(p->served_ms, e->at_ms);
		end_series(&p->unanswered, e->at_ms);
		return;
	}
	if (e->at_ms <= p->served_ms)
		return;

	/* A program that closes a connection does not hang, and may be right to refuse a scanner. The series begins anew. */
	if (reply == REPLY_ABANDONED)
		outcome_series_add(&p->unanswered, e->count, e->at_ms);
	else if (reply == REPLY_CUT || p->unanswered.count)
		p->unanswered = (struct outcome_series){ 1, e->at_ms, e->at_ms, 0 };
}

bool outcomes_have_failure(const struct task_outcomes *t)
{
	LIST_EACH(&t->ports, const struct outcome_port, p)
		if (p->unanswered.count)
			return true;
	LIST_EACH(&t->calls, const struct outcome_call, c)
		if (c->failures.count)
			return true;
	LIST_EACH(&t->limits, const struct outcome_limit, l)
		if (l->reached.count)
			return true;
	return false;
}

/* ---- Prometheus ---- */

#define OF_TASK(t) "service", (t)->service, "task", (t)->name ? (t)->name : (t)->task.s

static void write_calls(struct buf *out, const char *family, const struct task_outcomes *t)
{
	LIST_EACH(&t->calls, const struct outcome_call, c) {
		char port[8];
		snprintf(port, sizeof(port), "%u", c->port);
		for (int i = 0; i < OUTCOME_MAX; i++)
			if (c->n[i] && !c->requests)
				prom_u64(out, family, c->n[i], OF_TASK(t), "direction", c->inbound ? "in" : "out",
				         "kind", peers[c->kind], "peer", c->peer, "port", port, "outcome", outcomes[i],
				         PROM_END);
	}
}

/* The names are no labels, because a program's clients may choose them. */
static void write_names(struct buf *out, const char *family, const struct task_outcomes *t)
{
	uint64_t n = 0;
	LIST_EACH(&t->names, const struct outcome_name, name)
		n += since(name->last_ms, t->now_ms) <= PAUSE_MAX_MS;
	if (n)
		prom_u64(out, family, n, OF_TASK(t), PROM_END);
}

static void write_limits(struct buf *out, const char *family, const struct task_outcomes *t)
{
	LIST_EACH(&t->limits, const struct outcome_limit, l)
		prom_u64(out, family, l->count, OF_TASK(t), "resource", resources[l->resource], PROM_END);
}

void outcomes_prom(const struct node_outcomes *all, struct buf *out)
{
	static const struct {
		const char *name, *type, *help;
		void (*write)(struct buf *out, const char *family, const struct task_outcomes *t);
	} families[] = {
		{ "mesh_task_connections_total", "counter",
		  "TCP connections of a task, by peer and by how their handshake ended.", write_calls },
		{ "mesh_task_unresolved_names", "gauge",
		  "Names that a task has asked for in vain during the last ten minutes.", write_names },
		{ "mesh_task_limit_reached_total", "counter",
		  "Killed processes, throttled periods, refused forks, and samples without a free descriptor.",
		  write_limits },
	};
	for (size_t i = 0; i < ARRAY_SIZE(families); i++) {
		prom_family(out, families[i].name, families[i].type, families[i].help);
		LIST_EACH(&all->tasks, const struct task_outcomes, t)
			if (!t->ended_ms)
				families[i].write(out, families[i].name, t);
	}
	lookups_prom(&all->lookups, out);
}
