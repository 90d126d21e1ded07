/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/gate.h"

#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/gate/mates.h"
#include "control/manager/orchestrator/gate/seats.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"

struct question {
	const struct store_tx *tx;
	const struct store *s;
	const struct stop *stop;
	const struct md_task *t;
	const struct md_service *svc;
	struct census census;
	bool member;  /* It takes turns with the members of its group. */
	bool replica; /* It has only mesh.ready, and takes turns with the other replicas. */
	struct verdict verdict;
};

/* Each of these returns true if the task waits, and has filled in the verdict then. */
static bool waits_for_stopping(struct question *q);
static bool waits_for_mate(struct question *q);
static bool waits_for_successor(struct question *q);
static bool waits_for_first(struct question *q);
static bool waits_for_health(struct question *q);
static bool waits_for_pace(struct question *q);
static bool waits_for_ready(struct question *q);
static bool waits_for_pod(struct question *q);

/* The first rule that applies decides. */
static bool waits(struct question *q)
{
	const struct stop *stop = q->stop;

	/* 1. A forced stop does not wait. */
	if (stop->cause >= MD_STOP_FIRST_FORCED)
		return false;
	/* 2. Scaling in stops a member only after the one before it has ended. */
	if (stop->cause == MD_STOP_SCALE && waits_for_stopping(q))
		return true;
	/* 3. A task that is not up may stop. */
	if (!task_up(q->t))
		return false;
	/* 4. A task leaves its pod after the tasks that wait for their turn there. */
	if (waits_for_mate(q))
		return true;
	/* 5. A task may stop for a successor that serves as well, and gives one that is not ready some time. */
	if (stop->successor && (task_ready(stop->successor) || !task_ready(q->t)))
		return false;
	if (stop->successor && waits_for_successor(q))
		return true;
	/* 6. Tasks that are not ready, or fail their health check, go first. */
	if (waits_for_first(q))
		return true;
	/* 7. The other members must be healthy. */
	if (waits_for_health(q))
		return true;
	/* 8. An update replaces no more tasks at a time than its parallelism says. */
	if (waits_for_pace(q))
		return true;
	/* 9. As many tasks must be ready as before. */
	if (waits_for_ready(q))
		return true;
	/* 10. The last whole pod stays while another of its services is updated. */
	return waits_for_pod(q);
}

/* ---- the question ---- */

/* The update that adds or removes the label takes turns too. A shutdown by hand cannot wait for a member that may never return. */
static bool is_member(const struct question *q)
{
	if (q->stop->cause == MD_STOP_SHUTDOWN || !task_availability(q->s, q->t).present)
		return false;
	return md_is_stateful(&q->svc->spec.labels) || md_is_stateful(&q->t->service_labels);
}

/* An update has its own count, and a machine that goes down has little time. */
static bool is_replica(const struct question *q)
{
	enum md_stop_cause cause = q->stop->cause;
	bool has_time = cause == MD_STOP_DRAIN || cause == MD_STOP_REBALANCE || cause == MD_STOP_MOVE ||
	                cause == MD_STOP_RESTART;

	return has_time && !q->member && !q->stop->overlaps && md_ready_command(&q->svc->spec.labels);
}

struct verdict gate_ask(const struct store_tx *tx, const struct stop *stop)
{
	struct question q = { .tx = tx,
		              .s = store_tx_base(tx),
		              .stop = stop,
		              .t = stop->task,
		              .svc = store_tx_get(tx, STORE_SERVICE, stop->task->service.s) };
	if (!q.svc)
		return q.verdict;

	/* The other members are read from the transaction too, where a task may just have come up. */
	q.t = store_tx_get(tx, STORE_TASK, stop->task->meta.id) ?: stop->task;
	q.census = stop->census ? *stop->census : census_take(tx, q.svc);
	q.member = is_member(&q);
	q.replica = is_replica(&q);
	return waits(&q) ? q.verdict : (struct verdict){ MD_WAIT_NONE };
}

/* ---- the rules ---- */

static bool wait_for(struct question *q, enum md_wait_reason reason, const struct md_task *awaited)
{
	q->verdict.reason = reason;
	q->verdict.awaited = awaited;
	return true;
}

static bool wait_until(struct question *q, const struct md_task *unready, int64_t until)
{
	if (until <= store_tx_now(q->tx))
		return false;

	q->verdict.until = until;
	return wait_for(q, MD_WAIT_SUCCESSOR, unready);
}

static bool waits_for_stopping(struct question *q)
{
	const struct md_task *other = q->member && task_started(q->t) ? group_stopping(q->tx, q->svc) : NULL;
	return other && wait_for(q, MD_WAIT_STOPPING, other);
}

static bool waits_for_mate(struct question *q)
{
	const struct md_task *mate = mate_leaving_first(q->tx, q->stop);
	return mate && wait_for(q, MD_WAIT_MATE, mate);
}

static bool waits_for_successor(struct question *q)
{
	const struct md_task *next = q->stop->successor;
	if (!md_task_unready(next))
		return wait_for(q, MD_WAIT_START, next);

	if (wait_until(q, next, census_awaits_until(q->svc, &q->census, next, store_tx_now(q->tx))))
		return true;
	return census_is_last_replica(q->svc, &q->census) && wait_for(q, MD_WAIT_LAST, NULL);
}

