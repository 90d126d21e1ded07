/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/dispatcher/readiness.h"

#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/manager/store/availability.h"

enum verdict_age {
	VERDICT_CURRENT,
	VERDICT_OLD,  /* The leader has missed the node. The verdict counts while no other task is ready. */
	VERDICT_VOID, /* The node was cut off from all others. */
};

static enum verdict_age age_of(const struct disp *d, const struct md_task *t)
{
	return (enum verdict_age)(uintptr_t)map_get(&d->old_verdicts, t->meta.id);
}

static bool service_has_ready_task(const struct disp *d, const service_id *service)
{
	struct store_list l = store_tasks_of_service(d->store, service->s);

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (task_availability(d->store, t).serves && age_of(d, t) == VERDICT_CURRENT)
			return true;
	}
	return false;
}

static bool is_unready(const struct disp *d, const struct md_task *t)
{
	enum verdict_age age = age_of(d, t);

	if (md_task_unready(t) || age == VERDICT_VOID)
		return true;
	return age == VERDICT_OLD && service_has_ready_task(d, &t->service);
}

/* While a task is replaced, its slot has two. */
static bool slot_is_ready(const struct disp *d, const struct store_list *on_node, const struct md_task *t)
{
	for (size_t i = 0; i < on_node->n; i++) {
		const struct md_task *other = on_node->v[i];
		bool same_slot = ID_EQ(other->service, t->service) && other->slot == t->slot;
		if (same_slot && !md_task_ended(other) && !is_unready(d, other))
			return true;
	}
	return false;
}

static bool has_unready_mate(const struct disp *d, const struct md_task *t)
{
	if (!md_pod_name(&t->service_labels))
		return false;

	struct store_list l = store_tasks_of_node(d->store, t->node.s);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *mate = l.v[i];
		if (md_pod_mates(t, mate) && !md_task_ended(mate) && is_unready(d, mate) && !slot_is_ready(d, &l, mate))
			return true;
	}
	return false;
}

void readiness_apply(const struct disp *d, struct dp_endpoint *e)
{
	const struct md_task *t = store_get(d->store, STORE_TASK, e->task.s);

	if (is_unready(d, t) || has_unready_mate(d, t))
		dp_endpoint_set_unready(e);
}

/* Whether an old verdict counts depends on the other tasks of its service. */
static void mark_old_verdicts(struct disp *d, const service_id *service)
{
	MAP_FOREACH(&d->old_verdicts, e) {
		const struct md_task *t = store_get(d->store, STORE_TASK, e->key);
		if (t && ID_EQ(t->service, *service))
			disp_mark_pod(d, t);
	}
}

static void set_age(struct disp *d, const struct md_task *t, enum verdict_age age)
{
	if (age == age_of(d, t))
		return;

	if (age == VERDICT_CURRENT)
		map_del(&d->old_verdicts, t->meta.id);
	else
		map_put(&d->old_verdicts, t->meta.id, (void *)(uintptr_t)age);
	disp_mark_pod(d, t);
	mark_old_verdicts(d, &t->service);
}

static void age_verdicts(struct disp *d, const struct session *s)
{
	enum verdict_age age = s->state >= WORLD_NODE_AWAY ? VERDICT_VOID : VERDICT_OLD;
	struct store_list l = store_tasks_of_node(d->store, s->node.s);

	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->status.readiness && !md_task_ended(t) && age > age_of(d, t))
			set_age(d, t, age);
	}
}

static bool has_pending_status(const struct disp *d, const struct session *s)
{
	VEC_EACH(&d->statuses, const struct pending_status, p)
		if (ID_EQ(p->node, s->node))
			return true;
	return false;
}

/* A node repeats its statuses only on a new connection. One that has outlasted the silence has lost none. */
void readiness_follow_node(struct disp *d, struct session *s)
{
	if (s->is.stage != PRESENCE_HEARD) {
		s->was_silent = true;
		age_verdicts(d, s);
		return;
	}
	if (!s->was_silent || has_pending_status(d, s))
		return;

	s->was_silent = false;
	struct store_list l = store_tasks_of_node(d->store, s->node.s);
	for (size_t i = 0; i < l.n; i++)
		set_age(d, l.v[i], VERDICT_CURRENT);
}

void readiness_task_changed(struct disp *d, const struct md_task *t)
{
	if (!d->old_verdicts.count)
		return;

	if (md_task_ended(t) || !store_get(d->store, STORE_TASK, t->meta.id))
		map_del(&d->old_verdicts, t->meta.id);
	mark_old_verdicts(d, &t->service);
}

void readiness_status_stored(struct disp *d, const struct pending_status *p)
{
	if (!d->old_verdicts.count)
		return;

	const struct session *s = map_get(&d->sessions, p->node.s);
	const struct md_task *t = store_get(d->store, STORE_TASK, p->task.s);
	if (!s || s->is.stage != PRESENCE_HEARD)
		return;

	d->wake |= s->was_silent;
	if (t && ID_EQ(t->node, p->node))
		set_age(d, t, VERDICT_CURRENT);
}
