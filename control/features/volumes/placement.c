/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/placement.h"

#include <stdio.h>

#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/plan.h"
#include "control/features/volumes/folders.h"
#include "control/features/volumes/sharing.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/model/volumes/plugins.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/levels.h"

struct tasks VEC(const void *);

static void forget_slots(struct placement *pl)
{
	MAP_FOREACH(&pl->slots, e) {
		vec_fini((struct tasks *)e->value);
		free(e->value);
	}
	map_fini(&pl->slots);
	pl->sorted = (service_id){ 0 };
}

void placement_fini(struct placement *pl)
{
	MAP_FOREACH(&pl->users, e) {
		map_fini(e->value);
		free(e->value);
	}
	map_fini(&pl->users);
	map_fini(&pl->left);
	forget_slots(pl);
}

static void review_users(struct orch *orch, const struct map *users)
{
	MAP_FOREACH(users, e) {
		const struct md_task *t = store_get(orch->s, STORE_TASK, e->key);
		if (t)
			orch_dirty(orch, t->service.s);
	}
}

void placement_review(struct placement *pl, const char *volume)
{
	if (volume && map_has(&pl->users, volume))
		review_users(pl->orch, map_get(&pl->users, volume));
	if (!volume)
		MAP_FOREACH(&pl->users, e)
			review_users(pl->orch, e->value);
}

static void list_volumes(const struct md_task *t, struct str_list *names)
{
	if (t && t->service_name && t->status.state >= MD_TASK_ASSIGNED && !md_task_ended(t))
		md_task_volumes(t, false, names);
}

void placement_on_task(struct placement *pl, const struct md_task *old, const struct md_task *t)
{
	CLEAN_STRS struct str_list had = { 0 }, has = { 0 };
	list_volumes(old, &had);
	list_volumes(t, &has);
	/* A service that was created again waits for the folders of the earlier one's tasks. */
	bool ends = old && old->service_name && old->desired_state == MD_TASK_REMOVE && (!t || md_task_ended(t));
	const struct md_service *heir = ends ? store_by_name(pl->orch->s, STORE_SERVICE, old->service_name) : NULL;
	if (heir)
		orch_dirty(pl->orch, heir->meta.id);
	for (size_t i = 0; i < has.n; i++)
		map_put(MAP_ENSURE(&pl->users, has.v[i], struct map), t->meta.id, (void *)(uintptr_t)(t->slot + 1));
	for (size_t i = 0; i < had.n; i++) {
		struct map *users = strs_has(&has, had.v[i]) ? NULL : map_get(&pl->users, had.v[i]);
		if (!users || !map_del(users, old->meta.id))
			continue;
		map_put(&pl->left, had.v[i], pl);
		pl->orch->retry_waiting = true;
		if (users->count)
			continue;
		map_fini(users);
		free(map_del(&pl->users, had.v[i]));
	}
}

void placement_begin(struct placement *pl)
{
	MAP_FOREACH(&pl->left, e)
		placement_review(pl, e->key);
	map_fini(&pl->left);
	forget_slots(pl);
}

/* ---- one writer ---- */

/* Is the volume the same on all nodes? */
static bool is_everywhere(struct orch *orch, const struct md_volume_use *use, const struct md_task *o)
{
	const struct md_volume_copy *c = md_volume_copy_on(volume_get(orch->tx, use->name), o->node.s);
	return o->slot && use->own && (use->affinity == MD_AFFINITY_NONE || (c && c->shared));
}

/* Could o write the volume while t does? */
static bool collides(struct orch *orch, const struct md_task *t, const struct md_task *o,
                     const struct md_volume_use *use)
{
	if (o->desired_state < MD_TASK_RUNNING || *o->move || !md_task_mounts(o, use->name, true))
		return false;
	if (ID_EQ(o->node, t->node))
		return true;
	/* The restart policy and mesh.replace.after decide how long a task on an absent node is waited for. */
	const struct md_node *n = sched_node(orch->sched, o->node.s);
	if (!n || n->status.state != MD_NODE_READY)
		return false;
	/* A task that is moving stays until its successor, which avoids its node, is up. */
	return ID_EMPTY(t->node) ? !(o->moving && md_task_wanted(o)) : is_everywhere(orch, use, o);
}

