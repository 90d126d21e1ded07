/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Assesses a service by its tasks that have failed: do they still fail, since when, and what has that done to an update? */
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/timeout.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/service.h"
#include "control/why/inquiry.h"

#define RECENT_NS (3600 * NS_PER_SEC)  /* Older failures of a service that runs again are not told. */
#define SUCCESSOR_NS (3 * NS_PER_SEC)  /* A task that may start again has its successor well within this time. */
#define RECOVERED_NS (10 * NS_PER_SEC) /* A successor must run so much longer than twice the failed task's life. */
#define UNDONE_NS (300 * NS_PER_SEC)   /* After this time, an update that was rolled back is only a note. */
#define CRASH_LOOP_FAILURES 3
#define DEFAULT_TASK_HISTORY 5

static struct finding *tell_overdue(struct inquiry *q, int severity, const struct md_task *t)
{
	struct finding *f = why_add(q, severity, FOUND_TIME_LIMIT, "%s was stopped at its time limit of %s",
	                            why_task_name(q, t), smap_get(&t->service_labels, MD_LABEL_TIMEOUT) ?: "");
	finding_mend(f, "find out where the program hangs; if it needs more time, raise " MD_LABEL_TIMEOUT);
	why_show_log(q, f, t);
	return f;
}

struct finding *why_failed(struct inquiry *q, int severity, const struct md_task *t)
{
	if (t->status.cause == CAUSE_UNHEALTHY)
		return why_unhealthy(q, severity, t);
	if (t->status.cause == CAUSE_TIME_LIMIT)
		return tell_overdue(q, severity, t);
	if (t->status.cause == CAUSE_MACHINE_CRASH)
		return why_add(q, severity, FOUND_STOPPED,
		               "%s ended with its machine, which did not shut down in order", why_task_name(q, t));
	if (t->status.cause == CAUSE_SHUT_DOWN) {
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

/* Returns the task's error, with the last error or line of its log. */
static const char *last_words(struct inquiry *q, const struct md_task *t)
{
	const struct str_list *log = &why_facts_of(q, t)->log;
	if (!log->n)
		return error_of(t);

	const struct why_error *e = why_last_error(q, t, 0);
	return why_text(q, "%s; log: %s", error_of(t), e ? e->text : log->v[log->n - 1]);
}

static int64_t ended_at(const struct md_task *t)
{
	return MAX(t->status.timestamp, t->meta.created_at);
}

/* Puts the task's error before all other evidence. */
static void show_error(struct inquiry *q, struct finding *f, const char *which, const struct md_task *t)
{
	finding_evidence(f, "%s, %s ago, of %s: %s", which, why_span(q, q->now - ended_at(t)), why_task_name(q, t),
	                 error_of(t));

	char *line = f->evidence.v[f->evidence.n - 1];
	memmove(f->evidence.v + 1, f->evidence.v, (f->evidence.n - 1) * sizeof(line));
	f->evidence.v[0] = line;
}

/* Returns the manager's record of the first failure of the present spec, or NULL. */
static const struct why_first *recorded_first(const struct inquiry *q)
{
	if (!q->facts->firsts || q->only)
		return NULL;

	const struct why_first *first = map_get(q->facts->firsts, q->service->meta.id);
	return first && first->spec_version == q->service->spec_version.index ? first : NULL;
}

static void show_first(struct inquiry *q, struct finding *f, const struct md_task *last)
{
	const struct why_first *first = recorded_first(q);
	const struct md_task *oldest = q->failed.data[0];
	const char *first_id = first ? first->task.s : oldest->meta.id;
	if (streq(first_id, last->meta.id))
		return;

	const char *which = first && first->sure ? "first" : "oldest known";
	int64_t failed_at = first ? first->time : ended_at(oldest);
	const char *text = first ? first->text : last_words(q, oldest);
	if (streq(text, last_words(q, last)))
		text = "the same";

	finding_evidence(f, "%s error, %s ago: %s", which, why_span(q, q->now - failed_at), text);
}

/* Returns how many tasks of a slot the store keeps. */
static int64_t history_limit(const struct store *s)
{
	const struct md_cluster *c = store_cluster(s);
	if (!c || !c->spec.orchestration.task_history.set)
		return DEFAULT_TASK_HISTORY;

	int64_t limit = c->spec.orchestration.task_history.v;
	return limit < 0 ? INT64_MAX : limit;
}

bool why_first_failure(const struct store *s, const struct md_service *service, const struct why_facts *facts,
                       struct why_first *out)
{
	INQUIRY(q, s, facts, 0, service, NULL);
	if (!q.failed.len)
		return false;

	/* If the task failed after its node had reported it, the end of its log is still missing. */
	const struct md_task *t = q.failed.data[0];
	if (map_has(&q.facts->tasks, t->meta.id) && !why_facts_of(&q, t)->ended)
		return false;

	*out = (struct why_first){ .spec_version = service->spec_version.index,
		                   .time = ended_at(t),
		                   .text = xstrdup(last_words(&q, t)) };
	mesh_id_set(out->task.s, t->meta.id);

	int64_t kept = 1; /* The successor counts towards the limit, too. */
	TASK_EACH(&q.failed, other)
		if (md_task_same_slot(other, t))
			kept++;
	out->sure = kept < history_limit(s);
	return true;
}

/* ---- slots ---- */

/* The states are ordered from best to worst. */
enum slot_state { RECOVERED, UNSTABLE, RESTARTING, GIVEN_UP };

struct slot {
	const struct md_task *last; /* This task has failed last. */
	const struct md_task *next; /* This task is wanted now. It may be NULL. */
	size_t failures;            /* Only recent failures of the program count. */
	enum slot_state state;
};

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
		if (q->now - ended_at(t) < RECENT_NS && t->status.cause != CAUSE_MACHINE_CRASH)
			s->failures++;
	}

