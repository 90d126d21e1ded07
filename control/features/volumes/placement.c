/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/placement.h"

#include <stdio.h>

#include "base/spec/folders.h"
#include "control/features/volumes/copies/advice.h"
#include "control/features/volumes/copies/binding.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/plan.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/features/volumes/folders/search.h"
#include "control/features/volumes/sharing.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/store/one_offs.h"
#include "control/model/objects/node.h"
#include "control/model/volumes/plugins.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/slots.h"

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
	const struct map *users = map_get(&pl->users, volume);
	if (users)
		review_users(pl->orch, users);
}

void placement_review_all(struct placement *pl)
{
	MAP_FOREACH(&pl->users, e)
		review_users(pl->orch, e->value);
}

static void list_volumes(const struct md_task *t, struct str_list *names)
{
	if (!t || !t->service_name || t->status.state < MD_TASK_ASSIGNED || md_task_ended(t))
		return;

	md_task_volumes(t, MD_MOUNTS_ALL, names);
	md_task_binds(t, MD_MOUNTS_ALL, names);
}

static void add_user(struct placement *pl, const char *volume, const struct md_task *t)
{
	struct map *users = MAP_ENSURE(&pl->users, volume, struct map);
	map_put(users, t->meta.id, (void *)(uintptr_t)(t->slot + 1));
}

static void remove_user(struct placement *pl, const char *volume, const struct md_task *t)
{
	struct map *users = map_get(&pl->users, volume);
	if (!users)
		return;
	if (!map_del(users, t->meta.id))
		return;

	map_put(&pl->left, volume, pl);
	pl->orch->retry_waiting = true;

	if (!users->count) {
		map_fini(users);
		free(map_del(&pl->users, volume));
	}
}

void placement_on_task(struct placement *pl, const struct md_task *old, const struct md_task *t)
{
	/* A service that was created again waits for the volumes of the earlier one's tasks. */
	bool removed = old && old->service_name && old->desired_state == MD_TASK_REMOVE;
	if (removed && (!t || md_task_ended(t))) {
		const struct md_service *namesake = store_by_name(pl->orch->s, STORE_SERVICE, old->service_name);
		if (namesake)
			orch_dirty(pl->orch, namesake->meta.id);
	}

	CLEAN_STRS struct str_list had = { 0 };
	CLEAN_STRS struct str_list has = { 0 };
	list_volumes(old, &had);
	list_volumes(t, &has);

	for (size_t i = 0; i < has.n; i++)
		add_user(pl, has.v[i], t);
	for (size_t i = 0; i < had.n; i++)
		if (!strs_has(&has, had.v[i]))
			remove_user(pl, had.v[i], old);
}

void placement_begin(struct placement *pl)
{
	MAP_FOREACH(&pl->left, e)
		placement_review(pl, e->key);
	map_fini(&pl->left);
	forget_slots(pl);
}

/* ---- one writer ---- */

/* Is it a slot's own volume that is the same on all nodes? */
static bool is_everywhere(struct orch *orch, const struct md_volume_use *use, const struct md_task *o)
{
	if (!o->slot || !use->own)
		return false;

	const struct md_volume_copy *c = md_volume_copy_on(volume_get(orch->tx, use->name), o->node.s);
	return use->affinity == MD_AFFINITY_NONE || (c && c->shared);
}

/* Could o write the volume while t does? */
static bool collides(struct orch *orch, const struct md_task *t, const struct md_task *o,
                     const struct md_volume_use *use)
{
	if (o->desired_state < MD_TASK_RUNNING || *o->move || !md_task_mounts(o, use->name, MD_MOUNTS_WRITABLE))
		return false;
	if (ID_EQ(o->node, t->node))
		return true;

	/* The restart policy and mesh.replace.after decide how long a task on an absent node is waited for. */
	const struct md_node *n = sched_node(orch->sched, o->node.s);
	if (!n || n->status.state != MD_NODE_READY)
		return false;

	/* A task that is moving stays until its successor, which avoids its node, is up. */
	if (ID_EMPTY(t->node))
		return !(o->replacement && md_task_wanted(o));
	return is_everywhere(orch, use, o);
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
		if (!o || md_task_ended(o) || streq(e->key, t->meta.id))
			continue;
		/* placement_writes_folder decides the order of an update, so only a task that stops is waited for. */
		if (use->path && o->desired_state <= MD_TASK_RUNNING)
			continue;
		if (comes_before(pl->orch, t, o) && collides(pl->orch, t, o, use))
			return o;
	}
	return NULL;
}

