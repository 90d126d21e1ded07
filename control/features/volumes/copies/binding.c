/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/copies/binding.h"

#include "base/core/mem.h"
#include "base/spec/folders.h"
#include "control/features/volumes/copies/generations.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/model/volumes/stamp.h"
#include "control/features/volumes/copies/members.h"

/* Returns another node whose copy has data and is not old, or NULL. */
static const char *other_current_holder(const struct claimed_volume *cv)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (ID_EQ(c->node, cv->claim->task->node) || c->role != COPY_CURRENT || claim_never_filled(cv, c))
			continue;
		if (md_volume_copy_has_data(c))
			return c->node.s;
	}
	return NULL;
}

/* Returns another node that has any data under the volume's name, or NULL. */
static const char *other_holder(const struct claimed_volume *cv)
{
	for (size_t i = 0; i < claim_copies(cv); i++) {
		const struct md_volume_copy *c = &cv->v->copies.v[i];
		if (ID_EQ(c->node, cv->claim->task->node) || claim_never_filled(cv, c))
			continue;
		if (md_volume_copy_has_data(c) || c->shared)
			return c->node.s;
	}

	/* A node that was lost may not have reported what its task wrote last. */
	const struct md_task *t = claim_last_started(cv);
	if (t && !md_task_ended(t) && !ID_EQ(t->node, cv->claim->task->node))
		return t->node.s;
	return NULL;
}

/* Returns another node that has not reported its volumes and may have this one, or NULL. */
static const char *unknown_holder(const struct claimed_volume *cv)
{
	STORE_EACH(store_tx_base(cv->tx), STORE_NODE, struct md_node, n)
		if (!streq(n->meta.id, cv->claim->task->node.s) &&
		    claim_node_is_unknown(cv, claim_node(cv->tx, n->meta.id)))
			return n->meta.id;
	return NULL;
}

static char *note_of_empty_start(const struct claimed_volume *cv, enum md_affinity affinity, const char *host)
{
	const char *other = other_holder(cv);
	if (other)
		return xasprintf("volume %s starts empty on %s, while %s has data under that name",
		                 volume_word(cv->tx, cv->name), host, claim_hostname(cv->tx, cv->v, other));

	const char *unknown = affinity == MD_AFFINITY_REQUIRED ? unknown_holder(cv) : NULL;
	if (unknown)
		return xasprintf("volume %s is new on %s, but %s has not reported its volumes since the upgrade",
		                 cv->name, host, claim_hostname(cv->tx, cv->v, unknown));
	return NULL;
}

static char *note_of(const struct claimed_volume *cv, enum md_affinity affinity)
{
	const char *node = cv->claim->task->node.s;
	const char *host = claim_hostname(cv->tx, cv->v, node);
	const struct md_volume_copy *here = md_volume_copy_on(cv->v, node);
	if (here && (here->shared || strs_has(&here->services, cv->claim->service->spec.name)))
		return NULL;

	const struct md_task *last = claim_last_started(cv);
	bool ran_here = last && streq(last->node.s, node);
	bool has_data = here && md_volume_copy_has_data(here);
	if (!ran_here && !has_data)
		return note_of_empty_start(cv, affinity, host);

	const char *other = affinity == MD_AFFINITY_REQUIRED ? other_current_holder(cv) : NULL;
	if (other)
		return xasprintf("volume %s is the copy on %s; %s has another with data", volume_word(cv->tx, cv->name),
		                 host, claim_hostname(cv->tx, cv->v, other));
	return NULL;
}

char *volume_plan_note(const struct store_tx *tx, const struct volume_claim *c)
{
	if (streq(smap_get(&c->service->spec.labels, MD_LABEL_VOLUMES), MD_VOLUMES_DISPOSABLE))
		return NULL;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(c->service, c->task, &uses);
	volume_add_task_folders(tx, c->service, c->task, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (use->affinity == MD_AFFINITY_NONE || use->binds_if_written || (use->shipped && !use->own))
			continue;
		/* Each member has a copy of its own, so that of another one is no news. */
		if (use->of_member && !use->own)
			continue;

		const struct claimed_volume cv = { tx, c, use->name, volume_get(tx, use->name) };
		char *note = note_of(&cv, use->affinity);
		if (note)
			return note;
	}
	return NULL;
}

/* Has the service another task on the copy that it is bound to? Scaling down leaves two for a moment. */
static bool stays_in_use(const struct store_tx *tx, const struct md_task *t, const char *name, const char *node)
{
	struct store_list l = store_tasks_of_node(store_tx_base(tx), node);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *o = store_tx_get(tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
		if (o && ID_EQ(o->service, t->service) && md_task_wanted(o) && md_task_mounts(o, name, MD_MOUNTS_ALL))
			return true;
	}
	return false;
}

