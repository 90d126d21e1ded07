/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/tasks/pods.h"

#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/apart.h"
#include "control/model/labels/pod.h"

#include "base/core/mem.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/labels/slots.h"

static bool in_pod(const struct md_service *s, const struct md_task *t)
{
	return !streq(s->meta.id, t->service.s) && md_pod_same(&s->spec.labels, &t->service_labels);
}

char *pod_key(const struct md_task *t)
{
	const char *stack = smap_get(&t->service_labels, MD_LABEL_STACK);
	return xasprintf("%s/%s/%llu", stack ? stack : "", md_pod_name(&t->service_labels),
	                 (unsigned long long)t->slot);
}

/* ---- where the others are --------------------------------------------------------------------- */

typedef void (*mate_fn)(struct orch *orch, const struct md_task *mate, void *arg);

/* Calls fn for the tasks that t must be with, unless they are about to leave their node. */
static void each_mate(struct orch *orch, const struct md_task *t, mate_fn fn, void *arg)
{
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s) {
		if (!in_pod(s, t))
			continue;
		struct store_list l = store_tasks_of_service(orch->s, s->meta.id);
		for (size_t i = 0; i < l.n; i++) {
			const struct md_task *m =
				store_tx_get(orch->tx, STORE_TASK, ((const struct md_meta *)l.v[i])->id);
			if (m && m->slot == t->slot && md_task_wanted(m) && !m->replacement && !*m->move &&
			    !ID_EMPTY(m->node) && node_keeps_tasks(sched_node(orch->sched, m->node.s)))
				fn(orch, m, arg);
		}
	}
}

static void take_node(struct orch *, const struct md_task *mate, void *arg)
{
	mesh_id_set(((node_id *)arg)->s, mate->node.s);
}

static void set_moving(struct orch *orch, const struct md_task *mate, void *)
{
	orch_edit_task(orch, mate->meta.id)->replacement = MD_REPLACEMENT_MOVE;
	orch_dirty(orch, mate->service.s);
}

/* ---- all of them together --------------------------------------------------------------------- */

/* Numbers of one kind are added up. */
static void add_generic(struct md_resources *to, const struct md_generic *g)
{
	for (size_t i = 0; g->discrete && i < to->generic.n; i++) {
		struct md_discrete_resource *d = to->generic.v[i].discrete;
		if (d && streq(d->kind, g->discrete->kind)) {
			d->value += g->discrete->value;
			return;
		}
	}
	sch_copy(&md_generic_schema, LIST_ADD(&to->generic), g);
}

static bool has_platform(const struct md_placement *p, const struct md_platform *x)
{
	for (size_t i = 0; i < p->platforms.n; i++)
		if (streq(p->platforms.v[i].architecture, x->architecture) && streq(p->platforms.v[i].os, x->os))
			return true;
	return false;
}

/* Platforms are alternatives, and the node must be one of each service's. */
static void add_platforms(struct md_placement *to, const struct md_placement *from)
{
	bool any = !to->platforms.n, common = !from->platforms.n;
	LIST_EACH(&from->platforms, const struct md_platform, x) {
		common = common || any || has_platform(to, x);
		if (any)
			*LIST_ADD(&to->platforms) = (struct md_platform){ xstrdup(x->architecture), xstrdup(x->os) };
	}
	if (!common)
		strs_add(&to->constraints, "node.platform.arch==none-of-all-images");
}

void pod_add_needs(struct md_task *sum, const struct md_service *s)
{
	const struct md_task_spec *t = &s->spec.task;
	const struct md_resources *r = t->resources ? t->resources->reservations : NULL;
	if (r) {
		if (!sum->spec.resources)
			sum->spec.resources = sch_new(&md_resource_requirements_schema);
		struct md_resources **to = &sum->spec.resources->reservations;
		*to = *to ? *to : XNEW(struct md_resources);
		(*to)->nano_cpus += r->nano_cpus;
		(*to)->memory_bytes += r->memory_bytes;
		for (size_t i = 0; i < r->generic.n; i++)
			add_generic(*to, &r->generic.v[i]);
	}
	if (t->placement && !sum->spec.placement)
		sum->spec.placement = sch_new(&md_placement_schema);
	if (t->placement)
		add_platforms(sum->spec.placement, t->placement);
	for (size_t i = 0; t->placement && i < t->placement->constraints.n; i++)
		strs_add(&sum->spec.placement->constraints, t->placement->constraints.v[i]);
	for (size_t i = 0; s->spec.endpoint && i < s->spec.endpoint->ports.n; i++)
		if (s->spec.endpoint->ports.v[i].mode == MD_PUBLISH_HOST)
			sch_copy(&md_port_schema, LIST_ADD(&sum->endpoint.ports), &s->spec.endpoint->ports.v[i]);
}

struct md_task *pod_whole(struct orch *orch, const struct md_task *t)
{
	struct md_task *sum = sch_dup(&md_task_schema, t);
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
		if (in_pod(s, t) && md_service_has_slot(s, t->slot))
			pod_add_needs(sum, s);
	return sum;
}

