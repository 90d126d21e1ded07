/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the store's events, remembers which objects need a decision, and runs the steps. */
#include "control/manager/allocator/former.h"
#include "control/manager/allocator/lan.h"
#include "control/manager/orchestrator/orchestrator.h"
#include "control/manager/orchestrator/placement/home.h"
#include "control/manager/orchestrator/placement/place.h"
#include "control/manager/orchestrator/placement/room.h"
#include "control/manager/orchestrator/services/busy.h"
#include "control/manager/orchestrator/services/reconcile.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/budget.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/tasks/leaving.h"
#include "control/manager/orchestrator/tasks/pods.h"
#include "control/manager/orchestrator/tasks/restart.h"
#include "control/manager/orchestrator/tasks/standalone.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/orchestrator/updates/updater.h"
#include "control/manager/store/restoring.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/pod.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/member.h"
#include "control/model/objects/network.h"
#include "control/model/volumes/volumes.h"

/* ---- following the store ---- */

static void on_task(struct orch *orch, const struct md_task *old, const struct md_task *t)
{
	const struct md_task *any = t ? t : old;
	if (t)
		orch_put_task(orch, t);
	else
		orch_drop_task(orch, any->meta.id);
	if (t)
		orch_note_listeners(orch, t);
	if (t && md_task_failed(t) && (!old || !md_task_failed(old)) && !ID_EMPTY(t->node))
		sched_failed(orch->sched, t->service.s, t->node.s, orch_task_ended_at(t));
	if (t && md_task_standalone(t) && md_task_ended(t) && t->spec.attachment->auto_remove)
		ids_add(&orch->loose, t->meta.id);
	if (t && md_pod_name(&t->service_labels) && t->status.state == MD_TASK_RUNNING &&
	    (!old || old->status.state != MD_TASK_RUNNING || task_up(t) != task_up(old)))
		pod_started(orch, t);
	/* Waiting tasks may find room now. */
	if (old && !md_task_ended(old) && (!t || md_task_ended(t) || md_task_wanted(old) != md_task_wanted(t)))
		orch->retry_waiting = true;
	if (t && old && t->no_room && task_up(t) && !task_up(old))
		orch->retry_waiting = true; /* it is the next replica's turn (overlap.h) */
	leaving_on_task(orch, old, t);
	if (old && t && !ID_EQ(old->service, t->service))
		orch_dirty(orch, old->service.s); /* A release has taken the task from that service. */
	orch_dirty(orch, any->service.s);
}

static void on_service(struct orch *orch, const char *id, const struct md_service *old, const struct md_service *s)
{
	if (!s) {
		alloc_service_del(orch->alloc, id);
		orch->retry_waiting = true;
		orch_dirty(orch, id);
		return;
	}
	alloc_service_put(orch->alloc, s);
	struct service_state *v = orch_service(orch, s->meta.id);
	enum md_service_mode mode = md_service_mode_of(&s->spec);
	v->global = mode == MD_MODE_GLOBAL || mode == MD_MODE_GLOBAL_JOB;
	if (old && old->spec_version.index == s->spec_version.index && !md_template_equal(&old->spec, &s->spec))
		v->spec_moved = true;
	orch_dirty(orch, s->meta.id);
}

/* Did anything change that constraints or the scheduler read? */
static bool node_differs(const struct md_node *a, const struct md_node *b)
{
	return a->status.state != b->status.state || !streq(a->status.addr, b->status.addr) ||
	       !sch_equal(&md_node_spec_schema, &a->spec, &b->spec) ||
	       !sch_equal(&md_node_description_schema, &a->description, &b->description);
}

