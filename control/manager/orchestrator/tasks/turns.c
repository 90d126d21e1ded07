/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/turns.h"

#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/labels/ready.h"
#include "control/model/labels/stateful.h"
#include "control/model/nodes/reboot.h"
#include "control/model/nodes/replace.h"

/* ---- a service for each member ---- */

bool service_is_one_member(const struct md_service *svc)
{
	const struct md_container_spec *c = svc->spec.task.container;
	return md_is_stateful(&svc->spec.labels) && md_service_replicas(&svc->spec) == 1 &&
	       smap_get(&svc->spec.labels, MD_LABEL_STACK) && c && c->image;
}

/* Returns the length of an image's name without its tag and digest. */
static size_t repository_length(const char *image)
{
	const char *slash = strrchr(image, '/');
	const char *last = slash ? slash : image;
	return (size_t)(last - image) + strcspn(last, ":@");
}

bool services_are_siblings(const struct md_service *a, const struct md_service *b)
{
	if (streq(a->meta.id, b->meta.id) || !service_is_one_member(a) || !service_is_one_member(b))
		return false;
	if (!streq(smap_get(&a->spec.labels, MD_LABEL_STACK), smap_get(&b->spec.labels, MD_LABEL_STACK)))
		return false;
	if (md_pod_name(&a->spec.labels) && md_pod_same(&a->spec.labels, &b->spec.labels))
		return false;

	const char *x = a->spec.task.container->image;
	const char *y = b->spec.task.container->image;
	size_t n = repository_length(x);
	return n == repository_length(y) && !strncmp(x, y, n);
}

bool service_has_siblings(const struct store *s, const struct md_service *svc)
{
	SIBLINGS_EACH(s, svc, other)
		return true;
	return false;
}

/* ---- members that are down ---- */

/* A member on a machine that shuts down is as good as down, except for the others on that machine. */
static bool is_healthy(const struct store_tx *tx, const struct md_task *t, const struct md_task *asker)
{
	const struct md_node *n = store_tx_get(tx, STORE_NODE, t->node.s);
	if (!task_up(t) || !n || md_node_absent(n))
		return false;
	return !n->description.leaving || ID_EQ(t->node, asker->node);
}

/* Does the task's slot still exist? That of a global service ends when the task has left a node that is to have none. */
static bool has_slot(const struct store_tx *tx, const struct md_service *svc, const struct md_task *t)
{
	if (t->desired_state >= MD_TASK_REMOVE)
		return false;
	if (t->slot)
		return true;

	const struct md_node *n = store_tx_get(tx, STORE_NODE, t->node.s);
	if (!n)
		return false;
	if (!md_task_ended(t) && !md_node_absent(n))
		return true;
	return n->spec.availability != MD_AVAIL_DRAIN && sched_node_matches(&svc->spec.task, n);
}

static char *member_down(const struct store_tx *tx, const struct md_service *svc, const struct md_task *asker)
{
	const struct store *s = store_tx_base(tx);
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	CLEAN_MAP struct map healthy = { 0 };
	char key[SLOT_KEY_MAX];

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *stored = tasks.v[i];
		const struct md_task *t = store_tx_get(tx, STORE_TASK, stored->meta.id);
		if (t && is_healthy(tx, t, asker))
			map_put(&healthy, slot_key(t->slot, t->node.s, key), NULL);
	}

	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (!map_has(&healthy, slot_key(t->slot, t->node.s, key)) && has_slot(tx, svc, t))
			return xasprintf("member %s.%s to be healthy", svc->spec.name,
			                 t->slot ? key : store_node_name(s, t->node.s));
	}

	if (healthy.count < md_service_replicas(&svc->spec))
		return xasprintf("the new members of %s to be healthy", svc->spec.name);
	return NULL;
}

/* The update that adds or removes the label takes turns too. */
static bool is_member(const struct md_service *svc, const struct md_task *t)
{
	return md_is_stateful(&svc->spec.labels) || md_is_stateful(&t->service_labels);
}

