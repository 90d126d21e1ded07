/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/balance/leader.h"

#include "control/features/balance/eject.h"
#include "control/features/balance/weights.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/ready.h"
#include "control/model/nodes/replace.h"
#include "control/manager/store/availability.h"

/* Clients of a service without a virtual IP choose a task themselves. */
bool balance_ejects(const struct md_service *svc)
{
	const struct md_service_spec *s = &svc->spec;
	bool balanced = !s->endpoint || s->endpoint->mode != MD_ENDPOINT_DNSRR || md_behind_door(&s->labels);
	return balanced && !streq(smap_get(&s->labels, MD_LABEL_EJECT), "false");
}

static bool is_backend(const struct store *s, const struct md_task *t)
{
	return t && task_availability(s, t).serves;
}

/* ---- ejection ------------------------------------------------------------------------------------- */

/* The decisions of this step see the change. */
static void store_ejected(struct orch *orch, struct view *v, const struct eject_task *e)
{
	const struct dp_port_states *was = &v->t->ejected;
	if (was->n == e->n && (!e->n || !memcmp(was->v, e->ejected, e->n * sizeof(*was->v))))
		return;
	if (budget_defers(orch, v->t->service.s))
		return;

	struct md_task *t = orch_edit_task(orch, v->t->meta.id);
	(void)dp_port_states_set(&t->ejected, e->ejected, e->n);
	v->t = t;
}

static bool has_affinity(const struct md_service *svc)
{
	return streq(smap_get(&svc->spec.labels, MD_LABEL_AFFINITY), "client");
}

bool balance_has_affinity(const struct store *s, const struct md_service *svc)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, front)
		if (has_affinity(front) && store_splits_to(s, &front->spec.labels, svc))
			return true;
	return has_affinity(svc);
}

void balance_reconcile(struct feature_ctx *c, struct reconcile *rec)
{
	struct orch *orch = c->orch;
	struct store_list tasks = store_tasks_of_service(orch->s, rec->svc->meta.id);
	bool by_load = md_by_load(&rec->svc->spec.labels), faults = false;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		faults |= (t->status.faults.n || t->ejected.n) && md_task_wanted(t);
		if (t->weight && !by_load && store_tx_get(orch->tx, STORE_TASK, t->meta.id) &&
		    !budget_defers(orch, t->service.s))
			orch_edit_task(orch, t->meta.id)->weight = 0;
	}
	if (!faults)
		return;

	CLEAN_VEC struct eject_tasks all = { 0 };
	VEC_EACH(&rec->views, const struct view, v)
		if (!v->deleted && is_backend(orch->s, v->t))
			vec_push(&all, ((struct eject_task){ v->t, update_lets_load(rec, v->t) }));
	if (balance_ejects(rec->svc))
		eject_decide(&all, balance_has_affinity(orch->s, rec->svc));

	/* A node that is absent cannot say that its task accepts again, so that one is not ejected. */
	const struct eject_task *next = all.data, none = { 0 };
	VEC_EACH(&rec->views, struct view, v)
		if (!v->deleted && md_task_wanted(v->t))
			store_ejected(orch, v, is_backend(orch->s, v->t) ? next++ : &none);
}

/* ---- weights -------------------------------------------------------------------------------------- */

int64_t balance_on_loads(struct orch *orch, const char *node, const struct wire_loads *l, int64_t now)
{
	struct feature_ctx *c = orch_feature(orch, &balance_feature);
	struct balancer *self = c->data;
	LIST_EACH(&l->tasks, const struct wire_task_load, report) {
		const struct md_task *t = store_get(orch->s, STORE_TASK, report->task.s);
		if (!t || !streq(t->node.s, node) || ID_EMPTY(t->service))
			continue;
		task_load_add(MAP_ENSURE(&self->loads, t->meta.id, struct task_load), report);
		ids_add(&self->reported, t->service.s);
		c->due = MIN(c->due, now - now % WEIGHTS_EVERY + WEIGHTS_EVERY);
	}
	return c->due;
}

static bool fails_clients(const struct md_task *t)
{
	LIST_EACH(&t->status.faults, const struct dp_port_state, p)
		if (dp_port_refuses(p->fault) && !dp_port_fault_of(&t->ejected, p->port))
			return true;
	return false;
}

/* A task without reports keeps its weight. An ejected one has no connections, which says nothing about it. */
static void weigh(struct orch *orch, const struct balancer *self, const char *service)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, service);
	if (!svc || !md_by_load(&svc->spec.labels))
		return;

	struct store_list tasks = store_tasks_of_service(orch->s, service);
	CLEAN_VEC struct VEC(struct weighed) next = { 0 };
	CLEAN_VEC struct VEC(const struct md_task *) whose = { 0 };
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		const struct task_load *load = map_get(&self->loads, t->meta.id);
		if (!load || t->ejected.n || !is_backend(orch->s, store_tx_get(orch->tx, STORE_TASK, t->meta.id)))
			continue;
		vec_push(&next, ((struct weighed){ *load, t->weight ?: WEIGHT_ORDINARY }));
		vec_push(&whose, t);
	}

	/* A task that refuses has no open connections, and would get most of the new ones. */
	bool misleads = false;
	for (size_t i = 0; i < whose.len; i++)
		misleads |= fails_clients(whose.data[i]);
	weights_next(next.data, next.len);
	for (size_t i = 0; i < next.len && budget_covers(orch, whose.data[i]); i++) {
		uint32_t weight = misleads || next.data[i].weight == WEIGHT_ORDINARY ? 0 : next.data[i].weight;
		if (weight != whose.data[i]->weight)
			orch_edit_task(orch, whose.data[i]->meta.id)->weight = weight;
	}
}

void balance_step(struct feature_ctx *c)
{
	struct balancer *self = c->data;
	if (c->due > c->orch->now)
		return;

	MAP_FOREACH(&self->reported, e)
		weigh(c->orch, self, e->key);
	map_fini(&self->reported);
	c->due = NEVER;
}

void balance_on_event(struct feature_ctx *c, const struct store_event *ev)
{
	struct balancer *self = c->data;
	if (ev->object == STORE_TASK && !ev->new)
		free(map_del(&self->loads, ((const struct md_task *)ev->old)->meta.id));
}

void balance_close(struct feature_ctx *c)
{
	struct balancer *self = c->data;
	map_free_values(&self->loads);
	map_fini(&self->reported);
}
