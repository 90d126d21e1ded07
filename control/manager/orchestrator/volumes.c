/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/volumes.h"

#include <stdio.h>

#include "control/manager/volumes/plan.h"
#include "control/manager/volumes/reports.h"
#include "control/model/pod.h"

/* Nodes list their volumes when a task ends and every 10 s, and report only changes (meshd/worker/inventory_uv.c). */
#define REPORT_WAIT (12 * NS_PER_SEC)

struct tasks VEC(const void *);

struct bvolumes {
	struct volume_reports *reports;
	int64_t leads_since; /* reports reach this leader from then on */
	int64_t retry_at;    /* when the first wait for a report ends */
	/* Service name -> map of task id -> slot + 1: the tasks with volumes that have a node and have not ended. */
	struct map users;
	/* During a step: the stored tasks of one service by slot, as struct tasks. */
	service_id sorted;
	struct map slots;
};

/* ---- following the store ---- */

static void on_event(void *arg, const struct store_event *ev)
{
	struct brain *b = arg;
	const struct md_cluster *was = ev->old, *is = ev->new;
	if (ev->object == STORE_CLUSTER && was && is && was->level != is->level)
		volume_reports_again(b->volumes->reports);
	if ((ev->object == STORE_NODE || ev->object == STORE_SERVICE) && !ev->new &&store_count(b->s, STORE_VOLUME))
		volume_reports_sweep(b->volumes->reports);
	/* The node for which a task waits, or the reason that it gives, may be another now. */
	if (ev->object == STORE_VOLUME || ev->object == STORE_NODE || (ev->object == STORE_SERVICE && ev->old))
		b->retry_waiting = b->retry_waiting || store_count(b->s, STORE_VOLUME) || b->volumes->users.count ||
		                   (store_cluster(b->s) && store_cluster(b->s)->volumes_since);
}

void volumes_open(struct brain *b)
{
	b->volumes = XNEW(struct bvolumes);
	b->volumes->reports = volume_reports_new();
	b->volumes->leads_since = b->volumes->retry_at = NEVER;
	store_watch(b->s, on_event, b);
}

static void forget_slots(struct bvolumes *v)
{
	MAP_FOREACH(&v->slots, e) {
		vec_fini((struct tasks *)e->value);
		free(e->value);
	}
	map_fini(&v->slots);
	v->sorted = (service_id){ 0 };
}

void volumes_close(struct brain *b)
{
	store_unwatch(b->s, on_event, b);
	volume_reports_free(b->volumes->reports);
	MAP_FOREACH(&b->volumes->users, e) {
		map_fini(e->value);
		free(e->value);
	}
	map_fini(&b->volumes->users);
	forget_slots(b->volumes);
	free(TAKE(b->volumes));
}

void volumes_on_task(struct brain *b, const struct md_task *old, const struct md_task *t)
{
	const struct md_task *any = t ? t : old;
	if (!any->service_name || !md_task_has_volumes(any))
		return;
	struct map *users = map_get(&b->volumes->users, any->service_name);
	if (t && t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t)) {
		if (!users)
			map_put(&b->volumes->users, t->service_name, users = XNEW(struct map));
		map_put(users, t->meta.id, (void *)(uintptr_t)(t->slot + 1));
		return;
	}
	if (!users || !map_del(users, any->meta.id))
		return;
	/* The task may be of a removed service, and one that was created under its name waits for it. */
	const struct md_service *heir = store_by_name(b->s, STORE_SERVICE, any->service_name);
	if (heir)
		brain_dirty(b, heir->meta.id);
	if (users->count)
		return;
	map_fini(users);
	free(map_del(&b->volumes->users, any->service_name));
}

void brain_volumes(struct brain *b, const char *node, const struct wire_volumes *report)
{
	volume_reports_put(b->volumes->reports, node, report);
}

bool volumes_pending(const struct brain *b)
{
	return volume_reports_pending(b->volumes->reports);
}

