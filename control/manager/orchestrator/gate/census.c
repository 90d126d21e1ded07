/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/gate/census.h"

#include "control/manager/orchestrator/gate/group.h"
#include "control/manager/orchestrator/gate/seats.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/manager/orchestrator/step/update_config.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"

/* A task that need not become ready gets this long to do so, or the monitor period if that is longer. */
#define STANDBY_NS (5 * NS_PER_SEC)     /* Other tasks are not ready either. */
#define UNKNOWN_NS (30 * NS_PER_SEC)    /* Nothing tells whether it is a standby. */
#define ALL_READY_NS (300 * NS_PER_SEC) /* All other tasks are ready. */

struct census census_take(const struct store_tx *tx, const struct md_service *svc)
{
	struct census c = { 0 };
	if (!md_ready_command(&svc->spec.labels))
		return c;

	CLEAN_VEC struct seats seats = seats_of(tx, svc);
	VEC_EACH(&seats, const struct seat, seat) {
		/* A service that sleeps keeps the ended tasks of the slots that it does not want. */
		bool rests = seat->task->slot && !md_task_wanted(seat->task) && c.slots >= md_service_wanted(svc);
		if (!seat->has_node || rests)
			continue;

		c.slots++;
		if (!seat->is.up)
			c.starting = c.starting ?: seat->task;
		else if (task_ready(seat->task))
			c.ready++;
		else if (!c.warming || seat->task->meta.created_at > c.warming->meta.created_at)
			c.warming = seat->task;
	}
	return c;
}

static bool goes_on_anyway(const struct md_service *svc)
{
	return update_config_of(svc)->failure_action == MD_FAILURE_CONTINUE;
}

uint64_t census_needed(const struct store *s, const struct md_service *svc, const struct census *c)
{
	const struct md_ready_before *before = svc->ready_before;

	/* A sibling may take over as the primary for good. */
	if (!before || !before->ready || !c->slots || sibling_may_be_primary(s, svc))
		return 0;
	if (before->ready == 1 || before->unchecked || goes_on_anyway(svc))
		return 1;

	uint64_t unready = before->slots - before->ready;
	if (!unready)
		return c->slots;
	return c->slots > unready ? MIN(before->ready, c->slots - unready) : 1;
}

bool census_is_last_replica(const struct md_service *svc, const struct census *c)
{
	const struct md_ready_before *before = svc->ready_before;
	if (!before || c->ready != 1 || md_is_stateful(&svc->spec.labels))
		return false;

	if (before->unchecked)
		return !goes_on_anyway(svc);
	return before->ready > 1 && goes_on_anyway(svc);
}

static int64_t patience(const struct md_service *svc, const struct census *c)
{
	const struct md_ready_before *before = svc->ready_before;

	if (!before)
		return c->ready == c->slots ? ALL_READY_NS : STANDBY_NS;
	if (before->unchecked)
		return md_is_stateful(&svc->spec.labels) ? STANDBY_NS : UNKNOWN_NS;

	/* A single task may have been a primary, which shows once the service has more slots. */
	bool all_were_ready = before->ready == before->slots && (before->ready > 1 || c->slots == 1);
	return all_were_ready && !goes_on_anyway(svc) ? NEVER : STANDBY_NS;
}

/* The time counts from the task's first failed check. */
static int64_t unready_until(const struct md_service *svc, const struct md_task *t, int64_t ns, int64_t now)
{
	if (!t->status.readiness || ns == NEVER)
		return NEVER;

	/* The node's clock may differ from the leader's, and that one may have been set back. */
	int64_t since = t->status.readiness->since;
	if (since < t->meta.created_at || since > t->meta.updated_at)
		since = t->meta.updated_at;
	if (since > now)
		return now;
	return since + MIN(MAX(ns, update_config_of(svc)->monitor), NEVER - since);
}

int64_t census_awaits_until(const struct md_service *svc, const struct census *c, const struct md_task *t, int64_t now)
{
	return unready_until(svc, t, patience(svc, c), now);
}

int64_t census_warms_until(const struct md_service *svc, const struct census *c, int64_t now)
{
	return c->warming ? unready_until(svc, c->warming, UNKNOWN_NS, now) : now;
}