/* Services that run may share a volume. A task that is on its way out may be the same program under its former name. */
static bool comes_before(struct orch *orch, const struct md_task *t, const struct md_task *o)
{
	return streq(o->service_name, t->service_name) || !md_task_wanted(o) ||
	       !store_tx_get(orch->tx, STORE_SERVICE, o->service.s);
}

static const struct md_task *writer_of(struct placement *pl, const struct md_task *t, const struct md_volume_use *use)
{
	const struct map *users = use->exclusive ? map_get(&pl->users, use->name) : NULL;
	if (!users)
		return NULL;
	MAP_FOREACH(users, e) {
		if (!use->own && (uintptr_t)e->value != t->slot + 1)
			continue;
		const struct md_task *o = store_tx_get(pl->orch->tx, STORE_TASK, e->key);
		if (o && !md_task_ended(o) && !streq(e->key, t->meta.id) && comes_before(pl->orch, t, o) &&
		    collides(pl->orch, t, o, use))
			return o;
	}
	return NULL;
}

const struct md_task *placement_writer(struct placement *pl, const struct md_task *t)
{
	const struct md_service *svc = pl->users.count ? store_tx_get(pl->orch->tx, STORE_SERVICE, t->service.s) : NULL;
	const struct md_task *found = folders_writer(pl->orch->tx, t);
	struct md_volume_uses u;
	if (!svc)
		return found;
	md_task_volume_uses(svc, t, &u);
	for (size_t i = 0; i < u.use.n && !found; i++)
		found = writer_of(pl, t, &u.use.v[i]);
	md_volume_uses_fini(&u);
	return found;
}

/* ---- plans ---- */

/* The stored tasks that may have had the volumes of this slot. */
static struct store_list earlier_tasks(struct placement *pl, const struct md_service *svc, uint64_t slot)
{
	struct orch *orch = pl->orch;
	struct store_list all = store_tasks_of_service(orch->s, svc->meta.id);
	char key[SLOT_KEY_MAX];
	if (md_service_runs_alone(&svc->spec))
		return all;
	if (!streq(pl->sorted.s, svc->meta.id)) {
		forget_slots(pl);
		mesh_id_set(pl->sorted.s, svc->meta.id);
		for (size_t i = 0; i < all.n; i++) {
			struct tasks *l =
				map_get(&pl->slots, slot_key(((const struct md_task *)all.v[i])->slot, "", key));
			if (!l)
				map_put(&pl->slots, key, l = XNEW(struct tasks));
			vec_push(l, all.v[i]);
		}
	}
	const struct tasks *l = map_get(&pl->slots, slot_key(slot, "", key));
	return l ? (struct store_list){ l->data, l->len } : (struct store_list){ 0 };
}

static bool is_mate(const struct md_service *s, const struct md_task *t)
{
	return !streq(s->meta.id, t->service.s) && md_pod_same(&s->spec.labels, &t->service_labels) &&
	       md_spec_has_volumes(&s->spec.task);
}

bool placement_matters(struct orch *orch, const struct md_task *t)
{
	if (!t->slot || !store_tx_get(orch->tx, STORE_SERVICE, t->service.s))
		return false;
	if (md_task_has_volumes(t) || folders_home(orch->s, orch->tx, t))
		return true;
	if (md_pod_name(&t->service_labels))
		STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
			if (is_mate(s, t))
				return true;
	return false;
}