static void on_node(struct orch *orch, const char *id, const struct md_node *old, const struct md_node *n)
{
	/* A member may wait for the fence of its holder's node, or for that node's removal. */
	if (old && store_count(orch->s, STORE_MEMBER) && (!n || n->fence.silent_since != old->fence.silent_since)) {
		orch_dirty_node(orch, id);
		orch->retry_waiting = true;
	}
	if (old && n && md_node_answers(old) != md_node_answers(n))
		orch_dirty_node(orch, id);
	if (old && n && !node_differs(old, n))
		return;
	if (n) {
		sched_node_put(orch->sched, n);
		alloc_node_put(orch->alloc, n);
	} else {
		sched_node_del(orch->sched, id);
		alloc_node_del(orch->alloc, id);
	}
	if (!n || !md_node_absent(n))
		free(map_del(&orch->absent, id));
	/* Other machines may be on their way back too, and tasks may return to this one. */
	bool back = old && old->description.leaving && node_usable(n);
	if (back)
		orch->homes_at = 0;
	/* A task of a pod may wait until the node of the others is down, and any task until its home is drained. */
	orch->retry_waiting = orch->retry_waiting || node_usable(n) || (n && n->status.state == MD_NODE_DOWN) ||
	                      (old && old->description.leaving);
	struct store_list tasks = store_tasks_of_node(orch->s, id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		orch_dirty(orch, t->service.s);
		if (!n && md_task_standalone(t))
			ids_add(&orch->loose, t->meta.id);
	}
	MAP_FOREACH(&orch->services, e)
		if (back || ((struct service_state *)e->value)->global)
			orch_dirty(orch, e->key);
}

static void services_on_network(struct orch *orch, const struct md_network *n)
{
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s) {
		const struct md_service_spec *p = &s->spec;
		bool hit = n->spec.ingress && md_service_on_ingress(p);
		for (size_t i = 0; i < p->task.networks.n && !hit; i++)
			hit = streq(p->task.networks.v[i].target, n->meta.id) ||
			      streq(p->task.networks.v[i].target, n->spec.name);
		for (size_t i = 0; i < p->networks.n && !hit; i++)
			hit = streq(p->networks.v[i].target, n->meta.id) ||
			      streq(p->networks.v[i].target, n->spec.name);
		if (hit)
			orch_dirty(orch, s->meta.id);
	}
}

static void on_network(struct orch *orch, const char *id, const struct md_network *n)
{
	if (!n) {
		alloc_network_del(orch->alloc, id);
		map_del(&orch->nets, id);
		sched_network_put(orch->sched, id, false);
		return;
	}
	alloc_network_put(orch->alloc, n);
	sched_network_put(orch->sched, n->meta.id, md_network_closed(&n->spec));
	ids_add(&orch->nets, n->meta.id);
	orch->retry_waiting = true;
	services_on_network(orch, n);
}

static void on_former(struct orch *orch, const struct md_former *old, const struct md_former *f)
{
	if (old)
		alloc_former_del(orch->alloc, old);
	if (f)
		alloc_former_put(orch->alloc, f);
	if (f && f->until < orch->formers_at)
		orch->formers_at = 0;
}

static void on_member(struct orch *orch, const struct md_member *old, const struct md_member *m)
{
	const struct md_member *any = m ? m : old;

	if (m)
		alloc_member_put(orch->alloc, m);
	else
		alloc_member_del(orch->alloc, any->meta.id);
	if (old)
		orch->retry_waiting = true;
	orch_dirty(orch, any->service.s);
}

static void on_event(void *arg, const struct store_event *ev)
{
	struct orch *orch = arg;
	const struct md_meta *meta = ev->new ? ev->new : ev->old;
	switch (ev->object) {
	case STORE_TASK:
		if (!orch->knows && ev->nth > orch->learnt)
			return;
		on_task(orch, ev->old, ev->new);
		break;
	case STORE_SERVICE:
		on_service(orch, meta->id, ev->old, ev->new);
		break;
	case STORE_NODE:
		on_node(orch, meta->id, ev->old, ev->new);
		break;
	case STORE_NETWORK:
		on_network(orch, meta->id, ev->new);
		break;
	case STORE_FORMER:
		on_former(orch, ev->old, ev->new);
		break;
	case STORE_MEMBER:
		on_member(orch, ev->old, ev->new);
		break;
	case STORE_VOLUME:
		if (ev->new)
			alloc_volume_put(orch->alloc, ev->new);
		else
			alloc_volume_del(orch->alloc, meta->id);
		break;
	case STORE_BACKUP:
		if (restoring_changes(ev))
			orch->retry_waiting = true;
		break;
	case STORE_CLUSTER:
		if (ev->new) {
			alloc_cluster_put(orch->alloc, ev->new);
			STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
				orch_dirty(orch, s->meta.id);
		}
		break;
	default:
		break;
	}
	CONTEXT_EACH(orch, c, on_event)
		c->feature->on_event(c, ev);
}

