/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/updates/readiness.h"

#include <inttypes.h>
#include <sys/param.h>

#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/turns.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/nodes/replace.h"

/* A task that need not become ready gets this long to do so, or the monitor period if that is longer. */
#define PATIENCE_NS (5 * NS_PER_SEC)
#define FIRST_CHECK_PATIENCE_NS (30 * NS_PER_SEC)
#define MOVE_PATIENCE_NS (300 * NS_PER_SEC)

/* ---- counting ---- */

static bool is_present(const struct view *v)
{
	return v && !v->deleted && v->node && !md_node_absent(v->node);
}

static bool is_ready(const struct view *v)
{
	return is_present(v) && task_ready(v->t);
}

/* A slot without a node cannot become ready, whatever its spec. */
static bool has_node(const struct reconcile *rec, const struct slot *s)
{
	if (is_present(s->good) || is_present(s->outdated) || is_present(s->stranded))
		return true;
	return is_present(s->last) && (s->num || node_takes(rec, s->last->node));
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
		if (!stored->ready && rec->ready.now)
			store_before(rec, &(struct md_ready_before){ .ready = 1, .slots = rec->ready.slots });
		return;
	}

	struct md_ready_before before = { .ready = rec->ready.now, .slots = rec->ready.slots };
	VEC_EACH(&rec->slots, const struct slot, s)
		if (is_ready(s->outdated) && !md_ready_command(&s->outdated->t->service_labels))
			before.unchecked = true;
	store_before(rec, &before);
}

static bool goes_on_anyway(const struct reconcile *rec)
{
	return rec->config->failure_action == MD_FAILURE_CONTINUE;
}

static uint64_t needed(const struct reconcile *rec)
{
	const struct md_ready_before *before = rec->svc->ready_before;
	uint64_t slots = rec->ready.slots;

	/* A sibling may take over as the primary for good. */
	if (!before->ready || !slots || service_has_siblings(rec->orch->s, rec->svc))
		return 0;
	if (before->ready == 1 || before->unchecked || goes_on_anyway(rec))
		return 1;

	uint64_t unready = before->slots - before->ready;
	if (!unready)
		return slots;
	return slots > unready ? MIN(before->ready, slots - unready) : 1;
}

void readiness_count(struct reconcile *rec)
{
	bool checked = md_ready_command(&rec->svc->spec.labels) != NULL;
	bool in_update = rec->updating || rec->paused;

	rec->ready = (struct ready_count){ 0 };
	if (!checked || !in_update)
		forget_before(rec);
	if (!checked && !in_update)
		return;

	VEC_EACH(&rec->slots, const struct slot, s) {
		if (!s->live || !has_node(rec, s))
			continue;

		rec->ready.slots++;
		if (is_ready(s->good) || is_ready(s->outdated) || is_ready(s->stranded))
			rec->ready.now++;

		bool replaceable = is_present(s->outdated) && (s->num || node_takes(rec, s->outdated->node));
		if (replaceable && !s->good && !s->failed && task_serving(s->outdated->t) == SERVING_UNREADY)
			rec->ready.first++;
	}

	if (checked && in_update) {
		note_before(rec);
		rec->ready.needed = needed(rec);
	}
}

/* ---- new tasks ---- */

/* Returns how long a new task is waited for after its check has failed. NEVER: it has to become ready. */
static int64_t patience(const struct reconcile *rec)
{
	const struct md_ready_before *before = rec->svc->ready_before;
	int64_t ns = PATIENCE_NS;

	if (!before) {
		if (rec->ready.now == rec->ready.slots)
			ns = MOVE_PATIENCE_NS;
	} else if (before->unchecked) {
		if (!md_is_stateful(&rec->svc->spec.labels))
			ns = FIRST_CHECK_PATIENCE_NS;
	} else if (before->ready == before->slots && !goes_on_anyway(rec)) {
		/* A single task may have been a primary, which shows once the service has more slots. */
		if (before->ready > 1 || rec->ready.slots == 1)
			return NEVER;
	}
	return MAX(ns, rec->config->monitor);
}

static bool may_become_ready(struct reconcile *rec, const struct md_task *t)
{
	int64_t ns = patience(rec);
	if (!t->status.readiness || ns == NEVER)
		return true;

	/* The node's clock may differ from the leader's, and that one may have been set back. */
	int64_t since = t->status.readiness->since;
	if (since < t->meta.created_at || since > t->meta.updated_at)
		since = t->meta.updated_at;
	if (since > rec->orch->now || rec->orch->now - since >= ns)
		return false;

	wake_at(rec, since + MIN(ns, NEVER - since));
	return true;
}

