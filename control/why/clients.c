// SPDX-License-Identifier: GPL-2.0-or-later
/* Says whether the clients of a service are answered, whatever the cause is. */
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/why/history.h"
#include "control/why/inquiry.h"

enum way_to_fail { UNANSWERED, REFUSED, TIMED_OUT, NO_TASK };

struct harm {
	enum way_to_fail how;
	struct why_failures failures;
	uint16_t port;
	const struct md_task *task; /* It has not answered, or it is the caller. */
};

/* ---- successes ---- */

int64_t why_newer(int64_t a_ns, int64_t b_ns)
{
	if (a_ns <= 0 || b_ns <= 0)
		return MAX(MAX(a_ns, b_ns), 0);
	return MIN(a_ns, b_ns);
}

static bool came_after(int64_t success_ns, int64_t failure_ns)
{
	return success_ns && success_ns < failure_ns;
}

static int64_t request_age(const struct inquiry *q)
{
	int64_t age = 0;
	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (strcmp(r->service.s, q->service->meta.id) == 0)
			age = why_newer(age, r->served_ns);
	return age;
}

int64_t why_answer_age(const struct inquiry *q)
{
	int64_t age = 0;
	LIST_EACH(&q->facts->clients, const struct why_clients, c)
		if (strcmp(c->service.s, q->service->meta.id) == 0)
			age = why_newer(age, c->served_ns);
	TASK_EACH(&q->running, t)
		age = why_newer(age, why_facts_of(q, t)->answered_ns);
	return age;
}

int64_t why_served_age(const struct inquiry *q)
{
	return md_is_proxied(&q->service->spec.labels) ? why_success_age(q) : why_answer_age(q);
}

bool why_used_to(const struct inquiry *q, char *entry)
{
	CLEAN_FREE char *own = entry;
	return map_has(&q->facts->history, own);
}

/* ---- failures ---- */

/* A long poll and a scanner leave without an answer too. */
static bool answers_others(const struct inquiry *q, const struct md_task *t, int64_t failure_ns)
{
	return came_after(why_facts_of(q, t)->answered_ns, failure_ns + WHY_ANSWERS_OTHERS_NS);
}

/* Failures that recur come before newer ones that do not. */
static void keep_newest(struct harm *kept, struct harm other)
{
	bool recurs = why_recurs(other.failures);
	bool is_better =
		recurs == why_recurs(kept->failures) ? other.failures.last_ns < kept->failures.last_ns : recurs;

	if (other.failures.count && (!kept->failures.count || is_better))
		*kept = other;
}

static bool has_answered_at(const struct inquiry *q, const struct outcome_port *p)
{
	return p->served_ms || why_used_to(q, history_answers(q->service->meta.id, p->port));
}

/* A pause of the sum is one of each task. */
static void add_harm(struct harm *sum, struct harm one)
{
	if (sum->failures.count) {
		one.failures.count += sum->failures.count;
		one.failures.first_ns = MAX(one.failures.first_ns, sum->failures.first_ns);
		one.failures.last_ns = MIN(one.failures.last_ns, sum->failures.last_ns);
		one.failures.pause_ns = MIN(one.failures.pause_ns, sum->failures.pause_ns);
	}
	*sum = one;
}

/* The clients of all tasks also count together in sum, while no task answers. */
static void find_unanswered(const struct inquiry *q, const struct md_task *t, const struct task_outcomes *o,
                            struct harm *sum, struct harm *out)
{
	LIST_EACH(&o->ports, const struct outcome_port, p) {
		struct why_failures f = why_failures_of(o, &p->unanswered);
		if (!f.count || answers_others(q, t, f.last_ns) || !has_answered_at(q, p))
			continue;

		keep_newest(out, (struct harm){ UNANSWERED, why_merge_burst(f), p->port, t });
		if (!came_after(why_answer_age(q), f.first_ns))
			add_harm(sum, (struct harm){ UNANSWERED, f, p->port, t });
	}
}

static bool has_started_within(const struct inquiry *q, int64_t ns)
{
	TASK_EACH(&q->running, t)
		if (why_uptime(q, t) < ns)
			return true;
	return false;
}

/* A policy that drops a call is meant to, and a call to a port that was never open is the caller's mistake. */
static void find_failed_calls(const struct inquiry *q, const struct md_task *caller, const struct task_outcomes *o,
                              struct harm *out)
{
	LIST_EACH(&o->calls, const struct outcome_call, c) {
		if (c->inbound || c->kind != OUTCOME_SERVICE || !streq(c->peer, q->name))
			continue;
		if (c->failure == OUTCOME_DROPPED || c->requests)
			continue;
		if (!c->answered_ms && !why_used_to(q, history_accepts(q->service->meta.id, c->port)))
			continue;

		struct why_failures f = why_failures_of(o, &c->failures);
		if (!has_started_within(q, f.last_ns) && !came_after(why_answer_age(q), f.last_ns))
			keep_newest(out, (struct harm){ c->failure == OUTCOME_REFUSED ? REFUSED : TIMED_OUT, f, c->port,
			                                caller });
	}
}

static bool has_serving_task(const struct inquiry *q)
{
	TASK_EACH(&q->running, t)
		if (t->status.traffic != MD_TRAFFIC_STARTING && why_is_ready(q, t))
			return true;
	return false;
}

static bool used_to_accept(const struct inquiry *q)
{
	LIST_EACH(&q->service->endpoint.ports, const struct md_port, p)
		if (why_used_to(q, history_accepts(q->service->meta.id, (uint16_t)p->target)))
			return true;
	return false;
}

