/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a service by its tasks that have failed: do they still fail, since when, and what has that done to an update? */
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define RECENT_NS (3600 * NS_PER_SEC)  /* older failures of a service that runs again are not told */
#define SUCCESSOR_NS (3 * NS_PER_SEC)  /* a task that may start again has its successor within milliseconds */
#define RECOVERED_NS (10 * NS_PER_SEC) /* beyond twice the life of the task that failed last */
#define UNDONE_NS (300 * NS_PER_SEC)   /* after which an update that was rolled back is only a note */

struct finding *why_failed(struct inquiry *q, int severity, const struct md_task *t)
{
	if (md_task_cause(t) == CAUSE_UNHEALTHY)
		return why_unhealthy(q, severity, t);
	if (md_task_cause(t) == CAUSE_SHUT_DOWN) {
		struct finding *cut = why_add(q, severity, FOUND_STOPPED,
		                              "%s was cut off by the shutdown of its machine", why_task_name(q, t));
		finding_mend(cut, "run the job again; meshctl node reboot waits for running jobs");
		why_update(q, cut, "--force");
		return cut;
	}

	bool exited = t->status.state == MD_TASK_COMPLETE || md_task_exited(t);
	struct finding *f = why_bad_command(q, severity, t);
	if (!f)
		f = exited ? why_exited(q, severity, t) : why_not_started(q, severity, t);
	if (exited)
		why_show_log(q, f, t);
	return f;
}

static const char *error_of(const struct md_task *t)
{
	return t->status.err && *t->status.err ? t->status.err : "exit code 0";
}

/* The error, and the last error or line of the log. */
static const char *last_words(struct inquiry *q, const struct md_task *t)
{
	const struct str_list *log = &why_facts_of(q, t)->log;
	const struct why_error *e = why_last_error(q, t, 0);
	return log->n ? why_text(q, "%s; log: %s", error_of(t), e ? e->text : log->v[log->n - 1]) : error_of(t);
}

static int64_t ended_at(const struct md_task *t)
{
	return MAX(t->status.timestamp, t->meta.created_at);
}

static void show_error(struct inquiry *q, struct finding *f, const char *which, const struct md_task *t)
{
	finding_evidence(f, "%s, %s ago, of %s: %s", which, why_span(q, q->now - ended_at(t)), why_task_name(q, t),
	                 error_of(t));
	char *line = f->evidence.v[f->evidence.n - 1];
	memmove(f->evidence.v + 1, f->evidence.v, (f->evidence.n - 1) * sizeof(line));
	f->evidence.v[0] = line;
}

static void show_first(struct inquiry *q, struct finding *f, const struct md_task *last)
{
	const struct why_first *first =
		q->facts->firsts && !q->only ? map_get(q->facts->firsts, q->service->meta.id) : NULL;
	const struct md_task *oldest = q->failed.data[0];
	bool known = first && first->spec_version == q->service->spec_version.index;
	if (known ? streq(first->task.s, last->meta.id) : oldest == last)
		return;
	const char *text = known ? first->text : last_words(q, oldest);
	const char *ago = why_span(q, q->now - (known ? first->time : ended_at(oldest)));
	finding_evidence(f, "%s error, %s ago: %s", known && first->sure ? "first" : "oldest known", ago,
	                 streq(text, last_words(q, last)) ? "the same" : text);
}

/* How many tasks of a slot the store keeps. */
static int64_t history_limit(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	struct opt_i64 limit = c ? c->spec.orchestration.task_history : (struct opt_i64){ 0 };
	int64_t most = limit.set ? limit.v : 5;
	return most < 0 ? INT64_MAX : most;
}

bool why_first_failure(const struct store *s, const struct md_service *service, const struct why_facts *facts,
                       struct why_first *out)
{
	INQUIRY(q, s, facts, 0, service, NULL);
	const struct md_task *t = q.failed.len ? q.failed.data[0] : NULL;
	/* The last words are missing if it failed while its node answered. */
	if (!t || (map_has(&q.facts->tasks, t->meta.id) && !why_facts_of(&q, t)->ended))
		return false;
	*out = (struct why_first){ service->spec_version.index, .time = ended_at(t),
		                   .text = xstrdup(last_words(&q, t)) };
	mesh_id_set(out->task.s, t->meta.id);
	int64_t kept = 1; /* its successor */
	TASK_EACH(&q.failed, other)
		kept += md_task_same_slot(other, t);
	out->sure = kept < history_limit(s);
	return true;
}

