/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Follows the store's events, remembers which objects need a decision, and runs the steps. */
#include "control/manager/orchestrator/brain.h"
#include "control/manager/allocator/former.h"
#include "control/manager/orchestrator/brain_impl.h"
#include "control/model/labels.h"
#include "control/model/pod.h"

/* ---- following the store ---- */

static bool failed(const struct md_task *t)
{
	return t->status.state == MD_TASK_FAILED || t->status.state == MD_TASK_REJECTED;
}

static void on_task(struct brain *b, const struct md_task *old, const struct md_task *t)
{
	const struct md_task *any = t ? t : old;
	if (t)
		brain_put_task(b, t);
	else
		brain_drop_task(b, any->meta.id);
	if (t)
		brain_note_listeners(b, t);
	if (t && failed(t) && (!old || !failed(old)) && !ID_EMPTY(t->node))
		sched_failed(b->sched, t->service.s, t->node.s, brain_task_ended_at(t));
	if (t && md_task_standalone(t) && md_task_ended(t) && t->spec.attachment->auto_remove)
		ids_add(&b->loose, t->meta.id);
	if (t && md_pod_name(&t->service_labels) && t->status.state == MD_TASK_RUNNING &&
	    (!old || old->status.state != MD_TASK_RUNNING))
		pod_started(b, t);
	/* Waiting tasks may find room now. */
	if (old && !md_task_ended(old) && (!t || md_task_ended(t) || md_task_wanted(old) != md_task_wanted(t)))
		b->retry_waiting = true;
	brain_dirty(b, any->service.s);
}

static void on_service(struct brain *b, const char *id, const struct md_service *old, const struct md_service *s)
{
	if (!s) {
		alloc_service_del(b->alloc, id);
		b->retry_waiting = true;
		brain_dirty(b, id);
		return;
	}
	alloc_service_put(b->alloc, s);
	struct bservice *v = brain_service(b, s->meta.id);
	enum md_service_mode mode = md_service_mode_of(&s->spec);
	v->global = mode == MD_MODE_GLOBAL || mode == MD_MODE_GLOBAL_JOB;
	if (old && old->spec_version.index == s->spec_version.index && !md_template_equal(&old->spec, &s->spec))
		v->spec_moved = true;
	brain_dirty(b, s->meta.id);
}

static bool node_usable(const struct md_node *n)
{
	return n && n->status.state == MD_NODE_READY && md_node_available(n) == MD_AVAIL_ACTIVE;
}

/* Did anything change that constraints or the scheduler read? */
static bool node_differs(const struct md_node *a, const struct md_node *b)
{
	return a->status.state != b->status.state || !streq(a->status.addr, b->status.addr) ||
	       !sch_equal(&md_node_spec_schema, &a->spec, &b->spec) ||
	       !sch_equal(&md_node_description_schema, &a->description, &b->description);
}

static void on_node(struct brain *b, const char *id, const struct md_node *old, const struct md_node *n)
{
	if (old && n && !node_differs(old, n))
		return;
	if (n) {
		sched_node_put(b->sched, n);
		alloc_node_put(b->alloc, n);
	} else {
		sched_node_del(b->sched, id);
		alloc_node_del(b->alloc, id);
	}
	if (!n || !md_node_absent(n))
		free(map_del(&b->absent, id));
	/* A task of a pod may wait until the node of the others is down. */
	b->retry_waiting = b->retry_waiting || node_usable(n) || (n && n->status.state == MD_NODE_DOWN);
	struct store_list tasks = store_tasks_of_node(b->s, id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		brain_dirty(b, t->service.s);
		if (!n && md_task_standalone(t))
			ids_add(&b->loose, t->meta.id);
	}
	MAP_FOREACH(&b->services, e)
		if (((struct bservice *)e->value)->global)
			brain_dirty(b, e->key);
}