int64_t volumes_step(struct brain *b)
{
	struct bvolumes *v = b->volumes;
	bool set_back = v->retry_at != NEVER && v->retry_at > b->now + REPORT_WAIT;
	if (set_back || v->leads_since > b->now)
		v->leads_since = b->now;
	if (set_back || v->retry_at <= b->now) {
		v->retry_at = NEVER;
		b->retry_waiting = true;
	}
	forget_slots(v);
	return volume_reports_store(v->reports, b->tx);
}

int64_t volumes_retry_at(const struct brain *b)
{
	return b->volumes->retry_at;
}

void volumes_retry(struct brain *b)
{
	volume_reports_again(b->volumes->reports);
}

/* ---- one writer ---- */

/* Is the volume the same on all nodes? */
static bool is_everywhere(struct brain *b, const struct md_volume_use *use, const struct md_task *o)
{
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(b->tx, use->name), o->node.s);
	return o->slot && use->own && (use->tie == MD_TIE_NONE || (c && c->shared));
}

/* Could o write the volume while t does? */
static bool collides(struct brain *b, const struct md_task *t, const struct md_task *o, const struct md_volume_use *use)
{
	if (o->desired_state < MD_TASK_RUNNING || *o->move || !md_task_mounts(o, use->name, true))
		return false;
	if (ID_EQ(o->node, t->node))
		return true;
	/* The restart policy and mesh.replace.after decide how long a task on an absent node is waited for. */
	const struct md_node *n = sched_node(b->sched, o->node.s);
	if (!n || n->status.state != MD_NODE_READY)
		return false;
	/* A task that is moving stays until its successor, which avoids its node, is up. */
	return ID_EMPTY(t->node) ? !(o->moving && md_task_wanted(o)) : is_everywhere(b, use, o);
}

const struct md_task *volumes_writer(struct brain *b, const struct md_task *t)
{
	const struct map *users = t->service_name ? map_get(&b->volumes->users, t->service_name) : NULL;
	const struct md_service *svc = users ? store_tx_get(b->tx, STORE_SERVICE, t->service.s) : NULL;
	const struct md_task *found = NULL;
	struct md_volume_uses u;
	if (!svc)
		return NULL;
	md_task_volume_uses(svc, t, &u);
	for (size_t i = 0; i < u.use.n && !found; i++) {
		const struct md_volume_use *use = &u.use.v[i];
		bool any_slot = use->own && !use->by_slot;
		MAP_FOREACH(users, e) {
			if (!use->exclusive || (!any_slot && (uintptr_t)e->value != t->slot + 1))
				continue;
			const struct md_task *o = store_tx_get(b->tx, STORE_TASK, e->key);
			if (o && !md_task_ended(o) && !streq(e->key, t->meta.id) && collides(b, t, o, use))
				found = o;
		}
	}
	md_volume_uses_fini(&u);
	return found;
}

/* ---- plans ---- */

/* The stored tasks that may have had the volumes of this slot. */
static struct store_list earlier_tasks(struct brain *b, const struct md_service *svc, uint64_t slot)
{
	struct bvolumes *v = b->volumes;
	struct store_list all = store_tasks_of_service(b->s, svc->meta.id);
	char key[SLOT_KEY_MAX];
	if (md_service_runs_alone(&svc->spec))
		return all;
	if (!streq(v->sorted.s, svc->meta.id)) {
		forget_slots(v);
		mesh_id_set(v->sorted.s, svc->meta.id);
		for (size_t i = 0; i < all.n; i++) {
			struct tasks *l =
				map_get(&v->slots, slot_key(((const struct md_task *)all.v[i])->slot, "", key));
			if (!l)
				map_put(&v->slots, key, l = XNEW(struct tasks));
			vec_push(l, all.v[i]);
		}
	}
	const struct tasks *l = map_get(&v->slots, slot_key(slot, "", key));
	return l ? (struct store_list){ l->data, l->len } : (struct store_list){ 0 };
}

static bool is_mate(const struct md_service *s, const struct md_task *t)
{
	return !streq(s->meta.id, t->service.s) && md_pod_same(&s->spec.labels, &t->service_labels) &&
	       md_spec_has_volumes(&s->spec.task);
}