const struct md_task *placement_writer(struct placement *pl, const struct md_task *t)
{
	const struct md_service *svc = pl->users.count ? store_tx_get(pl->orch->tx, STORE_SERVICE, t->service.s) : NULL;
	if (!svc)
		return NULL;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(svc, t, &uses);
	volume_add_task_folders(pl->orch->tx, svc, t, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (use->path && use->affinity != MD_AFFINITY_REQUIRED)
			continue;

		const struct md_task *writer = writer_of(pl, t, use);
		if (writer)
			return writer;
	}
	return NULL;
}

bool placement_writes_folder(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	volume_add_task_folders(tx, svc, t, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume_copy *c = md_volume_copy_on(volume_get(tx, use->name), t->node.s);
		if (!use->keeps || !c || c->shared)
			continue;

		/* A task may fill an empty folder at its very end. */
		if (c->written || (use->own && c->empty))
			return true;
	}
	return false;
}

/* ---- plans ---- */

static void index_by_slot(struct placement *pl, const struct md_service *svc, struct store_list tasks)
{
	forget_slots(pl);
	mesh_id_set(pl->sorted.s, svc->meta.id);

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		char key[SLOT_KEY_MAX];
		struct tasks *of_slot = MAP_ENSURE(&pl->slots, slot_key(t->slot, "", key), struct tasks);
		vec_push(of_slot, t);
	}
}

/* Returns the stored tasks that may have had the volumes of this slot. */
static struct store_list earlier_tasks(struct placement *pl, const struct md_service *svc, uint64_t slot)
{
	struct store_list all = store_tasks_of_service(pl->orch->s, svc->meta.id);
	if (md_service_runs_alone(&svc->spec))
		return all;

	if (!streq(pl->sorted.s, svc->meta.id))
		index_by_slot(pl, svc, all);

	char key[SLOT_KEY_MAX];
	const struct tasks *of_slot = map_get(&pl->slots, slot_key(slot, "", key));
	if (!of_slot)
		return (struct store_list){ 0 };
	return (struct store_list){ of_slot->data, of_slot->len };
}

/* Is the service another member of the task's pod, and has it volumes or folders? */
static bool is_mate(const struct store_tx *tx, const struct md_service *s, const struct md_task *t)
{
	if (streq(s->meta.id, t->service.s) || !md_pod_same(&s->spec.labels, &t->service_labels))
		return false;

	CLEAN_VOLUME_USES struct md_volume_uses folders = { 0 };
	volume_add_slot_folders(tx, s, t->slot, &folders);
	return md_spec_has_volumes(&s->spec.task) || s->slot_volumes.n || folders.use.n;
}

bool placement_matters(struct orch *orch, const struct md_task *t)
{
	const struct md_service *svc = t->slot ? store_tx_get(orch->tx, STORE_SERVICE, t->service.s) : NULL;
	if (!svc)
		return false;

	CLEAN_VOLUME_USES struct md_volume_uses folders = { 0 };
	volume_add_task_folders(orch->tx, svc, t, &folders);
	if (md_task_has_volumes(t) || folders.use.n)
		return true;

	if (md_pod_name(&t->service_labels))
		STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
			if (is_mate(orch->tx, s, t))
				return true;
	return false;
}

typedef void (*claim_fn)(void *arg, const struct store_tx *tx, const struct volume_claim *c);

static void add_volumes(void *plan, const struct store_tx *tx, const struct volume_claim *c)
{
	volume_plan_add(plan, tx, c);
}

