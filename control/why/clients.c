// SPDX-License-Identifier: GPL-2.0-or-later
/* Says whether the clients of a service are answered, whatever the cause is. */
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/why/history.h"
#include "control/why/inquiry.h"

#define FAILURES_MIN 3
#define BURST_MS 2000  /* Failures within this time may be one run of a port scanner. */
#define USUAL_FACTOR 3 /* A series must be so many times longer than those that scanners have caused, */
#define USUAL_MAX 20   /* which are taken to be no longer than this. */

enum way_to_fail { UNANSWERED, REFUSED, TIMED_OUT, NO_TASK };

/* So many clients have failed in a row. */
struct harm {
	enum way_to_fail how;
	uint64_t count;
	int64_t last_ns;
	uint16_t port;
	const struct md_task *task; /* It has not answered, or it is the caller. */
	int64_t pause_ns;           /* This is the longest pause between two failures. */
};

/* ---- successes ---- */

int64_t why_newer(int64_t a_ns, int64_t b_ns)
{
	if (a_ns <= 0 || b_ns <= 0)
		return MAX(MAX(a_ns, b_ns), 0);
	return MIN(a_ns, b_ns);
}

static int64_t age_of(const struct task_outcomes *o, uint64_t at_ms)
{
	return at_ms ? MAX(outcome_age_ns(o, at_ms), 1) : 0;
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
		if (streq(c->service.s, q->service->meta.id))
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

static bool is_series(const struct outcome_series *s)
{
	return s->count >= FAILURES_MIN && s->last_ms - s->first_ms >= BURST_MS;
}

static int64_t pause_of(const struct outcome_series *s)
{
	return (int64_t)MIN(s->gap_ms, UINT32_MAX) * NS_PER_MS;
}

/* A long poll and a scanner leave without an answer too. */
static bool answers_others(const struct inquiry *q, const struct md_task *t, int64_t failure_ns)
{
	return came_after(why_facts_of(q, t)->answered_ns, failure_ns + WHY_ANSWERS_OTHERS_NS);
}

/* Failures that recur come before newer ones that do not. */
static void keep_newest(struct harm *kept, struct harm other)
{
	bool recurs = why_recurs(other.last_ns, other.pause_ns);
	bool kept_recurs = why_recurs(kept->last_ns, kept->pause_ns);
	bool is_better = recurs == kept_recurs ? other.last_ns < kept->last_ns : recurs;

	if (!kept->count || is_better)
		*kept = other;
}

static bool has_answered_at(const struct inquiry *q, const struct outcome_port *p)
{
	return p->served_ms || why_used_to(q, history_answers(q->service->meta.id, p->port));
}

static void find_unanswered(const struct inquiry *q, const struct md_task *t, const struct task_outcomes *o,
                            struct harm *out)
{
	LIST_EACH(&o->ports, const struct outcome_port, p) {
		int64_t last_ns = age_of(o, p->unanswered.last_ms);
		if (!is_series(&p->unanswered) || answers_others(q, t, last_ns) || !has_answered_at(q, p))
			continue;

		bool unusual = p->held >= FAILURES_MIN || p->unanswered.count > USUAL_FACTOR * MIN(p->usual, USUAL_MAX);
		if (unusual)
			keep_newest(out, (struct harm){ UNANSWERED, p->unanswered.count, last_ns, p->port, t,
			                                pause_of(&p->unanswered) });
	}
}

/* The clients that have left, and whose sockets the tasks of a service still hold. */
struct hang {
	int64_t held, first_ns;
	uint64_t failures;
	struct harm newest;
};

static void add_held_clients(const struct inquiry *q, const struct md_task *t, const struct task_outcomes *o,
                             struct hang *hang)
{
	LIST_EACH(&o->ports, const struct outcome_port, p) {
		int64_t last_ns = age_of(o, p->unanswered.last_ms);
		if (p->held <= 0 || !has_answered_at(q, p) || came_after(why_answer_age(q), last_ns) ||
		    answers_others(q, t, last_ns))
			continue;

		hang->held += p->held;
		hang->failures += p->unanswered.count;
		hang->first_ns = MAX(hang->first_ns, age_of(o, p->unanswered.first_ms));
		keep_newest(&hang->newest, (struct harm){ UNANSWERED, p->unanswered.count, last_ns, p->port, t,
		                                          pause_of(&p->unanswered) });
	}
}

/* The clients of all tasks count together while none answers. */
static void find_hang(const struct hang *hang, struct harm *out)
{
	if (hang->held < FAILURES_MIN || hang->first_ns - hang->newest.last_ns < BURST_MS * NS_PER_MS)
		return;

	struct harm harm = hang->newest;
	harm.count = hang->failures;
	keep_newest(out, harm);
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
		if (c->failure == OUTCOME_DROPPED || c->requests || !is_series(&c->failures))
			continue;
		if (!c->answered_ms && !why_used_to(q, history_accepts(q->service->meta.id, c->port)))
			continue;

		int64_t last_ns = age_of(o, c->failures.last_ms);
		if (has_started_within(q, last_ns) || came_after(why_answer_age(q), last_ns))
			continue;

		enum way_to_fail how = c->failure == OUTCOME_REFUSED ? REFUSED : TIMED_OUT;
		keep_newest(out,
		            (struct harm){ how, c->failures.count, last_ns, c->port, caller, pause_of(&c->failures) });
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

	LIST_EACH(&q->facts->clients, const struct why_clients, c)
		if (streq(c->service.s, q->service->meta.id) && c->third_refused_ns > 0 &&
		    !came_after(why_answer_age(q), c->third_refused_ns))
			keep_newest(out, (struct harm){ .how = NO_TASK,
			                                .count = FAILURES_MIN,
			                                .last_ns = c->refused_ns,
			                                .pause_ns = c->third_refused_ns - MAX(c->refused_ns, 0) });
}

static bool goes_on(const struct harm *h)
{
	return h->count && why_recurs(h->last_ns, h->pause_ns);
}

/* The count of the result is 0 if no clients have failed. A service that is meant to have no task has none. */
static struct harm find_harm(const struct inquiry *q)
{
	struct harm harm = { 0 };
	struct hang hang = { 0 };
	if (q->job || !q->wanted || q->only)
		return harm;

	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t || md_task_ended(t) || !md_task_wanted(t))
			continue;

		if (streq(t->service.s, q->service->meta.id)) {
			find_unanswered(q, t, &o->of, &harm);
			add_held_clients(q, t, &o->of, &hang);
		} else {
			find_failed_calls(q, t, &o->of, &harm);
		}
	}
	find_hang(&hang, &harm);
	if (!goes_on(&harm))
		find_refusals(q, &harm);
	return harm;
}

static bool requests_fail(const struct inquiry *q)
{
	int64_t success_ns = request_age(q);
	uint64_t failures = 0;

	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (strcmp(r->service.s, q->service->meta.id) == 0 && r->code / 100 != 4 && !r->answers_others &&
		    why_recurs(r->failed_ns, r->pause_ns) && !came_after(success_ns, r->failed_ns))
			failures += r->failures;
	return failures >= FAILURES_MIN;
}

bool why_clients_fail(const struct inquiry *q)
{
	struct harm harm = find_harm(q);
	return requests_fail(q) || goes_on(&harm);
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
		finding_evidence(f, "%llu have failed in a row, the last one %s ago", (unsigned long long)h->count,
		                 why_span(q, h->last_ns));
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
	if (harm.count)
		q->failure_ns = why_newer(q->failure_ns, harm.last_ns);
	if (goes_on(&harm) && !why_has_harm(q))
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