bool volumes_matter(struct brain *b, const struct md_task *t)
{
	if (!t->slot || !store_tx_get(b->tx, STORE_SERVICE, t->service.s))
		return false;
	if (md_task_has_volumes(t))
		return true;
	if (md_pod_name(&t->service_labels))
		STORE_EACH(b->s, STORE_SERVICE, struct md_service, s)
			if (is_mate(s, t))
				return true;
	return false;
}

/* A member that sleeps counts too, because the pod must be where its data is when it wakes. */
static void plan_mates(struct brain *b, const struct md_task *t, struct volume_plan *p)
{
	STORE_EACH(b->s, STORE_SERVICE, struct md_service, s) {
		if (!is_mate(s, t) || (md_service_wanted(s) < t->slot && t->slot > 1))
			continue;
		struct md_task mate = { .spec = s->spec.task,
			                .slot = t->slot,
			                .service_name = s->spec.name,
			                .service_labels = s->spec.labels };
		mesh_id_set(mate.service.s, s->meta.id);
		volume_plan_add(p, b->tx, &(struct volume_claim){ s, &mate, earlier_tasks(b, s, t->slot) });
	}
}

/* The slot's task that is being moved to another node, or NULL. */
static const struct md_task *moving_task(struct brain *b, const struct md_service *svc, const struct md_task *t)
{
	struct store_list l = earlier_tasks(b, svc, t->slot);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(b->tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && o->slot == t->slot && o->moving && !md_task_ended(o))
			return o;
	}
	return NULL;
}

/* ---- placing ---- */

/* Places t as if it had no volumes, but only on `node` (nullable) and on none of `avoid`. False: why has the reason. */
static bool place_among(struct brain *b, struct md_task *t, const char *node, const struct str_list *avoid,
                        char why[SCHED_TEXT_MAX])
{
	char detail[SCHED_TEXT_MAX], rule[MESH_ID_LEN + 16];
	struct md_placement *own = t->spec.placement;
	t->spec.placement = own ? sch_dup(&md_placement_schema, own) : sch_new(&md_placement_schema);
	for (size_t i = 0; i < avoid->n + !!node; i++) {
		snprintf(rule, sizeof(rule), "node.id%s%s",
		         i < avoid->n ? "!=" : "==", i < avoid->n ? avoid->v[i] : node);
		strs_add(&t->spec.placement->constraints, rule);
	}
	bool placed;
	if (md_pod_name(&t->service_labels)) {
		placed = pod_place(b, t, why);
	} else {
		struct sched_batch *batch = sched_batch_new(b->sched, t, b->now);
		placed = sched_place(batch, t);
		sched_batch_free(batch);
		if (!placed)
			sched_explain(b->sched, t, why, detail);
	}
	sch_free(&md_placement_schema, t->spec.placement);
	t->spec.placement = own;
	return placed;
}

/* False: why has the reason. */
static bool place_on(struct brain *b, struct md_task *t, const char *node, char why[SCHED_TEXT_MAX])
{
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	bool pod = md_pod_name(&t->service_labels);
	if (pod && place_among(b, t, node, &(struct str_list){ 0 }, why))
		return true;
	mesh_id_set(t->node.s, node);
	if (!pod && sched_confirm(b->sched, t) == SCHED_OK)
		return true;
	sched_explain(b->sched, t, text, detail);
	const char *reason = detail[0] ? detail : strchr(text, '(') ? text : "not all tasks of its pod fit there";
	snprintf(why, SCHED_TEXT_MAX, "%s", reason);
	t->node = (node_id){ 0 };
	return false;
}

/* A second replica on a node would share the copy of the first, so a copy that none has comes first. */
static bool place_preferred(struct brain *b, struct md_task *t, const struct volume_plan *p)
{
	char why[SCHED_TEXT_MAX];
	if (md_pod_name(&t->service_labels) && pod_has_node(b, t))
		return false;
	if (!ID_EMPTY(p->last) && !strs_has(&p->avoid, p->last.s) && place_on(b, t, p->last.s, why))
		return true;
	for (size_t i = 0; i < p->prefer.n; i++) {
		const char *node = p->prefer.v[i];
		if (!strs_has(&p->avoid, node) && !sched_count(b->sched, t->service.s, node) &&
		    place_on(b, t, node, why))
			return true;
	}
	return false;
}

