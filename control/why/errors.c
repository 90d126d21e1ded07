/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the errors that a running program logs again and again, or that have ended its start. */
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"
#include "control/why/verdicts.h"

#define LINES_PER_ERROR 8 /* A program that logs more lines for each error also does other work. */

/* The digest of a log has no pauses, so their mean stands for the longest one. */
static struct why_failures failures_of(const struct why_error *e)
{
	int64_t span_ns = MAX(e->first_ns, 0) - MAX(e->last_ns, 0);
	return (struct why_failures){ e->count, e->first_ns, e->last_ns, span_ns / (MAX(e->count, 2) - 1) };
}

/* Servers also log the mistakes of their clients as errors, such as a wrong password or a missing page other than "/". */
static bool is_own_failure(const struct why_task *facts, const struct why_error *e)
{
	/* The outcomes of connections know better whether a refusal is over, or whether the callee still starts. */
	if (why_verdict_of(e) == VERDICT_REFUSAL)
		return false;
	if (e->lines / LINES_PER_ERROR >= e->count)
		return false;

	if (e->traced || why_verdict_of(e) == VERDICT_OWN)
		return true;
	return why_listens_nowhere(facts) && why_verdict_of(e) == VERDICT_UNCLEAR;
}

/* Returns whether a request has succeeded since the error began, and none has failed after that one. */
static bool requests_succeed(const struct inquiry *q, const struct why_error *e)
{
	int64_t age = why_success_age(q);

	LIST_EACH(&q->facts->requests, const struct why_requests, r) {
		bool server_error = r->failures && r->code / 100 != 4;
		if (streq(r->service.s, q->service->meta.id) && server_error && r->failed_ns < age)
			return false;
	}
	return age && age <= e->first_ns;
}

bool why_is_explained(const struct inquiry *q)
{
	LIST_EACH(&q->out->findings, const struct finding, f)
		if (f->severity != FINDING_INFO && streq(f->name, q->name))
			return true;
	return false;
}

static void show_mount(struct inquiry *q, struct finding *f, const struct md_task *t, const char *line)
{
	CLEAN_FREE char *path = why_path_in(line);
	const struct md_mount *m = why_mount_of(t, path);
	if (m)
		finding_evidence(f, "the task sees a mount of %s at %s, in place of what the image has there",
		                 why_host(q, t->node.s), m->target);
}

static void assess_start(struct inquiry *q, const struct md_task *t)
{
	if (why_is_explained(q) || why_has_health_check(q, t) || !why_start_has_failed(why_facts_of(q, t)))
		return;

	struct finding *f = why_add(q, FINDING_WARNING, FOUND_LOG,
	                            "the program runs, but has logged nothing since a fatal error at its start");
	why_show_log(q, f, t);
	if (!why_guess(q, f, t))
		finding_mend(f, "fix what the log says, in the service's variables, arguments, files or image");
}

enum error_filter { ANY_ERROR, ONLY_TRACES };

static const struct why_error *newest_error(const struct inquiry *q, enum error_filter filter)
{
	const struct why_error *newest = NULL;

	TASK_EACH(&q->running, t)
		LIST_EACH(&why_facts_of(q, t)->errors, const struct why_error, e) {
			if (filter == ONLY_TRACES && !e->traced)
				continue;
			if (!newest || e->last_ns <= newest->last_ns)
				newest = e;
		}
	return newest;
}

const struct why_error *why_newest_error(const struct inquiry *q)
{
	return newest_error(q, ANY_ERROR);
}

/* One trace proves no fault, so it is a note. */
static void mention_trace(struct inquiry *q)
{
	const struct why_error *e = newest_error(q, ONLY_TRACES);
	if (!e || e->last_ns > WHY_PAUSE_MAX_NS)
		return;

	struct finding *f = why_add(q, FINDING_INFO, FOUND_LOG, "the program runs, but has logged a stack trace %s ago",
	                            why_span(q, MAX(e->last_ns, 0)));
	why_show_error(f, e);
	finding_mend(f, "fix what the log says, unless it has passed");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

struct repeated_error {
	const struct why_error *error;
	const struct md_task *task;
	bool own;   /* The program itself fails, and does not just log the mistake of a client. */
	bool alarm; /* It is the program's own, and recurs. */
};

/* Replaces *worst if the task repeats a worse error: an alarm, or else a more frequent one. */
static void find_repeated(const struct inquiry *q, const struct md_task *t, struct repeated_error *worst)
{
	const struct why_task *facts = why_facts_of(q, t);

	LIST_EACH(&facts->errors, const struct why_error, e) {
		bool own = is_own_failure(facts, e) && !(e->traced && requests_succeed(q, e));
		bool recurs = why_recurs(why_merge_burst(failures_of(e)));
		if (e->count < WHY_FAILURES_MIN || e->last_ns > WHY_PAUSE_MAX_NS || (!own && !recurs))
			continue;

		bool alarm = own && recurs;
		if (!worst->error || (alarm == worst->alarm ? e->count >= worst->error->count : alarm))
			*worst = (struct repeated_error){ e, t, own, alarm };
	}
}

static void tell_repeated(struct inquiry *q, const struct repeated_error *r)
{
	const struct why_error *e = r->error;
	if (r->own)
		q->work_failure_ns = why_newer(q->work_failure_ns, MAX(e->last_ns, 1));

	struct finding *f = why_add(q, r->alarm ? FINDING_WARNING : FINDING_INFO, FOUND_LOG,
	                            "the program runs, but logs the same error again and again");

	why_show_error(f, e);
	finding_evidence(f, "%u times in the last %s, in %s", e->count, why_span(q, e->first_ns),
	                 why_task_name(q, r->task));
	if (!r->own && requests_succeed(q, e))
		finding_evidence(f, "a request has succeeded since it began, the last one %s ago",
		                 why_span(q, why_success_age(q)));

	if (r->own && r->task->spec.container) {
		bool denied = text_has_any(e->text, "permission denied");
		if (denied && why_guess_as(q, f, r->task, e->text, SAYS_DENIED))
			return;
		show_mount(q, f, r->task, e->text);
	}

	if (r->own)
		finding_mend(f, "fix what the log says, in this service or in the one that it calls");
	else
		finding_mend(f, "nothing, if the mistake is a client's or will pass");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

void why_assess_errors(struct inquiry *q)
{
	struct repeated_error worst = { 0 };

	TASK_EACH(&q->running, t) {
		assess_start(q, t);
		find_repeated(q, t, &worst);
	}
	if (why_is_explained(q))
		return;

	if (worst.error)
		tell_repeated(q, &worst);
	else
		mention_trace(q);
}