/* A member that sleeps counts too, because the pod must be where its data is when it wakes. */
static void plan_mates(struct placement *pl, const struct md_task *t, struct volume_plan *p)
{
	struct orch *orch = pl->orch;
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s) {
		if (!is_mate(s, t) || (md_service_wanted(s) < t->slot && t->slot > 1))
			continue;
		struct md_task mate = { .spec = s->spec.task,
			                .slot = t->slot,
			                .service_name = s->spec.name,
			                .service_labels = s->spec.labels,
			                .copies = t->copies };
		mesh_id_set(mate.service.s, s->meta.id);
		volume_plan_add(p, orch->tx, &(struct volume_claim){ s, &mate, earlier_tasks(pl, s, t->slot) });
	}
}

/* The slot's task that is being moved to another node, or NULL. */
static const struct md_task *moving_task(struct placement *pl, const struct md_service *svc, const struct md_task *t)
{
	struct orch *orch = pl->orch;
	struct store_list l = earlier_tasks(pl, svc, t->slot);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(orch->tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && o->slot == t->slot && o->moving && !md_task_ended(o))
			return o;
	}
	return NULL;
}

/* ---- placing ---- */

/* Places t as if it had no volumes, but only on `node` (nullable) and on none of `avoid`. False: why has the reason. */
static bool place_among(struct orch *orch, struct md_task *t, const char *node, const struct str_list *avoid,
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
		placed = pod_place(orch, t, why);
	} else {
		struct sched_batch *batch = sched_batch_new(orch->sched, t, orch->now);
		placed = sched_place(batch, t);
		sched_batch_free(batch);
		if (!placed)
			sched_explain(orch->sched, t, why, detail);
	}
	sch_free(&md_placement_schema, t->spec.placement);
	t->spec.placement = own;
	return placed;
}

/* False: why has the reason. */
static bool place_on(struct orch *orch, struct md_task *t, const char *node, char why[SCHED_TEXT_MAX])
{
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	bool pod = md_pod_name(&t->service_labels);
	if (pod && place_among(orch, t, node, &(struct str_list){ 0 }, why))
		return true;
	mesh_id_set(t->node.s, node);
	if (!pod && sched_confirm(orch->sched, t) == SCHED_OK)
		return true;
	sched_explain(orch->sched, t, text, detail);
	const char *reason = detail[0] ? detail : strchr(text, '(') ? text : "not all tasks of its pod fit there";
	snprintf(why, SCHED_TEXT_MAX, "%s", reason);
	t->node = (node_id){ 0 };
	return false;
}

/* A second replica on a node would share the copy of the first, so a copy that none has comes first. */
static bool place_preferred(struct orch *orch, struct md_task *t, const struct volume_plan *p)
{
	char why[SCHED_TEXT_MAX];
	if (md_pod_name(&t->service_labels) && pod_has_node(orch, t))
		return false;
	if (!ID_EMPTY(p->last) && !strs_has(&p->avoid, p->last.s) && place_on(orch, t, p->last.s, why))
		return true;
	for (size_t i = 0; i < p->prefer.n; i++) {
		const char *node = p->prefer.v[i];
		if (!strs_has(&p->avoid, node) && !sched_count(orch->sched, t->service.s, node) &&
		    place_on(orch, t, node, why))
			return true;
	}
	return false;
}

/* A drained node counts as active for a task whose data has not left it. */
static bool place_at_home(struct placement *pl, struct md_task *t, const struct volume_plan *p,
                          char why[SCHED_TEXT_MAX])
{
	struct orch *orch = pl->orch;
	const struct md_node *n = store_get(orch->s, STORE_NODE, p->node.s);
	if (p->folders_of ? !folders_keep(orch->tx, t) : !p->bound || !mover_keeps(pl->mover, t, n))
		return place_on(orch, t, p->node.s, why);
	struct md_node active = *n;
	active.spec.availability = MD_AVAIL_ACTIVE;
	sched_node_put(orch->sched, &active);
	bool placed = place_on(orch, t, p->node.s, why);
	sched_node_put(orch->sched, n);
	return placed;
}

