/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/sharing.h"

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/copies/replicas.h"
#include "control/features/volumes/folders/search.h"
#include "control/features/volumes/moves/requests.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

struct nodes VEC(const struct md_node *);

static void add_required(const struct md_volume_uses *uses, struct str_list *names)
{
	bool is_first = !names->n; /* The uses have each name once. */
	LIST_EACH(&uses->use, const struct md_volume_use, use)
		if (use->affinity == MD_AFFINITY_REQUIRED && (is_first || !strs_has(names, use->name)))
			strs_add(names, use->name);
}

/* Adds the names of the volumes and folders that bind the slot to a node, and of the new folders around or inside these. */
static void add_binding(const struct store_tx *tx, const struct md_service *s, uint64_t slot, struct str_list *names)
{
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(s, slot, &uses);
	volume_add_slot_folders(tx, s, slot, &uses);
	replicas_settle(tx, s, &uses);
	add_required(&uses, names);

	LIST_EACH(&uses.use, const struct md_volume_use, use) {
		const struct md_volume *v =
			use->path && use->affinity == MD_AFFINITY_REQUIRED ? volume_get(tx, use->name) : NULL;
		if (!v)
			continue;
		STORE_EACH(store_tx_base(tx), STORE_VOLUME, struct md_volume, other)
			if (search_are_nested(v, other) && !md_volume_reported(other))
				strs_add_once(names, other->name);
	}
}

/* ---- the first task of a group ---- */

/* Keeps the nodes that match the spec, and adds the others to dropped. If none matches, it keeps all and returns false. */
static bool narrow_to_spec(struct nodes *nodes, const struct md_task_spec *spec, struct str_list *dropped)
{
	CLEAN_VEC struct nodes others = { 0 };
	size_t kept = 0;
	for (size_t i = 0; i < nodes->len; i++) {
		const struct md_node *n = nodes->data[i];
		if (sched_node_matches(spec, n))
			nodes->data[kept++] = n;
		else
			vec_push(&others, n);
	}
	if (!kept)
		return false;

	for (size_t i = 0; i < others.len; i++)
		strs_add(dropped, others.data[i]->meta.id);
	nodes->len = kept;
	return true;
}

/* If one of the nodes has this id, keeps only that one and adds the others to dropped. */
static void narrow_to_node(struct nodes *nodes, const char *id, struct str_list *dropped)
{
	const struct md_node *kept = NULL;
	for (size_t i = 0; i < nodes->len; i++)
		if (streq(nodes->data[i]->meta.id, id))
			kept = nodes->data[i];
	if (!kept)
		return;

	for (size_t i = 0; i < nodes->len; i++)
		if (nodes->data[i] != kept)
			strs_add(dropped, nodes->data[i]->meta.id);
	nodes->data[0] = kept;
	nodes->len = 1;
}

void sharing_unsuited(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                      struct str_list *out)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_STRS struct str_list names = { 0 };
	add_binding(tx, svc, t->slot, &names);
	size_t n_own = names.n;
	if (!n_own)
		return;

	CLEAN_VEC struct nodes nodes = { 0 };
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (sched_node_matches(&t->spec, n))
			vec_push(&nodes, n);

	/* The list of names grows by the volumes of each user that can run beside the task. */
	for (size_t i = 0; i < names.n; i++) {
		if (nodes.len <= 1)
			return;

		CLEAN_VEC struct volume_services users = { 0 };
		volume_services(s, names.v[i], nodes.data[0], &users);
		for (size_t k = 0; k < users.len; k++) {
			const struct md_service *user = users.data[k];
			if (streq(user->meta.id, svc->meta.id))
				continue;
			if (narrow_to_spec(&nodes, &user->spec.task, out))
				add_binding(tx, user, t->slot, &names);
		}

		const struct md_volume_copy *c = i < n_own ? NULL : md_volume_current(volume_get(tx, names.v[i]));
		if (c && md_volume_copy_has_data(c))
			narrow_to_node(&nodes, c->node.s, out);
	}
}

/* ---- a later task of a group ---- */

/* Returns the copy with data that the service would use, or NULL. */
static const struct md_volume_copy *copy_for(const struct store_tx *tx, const struct md_service *svc, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	const struct md_volume_copy *c = md_volume_copy_of(v, svc->spec.name);
	if (!c)
		c = md_volume_current(v);
	return c && md_volume_copy_has_data(c) ? c : NULL;
}

