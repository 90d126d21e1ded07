/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/services/timed.h"

#include "base/core/mem.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/store/rebooting.h"
#include "control/manager/store/restoring.h"

#define NO_ZONE_RETRY (60 * NS_PER_SEC)
/* If the clock is set back by more than this, it was wrong before, and the time counted with it is too. */
#define CLOCK_WRONG (3 * 3600 * NS_PER_SEC)
/* The same for a job of every hour, which would miss its runs until the clock has caught up. */
#define CLOCK_WRONG_HOURLY (300 * NS_PER_SEC)
#define EVERY_HOUR 0xffffff
#define PASSED_MAX 2000              /* times that one step counts, since a wrong clock can pass years */
#define DRILL_POLL (10 * NS_PER_SEC) /* A job notices after this time that a drill has ended. */

/* The times of a schedule that have come and are not dealt with. */
struct passed {
	uint64_t n;
	int64_t last, before_last;
	int64_t next; /* the first one that has not come; NEVER: the time zone cannot be read */
};

static struct zone *zone_of(const struct reconcile *rec, const struct md_cron *c, struct mesh_err *err)
{
	struct zone *z = NULL;
	if (streq(c->zone, "UTC"))
		return zone_of_rule("UTC0");
	if (!rec->orch->load_zone)
		(void)mesh_fail(err, MESH_E_INVALID, "time zone '%s' is unknown", c->zone);
	else if (rec->orch->load_zone(c->zone, &z, err))
		return NULL;
	return z;
}

static int64_t time_after(const struct md_cron *c, const struct zone *z, int64_t after)
{
	int64_t at = z ? cron_next(&c->at, z, after / NS_PER_SEC) : INT64_MAX;
	return at < NEVER / NS_PER_SEC ? at * NS_PER_SEC : NEVER;
}

/* fresh: the schedule begins now. Without a zone, only the stored time can have come. */
static struct passed passed_times(const struct reconcile *rec, const struct md_cron *c, bool fresh,
                                  struct mesh_err *err)
{
	const struct md_job_status *j = rec->svc->job_status;
	int64_t now = rec->orch->now;
	struct passed p = { .next = fresh ? 0 : j->next_execution };
	if (p.next > now)
		return p;
	struct zone *z = zone_of(rec, c, err);
	if (!p.next)
		p.next = time_after(c, z, fresh ? now : j->counted);
	while (p.next <= now) {
		p.before_last = p.last;
		p.last = p.next;
		p.next = time_after(c, z, ++p.n < PASSED_MAX ? p.last : now);
	}
	zone_free(z);
	return p;
}

static char *schedule_text(const struct reconcile *rec, const struct md_cron *c)
{
	return xasprintf("%s %s", c->zone, smap_get(&rec->svc->spec.labels, MD_LABEL_CRON));
}

static void start_run(struct reconcile *rec, struct md_job_status *j)
{
	j->iteration.index++;
	j->last_execution = rec->orch->now;
	j->clock = MD_JOB_RUNS;
	orch_dirty(rec->orch, rec->m->id); /* the next step creates its tasks */
}

/* held: the run waits for a reboot. */
static const char *missed_reason(const struct md_job_status *j, bool overlaps, bool held)
{
	if (overlaps)
		return "the previous run had not ended";
	if (held)
		return "a machine was rebooting";
	return j->error ? "the leader could not read the time zone" : "there was no leader, or its clock jumped";
}

/* skips: the last of the times gets no run either. */
static void note_missed(struct md_job_status *j, const struct passed *p, const char *reason, bool skips)
{
	if (p->n <= !skips)
		return;
	j->missed += p->n - !skips;
	j->last_missed = skips ? p->last : p->before_last;
	str_set(&j->missed_reason, reason);
}

static void decide_manual(struct reconcile *rec, bool busy)
{
	const struct md_job_status *j = rec->svc->job_status;
	bool ended = !busy && j->clock == MD_JOB_RUNS;
	if (!ended && !j->schedule)
		return;

	/* A change of the label alone leaves the times of the earlier schedule. */
	struct md_service *svc = orch_edit_service(rec->orch, rec->svc->meta.id);
	rec->svc = svc;
	free(TAKE(svc->job_status->schedule));
	free(TAKE(svc->job_status->error));
	svc->job_status->next_execution = 0;
	if (ended)
		svc->job_status->clock = MD_JOB_RESTS;
}

void timed_decide(struct reconcile *rec, const struct md_cron *c, bool busy)
{
	if (c->manual) {
		decide_manual(rec, busy);
		return;
	}
	if (restoring_is_drill(rec->orch->s)) {
		wake_at(rec, rec->orch->now + DRILL_POLL);
		return;
	}

	const struct md_job_status *j = rec->svc->job_status;
	CLEAN_FREE char *schedule = schedule_text(rec, c);
	struct mesh_err err = { 0 };
	int64_t now = rec->orch->now;
	int64_t wrong = c->at.hours == EVERY_HOUR ? CLOCK_WRONG_HOURLY : CLOCK_WRONG;
	bool fresh = !streq(j->schedule, schedule) || j->counted - wrong > now;
	bool ended = !busy && j->clock == MD_JOB_RUNS; /* nodes that come later wait for the next run */
	struct passed p = passed_times(rec, c, fresh, &err);
	bool stuck = p.next == NEVER;
	bool overlaps = busy && c->overlap != MD_OVERLAP_REPLACE;
	bool held = p.n && !overlaps && rebooting_is_under_way(rec->orch->s);
	bool queued = held || (p.n && busy && c->overlap == MD_OVERLAP_QUEUE);
	wake_at(rec, stuck ? now + NO_ZONE_RETRY : p.next);
	if (held)
		wake_at(rec, now + REBOOTING_POLL_NS);
	if (queued && p.n == 1)
		return; /* the end of the last run, or the poll, leads here again */
	if (!fresh && !p.n && !ended && stuck == (j->error != NULL))
		return;
	struct md_service *svc = orch_edit_service(rec->orch, rec->svc->meta.id);
	struct md_job_status *e = svc->job_status;
	bool skips = busy && c->overlap == MD_OVERLAP_SKIP;
	rec->svc = svc;
	if (ended)
		e->clock = MD_JOB_RESTS;
	note_missed(e, &p, missed_reason(e, overlaps, held), skips);
	free(e->error);
	e->error = stuck ? xasprintf("the leader cannot compute the next run: %s", err.msg) : NULL;
	str_set(&e->schedule, schedule);
	e->next_execution = queued ? p.last : stuck ? 0 : p.next;
	if (fresh || p.n)
		e->counted = stuck && p.n ? p.last : now;
	if (p.n && !skips && !queued)
		start_run(rec, e);
}
