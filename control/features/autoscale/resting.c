/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/resting.h"

#include "control/features/autoscale/scale.h"
#include "control/manager/orchestrator/services/slots.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/manager/orchestrator/gate/stop.h"

static bool has_wanted(const struct slot *s)
{
	return s->good || s->outdated || s->stranded;
}

static void rest(struct reconcile *rec, struct slot *s)
{
	for (size_t i = 0; i < s->n; i++) {
		if (s->v[i].deleted || s->v[i].t->desired_state > MD_TASK_RUNNING)
			continue;
		if (rec->orch->budget > 0)
			view_force(rec, &s->v[i], MD_STOP_SLEEP, MD_TASK_SHUTDOWN);
		else
			orch_dirty(rec->orch, rec->m->id);
	}
	s->live = false;
	s->good = s->outdated = s->stranded = NULL;
}

/* Is the slot's last task older than the service's wake? */
static bool is_woken(const struct reconcile *rec, const struct slot *s)
{
	if (!s->last)
		return false;
	const struct md_task *t = s->last->t;
	const struct md_scale *scale = rec->svc->scale;
	return !scale->before && t->meta.created_at < scale->since;
}

static bool writes_files(const struct md_task *t)
{
	const struct md_container_spec *c = t->spec.container;
	for (size_t i = 0; c && i < c->mounts.n; i++)
		if (!c->mounts.v[i].read_only && c->mounts.v[i].type != MD_MOUNT_TMPFS)
			return true;
	return t->status.anonymous.n || t->anonymous.n;
}

/* Clients wait for a woken task, so it waits for one that stops only if the two could meet in files or pass the maximum. */
static bool starts_beside(const struct reconcile *rec, const struct slot *s)
{
	struct md_autoscale a;
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && !md_task_ended(s->v[i].t) && writes_files(s->v[i].t))
			return false;
	return md_autoscale_of(&rec->svc->spec, &a) && (a.max > 1 || update_starts_first(rec->svc));
}

/* The lowest numbers wake first, so the slots in use are always below those that rest. */
void resting_choose(struct feature_ctx *, struct reconcile *rec)
{
	if (!scale_wake(rec->svc))
		return;
	uint64_t want = md_service_wanted(rec->svc), taken = 0;
	for (size_t i = 0; i < rec->slots.len; i++)
		taken += rec->slots.data[i].live && has_wanted(&rec->slots.data[i]);
	for (size_t i = 0; i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		if (!s->live || (want && has_wanted(s)))
			continue;
		if (taken++ >= want)
			rest(rec, s);
		else if (is_woken(rec, s))
			s->wakes = still_stopping(s) && !starts_beside(rec, s) ? MD_TASK_READY : MD_TASK_RUNNING;
	}
}