static void learn_all(struct orch *orch, enum store_kind kind)
{
	STORE_EACH(orch->s, kind, struct md_meta, o)
		on_event(orch, &(struct store_event){ STORE_CREATED, kind, NULL, o });
}

static void features_open(struct orch *orch)
{
	for (const struct feature *const *f = features; *f; f++) {
		struct feature_ctx c = { .feature = *f,
			                 .orch = orch,
			                 .data = (*f)->size ? xcalloc(1, (*f)->size) : NULL };
		vec_push(&orch->features, c);
	}
	CONTEXT_EACH(orch, c, open)
		c->feature->open(c);
}

static void features_close(struct orch *orch)
{
	CONTEXT_EACH(orch, c, close)
		c->feature->close(c);
	for (size_t i = 0; i < orch->features.len; i++)
		free(orch->features.data[i].data);
	vec_fini(&orch->features);
}

static void features_retry(struct orch *orch)
{
	CONTEXT_EACH(orch, c, step)
		c->due = 0;
	CONTEXT_EACH(orch, c, retry)
		c->feature->retry(c);
}

/* The earliest time at which something other than a service needs a step. */
static int64_t next_due(const struct orch *orch)
{
	int64_t next = MIN(orch->formers_at, orch->waiting.count ? orch->homes_at : NEVER);
	CONTEXT_EACH(orch, c, step)
		next = MIN(next, c->due);
	return next;
}

static const char *publisher(void *alloc, uint32_t port)
{
	return alloc_publisher(alloc, port);
}

static bool has_addresses(void *alloc, const struct md_task *t, const struct md_node *node, struct mesh_err *why)
{
	return alloc_lan_room(alloc, t, node, why);
}

static const struct md_network *network_of(void *store, const char *id)
{
	return id ? store_get(store, STORE_NETWORK, id) : NULL;
}

static const struct md_volume *volume_named(void *store, const char *name)
{
	return store_by_name(store, STORE_VOLUME, name);
}

/* A step may store a node's report of a volume and then place the volume's task. */
static const struct md_volume *volume_in_step(void *arg, const char *name)
{
	const struct orch *orch = arg;
	char id[MESH_ID_LEN + 1];
	md_volume_id(name, id);
	return orch->tx ? store_tx_get(orch->tx, STORE_VOLUME, id) : store_get(orch->s, STORE_VOLUME, id);
}

void orch_sched_reads(struct sched *sched, const struct store *s)
{
	sched_networks_by(sched, network_of, (void *)(uintptr_t)s);
	sched_volumes_by(sched, volume_named, (void *)(uintptr_t)s);
}

struct orch *orch_new(struct store *s, struct mesh_rng *rng)
{
	struct orch *orch = XNEW(struct orch);
	orch->s = s;
	orch->rng = rng;
	orch->formers_at = NEVER;
	orch->sched = sched_new(rng);
	orch->alloc = alloc_new();
	sched_published_by(orch->sched, publisher, orch->alloc);
	sched_addresses_by(orch->sched, has_addresses, orch->alloc);
	sched_networks_by(orch->sched, network_of, s);
	sched_volumes_by(orch->sched, volume_in_step, orch);
	alloc_resume(orch->alloc, true);
	alloc_cluster_put(orch->alloc, store_cluster(s));
	features_open(orch);
	/* Services hold addresses of networks, and subnets keep clear of those of nodes. */
	learn_all(orch, STORE_NODE);
	learn_all(orch, STORE_NETWORK);
	for (enum store_kind k = STORE_SERVICE; k < STORE_KIND_MAX; k++)
		if (k != STORE_NETWORK && k != STORE_TASK)
			learn_all(orch, k);
	store_watch(s, on_event, orch);
	return orch;
}

bool orch_learn(struct orch *orch, size_t n)
{
	const struct md_task *t;
	for (size_t i = 0; i < n && !orch->knows; i++) {
		t = store_next(orch->s, STORE_TASK, &orch->learnt);
		orch->knows = !t;
		if (t)
			on_event(orch, &(struct store_event){ STORE_CREATED, STORE_TASK, NULL, t });
		else
			alloc_resume(orch->alloc, false);
	}
	return orch->knows;
}

void orch_zones(struct orch *orch, orch_zone_fn load)
{
	orch->load_zone = load;
}