/* If the task goes to the only unchecked copy, it does not matter what that has. */
static bool place_unchecked(struct orch *orch, struct md_task *t, const struct volume_plan *p)
{
	char why[SCHED_TEXT_MAX];
	const char *node = p->unchecked_on.v[0];
	return p->unchecked_on.n == 1 && (ID_EMPTY(p->node) || streq(p->node.s, node)) && strs_has(&p->prefer, node) &&
	       !strs_has(&p->avoid, node) && !md_pod_name(&t->service_labels) && place_on(orch, t, node, why);
}

static bool has_unknown_external(const struct store_tx *tx, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, false, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = volume_get(tx, names.v[i]);
		bool known = false;
		for (size_t k = 0; v && k < v->copies.n; k++)
			known |= v->copies.v[k].reported;
		if (!known && md_task_external(t, names.v[i]))
			return true;
	}
	return false;
}

/* A plugin may have got an external volume since its node last asked. */
static void avoid_without_plugins(struct orch *orch, const struct md_task *t, struct str_list *avoid)
{
	CLEAN_STRS struct str_list without = { 0 };
	bool any = false;
	if (!has_unknown_external(orch->tx, t))
		return;
	STORE_EACH(orch->s, STORE_NODE, struct md_node, n)
		if (!md_node_has_plugin(n, NULL))
			strs_add(&without, n->meta.id);
		else if (!strs_has(avoid, n->meta.id) && sched_node_matches(&t->spec, n))
			any = true;
	if (any)
		strs_add_all(avoid, &without);
}

/* A node that suits all users of its volumes comes first. */
static bool place_anew(struct orch *orch, struct md_task *t, const struct volume_plan *p, char why[SCHED_TEXT_MAX])
{
	CLEAN_STRS struct str_list avoid = { 0 };
	strs_add_all(&avoid, &p->avoid);
	sharing_unsuited(orch->tx, store_tx_get(orch->tx, STORE_SERVICE, t->service.s), t, &avoid);
	avoid_without_plugins(orch, t, &avoid);
	return (avoid.n > p->avoid.n && place_among(orch, t, NULL, &avoid, why)) ||
	       place_among(orch, t, NULL, &p->avoid, why);
}

static enum cause place_by_plan(struct placement *pl, struct md_task *t, struct volume_plan *p,
                                const struct md_task *moving, char **why)
{
	struct orch *orch = pl->orch;
	char refusal[SCHED_TEXT_MAX] = "";
	if (p->why) {
		*why = TAKE(p->why);
	} else if (p->unchecked.n) {
		if (place_unchecked(orch, t, p))
			return CAUSE_NONE;
		volume_plan_check(p, orch->tx, t);
		*why = xasprintf("tries another node if %s finds volume %s still empty",
		                 store_node_name(orch->s, p->unchecked_on.v[0]), p->unchecked.v[0]);
		return CAUSE_OTHER;
	} else if (!ID_EMPTY(p->node) && strs_has(&p->avoid, p->node.s)) {
		strs_clear(&p->avoid);
		strs_add(&p->avoid, p->node.s);
		*why = volume_plan_why_avoided(p, orch->tx, "none with its other volumes");
	} else if (!ID_EMPTY(p->node)) {
		if (!place_at_home(pl, t, p, refusal))
			*why = volume_plan_why(p, orch->tx, refusal);
	} else if (moving || !place_preferred(orch, t, p)) {
		if (moving && md_task_wanted(moving))
			strs_add(&p->avoid, moving->node.s);
		if (place_anew(orch, t, p, refusal))
			return CAUSE_NONE;
		*why = p->old ? volume_plan_why_avoided(p, orch->tx, "no suitable node") : xstrdup(refusal);
		return p->old ? CAUSE_AWAITS_VOLUME : CAUSE_OTHER;
	}
	return *why ? CAUSE_AWAITS_VOLUME : CAUSE_NONE;
}

