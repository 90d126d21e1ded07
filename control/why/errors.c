/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses the errors that a running program logs again and again, or that have ended its start. */
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"
#include "control/why/paths.h"

#define START_NS (30 * NS_PER_SEC) /* programs wait for each other at first */
#define RECENT_NS (120 * NS_PER_SEC)
#define REPEATS_MIN 4
#define LINES_PER_ERROR 8 /* with more, the program also does other work */

/* An error is over when it has missed two of its turns. */
static bool goes_on(const struct why_error *e)
{
	if (e->last_ns < -START_NS || e->last_ns > RECENT_NS || e->first_ns < e->last_ns)
		return false;
	int64_t span_ms = e->first_ns / NS_PER_MS - e->last_ns / NS_PER_MS;
	return (span_ms >= 10000 || e->count >= 20) && e->last_ns / NS_PER_MS <= 2000 + 2 * span_ms / (e->count - 1);
}

/* No client causes these. A database's "permission denied for table" is a client's mistake. */
static bool is_of_files(const struct why_error *e)
{
	return text_has_any(e->text, "permission denied|" SAYS_NO_SPACE "|" SAYS_READ_ONLY) &&
	       !text_has_any(e->text, SAYS_NO_GRANT);
}

/* Servers also log the mistakes of their clients as errors, such as a wrong password or a missing page other than "/". */
static bool is_own_failure(const struct why_task *facts, const struct why_error *e)
{
	if (text_has_any(e->text, "refused")) /* the outcomes know whether that is over, or the callee still starts */
		return false;
	bool no_clients = facts->sockets_known && !facts->sockets.n;
	return e->lines / LINES_PER_ERROR < e->count &&
	       (no_clients || e->traced || is_of_files(e) || text_has_any(e->text, SAYS_OWN_FAILURE));
}

/* Has a request succeeded since the error began, and has none failed after it? */
static bool requests_succeed(const struct inquiry *q, const struct why_error *e)
{
	int64_t age = why_success_age(q);
	LIST_EACH(&q->facts->requests, const struct why_requests, r)
		if (streq(r->service.s, q->service->meta.id) && r->failures && r->code / 100 != 4 && r->failed_ns < age)
			return false;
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

/* The first process of nginx keeps the port open after all its workers have failed. */
static bool start_has_failed(const struct why_task *facts)
{
	const struct why_error *last = facts->errors.n ? &facts->errors.v[facts->errors.n - 1] : NULL;
	if (!last || !facts->log.n || !streq(last->text, facts->log.v[facts->log.n - 1]) ||
	    last->last_ns < NS_PER_SEC || facts->ran_ns < last->last_ns || facts->ran_ns - last->last_ns > WHY_LATE_NS)
		return false;
	LIST_EACH(&facts->errors, const struct why_error, e)
		if (text_has_any(e->text, "emerg]"))
			return true;
	return false;
}

static void assess_start(struct inquiry *q, const struct md_task *t)
{
	if (why_is_explained(q) || why_has_health_check(q, t) || !start_has_failed(why_facts_of(q, t)))
		return;
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_LOG,
	                            "the program runs, but has logged nothing since a fatal error at its start");
	why_show_log(q, f, t);
	if (!why_guess(q, f, t))
		finding_mend(f, "fix what the log says, in the service's variables, arguments, files or image");
}

const struct why_error *why_newest_error(const struct inquiry *q, bool traced)
{
	const struct why_error *newest = NULL;
	TASK_EACH(&q->running, t)
		LIST_EACH(&why_facts_of(q, t)->errors, const struct why_error, e)
			if ((e->traced || !traced) && (!newest || e->last_ns <= newest->last_ns))
				newest = e;
	return newest;
}

/* One trace proves no fault, but "nothing is wrong" would mislead beside it. */
static void mention_trace(struct inquiry *q)
{
	const struct why_error *e = why_newest_error(q, true);
	if (!e || e->last_ns > RECENT_NS)
		return;
	struct finding *f = why_add(q, FINDING_INFO, FOUND_LOG, "the program runs, but has logged a stack trace %s ago",
	                            why_span(q, MAX(e->last_ns, 0)));
	why_show_error(f, e);
	finding_mend(f, "fix what the log says, unless it has passed");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}

/* The newest error is told, unless an earlier one is twice as frequent. */
void why_assess_errors(struct inquiry *q)
{
	const struct why_error *worst = NULL;
	const struct md_task *task = NULL;
	bool own = false;
	TASK_EACH(&q->running, t) {
		assess_start(q, t);
		LIST_EACH(&why_facts_of(q, t)->errors, const struct why_error, e) {
			bool its = is_own_failure(why_facts_of(q, t), e) && !(e->traced && requests_succeed(q, e));
			bool lasts = e->count >= REPEATS_MIN &&
			             (goes_on(e) || (its && why_hit_last_client(q, t, e->last_ns)));
			if (why_uptime(q, t) > START_NS && lasts &&
			    (!worst || (its == own ? 2 * (uint64_t)e->count > worst->count : its))) {
				worst = e;
				task = t;
				own = its;
			}
		}
	}
	if (why_is_explained(q))
		return;
	if (!worst) {
		mention_trace(q);
		return;
	}
	struct finding *f = why_add(q, own ? FINDING_WARNING : FINDING_INFO, FOUND_LOG,
	                            "the program runs, but logs the same error again and again");
	why_show_error(f, worst);
	finding_evidence(f, "%u times in the last %s, in %s", worst->count, why_span(q, worst->first_ns),
	                 why_task_name(q, task));
	if (!own && requests_succeed(q, worst))
		finding_evidence(f, "a request has succeeded since it began, the last one %s ago",
		                 why_span(q, why_success_age(q)));
	if (own && task->spec.container && text_has_any(worst->text, "permission denied") &&
	    why_guess_as(q, f, task, worst->text, SAYS_DENIED))
		return;
	if (own && task->spec.container)
		show_mount(q, f, task, worst->text);
	finding_mend(f, "%s",
	             own ? "fix what the log says, in this service or in the one that it calls"
	                 : "nothing, if the mistake is a client's or will pass");
	finding_command(f, "meshctl service logs --tail 100 %s", q->name);
}