void orch_free(struct orch *orch)
{
	if (!orch)
		return;
	store_unwatch(orch->s, on_event, orch);
	features_close(orch);
	map_fini_with(&orch->services, orch_service_free);
	map_fini(&orch->dirty);
	map_fini(&orch->nets);
	map_fini(&orch->fresh);
	map_fini(&orch->waiting);
	map_fini(&orch->loose);
	map_free_values(&orch->absent);
	MAP_FOREACH(&orch->questions, e)
		busy_forget(orch, e->key);
	map_fini(&orch->questions);
	map_fini(&orch->unallocated);
	vec_fini(&orch->alarms);
	vec_fini(&orch->touched);
	map_fini(&orch->touched_ids);
	sched_free(orch->sched);
	alloc_free(orch->alloc);
	free(orch);
}

void orch_standby_ages(struct orch *orch, const struct standby_ages *ages)
{
	orch->standby_ages = ages;
}

bool orch_pending(const struct orch *orch)
{
	return orch->dirty.count || orch->nets.count || orch->fresh.count || orch->loose.count || !next_due(orch) ||
	       ((orch->retry_waiting || orch->retries) && orch->waiting.count);
}

/* ---- networks ---- */

static void check_network(struct orch *orch, const char *id)
{
	const struct md_network *n = store_tx_get(orch->tx, STORE_NETWORK, id);
	if (!n || !alloc_network_ours(&n->spec))
		return;
	if (n->vni && n->ipam.configs.n)
		return;
	orch_touch(orch, STORE_NETWORK, id, "");
	struct mesh_err err = { 0 };
	/* On failure the network stays without a subnet, and the tasks that use it show the error. */
	if (!alloc_network(orch->alloc, store_tx_edit(orch->tx, STORE_NETWORK, id), &err))
		orch->retry_waiting = true;
}

static void check_networks(struct orch *orch)
{
	struct map nets = orch->nets;
	orch->nets = (struct map){ 0 };
	MAP_FOREACH(&nets, e)
		check_network(orch, e->key);
	map_fini(&nets);
}

/* ---- a step ---- */

static bool service_gone(struct orch *orch, const char *id)
{
	return !store_tx_get(orch->tx, STORE_SERVICE, id) && !store_get(orch->s, STORE_SERVICE, id) &&
	       !store_tasks_of_service(orch->s, id).n;
}

/* Adds the service to left_out if the step has no room for it. */
static void check_service(struct orch *orch, const char *id, struct map *left_out)
{
	if (!budget_admits(orch, id)) {
		ids_add(left_out, id);
		return;
	}
	struct service_state *m = orch_service(orch, id);
	if (oversized_waits(orch, m))
		return;

	const struct share share = share_begin(orch);
	orch_reconcile(orch, id);
	share_end(orch, &share);
	oversized_note(orch, m);
	if (!service_gone(orch, id))
		return;
	struct service_state *v = map_del(&orch->services, id);
	map_del(&orch->unallocated, id);
	busy_forget(orch, id);
	sched_service_del(orch->sched, id);
	if (v)
		orch_service_free(v);
}

/*
 * Tries services again that found no free port or address. Room is checked before each, as the one before may have
 * taken the last.
 */
static void check_unallocated(struct orch *orch, const struct map *checked, struct map *left_out)
{
	CLEAN_VEC struct VEC(service_id) ids = { 0 };
	MAP_FOREACH(&orch->unallocated, e) {
		service_id id = { 0 };
		mesh_id_set(id.s, e->key);
		vec_push(&ids, id);
	}
	for (size_t i = 0; i < ids.len; i++) {
		const char *id = ids.data[i].s;
		const struct md_service *s = store_tx_get(orch->tx, STORE_SERVICE, id);
		if (s && !map_has(checked, id) && alloc_service_room(orch->alloc, s))
			check_service(orch, id, left_out);
	}
}

static void check_services(struct orch *orch)
{
	struct map dirty = orch->dirty;
	orch->dirty = (struct map){ 0 };
	while (orch->alarms.len && orch->alarms.data[0].at <= orch->now) {
		struct alarm due = orch_alarm_pop(orch);
		struct service_state *v = map_get(&orch->services, due.id);
		if (!v || due.at != v->queued)
			continue;
		v->queued = NEVER;
		if (v->wake <= orch->now)
			ids_add(&dirty, v->id);
		else
			orch_alarm(orch, v, v->wake);
	}

	struct map next = { 0 };
	MAP_FOREACH(&dirty, e)
		check_service(orch, e->key, &next);
	if (orch->retry_waiting)
		check_unallocated(orch, &dirty, &next);
	map_fini(&dirty);

	/* In the next step, the services that were left out come before those that have had their share. */
	MAP_FOREACH(&orch->dirty, e)
		ids_add(&next, e->key);
	map_fini(&orch->dirty);
	orch->dirty = next;
}