enum cause placement_assign(struct placement *pl, struct md_task *t, char **why)
{
	struct orch *orch = pl->orch;
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	bool stored = store_level(orch->s) >= MD_VOLUMES_LEVEL;
	struct volume_plan p = { 0 };
	enum cause cause = sharing_gather(pl->mover, svc, t, why);
	if (cause)
		return cause;

	if (stored)
		volume_plan_add(&p, orch->tx, &(struct volume_claim){ svc, t, earlier_tasks(pl, svc, t->slot) });
	if (stored && md_pod_name(&t->service_labels))
		plan_mates(pl, t, &p);
	folders_plan(&p, orch->tx, t);
	cause = place_by_plan(pl, t, &p, moving_task(pl, svc, t), why);
	volume_plan_fini(&p);
	if (cause || !stored)
		return cause;

	free(t->volume_note);
	t->volume_note = volume_plan_note(orch->tx, &(struct volume_claim){ svc, t, earlier_tasks(pl, svc, t->slot) });
	volume_plan_take(orch->tx, svc, t, true);
	volume_plan_expect(orch->tx, t);
	return CAUSE_NONE;
}

/* ---- running tasks ---- */

void placement_adopt(struct placement *pl, struct reconcile *rec)
{
	if (store_level(rec->orch->s) < MD_VOLUMES_LEVEL || !pl->users.count)
		return;
	/* While it is scaled down, it is not known which replica stays. */
	size_t live = 0;
	for (size_t i = 0; i < rec->slots.len; i++)
		live += rec->slots.data[i].live;
	if (rec->mode == MD_MODE_REPLICATED && live > 1 && live > md_service_wanted(rec->svc) &&
	    !md_service_by_slot(rec->svc))
		return;
	VEC_EACH(&rec->views, const struct view, v)
		if (!v->deleted && v->t->slot && !*v->t->move && task_started(v->t) && md_task_has_volumes(v->t))
			volume_plan_take(rec->orch->tx, rec->svc, v->t, false);
}

bool placement_at_home(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	struct md_volume_uses u;
	bool home = false;
	md_task_volume_uses(svc, t, &u);
	for (size_t i = 0; i < u.use.n && !home; i++) {
		const struct md_volume *v = volume_get(tx, u.use.v[i].name);
		const struct md_volume_copy *bound = md_volume_copy_of(v, svc->spec.name),
					    *here = md_volume_copy_on(v, t->node.s);
		home = u.use.v[i].affinity != MD_AFFINITY_NONE && here &&
		       (bound ? here == bound : md_volume_copy_has_data(here));
	}
	md_volume_uses_fini(&u);
	return home;
}

bool placement_misplaced(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	struct md_volume_uses u;
	bool wrong = false;
	if (!t->slot || *t->move || !md_task_has_volumes(t) || store_level(store_tx_base(tx)) < MD_STAMPS_LEVEL)
		return false;
	md_task_volume_uses(svc, t, &u);
	LIST_EACH(&u.use, const struct md_volume_use, use) {
		const struct md_volume *v = volume_get(tx, use->name);
		const struct md_volume_copy *bound = md_volume_copy_of(v, svc->spec.name),
					    *here = md_volume_copy_on(v, t->node.s);
		if (here && here->takeover == MD_TAKEOVER_TRIED)
			continue;
		bool away = use->affinity == MD_AFFINITY_REQUIRED && bound && bound != here && !bound->shared;
		wrong |= (away || (here && here->old)) && !generations_awaited(store_tx_base(tx), v, &t->spec);
	}
	md_volume_uses_fini(&u);
	return wrong;
}

bool placement_bound(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	struct md_volume_uses uses = { 0 };
	bool bound = false;
	md_task_volume_uses(svc, t, &uses);
	for (size_t i = 0; i < uses.use.n; i++)
		bound |= uses.use.v[i].affinity == MD_AFFINITY_REQUIRED &&
		         md_volume_current(store_by_name(s, STORE_VOLUME, uses.use.v[i].name));
	md_volume_uses_fini(&uses);
	return bound;
}