bool gate_goes_first(const struct store *s, const struct md_task *t)
{
	const struct availability is = task_availability(s, t);
	bool member = md_is_stateful(&t->service_labels);
	/* A member may be the primary, whatever happens in its pod. */
	bool pod_is_broken = !is.pod_runs && !member;
	/* A new primary may have failed its last health check while it was promoted. */
	bool is_sick = !is.healthy && !(member && md_ready_command(&t->service_labels));

	return is.up && (!task_ready(t) || is_sick || pod_is_broken);
}

static bool waits_for_first(struct question *q)
{
	const struct stop *stop = q->stop;
	bool takes_turns = q->member || q->replica || stop->cause == MD_STOP_UPDATE;

	if (!stop->first || !takes_turns || gate_goes_first(q->s, q->t))
		return false;
	return wait_for(q, MD_WAIT_FIRST, stop->first);
}

static bool waits_for_health(struct question *q)
{
	if (q->replica && q->census.starting)
		return wait_for(q, MD_WAIT_START, q->census.starting);
	if (!q->member)
		return false;

	const struct missing missing = group_missing(q->tx, q->svc, q->t);
	q->verdict.service = missing.service;
	q->verdict.stuck =
		missing.task && missing.service != q->svc && member_is_stuck(q->s, missing.task, store_tx_now(q->tx));
	if (missing.service)
		return wait_for(q, MD_WAIT_MEMBER, missing.task);
	return waits_for_stopping(q);
}

/* Returns a task of another slot that the service's update has stopped or begun, and that does not run. */
static const struct md_task *being_replaced(const struct question *q)
{
	struct store_list tasks = store_tasks_of_service(q->s, q->svc->meta.id);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *o = store_tx_get(q->tx, STORE_TASK, ((const struct md_meta *)tasks.v[i])->id);
		if (!o || o->slot == q->t->slot || *o->move || md_task_ended(o))
			continue;

		const struct md_node *n = store_get(q->s, STORE_NODE, o->node.s);
		bool runs = o->desired_state == MD_TASK_RUNNING && o->status.state == MD_TASK_RUNNING;
		if (n && n->status.state == MD_NODE_READY && !n->description.leaving && !runs)
			return o;
	}
	return NULL;
}

static bool waits_for_pace(struct question *q)
{
	const struct pace *pace = q->stop->pace;

	/* A move lets the update finish its slot. Members take turns anyway, and the update may be waiting for this one. */
	if (q->stop->cause == MD_STOP_MOVE && update_runs(q->svc) && !q->member) {
		const struct md_task *other = being_replaced(q);
		return other && wait_for(q, MD_WAIT_UPDATE, other);
	}
	if (!pace)
		return false;

	uint64_t taken = pace->slots[SLOT_VACANT] + pace->slots[SLOT_REPLACING];
	uint64_t limit = pace->limit;
	if (q->stop->planned) {
		taken += pace->slots[SLOT_PREPARING] + pace->slots[SLOT_OVERLAPPING];
		/* A primary needs the others to be up, whatever the parallelism. */
		if (q->census.ready == 1 && task_ready(q->t) && census_needed(q->s, q->svc, &q->census))
			limit = MIN(limit, 1);
	}
	return taken >= limit && wait_for(q, MD_WAIT_PACE, NULL);
}

/* A replica that was starting when the update began looks like a standby. Its successor gets the time to show that. */
static bool last_waits_for_warming(struct question *q)
{
	const struct census *c = &q->census;
	if (q->member || q->stop->overlaps || c->ready > 1 || !c->warming)
		return false;
	return wait_until(q, c->warming, census_awaits_until(q->svc, c, c->warming, store_tx_now(q->tx)));
}

static bool waits_for_ready(struct question *q)
{
	const struct stop *stop = q->stop;
	const struct census *c = &q->census;
	if (!task_ready(q->t))
		return false;
	if (q->replica)
		return wait_until(q, c->warming, census_warms_until(q->svc, c, store_tx_now(q->tx)));

	uint64_t needed = stop->cause == MD_STOP_UPDATE || stop->successor ? census_needed(q->s, q->svc, c) : 0;
	if (!needed || !c->ready)
		return false;
	if (!stop->overlaps && c->slots > 1 && census_is_last_replica(q->svc, c))
		return wait_for(q, MD_WAIT_LAST, NULL);
	if (c->ready >= needed)
		return last_waits_for_warming(q);

	/* The tasks of one batch stop at different moments. A batch never includes the last ready one. */
	uint64_t batch = update_config_of(q->svc)->parallelism ?: UINT64_MAX;
	if (q->member)
		batch = 1;
	if (!stop->planned && c->ready > 1 && needed - c->ready < batch)
		return false;

	q->verdict.ready = c->ready;
	q->verdict.needed = needed;
	return wait_for(q, MD_WAIT_READY, NULL);
}

static bool waits_for_pod(struct question *q)
{
	const struct stop *stop = q->stop;
	if (stop->cause != MD_STOP_UPDATE || stop->planned || stop->overlaps)
		return false;

	const struct md_task *mate = mate_being_updated(q->tx, q->svc, q->t);
	return mate && wait_for(q, MD_WAIT_UPDATE, mate);
}
