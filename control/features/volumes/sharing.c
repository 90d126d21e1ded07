/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/volumes/sharing.h"

#include "control/features/volumes/copies/copies.h"
#include "control/features/volumes/moves/requests.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

struct nodes VEC(const struct md_node *);

static void add_binding(const struct md_service *s, uint64_t slot, struct str_list *names)
{
	struct md_volume_uses u;
	md_volume_uses(s, slot, &u);
	LIST_EACH(&u.use, const struct md_volume_use, use)
		if (use->affinity == MD_AFFINITY_REQUIRED)
			strs_add_once(names, use->name);
	md_volume_uses_fini(&u);
}

/* ---- the first task of a group ---- */

/* Keeps the nodes that match the spec, or the one with this id. False: none would be left, so all stay. */
static bool narrow(struct nodes *nodes, const struct md_task_spec *spec, const char *id, struct str_list *dropped)
{
	CLEAN_VEC struct nodes others = { 0 };
	size_t kept = 0;
	for (size_t i = 0; i < nodes->len; i++) {
		const struct md_node *n = nodes->data[i];
		if (id ? streq(n->meta.id, id) : sched_node_matches(spec, n))
			nodes->data[kept++] = n;
		else
			vec_push(&others, n);
	}
	for (size_t i = 0; kept && i < others.len; i++)
		strs_add(dropped, others.data[i]->meta.id);
	nodes->len = kept ? kept : nodes->len;
	return kept;
}

void sharing_unsuited(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t,
                      struct str_list *out)
{
	const struct store *s = store_tx_base(tx);
	CLEAN_STRS struct str_list names = { 0 };
	CLEAN_VEC struct nodes nodes = { 0 };
	add_binding(svc, t->slot, &names);
	size_t own = names.n;
	if (own)
		STORE_EACH(s, STORE_NODE, struct md_node, n)
			if (sched_node_matches(&t->spec, n))
				vec_push(&nodes, n);
	for (size_t i = 0; i < names.n && nodes.len > 1; i++) {
		CLEAN_VEC struct volume_services users = { 0 };
		const struct md_volume_copy *c = i < own ? NULL : md_volume_current(volume_get(tx, names.v[i]));
		volume_services(s, names.v[i], nodes.data[0], &users);
		for (size_t k = 0; k < users.len; k++)
			if (!streq(users.data[k]->meta.id, svc->meta.id) &&
			    narrow(&nodes, &users.data[k]->spec.task, NULL, out))
				add_binding(users.data[k], t->slot, &names);
		if (c && md_volume_copy_has_data(c))
			(void)narrow(&nodes, NULL, c->node.s, out);
	}
}

/* ---- a later one ---- */

static const struct md_volume_copy *copy_for(const struct store_tx *tx, const struct md_service *svc, const char *name)
{
	const struct md_volume *v = volume_get(tx, name);
	const struct md_volume_copy *c = md_volume_copy_of(v, svc->spec.name);
	c = c ? c : md_volume_current(v);
	return c && md_volume_copy_has_data(c) ? c : NULL;
}

/* A new service does not interrupt the services of another stack that have data. */
static bool may_move(const struct store_tx *tx, const struct md_service *svc, const char *name,
                     const struct md_node *to)
{
	const struct md_volume_copy *c = copy_for(tx, svc, name),
				    *there = md_volume_copy_on(volume_get(tx, name), to->meta.id);
	const char *stack = smap_get(&svc->spec.labels, MD_LABEL_STACK);
	struct move_group g;
	if (strs_has(&c->services, svc->spec.name) || (there && !there->old && md_volume_copy_has_data(there)))
		return false;
	move_group_of(&g, tx, c->node.s, name);
	bool may = g.slots.len && to->description.level >= MD_STAMPS_LEVEL && !move_group_check(&g, tx, NULL);
	VEC_EACH(&g.slots, const struct move_slot, s) {
		bool related = stack && streq(smap_get(&s->service->spec.labels, MD_LABEL_STACK), stack);
		may = may && sched_node_matches(&s->service->spec.task, to) && (related || !c->reported || c->empty);
	}
	move_group_fini(&g);
	return may;
}

/* The bytes that have to move for the task to run on the node; negative: it cannot. first gets a volume that has to. */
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

static bool are_usable(const struct store_tx *tx, const struct md_service *svc, const struct str_list *names)
{
	const struct md_node *home = NULL;
	for (size_t i = 0; i < names->n; i++) {
		const struct md_volume_copy *c = copy_for(tx, svc, names->v[i]);
		const struct md_node *n = c ? store_tx_get(tx, STORE_NODE, c->node.s) : NULL;
		if (n && ((home && n != home) || !sched_node_matches(&svc->spec.task, n)))
			return false;
		home = n ? n : home;
	}
	return true;
}

/* A task tries it once. */
static bool was_cancelled(const struct mover *mv, const char *name, const struct md_task *t)
{
	STORE_EACH(mv->s, STORE_MOVE, struct md_move, m)
		if (m->state == MD_MOVE_CANCELLED && m->since > t->meta.created_at && strs_has(&m->volumes, name))
			return true;
	return false;
}

enum cause sharing_gather(struct mover *mv, const struct md_service *svc, const struct md_task *t, char **why)
{
	CLEAN_STRS struct str_list names = { 0 };
	const struct md_node *to = NULL;
	const char *name = NULL;
	double least = 0;
	add_binding(svc, t->slot, &names);
	if (are_usable(mv->tx, svc, &names))
		return CAUSE_NONE;
	STORE_EACH(mv->s, STORE_NODE, struct md_node, n) {
		const char *first = NULL;
		bool takes = n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE &&
		             sched_node_matches(&t->spec, n);
		double cost = takes ? cost_of(mv->tx, svc, &names, n, &first) : -1;
		if (cost > 0 && (!to || cost < least)) {
			to = n;
			name = first;
			least = cost;
		}
	}
	if (!to || was_cancelled(mv, name, t))
		return CAUSE_NONE;
	struct mesh_err err = { 0 };
	if (!mover_moving(mv, name)) {
		struct mover_id id = { 0 };
		mesh_id_make(mv->orch->rng, id.s);
		if (move_request(mv->tx, name, to, id.s, &err)) {
			*why = xasprintf(MD_VOLUME_WAITS " %s, which it shares with other services: %s", name, err.msg);
			return CAUSE_AWAITS_VOLUME;
		}
		vec_push(&mv->ids, id);
	}

	const struct md_move *m = mover_moving(mv, name);
	if (m)
		*why = xasprintf(MD_VOLUME_WAITS " %s, which is moving to %s", name, store_node_name(mv->s, m->to.s));
	return m ? CAUSE_AWAITS_MOVE : CAUSE_NONE;
}