/* ---- slots ---- */

struct slot {
	const struct md_task *last, *next; /* the newest failed task, and a wanted one */
	size_t failures;                   /* recent ones */
};
enum course { RECOVERED, SHAKY, RESTARTING, GIVEN_UP };

static const char *key_of(struct inquiry *q, const struct md_task *t)
{
	return t->slot ? why_text(q, "%llu", (unsigned long long)t->slot) : t->node.s;
}

/* With start-first, the old task runs on while its replacements fail. */
static bool is_predecessor(const struct md_task *t, const struct md_task *failed)
{
	return t->meta.created_at < failed->meta.created_at && t->spec_version.index != failed->spec_version.index;
}

static void fill_slots(struct inquiry *q, struct map *slots)
{
	const struct why_tasks *wanted[] = { &q->pending, &q->away, &q->starting, &q->running };
	TASK_EACH(&q->failed, t) {
		struct slot *s = MAP_ENSURE(slots, key_of(q, t), struct slot);
		s->last = t;
		s->failures += q->now - ended_at(t) < RECENT_NS;
	}
	for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
		TASK_EACH(wanted[i], t) {
			struct slot *s = map_get(slots, key_of(q, t));
			if (s && !(s->next && is_predecessor(t, s->last)))
				s->next = t;
		}
}

/* Has a later task of the slot run and then been stopped, or done its work? Then the failure is over. */
static bool was_overcome(const struct inquiry *q, const struct md_task *failed)
{
	TASK_EACH(&q->all, t)
		if (md_task_same_slot(t, failed) && t->meta.created_at > failed->meta.created_at &&
		    !why_has_failed(t) &&
		    (t->status.state == MD_TASK_COMPLETE ||
		     (md_task_ended(t) && ended_at(t) - t->meta.created_at > RECOVERED_NS)))
			return true;
	return false;
}

static bool limits_restarts(const struct inquiry *q, const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;
	return q->job || (p && (p->condition == MD_RESTART_NONE || p->max_attempts.v ||
	                        (p->condition == MD_RESTART_ON_FAILURE && t->status.state == MD_TASK_COMPLETE)));
}

static enum course course_of(const struct inquiry *q, const struct slot *s)
{
	int64_t life = ended_at(s->last) - s->last->meta.created_at, since = q->now - ended_at(s->last);
	size_t live = q->running.len + q->starting.len + q->pending.len + q->away.len;
	bool is_later = s->next && s->next->meta.created_at - ended_at(s->last) > RECOVERED_NS;
	if (s->next && is_predecessor(s->next, s->last))
		return RESTARTING;
	if (s->next && s->next->status.state == MD_TASK_RUNNING)
		return s->failures > 1 && why_uptime(q, s->next) < 2 * life + RECOVERED_NS ? SHAKY : RECOVERED;
	if (s->next)
		return is_later && was_overcome(q, s->last) ? RECOVERED : RESTARTING;
	if (live + q->complete >= q->wanted || (q->job && was_overcome(q, s->last)))
		return RECOVERED;
	return since > SUCCESSOR_NS && limits_restarts(q, s->last) ? GIVEN_UP : RESTARTING;
}

static void tell_given_up(struct inquiry *q, int severity, const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;
	if (why_is_cancelled(q))
		return;

	struct finding *f = why_add(q, severity, FOUND_RESTARTS, "its restart policy starts no other task");
	if (p && p->max_attempts.v)
		finding_evidence(f, "it has used its %llu attempts", (unsigned long long)p->max_attempts.v);
	else if (p && p->condition)
		finding_evidence(f, "its condition is %s", md_restart_condition_names.names[p->condition]);
	finding_mend(f, "an update that fixes the cause starts it again by itself");
	finding_update(f, q->name, "only after a fix outside of the service", "--force");
}

static void tell_recovered(struct inquiry *q, const struct md_task *t)
{
	if (q->now - ended_at(t) >= RECENT_NS || (q->job && q->complete >= q->wanted))
		return;
	struct finding *f = why_failed(q, FINDING_INFO, t);
	CLEAN_FREE char *text = f->text;
	f->text = xasprintf("a task failed %s ago and was replaced: %s", why_span(q, q->now - ended_at(t)), text);
	show_error(q, f, "last error", t);
	if (f->mend)
		finding_mend(f, "nothing now; if it happens again: %s", f->mend);
	finding_drop_commands(f);
}