static void wait_for_task(struct reconcile *rec, const struct md_task *t)
{
	char key[SLOT_KEY_MAX];
	free(rec->waits);
	rec->waits = xasprintf("the new task of %s.%s to be ready", t->service_name, slot_key(t->slot, t->node.s, key));
}

bool readiness_awaited(struct reconcile *rec, const struct slot *s)
{
	const struct md_ready_before *before = rec->svc->ready_before;
	const struct md_task *t = s->good->t;
	if (!before || !md_task_unready(t))
		return false;

	bool awaited = !t->status.readiness || is_ready(s->outdated) || is_ready(s->stranded);
	if (!awaited && (before->unchecked || goes_on_anyway(rec)))
		awaited = may_become_ready(rec, t);
	if (awaited)
		wait_for_task(rec, t);
	return awaited;
}

/* ---- old tasks ---- */

bool readiness_restored(struct reconcile *rec)
{
	if (rec->ready.now >= rec->ready.needed)
		return true;

	free(rec->waits);
	rec->waits = xasprintf("tasks to be ready: %" PRIu64 " of %" PRIu64, rec->ready.now, rec->ready.needed);
	return false;
}

bool readiness_goes_later(const struct reconcile *rec, const struct md_task *old)
{
	return rec->ready.first && task_ready(old);
}

bool readiness_lets_replace(struct reconcile *rec, const struct md_task *old)
{
	if (!task_ready(old))
		return true;
	if (rec->ready.first)
		return false;
	/* A primary needs the others to be up, whatever the parallelism. */
	if (rec->ready.needed && rec->ready.now == 1 && rec->ready.replacing)
		return false;
	return readiness_restored(rec);
}

/* Is the old task the last that serves, with no sign that it is a primary whose end lets another task take over? */
static bool is_last_replica(const struct reconcile *rec)
{
	const struct md_ready_before *before = rec->svc->ready_before;
	if (!before || rec->ready.now != 1 || md_is_stateful(&rec->svc->spec.labels))
		return false;

	if (before->unchecked)
		return !goes_on_anyway(rec);
	return before->ready > 1 && goes_on_anyway(rec);
}

bool readiness_claim_stop(struct reconcile *rec, const struct md_task *old)
{
	if (!rec->ready.needed || !rec->ready.now || !task_ready(old))
		return true;

	if (is_last_replica(rec) && rec->ready.slots > 1) {
		str_set(&rec->waits, "a new task to be ready, before the last old one stops");
		return false;
	}

	/* The tasks of one batch stop at different moments. The batch never includes the last ready one. */
	uint64_t missing = rec->ready.needed - MIN(rec->ready.now, rec->ready.needed);
	bool in_batch = rec->ready.now > 1 && (!rec->config->parallelism || missing < rec->config->parallelism);
	if (!in_batch && !readiness_restored(rec))
		return false;

	rec->ready.now--;
	return true;
}

/* Does the task leave its node with a pod in which another one serves until its own successor is ready? */
static bool mate_serves_on(const struct reconcile *rec, const struct md_task *t)
{
	if (!md_pod_name(&t->service_labels) || md_ready_command(&t->service_labels))
		return false;

	bool node_stays = node_keeps_tasks(sched_node(rec->orch->sched, t->node.s));
	struct store_list here = store_tasks_of_node(rec->orch->s, t->node.s);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *o = here.v[i];
		if (o->slot != t->slot || !md_pod_same(&o->service_labels, &t->service_labels))
			continue;
		if (md_ready_command(&o->service_labels) && task_ready(o) && !o->stays && (o->moving || !node_stays))
			return true;
	}
	return false;
}

bool readiness_hands_over(struct reconcile *rec, const struct md_task *old, const struct md_task *next)
{
	if (!ID_EQ(old->node, next->node) && mate_serves_on(rec, old)) {
		wake_at(rec, rec->orch->now + TURN_POLL_NS);
		return false;
	}

	if (!md_task_unready(next) || !task_ready(old))
		return true;
	if (may_become_ready(rec, next) || is_last_replica(rec))
		return false;
	return readiness_claim_stop(rec, old);
}
