/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/stop.h"

#include "control/manager/orchestrator/step/edit.h"

/* No event wakes a service for a change in another one. */
#define POLL_NS NS_PER_SEC

static void set_desired(struct md_task *t, int desired, int64_t now)
{
	t->desired_state = desired;
	t->meta.updated_at = now; /* release_time reads it in this step already. */
	sch_free(&md_stop_wait_schema, TAKE(t->stop_wait));
}

struct verdict gate_stop(struct store_tx *tx, const struct stop *stop, int desired)
{
	const struct verdict verdict = gate_ask(tx, stop);
	if (!verdict.reason)
		set_desired(store_tx_edit(tx, STORE_TASK, stop->task->meta.id), desired, store_tx_now(tx));
	return verdict;
}

bool gate_stop_together(struct orch *orch, const struct stop *stops, size_t n, int desired)
{
	for (size_t i = 0; i < n; i++)
		if (gate_ask(orch->tx, &stops[i]).reason)
			return false;

	for (size_t i = 0; i < n; i++) {
		struct md_task *t = orch_edit_task(orch, stops[i].task->meta.id);
		set_desired(t, desired, orch->now);
		orch_put_task(orch, t);
	}
	return true;
}

/* ---- the tasks of a service that a step checks ---- */

/* If the task that goes first has to wait too, its reason holds the update up. */
void update_note_wait(struct reconcile *rec, enum md_stop_cause cause, const struct verdict *verdict)
{
	if (rec->waits && (rec->waits_reason != MD_WAIT_FIRST || verdict->reason == MD_WAIT_FIRST))
		return;

	free(rec->waits);
	rec->waits = gate_text(rec->orch->s, cause, verdict);
	rec->waits_reason = verdict->reason;
}

void view_note_wait(struct reconcile *rec, struct view *v, enum md_stop_cause cause, const struct verdict *verdict)
{
	CLEAN_FREE char *text = gate_text(rec->orch->s, cause, verdict);
	struct md_stop_wait wait = { .cause = (int)cause, .reason = (int)verdict->reason, .text = text };
	if (verdict->awaited)
		mesh_id_set(wait.awaited.s, verdict->awaited->meta.id);

	v->waits = true;
	if (rec->orch->budget <= 0 || (v->t->stop_wait && sch_equal(&md_stop_wait_schema, v->t->stop_wait, &wait)))
		return;

	struct md_task *t = view_edit(rec, v);
	sch_free(&md_stop_wait_schema, t->stop_wait);
	t->stop_wait = sch_dup(&md_stop_wait_schema, &wait);
}

static bool depends_on_others(const struct verdict *verdict, const struct md_task *t)
{
	return verdict->reason == MD_WAIT_MEMBER || (verdict->awaited && !ID_EQ(verdict->awaited->service, t->service));
}

struct verdict view_ask(struct reconcile *rec, struct view *v, struct stop stop)
{
	stop.task = v->t;
	stop.census = &rec->census;
	const struct verdict verdict = gate_ask(rec->orch->tx, &stop);
	/* To wait for the parallelism is the ordinary course of an update. */
	if (!verdict.reason || verdict.reason == MD_WAIT_PACE)
		return verdict;

	if (verdict.until)
		wake_at(rec, verdict.until);
	if (depends_on_others(&verdict, v->t))
		wake_at(rec, rec->orch->now + POLL_NS);

	if (rec->updating)
		update_note_wait(rec, stop.cause, &verdict);
	bool is_ordinary = stop.cause == MD_STOP_UPDATE && verdict.reason != MD_WAIT_MEMBER;
	if (!is_ordinary)
		view_note_wait(rec, v, stop.cause, &verdict);
	return verdict;
}

struct verdict view_stop(struct reconcile *rec, struct view *v, struct stop stop, int desired)
{
	if (v->deleted || v->t->desired_state >= desired)
		return (struct verdict){ MD_WAIT_NONE };

	const struct verdict verdict = view_ask(rec, v, stop);
	if (verdict.reason)
		return verdict;

	bool was_up = task_up(v->t);
	struct md_task *t = view_edit(rec, v);
	set_desired(t, desired, rec->orch->now);
	sched_task_put(rec->orch->sched, t);
	map_del(&rec->orch->fresh, t->meta.id);
	map_del(&rec->orch->waiting, t->meta.id);

	if (was_up && rec->census.slots)
		rec->census = census_take(rec->orch->tx, rec->svc);
	return verdict;
}

void view_force(struct reconcile *rec, struct view *v, enum md_stop_cause cause, int desired)
{
	(void)view_stop(rec, v, (struct stop){ cause }, desired);
}

void views_end_waits(struct reconcile *rec)
{
	VEC_EACH(&rec->views, struct view, v)
		if (!v->deleted && v->t->stop_wait && !v->waits && rec->orch->budget > 0)
			sch_free(&md_stop_wait_schema, TAKE(view_edit(rec, v)->stop_wait));
}