/* The slot that is worst off; of several, the one that failed last. */
static enum course worst_slot(struct inquiry *q, struct slot *worst)
{
	CLEAN_MAP struct map slots = { 0 };
	enum course course = RECOVERED;
	*worst = (struct slot){ 0 };
	if (q->failed.len)
		fill_slots(q, &slots);
	MAP_FOREACH(&slots, e) {
		struct slot *s = e->value;
		enum course c = course_of(q, s);
		if (!worst->last || c > course || (c == course && ended_at(s->last) > ended_at(worst->last))) {
			*worst = *s;
			course = c;
		}
		free(s);
	}
	return course;
}

const struct md_task *why_worst_failure(struct inquiry *q)
{
	struct slot worst;
	worst_slot(q, &worst);
	return worst.last;
}

/* A task that has failed while the nodes answered has no facts of its end. An earlier one with the same error stands in. */
static const struct md_task *with_facts(const struct inquiry *q, const struct md_task *last)
{
	for (size_t i = q->failed.len; i-- > 0 && !why_facts_of(q, last)->ended;) {
		const struct md_task *t = q->failed.data[i];
		if (why_facts_of(q, t)->ended && streq(t->status.err, last->status.err))
			return t;
	}
	return last;
}

void why_assess_failures(struct inquiry *q)
{
	struct slot worst;
	enum course course = worst_slot(q, &worst);
	if (!worst.last)
		return;
	worst.last = with_facts(q, worst.last);
	if (!q->wanted) {
		if (q->service->scale && worst.failures && !was_overcome(q, worst.last))
			show_error(q, why_failed(q, FINDING_WARNING, worst.last), "the error of its last wake",
			           worst.last);
		return;
	}
	if ((course == SHAKY || course == RESTARTING) && why_tell_renewed(q, worst.last))
		return;
	if (course == RECOVERED) {
		tell_recovered(q, worst.last);
		return;
	}
	bool serves = q->running.len && (course != SHAKY || q->running.len > 1 || worst.failures < 3);
	int severity = serves ? FINDING_WARNING : FINDING_ERROR;
	struct finding *f = why_failed(q, severity, worst.last);
	show_error(q, f, "last error", worst.last);
	show_first(q, f, worst.last);
	if (course == GIVEN_UP)
		tell_given_up(q, severity, worst.last);
}

/* ---- updates ---- */

const struct md_task *why_failure_rolled_back(const struct inquiry *q)
{
	const struct md_task *found = NULL;
	TASK_EACH(&q->all, t)
		if (why_has_failed(t) && t->spec_version.index > q->service->spec_version.index &&
		    (!found || t->meta.created_at > found->meta.created_at))
			found = t;
	return found;
}

static size_t count_current(const struct inquiry *q)
{
	size_t n = 0;
	TASK_EACH(&q->running, t)
		n += t->spec_version.index == q->service->spec_version.index;
	return n;
}

static bool has_caught_up(struct inquiry *q)
{
	struct slot worst;
	return q->wanted && count_current(q) == q->running.len && q->running.len + q->complete >= q->wanted &&
	       worst_slot(q, &worst) == RECOVERED;
}

/* The message names the task, and has the reason if that task has not ended. */
static void show_halt(struct inquiry *q, struct finding *f, const struct md_update_status *u)
{
	if (!u->message)
		return;
	TASK_EACH(&q->all, t)
		if (why_has_failed(t) && strstr(u->message, t->meta.id)) {
			finding_evidence(f, "%s: %s", why_task_name(q, t), last_words(q, t));
			return;
		}
	finding_evidence(f, "%s", u->message);
}

static void tell_rolled_back(struct inquiry *q, const struct md_update_status *u)
{
	const struct md_task *t = why_failure_rolled_back(q);
	bool runs = u->state == MD_UPDATE_ROLLBACK_STARTED;
	int severity = runs || q->now - (u->completed_at ?: u->started_at) < UNDONE_NS ? FINDING_WARNING : FINDING_INFO;
	struct finding *f =
		t ? why_failed(q, severity, t) : why_add(q, severity, FOUND_UPDATE, "a new task has failed");
	CLEAN_FREE char *text = f->text;
	f->text = xasprintf("the update of %s ago failed and %s rolled back: %s", why_span(q, q->now - u->started_at),
	                    runs ? "is being" : "was", text);
	finding_set_code(f, FOUND_UPDATE);
	f->rolled_back = true;
	if (t)
		show_error(q, f, "error", t);
	else
		show_halt(q, f, u);
	const char *remedy = f->mend ? why_text(q, " (%s)", f->mend) : "";
	finding_mend(f, "the service has its earlier spec again: send the update again, corrected%s", remedy);
	if (f->edits_first)
		finding_drop_commands(f); /* they would change the spec that works */
	if (!f->commands.n)
		finding_command(f, "meshctl service ps --no-trunc %s", q->name);
}