/* May the group of the copy c move for the sake of svc? */
static bool group_may_move(const struct store_tx *tx, const struct move_group *g, const struct md_service *svc,
                           const struct md_volume_copy *c, const struct md_node *to)
{
	if (!g->slots.len || move_group_check(g, tx, NULL))
		return false;

	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	VEC_EACH(&g->slots, const struct move_slot, s) {
		if (!sched_node_matches(&s->service->spec.task, to))
			return false;

		/* A new service does not interrupt the services of another stack that have data. */
		bool same_stack = stack && streq(smap_get(&s->service->spec.labels, MD_LABEL_STACK), stack);
		if (!same_stack && c->reported && !c->empty)
			return false;
	}
	return true;
}

static bool may_move(const struct store_tx *tx, const struct md_service *svc, const char *name,
                     const struct md_node *to)
{
	const struct md_volume_copy *c = copy_for(tx, svc, name);
	if (strs_has(&c->services, svc->spec.name))
		return false;

	const struct md_volume_copy *there = md_volume_copy_on(volume_get(tx, name), to->meta.id);
	if (there && there->role == COPY_CURRENT && md_volume_copy_has_data(there))
		return false;

	struct move_group g;
	move_group_of(&g, tx, c->node.s, name);
	bool may = group_may_move(tx, &g, svc, c, to);
	move_group_fini(&g);
	return may;
}

/*
 * Returns the bytes that have to move for the task to run on the node, or -1 if they cannot. first gets the volume to move
 * first.
 */
static double cost_of(const struct store_tx *tx, const struct md_service *svc, const struct str_list *names,
                      const struct md_node *n, const char **first)
{
	double bytes = 0;
	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume_copy *c = copy_for(tx, svc, names->v[i]);
		if (!c || streq(c->node.s, n->meta.id))
			continue;
		if (!may_move(tx, svc, names->v[i], n))
			return -1;

		bytes += (double)MAX(c->size, 1);
		*first = names->v[i];
	}
	return bytes;
}

/* Are all the volumes with data on one node, on which the service may run? */
static bool are_usable(const struct store_tx *tx, const struct md_service *svc, const struct str_list *names)
{
	const struct md_node *home = NULL;
	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume_copy *c = copy_for(tx, svc, names->v[i]);
		const struct md_node *n = c ? store_tx_get(tx, STORE_NODE, c->node.s) : NULL;
		if (!n)
			continue;

		if ((home && n != home) || !sched_node_matches(&svc->spec.task, n))
			return false;
		home = n;
	}
	return true;
}

/* A task does not begin a move again that was cancelled during its life. */
static bool was_cancelled(const struct mover *mv, const char *name, const struct md_task *t)
{
	STORE_EACH(mv->s, STORE_MOVE, struct md_move, m)
		if (m->state == MD_MOVE_CANCELLED && m->since > t->meta.created_at && strs_has(&m->volumes, name))
			return true;
	return false;
}

/* Returns the node to which the fewest bytes have to move, or NULL. name gets the volume to move first. */
static const struct md_node *cheapest_target(const struct mover *mv, const struct md_service *svc,
                                             const struct md_task *t, const struct str_list *names, const char **name)
{
	const struct md_node *best = NULL;
	double least = 0;

	STORE_EACH(mv->s, STORE_NODE, struct md_node, n) {
		bool active = n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE;
		if (!active || !sched_node_matches(&t->spec, n))
			continue;

		const char *first = NULL;
		double cost = cost_of(mv->tx, svc, names, n, &first);
		if (cost > 0 && (!best || cost < least)) {
			best = n;
			*name = first;
			least = cost;
		}
	}
	return best;
}

enum cause sharing_gather(struct mover *mv, const struct md_service *svc, const struct md_task *t,
                          struct volume_wait *why)
{
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_VOLUME_USES struct md_volume_uses uses = { 0 };
	md_volume_uses(svc, t->slot, &uses); /* A folder by itself moves only on request. */
	replicas_settle(mv->tx, svc, &uses);
	add_required(&uses, &names);
	if (are_usable(mv->tx, svc, &names))
		return CAUSE_NONE;

	const char *name = NULL;
	const struct md_node *to = cheapest_target(mv, svc, t, &names, &name);
	if (!to || was_cancelled(mv, name, t))
		return CAUSE_NONE;

	if (!mover_moving(mv, name)) {
		struct mesh_err err = { 0 };
		struct mover_id id = { 0 };
		mesh_id_make(mv->orch->rng, id.s);
		if (move_request(mv->tx, name, NULL, to, id.s, &err)) {
			buf_printf(&why->text, MD_VOLUME_WAITS " %s, which it shares with other services: %s", name,
			           err.msg);
			return CAUSE_AWAITS_VOLUME;
		}
		vec_push(&mv->ids, id);
	}

	const struct md_move *m = mover_moving(mv, name);
	if (!m)
		return CAUSE_NONE;
	buf_printf(&why->text, MD_VOLUME_WAITS " %s, which is moving to %s", name, store_node_name(mv->s, m->to.s));
	return CAUSE_AWAITS_MOVE;
}