/* Alarms set by the former clock would be late, so all services are checked now. */
static void clock_set_back(struct orch *orch)
{
	orch->alarms.len = 0;
	orch->formers_at = 0;
	features_retry(orch);
	MAP_FOREACH(&orch->services, e) {
		struct service_state *v = e->value;
		v->wake = v->queued = NEVER;
		MAP_FOREACH(&v->up, up)
			if ((int64_t)(intptr_t)up->value > orch->now)
				up->value = (void *)(intptr_t)orch->now;
		orch_dirty(orch, e->key);
	}
}

int64_t orch_step(struct orch *orch, struct store_tx *tx)
{
	int64_t before = orch->now;
	orch->tx = tx;
	orch->now = store_tx_now(tx);
	if (orch->now < before)
		clock_set_back(orch);
	if (!orch->homes_at || (orch->now < before && orch->homes_at != NEVER)) {
		orch->homes_at = orch->now + HOME_PATIENCE;
	} else if (orch->now >= orch->homes_at) {
		orch->homes_at = NEVER;
		orch->retry_waiting = true;
	}
	orch->budget = STEP_BUDGET;
	orch->overfilled_by = (service_id){ 0 };
	orch->touched.len = 0;
	map_fini(&orch->touched_ids);
	CONTEXT_EACH(orch, c, step)
		c->feature->step(c);
	check_networks(orch);
	check_services(orch);
	orch_standalone(orch);
	CONTEXT_EACH(orch, c, after_services)
		c->feature->after_services(c);
	orch_place(orch);
	orch_networks_fill(orch);
	if (orch->formers_at <= orch->now)
		orch->formers_at = former_expire(tx, STEP_BUDGET);
	CONTEXT_EACH(orch, c, after_step)
		c->feature->after_step(c);
	orch->tx = NULL;
	int64_t next = next_due(orch);
	return orch->alarms.len ? MIN(next, orch->alarms.data[0].at) : next;
}

static void put_back(struct orch *orch, const struct touched *t)
{
	const void *o = store_get(orch->s, t->kind, t->id);
	switch (t->kind) {
	case STORE_TASK:
		if (o)
			orch_put_task(orch, o);
		else
			orch_drop_task(orch, t->id);
		orch_dirty(orch, t->service);
		if (!t->service[0])
			ids_add(&orch->loose, t->id);
		break;
	case STORE_SERVICE:
		if (o)
			alloc_service_put(orch->alloc, o);
		else
			alloc_service_del(orch->alloc, t->id);
		if (map_has(&orch->services, t->id))
			orch_forget_update(map_get(&orch->services, t->id));
		orch_dirty(orch, t->id);
		break;
	case STORE_MEMBER:
		if (o)
			alloc_member_put(orch->alloc, o);
		else
			alloc_member_del(orch->alloc, t->id);
		orch_dirty(orch, t->service);
		break;
	case STORE_NETWORK:
		alloc_network_del(orch->alloc, t->id);
		if (o)
			alloc_network_put(orch->alloc, o);
		ids_add(&orch->nets, t->id);
		break;
	default:
		break;
	}
}

void orch_retry(struct orch *orch)
{
	/* Networks first, because they hold the records of addresses. */
	for (size_t i = 0; i < orch->touched.len; i++)
		if (orch->touched.data[i].kind == STORE_NETWORK)
			put_back(orch, &orch->touched.data[i]);
	for (size_t i = 0; i < orch->touched.len; i++)
		if (orch->touched.data[i].kind != STORE_NETWORK)
			put_back(orch, &orch->touched.data[i]);
	orch->touched.len = 0;
	orch->retry_waiting = true;
	orch->formers_at = 0;
	oversized_set_aside(orch);
	features_retry(orch);
	/* Check all services again: struct service_state may reflect changes that were refused. */
	STORE_EACH(orch->s, STORE_SERVICE, struct md_service, s)
		orch_dirty(orch, s->meta.id);
}