static void find_folders(void *search, const struct store_tx *, const struct volume_claim *c)
{
	search_folders(search, c);
}

static void add_folders(void *plan, const struct store_tx *tx, const struct volume_claim *c)
{
	volume_plan_add_folders(plan, tx, c);
}

/* Passes the claims of the task and its pod. A member that sleeps counts too, because it must wake where its data is. */
static void each_claim(struct placement *pl, const struct md_service *svc, const struct md_task *t, claim_fn fn,
                       void *arg)
{
	struct orch *orch = pl->orch;
	fn(arg, orch->tx, &(struct volume_claim){ svc, t, earlier_tasks(pl, svc, t->slot) });
	if (!md_pod_name(&t->service_labels))
		return;

	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s) {
		if (!is_mate(orch->tx, s, t) || (!md_service_has_slot(s, t->slot) && t->slot > 1))
			continue;

		struct md_task mate = { .spec = s->spec.task,
			                .slot = t->slot,
			                .service_name = s->spec.name,
			                .service_labels = s->spec.labels,
			                .copies = t->copies };
		mesh_id_set(mate.service.s, s->meta.id);
		fn(arg, orch->tx, &(struct volume_claim){ s, &mate, earlier_tasks(pl, s, t->slot) });
	}
}

/* Returns the slot's task that is being moved to another node, or NULL. */
static const struct md_task *moving_task(struct placement *pl, const struct md_service *svc, const struct md_task *t)
{
	struct orch *orch = pl->orch;
	struct store_list l = earlier_tasks(pl, svc, t->slot);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(orch->tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && o->slot == t->slot && o->replacement && !md_task_ended(o))
			return o;
	}
	return NULL;
}

/* ---- placing ---- */

/* Places t as if it had these constraints too, and no volumes. If it returns false, why has the reason. */
static bool place_constrained(struct orch *orch, struct md_task *t, const struct str_list *constraints,
                              char why[SCHED_TEXT_MAX])
{
	struct md_placement *own = t->spec.placement;
	t->spec.placement = own ? sch_dup(&md_placement_schema, own) : sch_new(&md_placement_schema);
	strs_add_all(&t->spec.placement->constraints, constraints);

	bool placed;
	if (md_pod_name(&t->service_labels)) {
		placed = pod_place(orch, t, why);
	} else {
		char detail[SCHED_TEXT_MAX];
		struct sched_batch *batch = apart_batch_new(orch, t);
		placed = sched_place(batch, t);
		sched_batch_free(batch);
		if (!placed)
			sched_explain(orch->sched, t, why, detail);
	}

	sch_free(&md_placement_schema, t->spec.placement);
	t->spec.placement = own;
	return placed;
}

static bool place_avoiding(struct orch *orch, struct md_task *t, const struct str_list *nodes, char why[SCHED_TEXT_MAX])
{
	CLEAN_STRS struct str_list constraints = { 0 };
	for (size_t i = 0; i < nodes->n; i++)
		strs_addf(&constraints, "node.id!=%s", nodes->v[i]);
	return place_constrained(orch, t, &constraints, why);
}

/* Says why the node that t names does not take it. */
static void explain_refusal(struct orch *orch, const struct md_task *t, char why[SCHED_TEXT_MAX])
{
	char text[SCHED_TEXT_MAX], detail[SCHED_TEXT_MAX];
	sched_explain(orch->sched, t, text, detail);

	const char *reason = "not all tasks of its pod fit there";
	if (detail[0])
		reason = detail;
	else if (sched_refuses(orch->sched, t))
		reason = text;
	snprintf(why, SCHED_TEXT_MAX, "%s", reason);
}

/* If it returns false, why has the reason. */
static bool place_on(struct orch *orch, struct md_task *t, const char *node, char why[SCHED_TEXT_MAX])
{
	bool pod = md_pod_name(&t->service_labels);
	if (pod) {
		CLEAN_STRS struct str_list constraints = { 0 };
		strs_addf(&constraints, "node.id==%s", node);
		if (place_constrained(orch, t, &constraints, why))
			return true;
	}

	mesh_id_set(t->node.s, node);
	if (!pod && sched_confirm(orch->sched, t) == SCHED_OK)
		return true;

	explain_refusal(orch, t, why);
	t->node = (node_id){ 0 };
	return false;
}