/* Finds a node for the whole slot. False: why has the reason. */
static bool find_node(struct orch *orch, const struct md_task *t, node_id *node, char why[SCHED_TEXT_MAX])
{
	char detail[SCHED_TEXT_MAX];
	struct md_task *sum = pod_whole(orch, t);
	sum->node = t->home;
	bool found = !ID_EMPTY(t->home) && sched_confirm(orch->sched, sum) == SCHED_OK;
	if (!found) {
		sum->node = (node_id){ 0 };
		struct sched_batch *batch = apart_batch_new(orch, sum);
		found = sched_place(batch, sum);
		sched_batch_free(batch);
	}
	if (found)
		*node = sum->node;
	else
		sched_explain(orch->sched, sum, why, detail);
	sched_task_del(orch->sched, t->meta.id);
	sch_free(&md_task_schema, sum);
	return found;
}

bool pod_has_node(struct orch *orch, const struct md_task *t)
{
	CLEAN_FREE char *key = pod_key(t);
	node_id node = { 0 };
	each_mate(orch, t, take_node, &node);
	return map_has(&orch->pods, key) || !ID_EMPTY(node);
}

bool pod_place(struct orch *orch, struct md_task *t, char why[SCHED_TEXT_MAX])
{
	CLEAN_FREE char *key = pod_key(t);
	const struct md_task *first = map_get(&orch->pods, key);
	node_id node = { 0 };
	if (first)
		node = first->node;
	else
		each_mate(orch, t, take_node, &node);
	bool follows = !ID_EMPTY(node);
	if (!follows && !find_node(orch, t, &node, why))
		return false;
	t->node = node;
	enum sched_filter f = sched_confirm(orch->sched, t);
	if (f == SCHED_OK) {
		map_put(&orch->pods, key, t);
		return true;
	}
	char detail[SCHED_TEXT_MAX];
	sched_explain(orch->sched, t, why, detail);
	t->node = (node_id){ 0 };
	/* A paused node takes nothing new, and keeps what it has. */
	if (follows && !first && f != SCHED_NOT_READY && find_node(orch, t, &node, why)) {
		each_mate(orch, t, set_moving, NULL);
		orch->pods_move = true; /* the next step places t and the successors of the others together */
	}
	return false;
}

/* Does t belong to a pod, and is it placed before others of its slot? Those that waited know best what the pod needs. */
int pod_order(const struct orch *orch, const struct md_task *x, const struct md_task *y)
{
	const char *p = md_pod_name(&x->service_labels), *q = md_pod_name(&y->service_labels);
	if (!p || !q)
		return !!q - !!p;
	int d = strcmp(p, q);
	if (!d && !md_pod_same(&x->service_labels, &y->service_labels))
		d = strcmp(x->service.s, y->service.s);
	if (!d)
		d = x->slot < y->slot ? -1 : x->slot > y->slot;
	return d ? d : map_has(&orch->waiting, y->meta.id) - map_has(&orch->waiting, x->meta.id);
}

/* ---- the order of their start ----------------------------------------------------------------- */

static bool runs_in(struct orch *orch, const struct md_service *s, const struct slot *slot)
{
	struct store_list l = store_tasks_of_service(orch->s, s->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		const struct md_node *n = sched_node(orch->sched, t->node.s);
		bool leaves = t->replacement || (n && n->description.leaving);
		if (t->slot == slot->num && (t->slot || streq(t->node.s, slot->node)) && md_task_wanted(t) && !leaves &&
		    t->status.state == MD_TASK_RUNNING)
			return true;
	}
	return false;
}

bool pod_may_start(struct orch *orch, const struct md_service *s, const struct slot *slot)
{
	const char *after = smap_get(&s->spec.labels, MD_LABEL_POD_AFTER);
	for (const char *p = after ? after : ""; *p;) {
		size_t n = strcspn(p, ",");
		CLEAN_FREE char *name = xstrndup(p, n);
		const struct md_service *other = store_service_named(orch->s, &s->spec.labels, name);
		if (other && md_pod_same(&other->spec.labels, &s->spec.labels) &&
		    md_service_has_slot(other, slot->num) && !runs_in(orch, other, slot))
			return false;
		p += n + (p[n] == ',');
	}
	return true;
}

static void note_down(struct orch *, const struct md_task *mate, void *up)
{
	*(bool *)up &= task_up(mate);
}

bool pod_is_up(struct orch *orch, const struct md_task *t)
{
	bool up = true;
	if (md_pod_name(&t->service_labels))
		each_mate(orch, t, note_down, &up);
	return up;
}

bool pod_has_followers(const struct orch *orch, const struct md_task *t)
{
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
		if (in_pod(s, t) && smap_get(&s->spec.labels, MD_LABEL_POD_AFTER))
			return true;
	return false;
}

void pod_started(struct orch *orch, const struct md_task *t)
{
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
		if (in_pod(s, t))
			orch_dirty(orch, s->meta.id);
}