	for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
		TASK_EACH(wanted[i], t) {
			struct slot *s = map_get(slots, key_of(q, t));
			if (!s)
				continue;
			if (!s->next || !is_predecessor(t, s->last))
				s->next = t;
		}
}

/* A failure is over if a later task of the slot has done its work, or has run for a while and was then stopped. */
static bool was_overcome(const struct inquiry *q, const struct md_task *failed)
{
	TASK_EACH(&q->all, t) {
		if (!md_task_same_slot(t, failed) || t->meta.created_at <= failed->meta.created_at || why_has_failed(t))
			continue;

		if (t->status.state == MD_TASK_COMPLETE)
			return true;
		if (md_task_ended(t) && ended_at(t) - t->meta.created_at > RECOVERED_NS)
			return true;
	}
	return false;
}

static bool limits_restarts(const struct inquiry *q, const struct md_task *t)
{
	const struct md_restart_policy *p = t->spec.restart;

	if (q->job)
		return true;
	if (!p)
		return false;
	if (p->condition == MD_RESTART_NONE || p->max_attempts.v)
		return true;
	return p->condition == MD_RESTART_ON_FAILURE && t->status.state == MD_TASK_COMPLETE;
}

static enum slot_state state_of_filled_slot(const struct inquiry *q, const struct slot *s)
{
	if (is_predecessor(s->next, s->last))
		return RESTARTING;

	if (s->next->status.state == MD_TASK_RUNNING) {
		int64_t life_ns = ended_at(s->last) - s->last->meta.created_at;
		/* The tasks between the two count too, such as one that a drain has stopped. */
		int64_t well_ns = was_overcome(q, s->last) ? q->now - ended_at(s->last) : why_uptime(q, s->next);
		if (s->failures > 1 && well_ns < 2 * life_ns + RECOVERED_NS)
			return UNSTABLE;
		return RECOVERED;
	}

	bool much_later = s->next->meta.created_at - ended_at(s->last) > RECOVERED_NS;
	return much_later && was_overcome(q, s->last) ? RECOVERED : RESTARTING;
}

static enum slot_state state_of_empty_slot(const struct inquiry *q, const struct slot *s)
{
	size_t live = q->running.len + q->starting.len + q->pending.len + q->away.len;