/* A second replica on a node would share the copy of the first, so a copy that none has comes first. */
static bool place_preferred(struct orch *orch, struct md_task *t, const struct volume_plan *p)
{
	char why[SCHED_TEXT_MAX];
	if (md_pod_name(&t->service_labels) && pod_has_node(orch, t))
		return false;

	bool may_return = !ID_EMPTY(p->last) && !strs_has(&p->avoid, p->last.s);
	if (may_return && place_on(orch, t, p->last.s, why))
		return true;

	for (size_t i = 0; i < p->prefer.n; i++) {
		const char *node = p->prefer.v[i];
		if (strs_has(&p->avoid, node) || sched_count(orch->sched, t->service.s, node))
			continue;
		if (place_on(orch, t, node, why))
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

	bool outlasts_drain = p->bound && mover_keeps(pl->mover, t, n);
	if (!outlasts_drain)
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
	if (p->unchecked_on.n != 1 || md_pod_name(&t->service_labels))
		return false;

	const char *node = p->unchecked_on.v[0];
	if (!ID_EMPTY(p->node) && !streq(p->node.s, node))
		return false;
	if (!strs_has(&p->prefer, node) || strs_has(&p->avoid, node))
		return false;

	char why[SCHED_TEXT_MAX];
	return place_on(orch, t, node, why);
}

static bool has_unknown_external(const struct store_tx *tx, const struct md_task *t)
{
	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, MD_MOUNTS_ALL, &names);

	for (size_t i = 0; i < names.n; i++) {
		bool known = md_volume_reported(volume_get(tx, names.v[i]));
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

	if (avoid.n > p->avoid.n && place_avoiding(orch, t, &avoid, why))
		return true;
	return place_avoiding(orch, t, &p->avoid, why);
}

static bool has_had(const struct md_volume *v, const struct md_task *t)
{
	LIST_EACH(&v->users, const struct md_volume_user, u)
		if (ID_EQ(u->id, t->service))
			return true;
	return false;
}

/* A node may report a folder's first write after the task has ended. The binding lets the next task outlast a drain. */
static void bind_written_folders(struct store_tx *tx, const struct md_task *t, const struct volume_plan *p)
{
	const struct md_node *n = claim_node(tx, p->node.s);
	for (size_t i = 0; n && i < p->volumes.n; i++) {
		const struct md_volume *v = volume_get(tx, p->volumes.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, p->node.s);
		if (c && c->written && c->role == COPY_CURRENT && has_had(v, t) &&
		    !md_volume_copy_of(v, t->service_name) && !c->members.n)
			volume_bind(tx, v->name, t->service_name, n);
	}
}

/* Places a task whose plan names its node. */
static enum cause place_bound(struct placement *pl, struct md_task *t, struct volume_plan *p, struct volume_wait *why)
{
	if (strs_has(&p->avoid, p->node.s)) {
		strs_clear(&p->avoid);
		strs_add(&p->avoid, p->node.s);
		*why = volume_plan_why_avoided(p, pl->orch->tx, "none with its other volumes");
		return CAUSE_AWAITS_VOLUME;
	}

	char refusal[SCHED_TEXT_MAX] = "";
	if (place_at_home(pl, t, p, refusal))
		return CAUSE_NONE;

	bind_written_folders(pl->orch->tx, t, p);
	*why = volume_plan_why(p, pl->orch->tx, refusal);
	return CAUSE_AWAITS_VOLUME;
}

/* Places a task whose plan only prefers and avoids nodes. */
static enum cause place_unbound(struct orch *orch, struct md_task *t, struct volume_plan *p,
                                const struct md_task *moving, struct volume_wait *why)
{
	if (!moving && place_preferred(orch, t, p))
		return CAUSE_NONE;
	if (moving && md_task_wanted(moving))
		strs_add(&p->avoid, moving->node.s);

	char refusal[SCHED_TEXT_MAX] = "";
	if (place_anew(orch, t, p, refusal))
		return CAUSE_NONE;

	if (p->old || p->taken) {
		*why = volume_plan_why_avoided(p, orch->tx, "no suitable node");
		return CAUSE_AWAITS_VOLUME;
	}
	buf_puts(&why->text, refusal);
	return CAUSE_OTHER;
}

static enum cause place_by_plan(struct placement *pl, struct md_task *t, struct volume_plan *p,
                                const struct md_task *moving, struct volume_wait *why)
{
	struct orch *orch = pl->orch;
	if (p->why.text.len) {
		*why = p->why;
		p->why = (struct volume_wait){ 0 };
		return CAUSE_AWAITS_VOLUME;
	}

	if (p->unchecked.n) {
		if (!moving && place_unchecked(orch, t, p))
			return CAUSE_NONE;
		volume_plan_check(p, orch->tx, t);
		buf_printf(&why->text, "tries another node if %s finds volume %s still %s",
		           store_node_name(orch->s, p->unchecked_on.v[0]), volume_word(orch->tx, p->unchecked.v[0]),
		           folder_is_name(p->unchecked.v[0]) ? "unwritten" : "empty");
		return CAUSE_OTHER;
	}

	if (!ID_EMPTY(p->node))
		return place_bound(pl, t, p, why);
	return place_unbound(orch, t, p, moving, why);
}

/* Returns false while a node has not said what it has at the path of a new folder. */
static bool make_plan(struct placement *pl, const struct md_service *svc, const struct md_task *t,
                      struct volume_plan *p, struct volume_wait *why)
{
	struct folder_search search = { .tx = pl->orch->tx, .disks = pl->disks, .bound_to = p->node.s };
	each_claim(pl, svc, t, add_volumes, p);
	each_claim(pl, svc, t, find_folders, &search);

	volume_plan_wait(p, search.why);
	why->is_brief = search.awaited;
	if (search.awaited)
		buf_printf(&why->text, SEARCH_AWAITS, md_node_name(search.awaited), search.path);
	else
		each_claim(pl, svc, t, add_folders, p);

	if (ID_EMPTY(p->node))
		strs_add_all(&p->avoid, &search.avoid);
	strs_clear(&search.avoid);
	return !search.awaited;
}

/* A one-off goes where its origin's next task would go. It moves nothing, and binds only its origin. */
static enum cause assign_one_off(struct placement *pl, const struct md_service *svc, struct md_task *t,
                                 struct volume_wait *why)
{
	struct orch *orch = pl->orch;
	const struct md_service *origin = one_off_origin(orch->s, svc);
	if (!origin) {
		buf_puts(&why->text, "the service whose data it needs was removed");
		return CAUSE_OTHER;
	}

	struct md_task like = one_off_in_slot(t, origin);
	struct volume_plan p = { 0 };
	enum cause cause = CAUSE_OTHER;
	if (make_plan(pl, origin, &like, &p, why))
		cause = place_by_plan(pl, t, &p, NULL, why);
	volume_plan_fini(&p);
	if (cause)
		return cause;

	like = one_off_in_slot(t, origin);
	volume_plan_take(orch->tx, origin, &like, VOLUME_TAKE_PLANNED);
	volume_plan_expect(orch->tx, t);
	return CAUSE_NONE;
}

enum cause placement_assign(struct placement *pl, struct md_task *t, struct volume_wait *why)
{
	struct orch *orch = pl->orch;
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, t->service.s);
	struct volume_plan p = { 0 };
	if (md_is_one_off(&svc->spec.labels))
		return assign_one_off(pl, svc, t, why);

	enum cause cause = sharing_gather(pl->mover, svc, t, why);
	if (cause)
		return cause;

	if (make_plan(pl, svc, t, &p, why))
		cause = place_by_plan(pl, t, &p, moving_task(pl, svc, t), why);
	else
		cause = CAUSE_OTHER;

	if (!cause)
		strs_add_all(&t->new_folders, &p.left_behind);
	volume_plan_fini(&p);
	if (cause)
		return cause;

	free(t->volume_note);
	t->volume_note = volume_plan_note(orch->tx, &(struct volume_claim){ svc, t, earlier_tasks(pl, svc, t->slot) });
	volume_plan_take(orch->tx, svc, t, VOLUME_TAKE_PLANNED);
	volume_plan_expect(orch->tx, t);
	return CAUSE_NONE;
}

