/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The slots of a service that can sleep. Sleep stops their tasks and removes nothing, so history, logs and volumes stay.
 * Such a slot rests: it is not live until the service wants it again, and then its next task is an ordinary successor.
 * The anonymous volumes of these slots are stored in the service, and each task of the slot takes them over.
 */
#include "control/manager/orchestrator/scale.h"
#include "control/manager/orchestrator/slots.h"
#include "control/manager/orchestrator/volumes.h"
#include "control/manager/volumes/copies.h"

static bool has_wanted(const struct slot *s)
{
	return s->good || s->outdated || s->stranded;
}

/* ---- anonymous volumes ---- */

static const struct slot *slot_numbered(const struct look *l, uint64_t num)
{
	for (size_t i = 0; i < l->slots.len; i++)
		if (l->slots.data[i].num == num && l->slots.data[i].live)
			return &l->slots.data[i];
	return NULL;
}

/* keeps: the service can sleep. If it cannot any more, the task that follows its last sleep still gets the volume. */
static bool is_needed(const struct look *l, const struct md_slot_volume *v, bool keeps)
{
	const struct slot *s = slot_numbered(l, v->slot);
	if (!s || !s->good || !task_up(l->svc, s->good->t))
		return s;
	/* The image or the spec may have dropped it, but a rollback would need it again. */
	return keeps &&
	       (l->updating || l->paused || streq(smap_get(&s->good->t->status.anonymous, v->target), v->name));
}

static void drop_volume(struct look *l, size_t i)
{
	struct md_service *e = brain_edit_service(l->b, l->svc->meta.id);
	struct md_slot_volume *v = &e->slot_volumes.v[i];
	l->svc = e;
	free(v->target);
	free(v->name);
	memmove(v, v + 1, (--e->slot_volumes.n - i) * sizeof(*v));
}

static bool has_volume(const struct md_service *svc, uint64_t slot, const char *target)
{
	for (size_t i = 0; i < svc->slot_volumes.n; i++)
		if (svc->slot_volumes.v[i].slot == slot && streq(svc->slot_volumes.v[i].target, target))
			return true;
	return false;
}

/* Notes the volumes of the task that is up, or else of the newest one that has started in the slot. */
static void add_volumes(struct look *l, const struct slot *s)
{
	const struct view *v = NULL;
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && s->v[i].t->desired_state < MD_TASK_REMOVE && s->v[i].t->status.container)
			v = &s->v[i];
	if (s->good && task_up(l->svc, s->good->t))
		v = s->good;
	for (size_t i = 0; v && v->node && i < v->t->status.anonymous.n; i++) {
		const char *target = v->t->status.anonymous.v[i].key, *name = v->t->status.anonymous.v[i].value;
		if (has_volume(l->svc, s->num, target))
			continue;
		struct md_service *e = brain_edit_service(l->b, l->svc->meta.id);
		struct md_slot_volume *kept = LIST_ADD(&e->slot_volumes);
		kept->slot = s->num;
		kept->target = xstrdup(target);
		kept->name = xstrdup(name);
		l->svc = e;
		volume_bind(volume_edit(l->b->tx, name), e->spec.name, v->node);
		volumes_retry(l->b); /* the node's report of it was passed over so far */
	}
}

static void note_volumes(struct look *l, bool can_sleep)
{
	bool keeps = can_sleep && store_level(l->b->s) >= MD_VOLUMES_LEVEL &&
	             !streq(smap_get(&l->svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE);
	for (size_t i = l->svc->slot_volumes.n; i-- > 0;)
		if ((can_sleep && !keeps) || !is_needed(l, &l->svc->slot_volumes.v[i], keeps))
			drop_volume(l, i);
	for (size_t i = 0; keeps && i < l->slots.len; i++)
		add_volumes(l, &l->slots.data[i]);
}

static bool has_mounted(const struct view *v, const struct md_slot_volume *volume)
{
	return !v->deleted && streq(smap_get(&v->t->status.anonymous, volume->target), volume->name);
}

bool resting_keeps(const struct look *l, const struct slot *s, const struct view *v)
{
	for (size_t i = 0; i < l->svc->slot_volumes.n; i++) {
		const struct md_slot_volume *volume = &l->svc->slot_volumes.v[i];
		bool last = has_mounted(v, volume);
		for (const struct view *o = v + 1; last && o < s->v + s->n; o++)
			last = !has_mounted(o, volume) || !ID_EQ(o->t->node, v->t->node);
		if (last)
			return true;
	}
	return false;
}

/* ---- sleeping and waking ---- */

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

/* The lowest numbers wake first, so the slots in use are always below those that rest. */
void resting_choose(struct look *l)
{
	bool can_sleep = scale_can_sleep(l->svc);
	note_volumes(l, can_sleep);
	if (!can_sleep)
		return;
	uint64_t want = md_service_wanted(l->svc), taken = 0;
	for (size_t i = 0; i < l->slots.len; i++)
		taken += l->slots.data[i].live && has_wanted(&l->slots.data[i]);
	for (size_t i = 0; i < l->slots.len; i++) {
		struct slot *s = &l->slots.data[i];
		if (!s->live || (want && has_wanted(s)))
			continue;
		if (taken < want)
			taken++;
		else
			rest(l, s);
	}
}

/* Is the slot's last task older than the service's wake? */
static bool is_woken(const struct look *l, const struct slot *s)
{
	if (!s->last || !scale_can_sleep(l->svc))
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

bool resting_wake(struct look *l, struct slot *s)
{
	if (!is_woken(l, s))
		return false;
	slot_create(l, s, still_stopping(l, s) && !starts_beside(l, s) ? MD_TASK_READY : MD_TASK_RUNNING, NULL);
	return true;
}