static void tell_no_room(struct inquiry *q, bool updating)
{
	const struct why_tasks *const lists[] = { &q->running, &q->starting, &q->pending };
	const char *reason = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		TASK_EACH(lists[i], t)
			if (t->no_room && t->spec_version.index == q->service->spec_version.index)
				reason = t->no_room;
	if (!reason)
		return;
	struct finding *f = why_add(
		q, updating ? FINDING_WARNING : FINDING_INFO, FOUND_STOP_FIRST,
		"replicas %s updated stop-first, one at a time: there is no room for a new task beside the old one",
		updating ? "are" : "were");
	finding_evidence(f, "%s", reason);
	finding_mend(f, "start-first needs room for one more task; or set the order stop-first");
}

static bool advises_an_update(const struct inquiry *q)
{
	LIST_EACH(&q->out->findings, const struct finding, f)
		if (f->updates)
			return true;
	return false;
}

/* After "update --force" the spec before is the same one, and helps only while its tasks run. */
static bool can_roll_back(const struct inquiry *q)
{
	if (!q->service->previous_spec)
		return false;
	struct md_service_spec before = *q->service->previous_spec;
	before.task.force_update = q->service->spec.task.force_update;
	return count_current(q) < q->running.len || !md_template_equal(&before, &q->service->spec);
}

/* After an update that has fixed the cause, a rollback would bring back the spec that fails. */
static void advise_on_pause(struct inquiry *q, struct finding *f, bool can_return)
{
	const char *name = q->name;
	if (!can_return) {
		finding_mend(f, "fix the cause, and update the service again");
		why_update(q, f, "--force");
	} else if (advises_an_update(q)) {
		finding_mend(f,
		             "fix the cause by another update, or go back with `meshctl service rollback %s`. Do not "
		             "do both: after a fix, a rollback returns to the spec that fails",
		             name);
	} else {
		finding_mend(f, "return to the spec before%s, or fix the cause by another update",
		             count_current(q) < q->running.len ? "" : " if that one worked");
		finding_command(f, "meshctl service rollback %s", name);
	}
}

void why_assess_update(struct inquiry *q)
{
	const struct md_update_status *u = q->service->update_status;
	int state = u ? u->state : MD_UPDATE_NONE;
	struct finding *f;
	tell_no_room(q, state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED);
	bool paused = state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED;
	if (paused && has_caught_up(q)) {
		why_add(q, FINDING_INFO, FOUND_UPDATE,
		        "the update was paused when a task ended, but all have its spec by now");
	} else if (paused) {
		f = why_add(q, FINDING_WARNING, FOUND_UPDATE, "the %s is paused, because a new task has failed",
		            state == MD_UPDATE_PAUSED ? "update" : "rollback");
		finding_evidence(f, "%zu of %llu tasks run with the new spec, %zu with the one before",
		                 count_current(q), (unsigned long long)q->wanted, q->running.len - count_current(q));
		show_halt(q, f, u);
		advise_on_pause(q, f, state == MD_UPDATE_PAUSED && can_roll_back(q));
	} else if ((state == MD_UPDATE_ROLLBACK_STARTED || state == MD_UPDATE_ROLLBACK_COMPLETED) &&
	           !q->service->previous_spec) {
		tell_rolled_back(q, u); /* a rollback that a user has asked for leaves a previous spec */
	} else if (state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED) {
		f = why_add(q, FINDING_INFO, FOUND_UPDATING, "%s has been running for %s",
		            state == MD_UPDATE_UPDATING ? "an update" : "a rollback",
		            why_span(q, q->now - u->started_at));
		finding_evidence(f, "%zu of %llu tasks run with the new spec", count_current(q),
		                 (unsigned long long)q->wanted);
	}
}
