/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/anonymous.h"

#include "control/features/volumes/copies/copies.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/model/objects/levels.h"

static const struct slot *slot_numbered(const struct reconcile *rec, uint64_t num)
{
	for (size_t i = 0; i < rec->slots.len; i++)
		if (rec->slots.data[i].num == num && rec->slots.data[i].live)
			return &rec->slots.data[i];
	return NULL;
}

/* keeps: the service can sleep. If it cannot any more, the task that follows its last sleep still gets the volume. */
static bool is_needed(const struct reconcile *rec, const struct md_slot_volume *v, bool keeps)
{
	const struct slot *s = slot_numbered(rec, v->slot);
	if (!s || !s->good || !task_up(s->good->t))
		return s;
	/* The image or the spec may have dropped it, but a rollback would need it again. */
	return keeps &&
	       (rec->updating || rec->paused || streq(smap_get(&s->good->t->status.anonymous, v->target), v->name));
}

static void drop_volume(struct reconcile *rec, size_t i)
{
	struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
	struct md_slot_volume *v = &e->slot_volumes.v[i];
	rec->svc = e;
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
static void add_volumes(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = NULL;
	for (size_t i = 0; i < s->n; i++)
		if (!s->v[i].deleted && s->v[i].t->desired_state < MD_TASK_REMOVE && s->v[i].t->status.container)
			v = &s->v[i];
	if (s->good && task_up(s->good->t))
		v = s->good;
	for (size_t i = 0; v && v->node && i < v->t->status.anonymous.n; i++) {
		const char *target = v->t->status.anonymous.v[i].key, *name = v->t->status.anonymous.v[i].value;
		if (has_volume(rec->svc, s->num, target))
			continue;
		struct md_service *e = orch_edit_service(rec->orch, rec->svc->meta.id);
		struct md_slot_volume *kept = LIST_ADD(&e->slot_volumes);
		kept->slot = s->num;
		kept->target = xstrdup(target);
		kept->name = xstrdup(name);
		rec->svc = e;
		volume_bind(rec->orch->tx, name, e->spec.name, v->node);
		volume_copy_add(volume_edit(rec->orch->tx, name), v->node)->anonymous =
			store_level(rec->orch->s) >= MD_STAMPS_LEVEL;
	}
}

static bool has_mounted(const struct view *v, const struct md_slot_volume *volume)
{
	return !v->deleted && streq(smap_get(&v->t->status.anonymous, volume->target), volume->name);
}

/* A node deletes an anonymous volume with the last task that had it. */
static bool is_last_holder(const struct reconcile *rec, const struct slot *s, const struct view *v)
{
	LIST_EACH(&rec->svc->slot_volumes, const struct md_slot_volume, volume) {
		bool last = has_mounted(v, volume);
		for (const struct view *o = v + 1; last && o < s->v + s->n; o++)
			last = !has_mounted(o, volume) || !ID_EQ(o->t->node, v->t->node);
		if (last)
			return true;
	}
	return false;
}

bool anonymous_reconcile(struct reconcile *rec)
{
	bool can_sleep = service_is(rec->svc, SERVICE_SLEEPS);
	bool keeps = can_sleep && store_level(rec->orch->s) >= MD_VOLUMES_LEVEL &&
	             !streq(smap_get(&rec->svc->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE);
	for (size_t i = rec->svc->slot_volumes.n; i-- > 0;)
		if ((can_sleep && !keeps) || !is_needed(rec, &rec->svc->slot_volumes.v[i], keeps))
			drop_volume(rec, i);
	size_t had = rec->svc->slot_volumes.n;
	for (size_t i = 0; keeps && i < rec->slots.len; i++)
		add_volumes(rec, &rec->slots.data[i]);
	for (size_t i = 0; rec->svc->slot_volumes.n && i < rec->slots.len; i++) {
		struct slot *s = &rec->slots.data[i];
		for (size_t k = 0; k < s->n; k++)
			s->v[k].kept |= is_last_holder(rec, s, &s->v[k]);
	}
	return rec->svc->slot_volumes.n > had;
}
