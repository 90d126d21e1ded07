/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/placement/overlap.h"

#include "control/manager/orchestrator/placement/room.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/objects/node.h"

bool overlap_lacks_address(struct orch *orch, const struct md_task *successor, const struct md_task *old)
{
	if (successor->status.state >= MD_TASK_PENDING || orch_service(orch, old->service.s)->alloc_error ||
	    alloc_task_room(orch->alloc, successor))
		return false;
	for (size_t i = 0; i < old->attachments.n; i++) {
		size_t used, total;
		if (orch_network_usage(orch, old->attachments.v[i].network.s, &used, &total) && used >= total)
			return true;
	}
	return false;
}

struct survey {
	struct overlap *o;
	struct orch *orch;
	const struct md_service *svc;
	struct sched_matcher *match;
	struct map olds;
};

static void note_leaving(struct survey *s, const struct md_task *t)
{
	const struct md_node *n = sched_node(s->orch->sched, t->node.s);
	if (n && n->status.state == MD_NODE_READY && sched_matcher_ok(s->match, n))
		ids_add(&s->o->freeing, t->node.s);
}

/* A task of an earlier update, or on a node that is down, may never come up. */
static bool has_turn(const struct survey *s, const struct md_task *t)
{
	if (!t->no_room || !md_task_wanted(t) || task_serving(t) || !streq(t->service.s, s->svc->meta.id))
		return false;
	return orch_task_current(s->orch, s->svc, t) &&
	       (ID_EMPTY(t->node) || node_keeps_tasks(sched_node(s->orch->sched, t->node.s)));
}

/* A slot's older tasks come first. */
static void note_task(struct survey *s, const struct md_task *t)
{
	char key[SLOT_KEY_MAX];
	if (!t || md_task_ended(t))
		return;
	if (has_turn(s, t))
		s->o->turn = t;
	if (t->status.state < MD_TASK_ASSIGNED)
		return;
	const struct md_task *old = map_get(&s->olds, slot_key(t->slot, t->node.s, key));
	if (!md_task_wanted(t))
		note_leaving(s, t);
	else if (!old)
		map_put(&s->olds, key, (void *)t);
	else if (t->desired_state == MD_TASK_RUNNING)
		note_leaving(s, old);
}

static void note_service(struct survey *s, const char *id)
{
	struct store_list stored = store_tasks_of_service(s->orch->s, id);
	map_fini(&s->olds);
	for (size_t i = 0; i < stored.n; i++)
		note_task(s, store_tx_get(s->orch->tx, STORE_TASK, ((const struct md_meta *)stored.v[i])->id));
	VEC_EACH(&s->orch->touched, const struct touched, t)
		if (t->kind == STORE_TASK && streq(t->service, id) && !store_get(s->orch->s, STORE_TASK, t->id))
			note_task(s, store_tx_get(s->orch->tx, STORE_TASK, t->id));
}

void overlap_init(struct overlap *o, struct orch *orch, const struct md_service *svc)
{
	struct survey s = { o, orch, svc, sched_matcher_new(&svc->spec.task) };
	*o = (struct overlap){ 0 };
	/* Services that are updated together take turns in the spare resources. */
	if (spec_reserves(&svc->spec.task))
		STORE_EACH(orch->s, STORE_SERVICE, struct md_service, other)
			if (spec_reserves(&other->spec.task) && !streq(other->meta.id, svc->meta.id))
				note_service(&s, other->meta.id);
	note_service(&s, svc->meta.id);
	o->olds = s.olds;
	sched_matcher_free(s.match);
}

void overlap_fini(struct overlap *o)
{
	map_fini(&o->olds);
	map_fini(&o->freeing);
}

const struct md_task *overlap_predecessor(const struct overlap *o, const struct md_task *t)
{
	char key[SLOT_KEY_MAX];
	bool any_node = ID_EMPTY(t->node) || t->status.state < MD_TASK_PENDING; /* addresses are freed anywhere */
	if (any_node ? o->freeing.count > 0 : map_has(&o->freeing, t->node.s))
		return NULL;
	if (o->turn && !streq(o->turn->meta.id, t->meta.id))
		return NULL;
	const struct md_task *old = map_get(&o->olds, slot_key(t->slot, t->node.s, key));
	bool rebalanced =
		old && old->replacement == MD_REPLACEMENT_MOVE && old->spec_version.index == t->spec_version.index;
	return rebalanced ? NULL : old;
}