/* ---- running tasks ---- */

static bool is_scaling_down(const struct reconcile *rec)
{
	size_t live = 0;
	for (size_t i = 0; i < rec->slots.len; i++)
		if (rec->slots.data[i].live)
			live++;
	return rec->mode == MD_MODE_REPLICATED && live > 1 && live > md_service_wanted(rec->svc);
}

void placement_adopt(struct placement *pl, struct reconcile *rec)
{
	if (!pl->users.count)
		return;
	/* While a service is scaled down, it is not known which replica stays. */
	if (is_scaling_down(rec) && !md_service_by_slot(rec->svc))
		return;

	VEC_EACH(&rec->views, const struct view, v) {
		if (v->deleted || !v->t->slot || *v->t->move)
			continue;
		if (task_started(v->t) && md_task_has_volumes(v->t))
			volume_plan_take(rec->orch->tx, rec->svc, v->t, VOLUME_TAKE_RUNNING);
	}
}

bool placement_at_home(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(svc, t, &uses);
	volume_add_task_folders(tx, svc, t, &uses);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume *v = volume_get(tx, use->name);
		const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
		if (use->affinity == MD_AFFINITY_NONE || !here)
			continue;

		const struct md_volume_copy *bound = md_volume_copy_of(v, svc->spec.name);
		if (here == bound || (!bound && md_volume_copy_has_data(here)))
			return true;
	}
	return false;
}

