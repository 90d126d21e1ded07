// SPDX-License-Identifier: GPL-2.0-or-later
/* Says whether the clients of a service are answered, whatever the cause is. */
#include "control/manager/store/notices.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/why/history.h"
#include "control/why/inquiry.h"

#define FAILURES_MIN 3
#define BURST_MS 2000  /* Failures within this time may be one run of a port scanner. */
#define QUIET_MS 30000 /* Failures are over after this time and twice their longest pause. */
#define USUAL_FACTOR 3 /* A series must be so many times longer than those that scanners have caused, */
#define USUAL_MAX 20   /* which are taken to be no longer than this. */
#define SLACK_NS (2 * NS_PER_SEC)

enum way_to_fail { UNANSWERED, REFUSED, TIMED_OUT, NO_TASK };

/* So many clients have failed in a row. */
struct harm {
	enum way_to_fail how;
	uint64_t count;
	int64_t last_ns;
	uint16_t port;
	const struct md_task *task; /* It has not answered, or it is the caller. */
};

/* ---- successes ---- */

/* An age of 0 is unknown. */
static int64_t newer(int64_t a_ns, int64_t b_ns)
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
		if (streq(r->service.s, q->service->meta.id))
			age = newer(age, r->served_ns);
	return age;
}

/* Any byte counts as an answer here. */
static int64_t answer_age(const struct inquiry *q)
{
	int64_t age = 0;
	LIST_EACH(&q->facts->clients, const struct why_clients, c)
		if (streq(c->service.s, q->service->meta.id))
			age = newer(age, c->served_ns);
	TASK_EACH(&q->running, t)
		age = newer(age, why_facts_of(q, t)->answered_ns);
	return age;
}

int64_t why_served_age(const struct inquiry *q)
{
	return md_is_proxied(&q->service->spec.labels) ? why_success_age(q) : answer_age(q);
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

static void keep_newest(struct harm *kept, struct harm other)
{
	if (!kept->count || other.last_ns < kept->last_ns)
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
		if (!is_series(&p->unanswered) || came_after(why_facts_of(q, t)->answered_ns, last_ns))
			continue;
		if (!has_answered_at(q, p))
			continue;

		bool unusual = p->held >= FAILURES_MIN || p->unanswered.count > USUAL_FACTOR * MIN(p->usual, USUAL_MAX);
		if (unusual && outcome_series_lasts(&p->unanswered, o->now_ms, QUIET_MS))
			keep_newest(out, (struct harm){ UNANSWERED, p->unanswered.count, last_ns, p->port, t });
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
		if (p->held <= 0 || !has_answered_at(q, p) || came_after(answer_age(q), last_ns))
			continue;

		hang->held += p->held;
		hang->failures += p->unanswered.count;
		hang->first_ns = MAX(hang->first_ns, age_of(o, p->unanswered.first_ms));
		keep_newest(&hang->newest, (struct harm){ UNANSWERED, p->unanswered.count, last_ns, p->port, t });
	}
}

/* A hang does not end by time, because a program whose queue of connections is full accepts no further client. */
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
		if (!outcome_series_lasts(&c->failures, o->now_ms, QUIET_MS))
			continue;
		if (has_started_within(q, last_ns) || came_after(answer_age(q), last_ns))
			continue;

		enum way_to_fail how = c->failure == OUTCOME_REFUSED ? REFUSED : TIMED_OUT;
		keep_newest(out, (struct harm){ how, c->failures.count, last_ns, c->port, caller });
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
		    c->refused_ns < WHY_SLOW_START_NS && !came_after(answer_age(q), c->third_refused_ns))
			keep_newest(out,
			            (struct harm){ .how = NO_TASK, .count = FAILURES_MIN, .last_ns = c->refused_ns });
}

/* The count of the result is 0 if no clients fail. A service that is meant to have no task has none. */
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
	if (!harm.count)
		find_refusals(q, &harm);
	return harm;
}

static bool requests_fail(const struct inquiry *q)
{
	int64_t success_ns = request_age(q);
	uint64_t failures = 0;

	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (streq(r->service.s, q->service->meta.id) && r->code / 100 != 4 &&
		    !came_after(success_ns, r->failed_ns))
			failures += r->failures;
	return failures >= FAILURES_MIN;
}

bool why_clients_fail(const struct inquiry *q)
{
	return requests_fail(q) || find_harm(q).count;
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
	int64_t success_ns = answer_age(q);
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
	if (harm.count && !why_has_harm(q))
		tell_harm(q, &harm);
	assess_front_door(q);
}

/* A program that logs an error for each piece of work has its calls answered all the same. */
static int64_t work_age(const struct inquiry *q, int64_t clients_ns)
{
	int64_t age = clients_ns;
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t || !streq(t->service.s, q->service->meta.id))
			continue;

		LIST_EACH(&o->of.calls, const struct outcome_call, c)
			if (!c->inbound && c->kind != OUTCOME_LOCALHOST)
				age = newer(age, age_of(&o->of, c->answered_ms));
	}

	const struct why_error *e = why_newest_error(q);
	return e && MAX(e->last_ns, 0) - SLACK_NS < age ? 0 : age;
}

static bool is_unconfirmed(const struct inquiry *q, const char *subject)
{
	const struct md_notices *n = notices_get(q->s);
	if (!n)
		return false;

	LIST_EACH(&n->status.alerts, const struct md_alert, a)
		if (a->unconfirmed && !a->ended_at && streq(a->subject, subject))
			return true;
	return false;
}

static bool used_to_answer(const struct inquiry *q)
{
	const struct why_task *facts = why_running_facts(q);
	if (!facts)
		return false;

	LIST_EACH(&facts->sockets, const struct why_socket, s)
		if (why_used_to(q, history_answers(q->service->meta.id, s->port)))
			return true;
	return false;
}

void why_tell_success(struct inquiry *q, struct why_answer *out)
{
	struct why_success *s = LIST_ADD(&out->successes);
	s->service = xstrdup(q->name);
	s->has_clients = !q->job && (md_is_proxied(&q->service->spec.labels) || used_to_answer(q));
	s->requests_ns = request_age(q);
	s->clients_ns = newer(s->requests_ns, answer_age(q));
	s->work_ns = work_age(q, s->clients_ns);

	if (is_unconfirmed(q, why_text(q, "service %s", q->name)))
		strs_addf(&out->untried,
		          "whether the trouble of %s is over: its alert is unconfirmed, and waits for a success",
		          q->name);
}