/* A replica that runs on an empty copy does not take its service from the one with the data. */
static bool should_bind_replicas(const struct store_tx *tx, const struct md_service *s, const struct md_task *t,
                                 const struct md_volume_use *use, enum volume_take mode)
{
	const struct store *store = store_tx_base(tx);
	const struct md_volume *v = volume_get(tx, use->name);
	const struct md_volume_copy *bound = md_volume_copy_of(v, s->spec.name);
	const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
	if (here && (here == bound || here->role != COPY_CURRENT))
		return false;
	if (mode == VOLUME_TAKE_PLANNED)
		return true;
	if (generations_awaited(store, v, &t->spec))
		return false;

	const struct md_volume_copy *written = replicas_written_copy(store, s, v);
	return written && written == here;
}

static bool should_bind(const struct store_tx *tx, const struct md_service *s, const struct md_task *t,
                        const struct md_volume_use *use, enum volume_take mode)
{
	if (use->together)
		return should_bind_replicas(tx, s, t, use, mode);
	if (!use->own || use->affinity == MD_AFFINITY_NONE)
		return false;

	const struct md_volume *v = volume_get(tx, use->name);
	const struct md_volume_copy *bound = md_volume_copy_of(v, s->spec.name);
	const struct md_volume_copy *here = md_volume_copy_on(v, t->node.s);
	if (here && (here == bound || here->shared || here->role != COPY_CURRENT))
		return false;
	if (bound && stays_in_use(tx, t, use->name, bound->node.s))
		return false;
	if (mode == VOLUME_TAKE_PLANNED)
		return true;

	/* A task that has left its folder behind goes on with the one on its node. */
	bool bound_elsewhere = bound && !bound->shared && use->affinity == MD_AFFINITY_REQUIRED && !use->path;
	return !bound_elsewhere && !generations_awaited(store_tx_base(tx), v, &t->spec);
}

/* A task that runs on does not take its member from another copy. */
static bool may_take_as_member(const struct store_tx *tx, const struct md_service *s, const struct md_task *t,
                               const struct md_volume_use *use, enum volume_take mode)
{
	if (mode == VOLUME_TAKE_PLANNED)
		return true;

	const struct claimed_volume cv = { tx, &(struct volume_claim){ s, t }, use->name, volume_get(tx, use->name) };
	const struct md_volume_copy *own = member_own_copy(&cv);
	return !own || ID_EQ(own->node, t->node);
}

void volume_plan_take(struct store_tx *tx, const struct md_service *s, const struct md_task *t, enum volume_take mode)
{
	const struct md_node *n = claim_node(tx, t->node.s);
	if (!n)
		return;

	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_task_volume_uses(s, t, &uses);
	volume_add_task_folders(tx, s, t, &uses);
	replicas_settle(tx, s, &uses);
	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		if (use->path && (use->saved || !use->binds_if_written))
			volume_add_folder(tx, use, n);
		if (should_bind(tx, s, t, use, mode))
			volume_bind(tx, use->name, s->spec.name, n);
		if (use->of_member && may_take_as_member(tx, s, t, use, mode))
			member_take_copy(tx, use->name, t);
	}
}

/* The task's stamp makes the standby the copy in use. */
static void expect_takeover(struct store_tx *tx, struct md_task *t, const char *name)
{
	struct md_volume *v = volume_edit(tx, name);
	struct md_volume_copy *c = volume_copy_edit(v, t->node.s);
	const struct md_volume_copy *lost = md_volume_current(v);
	struct md_volume_copy next = { .created_at = c->created_at,
		                       .on_disk = c->on_disk,
		                       .generation = c->generation };
	if (lost)
		next.services = lost->services;

	c->takeover = MD_TAKEOVER_TRIED;
	volume_stamp_add(&t->copies, store_tx_base(tx), name, &next);
	t->copies.v[t->copies.n - 1].pass = c->pass;
}

static void expect_copy(const struct store *s, struct md_task *t, const struct md_volume *v,
                        const struct md_volume_copy *c)
{
	volume_stamp_add(&t->copies, s, v->name, c);
	struct md_stamp *stamp = &t->copies.v[t->copies.n - 1];

	const struct md_volume_copy *follower = md_volume_follower(v, c);
	if (follower)
		stamp->pass = follower->pass;

	/* A disk may come back with the copy that the user has given up. */
	if (!c->created_at && c->generation >= v->chosen)
		stamp->least = v->chosen;
}

void volume_plan_expect(struct store_tx *tx, struct md_task *t)
{
	sch_list_clear(&md_stamp_schema, &t->copies);

	CLEAN_STRS struct str_list names = { 0 };
	md_task_volumes(t, MD_MOUNTS_ALL, &names);
	md_task_binds(t, MD_MOUNTS_ALL, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_volume *v = volume_get(tx, names.v[i]);
		const struct md_volume_copy *c = md_volume_copy_on(v, t->node.s);
		if (!c || c->shared)
			continue;
		/* A task makes a volume with its stamp, but a node lists a folder in its own time. */
		if (folder_is_name(v->name) && !c->reported)
			continue;

		if (c->takeover == MD_TAKEOVER_ALLOWED || c->takeover == MD_TAKEOVER_TRIED)
			expect_takeover(tx, t, names.v[i]);
		else
			expect_copy(store_tx_base(tx), t, v, c);
	}
}