static void services_on_network(struct brain *b, const struct md_network *n)
{
	STORE_EACH(b->s, STORE_SERVICE, struct md_service, s) {
		const struct md_service_spec *p = &s->spec;
		bool hit = n->spec.ingress && md_service_on_ingress(p);
		for (size_t i = 0; i < p->task.networks.n && !hit; i++)
			hit = streq(p->task.networks.v[i].target, n->meta.id) ||
			      streq(p->task.networks.v[i].target, n->spec.name);
		for (size_t i = 0; i < p->networks.n && !hit; i++)
			hit = streq(p->networks.v[i].target, n->meta.id) ||
			      streq(p->networks.v[i].target, n->spec.name);
		if (hit)
			brain_dirty(b, s->meta.id);
	}
}

static void on_network(struct brain *b, const char *id, const struct md_network *n)
{
	if (!n) {
		alloc_network_del(b->alloc, id);
		map_del(&b->nets, id);
		sched_network_put(b->sched, id, false);
		return;
	}
	alloc_network_put(b->alloc, n);
	sched_network_put(b->sched, n->meta.id, md_network_closed(&n->spec));
	ids_add(&b->nets, n->meta.id);
	b->retry_waiting = true;
	services_on_network(b, n);
}

static void on_former(struct brain *b, const struct md_former *old, const struct md_former *f)
{
	if (old)
		alloc_former_del(b->alloc, old);
	if (f)
		alloc_former_put(b->alloc, f);
	if (f && f->until < b->formers_at)
		b->formers_at = 0;
}

static void on_event(void *arg, const struct store_event *ev)
{
	struct brain *b = arg;
	const struct md_meta *meta = ev->new ? ev->new : ev->old;
	switch (ev->object) {
	case STORE_TASK:
		if (!b->knows && ev->nth > b->learnt)
			return;
		on_task(b, ev->old, ev->new);
		break;
	case STORE_SERVICE:
		on_service(b, meta->id, ev->old, ev->new);
		break;
	case STORE_NODE:
		on_node(b, meta->id, ev->old, ev->new);
		break;
	case STORE_NETWORK:
		on_network(b, meta->id, ev->new);
		break;
	case STORE_FORMER:
		on_former(b, ev->old, ev->new);
		break;
	case STORE_CLUSTER:
		if (ev->new) {
			alloc_cluster_put(b->alloc, ev->new);
			STORE_EACH(b->s, STORE_SERVICE, struct md_service, s)
				brain_dirty(b, s->meta.id);
		}
		break;
	default:
		break;
	}
	CONTEXT_EACH(b, c, on_event)
		c->feature->on_event(c, ev);
}

static void learn_all(struct brain *b, enum store_kind kind)
{
	STORE_EACH(b->s, kind, struct md_meta, o)
		on_event(b, &(struct store_event){ STORE_CREATED, kind, NULL, o });
}

static void features_open(struct brain *b)
{
	for (const struct feature *const *f = features; *f; f++) {
		struct feature_ctx c = { .feature = *f,
			                 .brain = b,
			                 .data = (*f)->size ? xcalloc(1, (*f)->size) : NULL };
		vec_push(&b->features, c);
	}
	CONTEXT_EACH(b, c, open)
		c->feature->open(c);
}

static void features_close(struct brain *b)
{
	CONTEXT_EACH(b, c, close)
		c->feature->close(c);
	for (size_t i = 0; i < b->features.len; i++)
		free(b->features.data[i].data);
	vec_fini(&b->features);
}

static void features_retry(struct brain *b)
{
	CONTEXT_EACH(b, c, step)
		c->due = 0;
	CONTEXT_EACH(b, c, retry)
		c->feature->retry(c);
}

/* The earliest time at which something other than a service needs a step. */
static int64_t next_due(const struct brain *b)
{
	int64_t next = b->formers_at;
	CONTEXT_EACH(b, c, step)
		next = MIN(next, c->due);
	return next;
}

static const char *publisher(void *alloc, uint32_t port)
{
	return alloc_publisher(alloc, port);
}

static bool is_encrypted(void *store, const char *network)
{
	const struct md_network *n = store_get(store, STORE_NETWORK, network);
	return n && md_network_encrypted(&n->spec);
}