bool placement_misplaced(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	if (!t->slot || *t->move || !md_task_has_volumes(t))
		return false;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(svc, t, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume *v = volume_get(tx, use->name);
		const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
		if (here && here->takeover == MD_TAKEOVER_TRIED)
			continue;

		const struct md_volume_copy *bound = md_volume_copy_of(v, svc->spec.name);
		bool away = use->affinity == MD_AFFINITY_REQUIRED && bound && bound != here && !bound->shared;
		bool on_old_copy = here && here->role != COPY_CURRENT;
		if ((away || on_old_copy) && !generations_awaited(store_tx_base(tx), v, &t->spec))
			return true;
	}
	return false;
}

static bool has_binding_copy(const struct store *s, const struct md_volume_uses *uses)
{
	LIST_EACH(&uses->use, const struct md_volume_use, use) {
		const struct md_volume_copy *c = md_volume_current(store_by_name(s, STORE_VOLUME, use->name));
		if (use->of_member || (use->affinity == MD_AFFINITY_REQUIRED && c && !(use->path && c->shared)))
			return true;
	}
	return false;
}

bool placement_bound(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(svc, t, &uses);
	volume_add_stored_task_folders(s, svc, t, &uses);
	replicas_settle_stored(s, svc, &uses);
	if (has_binding_copy(s, &uses))
		return true;
	if (!md_pod_name(&t->service_labels))
		return false;

	STORE_EACH(s, STORE_SERVICE, struct md_service, mate) {
		if (mate == svc || !md_pod_same(&mate->spec.labels, &t->service_labels))
			continue;

		CLEAN_VOLUME_USES struct md_volume_uses binds = { 0 };
		md_add_bind_uses(mate, t->slot, &binds);
		LIST_EACH(&binds.use, const struct md_volume_use, bind)
			if (bind->affinity == MD_AFFINITY_REQUIRED &&
			    md_volume_copy_of(store_by_name(s, STORE_VOLUME, bind->name), mate->spec.name))
				return true;
	}
	return false;
}