	if (live + q->complete >= q->wanted)
		return RECOVERED;
	if (q->job && was_overcome(q, s->last))
		return RECOVERED;
	if (q->now - ended_at(s->last) > SUCCESSOR_NS && limits_restarts(q, s->last))
		return GIVEN_UP;
	return RESTARTING;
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

static bool is_worse(const struct slot *a, const struct slot *b)
{
	if (a->state != b->state)
		return a->state > b->state;
	return ended_at(a->last) > ended_at(b->last);
}

/* If no task has failed, the result is RECOVERED and has no last task. */
static struct slot worst_slot(struct inquiry *q)
{
	CLEAN_MAP struct map slots = { 0 };
	struct slot worst = { .state = RECOVERED };
	if (q->failed.len)
		fill_slots(q, &slots);

	MAP_FOREACH(&slots, e) {
		struct slot *s = e->value;
		s->state = s->next ? state_of_filled_slot(q, s) : state_of_empty_slot(q, s);
		if (!worst.last || is_worse(s, &worst))
			worst = *s;
		free(s);
	}
	return worst;
}

const struct md_task *why_worst_failure(struct inquiry *q)
{
	return worst_slot(q).last;
}

/* A task that has failed while the nodes answered has no facts of its end. An earlier one with the same error stands in. */
static const struct md_task *with_facts(const struct inquiry *q, const struct md_task *last)
{
	if (why_facts_of(q, last)->ended)
		return last;

	for (size_t i = q->failed.len; i-- > 0;) {
		const struct md_task *t = q->failed.data[i];
		if (why_facts_of(q, t)->ended && streq(t->status.err, last->status.err))
			return t;
	}
	return last;
}

void why_assess_failures(struct inquiry *q)
{
	struct slot worst = worst_slot(q);
	if (!worst.last)
		return;
	worst.last = with_facts(q, worst.last);

	if (!q->wanted) {
		if (q->service->scale && worst.failures && !was_overcome(q, worst.last)) {
			struct finding *f = why_failed(q, FINDING_WARNING, worst.last);
			show_error(q, f, "the error of its last wake", worst.last);
		}
		return;
	}

	if (worst.state == RECOVERED) {
		tell_recovered(q, worst.last);
		return;
	}
	if (worst.state != GIVEN_UP && why_tell_renewed(q, worst.last))
		return;

	q->keeps_failing = worst.state != GIVEN_UP;
	bool only_task_loops = q->running.len == 1 && worst.state == UNSTABLE && worst.failures >= CRASH_LOOP_FAILURES;
	int severity = only_task_loops ? FINDING_ERROR : why_severity_by_tasks(q);
	struct finding *f = why_failed(q, severity, worst.last);
	show_error(q, f, "last error", worst.last);
	show_first(q, f, worst.last);
	if (worst.state == GIVEN_UP)
		tell_given_up(q, severity, worst.last);
}

/* ---- updates ---- */

const struct md_task *why_failure_rolled_back(const struct inquiry *q)
{
	const struct md_task *found = NULL;

	TASK_EACH(&q->all, t) {
		if (!why_has_failed(t) || t->spec_version.index <= q->service->spec_version.index)
			continue;
		if (!found || t->meta.created_at > found->meta.created_at)
			found = t;
	}
	return found;
}

static size_t count_current(const struct inquiry *q)
{
	size_t n = 0;
	TASK_EACH(&q->running, t)
		if (why_has_current_spec(q, t))
			n++;
	return n;
}

static bool has_caught_up(struct inquiry *q)
{
	if (!q->wanted || q->running.len + q->complete < q->wanted)
		return false;
	return count_current(q) == q->running.len && worst_slot(q).state == RECOVERED;
}

/* The message names the task, and has the reason if that task has not ended. */
static void show_halt(struct inquiry *q, struct finding *f, const struct md_update_status *u)
{
	if (!u->message)
		return;

	TASK_EACH(&q->all, t)
		if (why_has_failed(t) && streq(u->failed_task.s, t->meta.id)) {
			finding_evidence(f, "%s: %s", why_task_name(q, t), last_words(q, t));
			return;
		}
	finding_evidence(f, "%s", u->message);
}

static void tell_rolled_back(struct inquiry *q, const struct md_update_status *u)
{
	const struct md_task *t = why_failure_rolled_back(q);
	bool ongoing = u->state == MD_UPDATE_ROLLBACK_STARTED;
	int64_t changed_at = u->completed_at ?: u->started_at;
	int severity = ongoing || q->now - changed_at < UNDONE_NS ? FINDING_WARNING : FINDING_INFO;

	struct finding *f =
		t ? why_failed(q, severity, t) : why_add(q, severity, FOUND_UPDATE, "a new task has failed");
	CLEAN_FREE char *text = f->text;
	f->text = xasprintf("the update of %s ago failed and %s rolled back: %s", why_span(q, q->now - u->started_at),
	                    ongoing ? "is being" : "was", text);
	finding_set_code(f, FOUND_UPDATE);
	f->rolled_back = true;
	f->item = xasprintf("%lld", (long long)u->started_at);

	if (t)
		show_error(q, f, "error", t);
	else
		show_halt(q, f, u);

	const char *remedy = f->mend ? why_text(q, " (%s)", f->mend) : "";
	finding_mend(f, "the service has its earlier spec again: send the update again, corrected%s", remedy);
	if (f->edits_first)
		finding_drop_commands(f); /* The commands would change the spec that works. */
	if (!f->commands.n)
		finding_command(f, "meshctl service ps --no-trunc %s", q->name);
}

static void tell_no_room(struct inquiry *q, bool updating)
{
	const struct why_tasks *const lists[] = { &q->running, &q->starting, &q->pending };
	const char *reason = NULL;
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		TASK_EACH(lists[i], t)
			if (t->no_room && why_has_current_spec(q, t))
				reason = t->no_room;
	if (!reason)
		return;

	int severity = updating ? FINDING_WARNING : FINDING_INFO;
	struct finding *f = why_add(
		q, severity, FOUND_STOP_FIRST,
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

static void tell_paused(struct inquiry *q, const struct md_update_status *u)
{
	if (has_caught_up(q)) {
		why_add(q, FINDING_INFO, FOUND_UPDATE,
		        "the update was paused when a task ended, but all have its spec by now");
		return;
	}

	bool rollback = update_rolls_back(q->service);
	size_t current = count_current(q);
	struct finding *f = why_add(q, FINDING_WARNING, FOUND_UPDATE, "the %s is paused, because a new task has failed",
	                            rollback ? "rollback" : "update");
	finding_evidence(f, "%zu of %llu tasks run with the new spec, %zu with the one before", current,
	                 (unsigned long long)q->wanted, q->running.len - current);
	show_halt(q, f, u);
	advise_on_pause(q, f, !rollback && can_roll_back(q));
}

static void tell_progress(struct inquiry *q, const struct md_update_status *u)
{
	const char *what = update_rolls_back(q->service) ? "a rollback" : "an update";
	struct finding *f = why_add(q, FINDING_INFO, FOUND_UPDATING, "%s has been running for %s", what,
	                            why_span(q, q->now - u->started_at));
	finding_evidence(f, "%zu of %llu tasks run with the new spec", count_current(q), (unsigned long long)q->wanted);

	const char *waits = update_wait_of(q->service);
	if (waits)
		finding_evidence(f, "it waits for %s", waits);
}

void why_assess_update(struct inquiry *q)
{
	const struct md_update_status *u = q->service->update_status;
	int state = u ? u->state : MD_UPDATE_NONE;
	bool updating = state == MD_UPDATE_UPDATING || state == MD_UPDATE_ROLLBACK_STARTED;
	bool rollback = state == MD_UPDATE_ROLLBACK_STARTED || state == MD_UPDATE_ROLLBACK_COMPLETED;

	tell_no_room(q, updating);

	if (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED)
		tell_paused(q, u);
	else if (rollback && !q->service->previous_spec)
		tell_rolled_back(q, u); /* A rollback that a user has asked for leaves a previous spec. */
	else if (updating)
		tell_progress(q, u);
}
