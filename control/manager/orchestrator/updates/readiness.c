/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/updates/readiness.h"

#include "control/manager/orchestrator/gate/stop.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/model/labels/ready.h"

static bool is_ready(const struct reconcile *rec, const struct view *v)
{
	return v && !v->deleted && task_ready(v->t) && task_availability(rec->orch->s, v->t).present;
}

static void store_before(struct reconcile *rec, const struct md_ready_before *before)
{
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	if (!e->ready_before)
		e->ready_before = XNEW(struct md_ready_before);
	*e->ready_before = *before;
	rec->svc = e;
}

static void forget_before(struct reconcile *rec)
{
	if (!rec->svc->ready_before)
		return;

	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	free(TAKE(e->ready_before));
	rec->svc = e;
}

static void note_before(struct reconcile *rec)
{
	const struct md_ready_before *stored = rec->svc->ready_before;
	if (stored) {
		/* The update has begun between two primaries. The number grows no further, since two may seem ready for a moment. */
		if (!stored->ready && rec->census.ready)
			store_before(rec, &(struct md_ready_before){ .ready = 1, .slots = rec->census.slots });
		return;
	}

	struct md_ready_before before = { .ready = rec->census.ready, .slots = rec->census.slots };
	VEC_EACH(&rec->slots, const struct slot, s)
		if (is_ready(rec, s->outdated) && !md_ready_command(&s->outdated->t->service_labels))
			before.unchecked = true;
	store_before(rec, &before);
}

/* No stop waits for the last member, so the gate says nothing of it. */
static void note_awaited_port(struct reconcile *rec)
{
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s->good && member_awaited_port(rec->orch->s, s->good->t))
			update_note_wait(rec, MD_STOP_UPDATE,
			                 &(struct verdict){ MD_WAIT_MEMBER, s->good->t, rec->svc });
}

void readiness_count(struct reconcile *rec)
{
	if (rec->updating)
		note_awaited_port(rec);

	rec->census = census_take(rec->orch->tx, rec->svc);
	if (md_ready_command(&rec->svc->spec.labels) && (rec->updating || rec->paused))
		note_before(rec);
	else
		forget_before(rec);
}

static bool may_become_ready(struct reconcile *rec, const struct md_task *t)
{
	int64_t until = census_awaits_until(rec->svc, &rec->census, t, rec->orch->now);
	if (until > rec->orch->now)
		wake_at(rec, until);
	return until > rec->orch->now;
}

bool readiness_awaited(struct reconcile *rec, const struct slot *s)
{
	const struct md_ready_before *before = rec->svc->ready_before;
	const struct md_task *t = s->good->t;
	if (!before || !md_task_unready(t))
		return false;

	bool awaited = !t->status.readiness || is_ready(rec, s->outdated) || is_ready(rec, s->stranded);
	if (!awaited && (before->unchecked || rec->config->failure_action == MD_FAILURE_CONTINUE))
		awaited = may_become_ready(rec, t);
	if (awaited)
		update_note_wait(rec, MD_STOP_UPDATE, &(struct verdict){ MD_WAIT_SUCCESSOR, t });
	return awaited;
}

bool readiness_restored(struct reconcile *rec)
{
	const struct verdict too_few = { MD_WAIT_READY, .ready = rec->census.ready,
		                         .needed = census_needed(rec->orch->s, rec->svc, &rec->census) };
	if (too_few.ready >= too_few.needed)
		return true;

	update_note_wait(rec, MD_STOP_UPDATE, &too_few);
	return false;
}