struct brain *brain_new(struct store *s, struct mesh_rng *rng)
{
	struct brain *b = XNEW(struct brain);
	b->s = s;
	b->rng = rng;
	b->formers_at = NEVER;
	b->sched = sched_new(rng);
	b->alloc = alloc_new();
	sched_published_by(b->sched, publisher, b->alloc);
	sched_encrypted_by(b->sched, is_encrypted, s);
	alloc_resume(b->alloc, true);
	alloc_cluster_put(b->alloc, store_cluster(s));
	features_open(b);
	/* Services hold addresses of networks, and subnets keep clear of those of nodes. */
	learn_all(b, STORE_NODE);
	learn_all(b, STORE_NETWORK);
	for (enum store_kind k = STORE_SERVICE; k < STORE_KIND_MAX; k++)
		if (k != STORE_NETWORK && k != STORE_TASK)
			learn_all(b, k);
	store_watch(s, on_event, b);
	return b;
}

bool brain_learn(struct brain *b, size_t n)
{
	const struct md_task *t;
	for (size_t i = 0; i < n && !b->knows; i++) {
		t = store_next(b->s, STORE_TASK, &b->learnt);
		b->knows = !t;
		if (t)
			on_event(b, &(struct store_event){ STORE_CREATED, STORE_TASK, NULL, t });
		else
			alloc_resume(b->alloc, false);
	}
	return b->knows;
}

void brain_zones(struct brain *b, brain_zone_fn load)
{
	b->load_zone = load;
}

void brain_free(struct brain *b)
{
	if (!b)
		return;
	store_unwatch(b->s, on_event, b);
	features_close(b);
	MAP_FOREACH(&b->services, e)
		brain_service_free(e->value);
	map_fini(&b->services);
	map_fini(&b->dirty);
	map_fini(&b->nets);
	map_fini(&b->fresh);
	map_fini(&b->waiting);
	map_fini(&b->loose);
	MAP_FOREACH(&b->absent, e)
		free(e->value);
	map_fini(&b->absent);
	MAP_FOREACH(&b->questions, e)
		busy_forget(b, e->key);
	map_fini(&b->questions);
	map_fini(&b->unallocated);
	vec_fini(&b->alarms);
	vec_fini(&b->touched);
	map_fini(&b->touched_ids);
	sched_free(b->sched);
	alloc_free(b->alloc);
	free(b);
}

bool brain_pending(const struct brain *b)
{
	return b->dirty.count || b->nets.count || b->fresh.count || b->loose.count || !next_due(b) ||
	       ((b->retry_waiting || b->retries) && b->waiting.count);
}

/* ---- networks ---- */

static void check_network(struct brain *b, const char *id)
{
	const struct md_network *n = store_tx_get(b->tx, STORE_NETWORK, id);
	if (!n || !alloc_network_ours(&n->spec))
		return;
	if (n->vni && n->ipam.configs.n)
		return;
	brain_touch(b, STORE_NETWORK, id, "");
	struct mesh_err err = { 0 };
	/* On failure the network stays without a subnet, and the tasks that use it show the error. */
	if (!alloc_network(b->alloc, store_tx_edit(b->tx, STORE_NETWORK, id), &err))
		b->retry_waiting = true;
}

static void check_networks(struct brain *b)
{
	struct map nets = b->nets;
	b->nets = (struct map){ 0 };
	MAP_FOREACH(&nets, e)
		check_network(b, e->key);
	map_fini(&nets);
}

/* ---- a step ---- */

static bool service_gone(struct brain *b, const char *id)
{
	return !store_tx_get(b->tx, STORE_SERVICE, id) && !store_get(b->s, STORE_SERVICE, id) &&
	       !store_tasks_of_service(b->s, id).n;
}

static void check_service(struct brain *b, const char *id)
{
	if (b->budget < SLOT_BUDGET) {
		brain_dirty(b, id);
		return;
	}
	brain_reconcile(b, id);
	if (!service_gone(b, id))
		return;
	struct bservice *v = map_del(&b->services, id);
	map_del(&b->unallocated, id);
	busy_forget(b, id);
	sched_service_del(b->sched, id);
	if (v)
		brain_service_free(v);
}

/*
 * Tries services again that found no free port or address. Room is checked before each, as the one before may have
 * taken the last.
 */
