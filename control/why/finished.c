/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the notes about a service that is no job, and whose tasks have ended with 0 as they are meant to. */
#include "control/why/inquiry.h"

#define WORK_NS (5 * NS_PER_SEC) /* A shell without input, or a server that forks, ends sooner. */

bool why_has_finished(const struct inquiry *q)
{
	return !q->job && q->wanted && q->complete >= q->wanted;
}

void why_tell_finished(struct inquiry *q)
{
	bool again = q->starting.len || q->pending.len;
	struct finding *f =
		why_add(q, FINDING_INFO, FOUND_FINISHED, "the program has ended with exit code 0, and %s",
	                again ? "starts again after its restart delay" : "its restart policy leaves it at that");
	finding_mend(f, "nothing, if it is meant to end; a job%s would say so. A server must stay in the foreground",
	             again ? " with mesh.cron" : "");
}

/* Returns whether the task has had a client, or a call that failed. */
static bool has_dealt_with_others(const struct inquiry *q, const struct md_task *t)
{
	LIST_EACH(&q->facts->outcomes, const struct why_outcomes, o)
		if (why_outcomes_task(q, o) == t && (why_last_client_ms(&o->of) || outcomes_have_failure(&o->of)))
			return true;
	return false;
}

/* A server must have answered a client, and any other program must show no sign of trouble. */
static bool does_its_work(const struct inquiry *q, const struct md_task *t)
{
	if (why_clients_fail(q))
		return false;
	if (why_served_age(q))
		return true;
	return !why_is_server(t) && !has_dealt_with_others(q, t);
}

bool why_tell_renewed(struct inquiry *q, const struct md_task *t)
{
	int64_t ran_ns = why_facts_of(q, t)->ran_ns;
	if (t->status.state != MD_TASK_COMPLETE || ran_ns < WORK_NS || why_last_error(q, t, 0) || !does_its_work(q, t))
		return false;

	struct finding *f =
		why_add(q, FINDING_INFO, FOUND_ENDS,
	                "the program has ended with exit code 0 after %s, and is started again", why_span(q, ran_ns));
	why_show_log(q, f, t);
	finding_mend(f, "nothing, if it is a program that renews itself. Work that must run only once is a job");
	return true;
}
