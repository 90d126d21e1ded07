/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/anonymous.h"

#include "control/features/volumes/copies/copies.h"
#include "control/manager/orchestrator/step/edit.h"

static const struct slot *slot_numbered(const struct reconcile *rec, uint64_t num)
{
	for (size_t i = 0; i < rec->slots.len; i++)
		if (rec->slots.data[i].num == num && rec->slots.data[i].live)
			return &rec->slots.data[i];
	return NULL;
}

/*
 * keeps says that the service can sleep and keeps its volumes. If it cannot sleep any more, the task that follows its last
 * sleep still gets the volume.
 */
static bool is_needed(const struct reconcile *rec, const struct md_slot_volume *v, bool keeps)
{
	const struct slot *s = slot_numbered(rec, v->slot);
	if (!s)
		return false;
	if (!s->good || !task_up(s->good->t))
		return true;
	if (!keeps)
		return false;

	/* The image or the spec may have dropped the volume, but a rollback would need it again. */
	if (rec->updating || rec->paused)
		return true;
	return streq(smap_get(&s->good->t->status.anonymous, v->target), v->name);
}

static void drop_volume(struct reconcile *rec, size_t i)
{
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	struct md_slot_volume *v = &e->slot_volumes.v[i];
	rec->svc = e;

	free(v->target);
	free(v->name);
	e->slot_volumes.n--;
	memmove(v, v + 1, (e->slot_volumes.n - i) * sizeof(*v));
}

static bool has_volume(const struct md_service *svc, uint64_t slot, const char *target)
{
	for (size_t i = 0; i < svc->slot_volumes.n; i++)
		if (svc->slot_volumes.v[i].slot == slot && streq(svc->slot_volumes.v[i].target, target))
			return true;
	return false;
}

/* Returns the slot's task that is up, or else the newest one that has started, or NULL. */
static const struct view *latest_started(const struct slot *s)
{
	if (s->good && task_up(s->good->t))
		return s->good;

	for (size_t i = s->n; i-- > 0;) {
		const struct view *v = &s->v[i];
		if (!v->deleted && v->t->desired_state < MD_TASK_REMOVE && v->t->status.container)
			return v;
	}
	return NULL;
}

static void add_volumes(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = latest_started(s);
	if (!v || !v->node)
		return;

	for (size_t i = 0; i < v->t->status.anonymous.n; i++) {
		const char *target = v->t->status.anonymous.v[i].key;
		const char *name = v->t->status.anonymous.v[i].value;
		if (has_volume(rec->svc, s->num, target))
			continue;

		struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
		struct md_slot_volume *kept = LIST_ADD(&e->slot_volumes);
		kept->slot = s->num;
		kept->target = xstrdup(target);
		kept->name = xstrdup(name);
		rec->svc = e;

		volume_bind(rec->orch->tx, name, e->spec.name, v->node);
		struct md_volume_copy *c = volume_copy_add(volume_edit(rec->orch->tx, name), v->node);
		c->anonymous = true;
	}
}

static bool has_mounted(const struct view *v, const struct md_slot_volume *volume)
{
	return !v->deleted && streq(smap_get(&v->t->status.anonymous, volume->target), volume->name);
}

/* Has a later task of the slot mounted the volume on the same node? */
static bool has_later_holder(const struct slot *s, const struct view *v, const struct md_slot_volume *volume)
{
	for (const struct view *later = v + 1; later < s->v + s->n; later++)
		if (has_mounted(later, volume) && ID_EQ(later->t->node, v->t->node))
			return true;
	return false;
}

/* A node deletes an anonymous volume with the last task that had it. */
static void keep_last_holders(const struct md_service *svc, struct slot *s)
{
	LIST_EACH(&svc->slot_volumes, const struct md_slot_volume, volume)
		LIST_EACH(s, struct view, v)
			if (has_mounted(v, volume) && !has_later_holder(s, v, volume))
				v->kept = true;
}

bool anonymous_reconcile(struct reconcile *rec)
{
	bool can_sleep = service_is(rec->svc, SERVICE_SLEEPS);
	bool keeps = can_sleep && !streq(smap_get(&rec->svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE);

	for (size_t i = rec->svc->slot_volumes.n; i-- > 0;)
		if ((can_sleep && !keeps) || !is_needed(rec, &rec->svc->slot_volumes.v[i], keeps))
			drop_volume(rec, i);

	size_t had = rec->svc->slot_volumes.n;
	if (keeps)
		for (size_t i = 0; i < rec->slots.len; i++)
			add_volumes(rec, &rec->slots.data[i]);
	if (!rec->svc->slot_volumes.n)
		return false;

	for (size_t i = 0; i < rec->slots.len; i++)
		keep_last_holders(rec->svc, &rec->slots.data[i]);
	return rec->svc->slot_volumes.n > had;
}