static void check_unallocated(struct brain *b, const struct map *checked)
{
	struct VEC(service_id) ids = { 0 };
	MAP_FOREACH(&b->unallocated, e) {
		service_id id = { 0 };
		mesh_id_set(id.s, e->key);
		vec_push(&ids, id);
	}
	for (size_t i = 0; i < ids.len; i++) {
		const char *id = ids.data[i].s;
		const struct md_service *s = store_tx_get(b->tx, STORE_SERVICE, id);
		if (s && !map_has(checked, id) && alloc_service_room(b->alloc, s))
			check_service(b, id);
	}
	vec_fini(&ids);
}

static void check_services(struct brain *b)
{
	struct map dirty = b->dirty;
	b->dirty = (struct map){ 0 };
	while (b->alarms.len && b->alarms.data[0].at <= b->now) {
		struct balarm due = brain_alarm_pop(b);
		struct bservice *v = map_get(&b->services, due.id);
		if (!v || due.at != v->queued)
			continue;
		v->queued = NEVER;
		if (v->wake <= b->now)
			ids_add(&dirty, v->id);
		else
			brain_alarm(b, v, v->wake);
	}
	MAP_FOREACH(&dirty, e)
		check_service(b, e->key);
	if (b->retry_waiting)
		check_unallocated(b, &dirty);
	map_fini(&dirty);
}

/* Alarms set by the former clock would be late, so all services are checked now. */
static void clock_set_back(struct brain *b)
{
	b->alarms.len = 0;
	b->formers_at = 0;
	features_retry(b);
	MAP_FOREACH(&b->services, e) {
		struct bservice *v = e->value;
		v->wake = v->queued = NEVER;
		MAP_FOREACH(&v->up, up)
			if ((int64_t)(intptr_t)up->value > b->now)
				up->value = (void *)(intptr_t)b->now;
		brain_dirty(b, e->key);
	}
}

int64_t brain_step(struct brain *b, struct store_tx *tx)
{
	int64_t before = b->now;
	b->tx = tx;
	b->now = store_tx_now(tx);
	if (b->now < before)
		clock_set_back(b);
	b->budget = STEP_BUDGET;
	b->touched.len = 0;
	map_fini(&b->touched_ids);
	CONTEXT_EACH(b, c, step)
		c->feature->step(c);
	check_networks(b);
	check_services(b);
	brain_standalone(b);
	CONTEXT_EACH(b, c, after_services)
		c->feature->after_services(c);
	brain_place(b);
	brain_networks_fill(b);
	if (b->formers_at <= b->now)
		b->formers_at = former_expire(tx, STEP_BUDGET);
	b->tx = NULL;
	int64_t next = next_due(b);
	return b->alarms.len ? MIN(next, b->alarms.data[0].at) : next;
}

static void put_back(struct brain *b, const struct btouch *t)
{
	const void *o = store_get(b->s, t->kind, t->id);
	switch (t->kind) {
	case STORE_TASK:
		if (o)
			brain_put_task(b, o);
		else
			brain_drop_task(b, t->id);
		brain_dirty(b, t->service);
		if (!t->service[0])
			ids_add(&b->loose, t->id);
		break;
	case STORE_SERVICE:
		if (o)
			alloc_service_put(b->alloc, o);
		else
			alloc_service_del(b->alloc, t->id);
		if (map_has(&b->services, t->id))
			brain_forget_update(map_get(&b->services, t->id));
		brain_dirty(b, t->id);
		break;
	case STORE_NETWORK:
		alloc_network_del(b->alloc, t->id);
		if (o)
			alloc_network_put(b->alloc, o);
		ids_add(&b->nets, t->id);
		break;
	default:
		break;
	}
}

void brain_retry(struct brain *b)
{
	/* Networks first, because they hold the records of addresses. */
	for (size_t i = 0; i < b->touched.len; i++)
		if (b->touched.data[i].kind == STORE_NETWORK)
			put_back(b, &b->touched.data[i]);
	for (size_t i = 0; i < b->touched.len; i++)
		if (b->touched.data[i].kind != STORE_NETWORK)
			put_back(b, &b->touched.data[i]);
	b->touched.len = 0;
	b->retry_waiting = true;
	b->formers_at = 0;
	features_retry(b);
	/* Check all services again: struct bservice may reflect changes that were refused. */
	STORE_EACH(b->s, STORE_SERVICE, struct md_service, s)
		brain_dirty(b, s->meta.id);
}
