/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Gathers what was seen of a service for the list of state.h, and words its answer. */
#include "control/manager/store/notices.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define SLACK_NS (2 * NS_PER_SEC)

static void take_findings(const struct inquiry *q, struct why_seen *seen)
{
	LIST_EACH(&q->out->findings, const struct finding, f) {
		if (f->harm)
			seen->clients_fail = true;
		if (f->severity == FINDING_ERROR && !FINDING_IS(f, FOUND_LABEL, FOUND_BACKUP))
			seen->has_error = true;
		if (f->severity == FINDING_WARNING && why_is_about_work(f->code))
			seen->work_fails = true;
	}
}

bool why_is_about_work(enum finding_code code)
{
	const struct finding f = { .code = code };
	return FINDING_IS(&f, FOUND_LOG, FOUND_CALLEE, FOUND_OUTSIDE, FOUND_LOCALHOST, FOUND_NAME, FOUND_POLICY,
	                  FOUND_SUBNET);
}

static bool has_run_for(const struct inquiry *q, int64_t ns)
{
	TASK_EACH(&q->running, t)
		if (q->now - t->meta.created_at >= ns)
			return true;
	return false;
}

static bool has_ended(const struct inquiry *q, const task_id *task)
{
	const struct md_task *t = store_get(q->s, STORE_TASK, task->s);
	return t ? !md_task_wanted(t) : !ID_EMPTY(*task);
}

static void take_run(const struct inquiry *q, struct why_seen *seen)
{
	TASK_EACH(&q->all, t) {
		int64_t age_ns = MAX(q->now - t->status.timestamp, 1);
		if (why_has_failed(t))
			seen->failure_ns = why_newer(seen->failure_ns, age_ns);
		else if (t->status.state == MD_TASK_COMPLETE)
			seen->success_ns = why_newer(seen->success_ns, age_ns);
	}
	seen->has_tasks = q->running.len || seen->success_ns;
}

static bool was_served_since(const struct inquiry *q, const struct why_requests *failed)
{
	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (ID_EQ(r->service, failed->service) && streq(r->name, failed->name) && r->served_ns &&
		    r->served_ns < failed->failed_ns)
			return true;
	return false;
}

/* Once a proxy has seen requests, only their statuses count, because the bytes of an error page are an answer too. */
static void take_clients(const struct inquiry *q, struct why_seen *seen)
{
	uint64_t requests = 0;
	uint64_t failed = 0;

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		if (strcmp(r->service.s, q->service->meta.id) != 0 || (!r->served_ns && !r->failed_ns))
			continue;

		seen->by_status = true;
		requests += r->recent;
		failed += r->recent_failed;
		if (r->failures && r->code / 100 != 4 && !r->answers_others) {
			seen->failure_ns = why_newer(seen->failure_ns, r->failed_ns);
			seen->others_fail |= r->failures >= WHY_FAILURES_MIN && !was_served_since(q, r);
		}
		if (!has_ended(q, &r->succeeded_by))
			seen->success_ns = why_newer(seen->success_ns, r->succeeded_ns);
	}
	if (!seen->by_status)
		seen->success_ns = why_answer_age(q);

	seen->others_fail |= failed > requests / 2;
	seen->has_tasks = q->running.len;
	seen->by_earlier = !has_run_for(q, seen->success_ns);
	seen->failure_ns = why_newer(seen->failure_ns, q->failure_ns);

	/* Without a status, the answer that follows such a failure may be an error. */
	if (q->work_failure_ns && !seen->by_status)
		seen->failure_ns =
			why_newer(seen->failure_ns, MAX(q->work_failure_ns - WHY_REACTION_MS * NS_PER_MS, 1));
}

static const char *success_text(struct inquiry *q, const struct why_seen *seen)
{
	const char *age = why_span(q, seen->success_ns);

	if (q->job || why_has_finished(q))
		return why_text(q, "a task completed %s ago", age);
	if (seen->by_status)
		return why_text(q, "a request to it succeeded %s ago", age);
	return why_text(q, "a client got an answer %s ago", age);
}

static const char *reason_of(struct inquiry *q, enum why_rule rule, const struct why_seen *seen)
{
	switch (rule) {
	case RULE_CLIENTS_FAIL:
		return "its clients fail";
	case RULE_ERROR:
		return "an error keeps it from its work";
	case RULE_WORK_FAILS:
		return "its own work fails";
	case RULE_NO_TASK:
		return "no task runs";
	case RULE_NO_SUCCESS:
		return "no success was seen";
	case RULE_FAILED_SINCE:
		if (seen->failure_ns && seen->failure_ns < seen->success_ns)
			return why_text(q, "%s, and a failure has followed", success_text(q, seen));
		return why_text(q, "%s, but others have failed", success_text(q, seen));
	case RULE_SUCCESS:
		break;
	}
	return success_text(q, seen);
}

/* A program that logs an error for each piece of work has its calls answered all the same. */
static int64_t work_age(const struct inquiry *q, int64_t success_ns)
{
	int64_t age = success_ns;
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o) {
		const struct md_task *t = why_outcomes_task(q, o);
		if (!t || !streq(t->service.s, q->service->meta.id))
			continue;

		LIST_EACH(&o->of.calls, const struct outcome_call, c)
			if (!c->inbound && c->kind != OUTCOME_LOCALHOST && c->answered_ms)
				age = why_newer(age, MAX(outcome_age_ns(&o->of, c->answered_ms), 1));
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

void why_tell_state(struct inquiry *q, struct why_answer *out)
{
	struct why_seen seen = { 0 };
	take_findings(q, &seen);
	if (q->job || why_has_finished(q))
		take_run(q, &seen);
	else
		take_clients(q, &seen);

	struct why_decision decision = why_decide(&seen);
	bool success_holds = decision.state == STATE_SERVING;
	*LIST_ADD(&out->services) = (struct why_service){
		.name = xstrdup(q->name),
		.state = decision.state,
		.reason = xstrdup(reason_of(q, decision.rule, &seen)),
		.success_ns = success_holds ? seen.success_ns : 0,
		.has_clients = why_has_clients(q),
		.work_ns = work_age(q, success_holds ? seen.success_ns : 0),
	};

	if (is_unconfirmed(q, why_text(q, "service %s", q->name)))
		strs_addf(&out->untried,
		          "whether the trouble of %s is over: its alert is unconfirmed, and waits for a success",
		          q->name);
}