/* The data plane counts the clients of published ports that find no task. */
static void find_refusals(const struct inquiry *q, struct harm *out)
{
	if (has_serving_task(q) || !used_to_accept(q))
		return;

	LIST_EACH(&q->facts->clients, const struct why_clients, c) {
		int64_t first_ns = c->third_refused_ns;
		if (strcmp(c->service.s, q->service->meta.id) != 0 || first_ns <= 0 ||
		    came_after(why_answer_age(q), first_ns))
			continue;

		struct why_failures f = { WHY_FAILURES_MIN, first_ns, c->refused_ns, first_ns - MAX(c->refused_ns, 0) };
		keep_newest(out, (struct harm){ .how = NO_TASK, .failures = f });
	}
}

/* The count of the result is 0 if no clients have failed. A service that is meant to have no task has none. */
static struct harm find_harm(const struct inquiry *q)
{
	struct harm harm = { 0 };
	struct harm sum = { 0 };
	if (q->job || !q->wanted || q->only)
		return harm;

	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t || md_task_ended(t) || !md_task_wanted(t))
			continue;

		if (strcmp(t->service.s, q->service->meta.id) == 0)
			find_unanswered(q, t, &o->of, &sum, &harm);
		else
			find_failed_calls(q, t, &o->of, &harm);
	}

	sum.failures = why_merge_burst(sum.failures);
	keep_newest(&harm, sum);
	if (!why_recurs(harm.failures))
		find_refusals(q, &harm);
	return harm;
}

static bool requests_fail(const struct inquiry *q)
{
	int64_t success_ns = request_age(q);
	struct why_failures f = { .last_ns = INT64_MAX };

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		if (!r->failures || r->code / 100 == 4 || strcmp(r->service.s, q->service->meta.id) != 0)
			continue;
		bool may_be_poll = !r->code && (r->answers_others || !success_ns);
		if (may_be_poll || came_after(success_ns, r->failed_ns))
			continue;

		f.count += r->failures;
		f.last_ns = MIN(f.last_ns, r->failed_ns);
		f.pause_ns = MAX(f.pause_ns, r->pause_ns);
	}
	return why_recurs(f);
}

bool why_clients_fail(const struct inquiry *q)
{
	return requests_fail(q) || why_recurs(find_harm(q).failures);
}

/* ---- findings ---- */

bool why_has_harm(const struct inquiry *q)
{
	LIST_EACH(&q->out->findings, const struct finding, f)
		if (f->harm)
			return true;
	return false;
}

static const char *text_of(struct inquiry *q, const struct harm *h)
{
	if (h->how == NO_TASK)
		return "they are refused, because no task serves";
	if (h->how == UNANSWERED) {
		const char *pod = md_pod_name(&q->service->spec.labels) ? "the pod of " : "";
		return why_text(q, "%s%s accepts them at port %u, and does not answer", pod, why_task_name(q, h->task),
		                h->port);
	}
	return why_text(q, "connections of %s to its port %u %s", h->task->service_name ?: "a container", h->port,
	                h->how == REFUSED ? "are refused" : "get no answer");
}

static void tell_harm(struct inquiry *q, const struct harm *h)
{
	bool explained = why_is_explained(q);
	int64_t success_ns = why_answer_age(q);
	struct finding *f = why_add(q, FINDING_ERROR, FOUND_CLIENTS, "its clients fail: %s", text_of(q, h));
	f->harm = true;

	if (h->how != NO_TASK)
		finding_evidence(f, "%llu have failed in a row, the last one %s ago",
		                 (unsigned long long)h->failures.count, why_span(q, h->failures.last_ns));
	if (success_ns)
		finding_evidence(f, "a client was last answered %s ago", why_span(q, success_ns));

	if (explained) {
		finding_mend(f, "begin with the other findings, which may be the cause");
		return;
	}
	finding_mend(f, "the cause is not known; the log may say what the program does");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

static void assess_front_door(struct inquiry *q)
{
	if (!md_has_names(&q->service->spec.labels) || q->only)
		return;

	LIST_EACH(&q->facts->faults, const struct finding, fault) {
		if (fault->code != FOUND_DOOR_FIREWALL || fault->severity != FINDING_ERROR)
			continue;

		const char *host = why_host(q, fault->name);
		struct finding *f = why_add(q, FINDING_ERROR, FOUND_DOOR_FIREWALL, "%s: %s", host, fault->text);
		f->mend = xstrdup(fault->mend);
		f->root = xasprintf("node %s", host);
		return;
	}
}

void why_assess_clients(struct inquiry *q)
{
	struct harm harm = find_harm(q);
	if (harm.failures.count)
		q->failure_ns = why_newer(q->failure_ns, MAX(harm.failures.last_ns, 1));
	if (why_recurs(harm.failures) && !why_has_harm(q))
		tell_harm(q, &harm);
	assess_front_door(q);
}

/* A program that has closed its port has no socket for it. */
bool why_has_clients(const struct inquiry *q)
{
	if (q->job)
		return false;
	if (md_is_proxied(&q->service->spec.labels))
		return true;

	LIST_EACH(&q->service->endpoint.ports, const struct md_port, p)
		if (why_used_to(q, history_answers(q->service->meta.id, (uint16_t)p->target)))
			return true;

	const struct why_task *facts = why_running_facts(q);
	for (size_t i = 0; facts && i < facts->sockets.n; i++)
		if (why_used_to(q, history_answers(q->service->meta.id, facts->sockets.v[i].port)))
			return true;
	return false;
}