char *turn_awaited(const struct store_tx *tx, const struct md_task *t)
{
	const struct md_service *svc = store_tx_get(tx, STORE_SERVICE, t->service.s);
	if (!svc || !is_member(svc, t) || !is_healthy(tx, t, t))
		return NULL;

	SIBLINGS_EACH(store_tx_base(tx), svc, other) {
		char *what = member_down(tx, other, t);
		if (what)
			return what;
	}
	return member_down(tx, svc, t);
}

char *turn_awaited_in_store(const struct store *s, const struct md_task *t)
{
	struct store_tx *tx = store_tx_new(s, 0);
	char *what = turn_awaited(tx, t);
	store_tx_free(tx);
	return what;
}

/* ---- updates ---- */

static bool updates_unready_task(const struct orch *orch, const struct md_service *svc)
{
	int state = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	if (state == MD_UPDATE_PAUSED || state == MD_UPDATE_ROLLBACK_PAUSED)
		return false;

	struct store_list tasks = store_tasks_of_service(orch->s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++)
		if (task_serving(tasks.v[i]) == SERVING_UNREADY && !orch_task_current(orch, svc, tasks.v[i]))
			return true;
	return false;
}

static char *unready_sibling(const struct reconcile *rec)
{
	SIBLINGS_EACH(rec->orch->s, rec->svc, other)
		if (updates_unready_task(rec->orch, other))
			return xasprintf("the update of %s, which is not ready and goes first", other->spec.name);
	return NULL;
}

bool turn_holds_outdated(struct reconcile *rec, const struct md_task *t)
{
	CLEAN_FREE char *what = turn_awaited(rec->orch->tx, t);
	if (!what && task_ready(t))
		what = unready_sibling(rec);
	if (!what)
		return false;

	str_set(&rec->waits, what);
	wake_at(rec, rec->orch->now + TURN_POLL_NS);
	return true;
}

/* ---- tasks that leave their nodes ---- */

static bool unready_member_leaves(const struct reconcile *rec)
{
	VEC_EACH(&rec->slots, const struct slot, s)
		if (s->stranded && !s->good && !s->down && !s->stranded->t->stays &&
		    task_serving(s->stranded->t) == SERVING_UNREADY)
			return true;
	return false;
}

/* Does the task share its pod with a member that still runs on their drained node? */
static bool serves_member(const struct reconcile *rec, const struct view *v)
{
	if (!md_pod_name(&v->t->service_labels) || md_node_available(v->node) != MD_AVAIL_DRAIN)
		return false;

	struct store_list here = store_tasks_of_node(rec->orch->s, v->t->node.s);
	for (size_t i = 0; i < here.n; i++) {
		const struct md_task *o = here.v[i];
		if (o->slot == v->t->slot && md_pod_same(&o->service_labels, &v->t->service_labels) &&
		    md_is_stateful(&o->service_labels) && task_up(o) && !o->stays)
			return true;
	}
	return false;
}

static bool must_wait(struct reconcile *rec, const struct view *v)
{
	if (!is_member(rec->svc, v->t))
		return serves_member(rec, v);

	CLEAN_FREE char *what = turn_awaited(rec->orch->tx, v->t);
	if (what) {
		str_set(&rec->waits, what);
		return true;
	}
	return task_ready(v->t) && unready_member_leaves(rec);
}

bool turn_holds_stranded(struct reconcile *rec, const struct slot *s)
{
	const struct view *v = s->stranded;
	if (!v || s->down || !v->node || !task_up(v->t))
		return false;
	/* A shutdown that the leader has not ordered does not wait for a member that may never return. */
	if (v->node->description.leaving && !md_reboot_under_way(v->node))
		return false;
	if (!must_wait(rec, v) || task_is(rec->orch, rec->svc, v->t, TASK_MISPLACED))
		return false;

	wake_at(rec, rec->orch->now + TURN_POLL_NS);
	return true;
}
