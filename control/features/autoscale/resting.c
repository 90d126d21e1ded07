/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/resting.h"

#include "control/features/autoscale/scale.h"

static bool has_wanted(const struct slot *s)
{
	return s->good || s->outdated || s->stranded;
}

static void rest(struct look *l, struct slot *s)
{
	for (size_t i = 0; i < s->n; i++) {
		if (s->v[i].deleted || s->v[i].t->desired_state > MD_TASK_RUNNING)
			continue;
		if (l->b->budget > 0)
			view_set_desired(l, &s->v[i], MD_TASK_SHUTDOWN);
		else
			brain_dirty(l->b, l->m->id);
	}
	s->live = false;
	s->good = s->outdated = s->stranded = NULL;
}

/* Is the slot's last task older than the service's wake? */
static bool is_woken(const struct look *l, const struct slot *s)
{
	if (!s->last)
		return false;
	const struct md_task *t = s->last->t;
	const struct md_scale *scale = l->svc->scale;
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
static bool starts_beside(const struct look *l, const struct slot *s)
{
	struct md_autoscale a;
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && !md_task_ended(s->v[i].t) && writes_files(s->v[i].t))
			return false;
	return md_autoscale_of(&l->svc->spec, &a) && (a.max > 1 || update_starts_first(l->svc));
}

/* The lowest numbers wake first, so the slots in use are always below those that rest. */
void resting_choose(struct feature_ctx *c, struct look *l)
{
	(void)c;
	if (!scale_wake(l->svc))
		return;
	uint64_t want = md_service_wanted(l->svc), taken = 0;
	for (size_t i = 0; i < l->slots.len; i++)
		taken += l->slots.data[i].live && has_wanted(&l->slots.data[i]);
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		if (!s->live || (want && has_wanted(s)))
			continue;
		if (taken++ >= want)
			rest(l, s);
		else if (is_woken(l, s))
			s->wakes = still_stopping(l, s) && !starts_beside(l, s) ? MD_TASK_READY : MD_TASK_RUNNING;
	}
}