/* May the report of what the task before t has written still be on its way? Then t is tried again later. */
static bool awaits_report(struct brain *b, const struct md_task *t)
{
	struct bvolumes *v = b->volumes;
	int64_t since = v->leads_since;
	if (t->meta.created_at > since && t->meta.created_at <= b->now)
		since = t->meta.created_at;
	int64_t until = since + REPORT_WAIT;
	if (until > b->now && until < v->retry_at)
		v->retry_at = until;
	return until > b->now;
}

static bool place_by_plan(struct brain *b, struct md_task *t, struct volume_plan *p, const struct md_task *moving,
                          char **why)
{
	char refusal[SCHED_TEXT_MAX] = "";
	if (p->why) {
		*why = TAKE(p->why);
	} else if (p->left_empty && awaits_report(b, t)) {
		*why = xasprintf("tries another node if volume %s is still empty in a few seconds", p->left_empty);
	} else if (!ID_EMPTY(p->node) && strs_has(&p->avoid, p->node.s)) {
		strs_clear(&p->avoid);
		strs_add(&p->avoid, p->node.s);
		*why = volume_plan_why_avoided(p, b->tx, "none with its other volumes");
	} else if (!ID_EMPTY(p->node)) {
		if (!place_on(b, t, p->node.s, refusal))
			*why = volume_plan_why(p, b->tx, refusal);
	} else if (moving || !place_preferred(b, t, p)) {
		if (moving && md_task_wanted(moving))
			strs_add(&p->avoid, moving->node.s);
		if (!place_among(b, t, NULL, &p->avoid, refusal))
			*why = p->old ? volume_plan_why_avoided(p, b->tx, "no suitable node") : xstrdup(refusal);
	}
	return !*why;
}

bool volumes_place(struct brain *b, struct md_task *t, char **why)
{
	const struct md_service *svc = store_tx_get(b->tx, STORE_SERVICE, t->service.s);
	bool stored = store_level(b->s) >= MD_VOLUMES_LEVEL;
	struct volume_plan p = { 0 };
	if (stored)
		volume_plan_add(&p, b->tx, &(struct volume_claim){ svc, t, earlier_tasks(b, svc, t->slot) });
	if (stored && md_pod_name(&t->service_labels))
		plan_mates(b, t, &p);
	bool placed = place_by_plan(b, t, &p, moving_task(b, svc, t), why);
	volume_plan_fini(&p);
	if (!placed || !stored)
		return placed;
	free(t->volume_note);
	t->volume_note = volume_plan_note(b->tx, &(struct volume_claim){ svc, t, earlier_tasks(b, svc, t->slot) });
	volume_plan_take(b->tx, svc, t);
	return true;
}

/* ---- running tasks ---- */

void volumes_adopt(struct look *l)
{
	if (store_level(l->b->s) < MD_VOLUMES_LEVEL || !map_has(&l->b->volumes->users, l->svc->spec.name))
		return;
	/* While it is scaled down, it is not known which replica stays. */
	size_t live = 0;
	for (size_t i = 0; i < l->slots.len; i++)
		live += l->slots.data[i].live;
	if (l->mode == MD_MODE_REPLICATED && live > 1 && live > md_service_wanted(l->svc) &&
	    !md_service_by_slot(l->svc))
		return;
	for (size_t i = 0; i < l->views.len; i++) {
		const struct view *v = &l->views.data[i];
		if (!v->deleted && v->t->slot && !*v->t->move && task_started(v->t))
			volume_plan_take(l->b->tx, l->svc, v->t);
	}
}

bool volumes_at_home(const struct look *l, const struct md_task *t)
{
	struct md_volume_uses u;
	bool home = false;
	md_task_volume_uses(l->svc, t, &u);
	for (size_t i = 0; i < u.use.n && !home; i++) {
		const struct md_volume_copy *c =
			md_volume_copy_of(volume_get(l->b->tx, u.use.v[i].name), l->svc->spec.name);
		home = u.use.v[i].tie != MD_TIE_NONE && c && ID_EQ(c->node, t->node);
	}
	md_volume_uses_fini(&u);
	return home;
}
