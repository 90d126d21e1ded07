/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/autoscale/autoscaler.h"

#include <stdio.h>

#include "control/features/autoscale/scale.h"
#include "control/features/autoscale/sleep.h"
#include "control/manager/orchestrator/step/agenda.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/manager/store/size.h"

#define WAITS_IN_VAIN (10 * NS_PER_SEC)   /* a task that found no place for so long has no room */
#define WITHHELD_STAYS (600 * NS_PER_SEC) /* its numbers are not renewed sooner: each write outdates clients' copies */
#define RATE_MAX UINT64_C(10000000000)    /* of one node's requests, in thousandths; more is not believed */
#define ANSWER_MAX ((uint64_t)(3600 * NS_PER_SEC))
#define NEED_STAYS (3 * NS_PER_SEC) /* although the load is not judged so soon after a change */
#define CALLED_NS (30 * NS_PER_SEC) /* for so long a client waits for a sleeping service */

struct node_load {
	node_id node;
	struct autoscale_load last;
};

struct node_requests {
	node_id node;
	int64_t at;
	struct wire_requests last;
};

/* A service that has the label mesh.autoscale or a struct md_scale. */
struct scaled {
	char id[MESH_ID_LEN + 1];
	struct VEC(struct node_load) loads;        /* the last report of each node */
	struct VEC(struct node_requests) requests; /* and of each node's proxy */
	int64_t withheld_at;                       /* when md_scale.withheld was last written */
	struct autoscale_memory scale;
	int64_t scale_at; /* when to decide about it again */
	int64_t called;   /* when a node had clients for it and no task; 0: never */
	uint64_t needs;   /* the target that it has not got for lack of room; 0: none */
	int64_t needs_at;
};

static struct autoscaler *autoscaler_of(struct orch *orch)
{
	return orch_feature(orch, &autoscale_feature)->data;
}

/* ---- following the store ---- */

static void scaled_free(struct scaled *m)
{
	if (!m)
		return;
	vec_fini(&m->loads);
	vec_fini(&m->requests);
	free(m);
}

void autoscaler_close(struct feature_ctx *c)
{
	struct autoscaler *a = c->data;
	map_fini_with(&a->services, scaled_free);
	map_fini(&a->splits);
}

void autoscaler_retry(struct feature_ctx *c)
{
	struct autoscaler *a = c->data;
	MAP_FOREACH(&a->services, e)
		((struct scaled *)e->value)->scale_at = 0;
}

void autoscaler_on_event(struct feature_ctx *c, const struct store_event *ev)
{
	if (ev->object != STORE_SERVICE)
		return;
	struct autoscaler *a = c->data;
	const struct md_service *s = ev->new, *any = s ? s : ev->old;
	const char *id = any->meta.id;
	if (s && smap_get(&s->spec.labels, MD_LABEL_SPLIT))
		ids_add(&a->splits, id);
	else
		map_del(&a->splits, id);
	if (!s || (!s->scale && !smap_get(&s->spec.labels, MD_LABEL_AUTOSCALE))) {
		scaled_free(map_del(&a->services, id));
		return;
	}
	struct scaled *m = MAP_ENSURE(&a->services, id, struct scaled);
	mesh_id_set(m->id, id);
	m->scale_at = 0; /* a label may have changed, or a number given by hand */
}

/* ---- reports ---- */

/* Reports are answered together once a second, so that many nodes do not cause many steps. */
static int64_t next_second(int64_t now)
{
	return (now / NS_PER_SEC + 1) * NS_PER_SEC;
}

static void note(struct scaled *m, const char *node, const struct wire_load *l, int64_t now)
{
	struct autoscale_load last = { now, *l };
	for (size_t i = 0; i < m->loads.len; i++)
		if (streq(m->loads.data[i].node.s, node)) {
			m->loads.data[i].last = last;
			return;
		}
	struct node_load b = { .last = last };
	mesh_id_set(b.node.s, node);
	vec_push(&m->loads, b);
}

/* A client wanted the service at this time. Returns when to decide about it. */
static int64_t call(struct orch *orch, const char *id, int64_t when, int64_t now)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, id);
	struct scaled *m = map_get(&autoscaler_of(orch)->services, id);
	if (!svc || !m)
		return NEVER;
	if (when > m->called || m->called > now)
		m->called = when;
	if (when < now && !(scale_asleep(svc) && when > svc->scale->since))
		return NEVER;
	m->scale_at = 0;
	orch_dirty(orch, m->id);
	return now;
}

/* The ids of the services that get new clients of this one: those with a weight in its split, or else its own. */
static void takers(struct orch *orch, const char *id, struct str_list *out)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, id);
	struct md_labels t = { 0 };
	if (svc && map_has(&autoscaler_of(orch)->splits, id) && !md_labels_parse(&svc->spec.labels, &t, NULL))
		for (size_t i = 0; i < t.split.n; i++) {
			const struct md_service *s =
				store_service_named(orch->s, &svc->spec.labels, t.split.v[i].service);
			if (s && t.split.v[i].weight)
				strs_add(out, s->meta.id);
		}
	md_labels_fini(&t);
	if (!out->n)
		strs_add(out, id);
}

/*
 * Nodes give the share of a sleeping service to the other services of a split, and hold no packet. So a packet that one
 * of those has received counts as a client of all the others.
 */
static int64_t call_sharers(struct orch *orch, const struct wire_load *load, int64_t now)
{
	int64_t at = NEVER;
	if (!load->quiet_ns || load->quiet_ns >= (uint64_t)now)
		return at;
	MAP_FOREACH(&autoscaler_of(orch)->splits, e) {
		CLEAN_STRS struct str_list ids = { 0 };
		takers(orch, e->key, &ids);
		for (size_t i = 0; i < ids.n && strs_has(&ids, load->service.s); i++)
			if (!streq(ids.v[i], load->service.s) &&
			    call(orch, ids.v[i], now - (int64_t)load->quiet_ns, now) == now)
				at = now;
	}
	return at;
}

/* Every node has a proxy, so every node has a say about a service behind it. Returns when to decide. */
static int64_t note_requests(struct orch *orch, const char *node, const struct wire_requests *r, int64_t now)
{
	const struct md_service *svc = store_get(orch->s, STORE_SERVICE, r->service.s);
	struct scaled *m = map_get(&autoscaler_of(orch)->services, r->service.s);
	if (!svc || !m || !md_is_proxied(&svc->spec.labels))
		return NEVER;
	struct node_requests new = { .at = now, .last = *r };
	mesh_id_set(new.node.s, node);
	new.last.rate = r->rate < RATE_MAX ? r->rate : RATE_MAX;
	new.last.answer_ns = r->answer_ns < ANSWER_MAX ? r->answer_ns : ANSWER_MAX;
	size_t i = 0;
	while (i < m->requests.len && !ID_EQ(m->requests.data[i].node, new.node))
		i++;
	if (i < m->requests.len)
		m->requests.data[i] = new;
	else
		vec_push(&m->requests, new);
	int64_t soon = next_second(now);
	m->scale_at = soon < m->scale_at ? soon : m->scale_at;
	return soon;
}

int64_t autoscaler_report(struct orch *orch, const char *node, const struct wire_loads *l, int64_t now)
{
	int64_t at = NEVER;
	for (size_t i = 0; i < l->requests.n; i++) {
		int64_t soon = note_requests(orch, node, &l->requests.v[i], now);
		at = soon < at ? soon : at;
	}
	LIST_EACH(&l->services, const struct wire_load, load) {
		/* Only the nodes that run a service's tasks have a say. */
		if (!sched_count(orch->sched, load->service.s, node))
			continue;
		if (call_sharers(orch, load, now) == now)
			at = now;
		struct scaled *m = map_get(&autoscaler_of(orch)->services, load->service.s);
		if (!m)
			continue;
		note(m, node, load, now);
		int64_t soon = next_second(now);
		at = soon < at ? soon : at;
		m->scale_at = soon < m->scale_at ? soon : m->scale_at;
	}
	return at;
}

void autoscaler_wake(struct orch *orch, const struct str_list *services, int64_t now)
{
	for (size_t i = 0; i < services->n; i++) {
		CLEAN_STRS struct str_list ids = { 0 };
		takers(orch, services->v[i], &ids);
		for (size_t k = 0; k < ids.n; k++)
			(void)call(orch, ids.v[k], now, now);
	}
}

/* ---- decisions ---- */

/* The reports of nodes that run tasks of it now. Caller frees. */
static struct autoscale_load *present_loads(struct orch *orch, struct scaled *m, size_t *n)
{
	struct autoscale_load *v = xcalloc(m->loads.len + 1, sizeof(*v));
	*n = 0;
	for (size_t i = m->loads.len; i-- > 0;) {
		if (!sched_count(orch->sched, m->id, m->loads.data[i].node.s)) {
			vec_remove(&m->loads, i);
			continue;
		}
		v[*n] = m->loads.data[i].last;
		if (v[*n].at > orch->now)
			v[*n].at = orch->now; /* the clock was set back */
		(*n)++;
	}
	return v;
}

/* Forgets the reports that are not fresh. */
static void add_up_requests(const struct orch *orch, struct scaled *m, struct autoscale_now *in)
{
	double ns = 0;
	for (size_t i = m->requests.len; i-- > 0;) {
		const struct node_requests *r = &m->requests.data[i];
		if (llabs(orch->now - r->at) > AUTOSCALE_FRESH) {
			vec_remove(&m->requests, i);
			continue;
		}
		in->requests += r->last.rate;
		ns += (double)r->last.rate * (double)r->last.answer_ns;
	}
	in->answer_ns = in->requests ? (uint64_t)(ns / (double)in->requests) : 0;
}

/* Counts tasks that run, and those that have waited in vain for a place. */
static void count_tasks(const struct orch *orch, const struct md_service *svc, struct autoscale_now *in)
{
	struct store_list l = store_tasks_of_service(orch->s, svc->meta.id);
	uint64_t placed = 0, waiting = 0;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (!md_task_wanted(t) || *t->move)
			continue;
		/* The update of a spec that has just changed begins later in this step. */
		in->updating |= !svc->update_status && !orch_task_current(orch, svc, t);
		in->running += t->status.state == MD_TASK_RUNNING;
		in->serving += task_ready(t);
		in->ejected += task_serving(t) == SERVING_EJECTED;
		in->hung |= task_ejected(t) && task_ejected(t)->fault == DP_PORT_HUNG;
		placed += t->status.state >= MD_TASK_ASSIGNED;
		if (t->status.state < MD_TASK_ASSIGNED && t->status.err && *t->status.err &&
		    llabs(orch->now - t->meta.created_at) > WAITS_IN_VAIN) {
			waiting++;
			in->full = t->status.err;
		}
	}
	if (waiting)
		in->fits = placed;
}

/* How many of n more tasks would find a node. why: what the others would lack. */
static uint64_t room_for(struct orch *orch, const struct md_service *svc, uint64_t n, char why[SCHED_TEXT_MAX])
{
	struct md_task like = task_like(svc);
	char detail[SCHED_TEXT_MAX];
	uint64_t placed = 0;
	struct sched_batch *batch = sched_batch_new(orch->sched, &like, orch->now);
	for (; placed < n; placed++) {
		struct md_task t = like;
		snprintf(t.meta.id, sizeof(t.meta.id), "room%llu", (unsigned long long)placed);
		if (!sched_place(batch, &t))
			break;
		sch_list_clear(&md_generic_schema, &t.generic);
	}
	if (placed < n)
		sched_explain(orch->sched, &like, why, detail);
	sched_batch_free(batch);
	for (uint64_t i = 0; i < placed; i++) {
		char id[MESH_ID_LEN + 1];
		snprintf(id, sizeof(id), "room%llu", (unsigned long long)i);
		sched_task_del(orch->sched, id);
	}
	return placed;
}

static uint64_t cpu_limit(const struct md_service_spec *s)
{
	const struct md_resource_requirements *r = s->task.resources;
	return r && r->limits && r->limits->nano_cpus > 0 ? (uint64_t)r->limits->nano_cpus / 1000000 : 0;
}

/*
 * Times from a clock that was ahead would keep a service asleep, awake or at its floor until then. The last choice counts
 * as a second old, so that a client who has just called wakes the service.
 */
static const struct md_service *in_time(struct orch *orch, struct scaled *m, const struct md_service *svc)
{
	int64_t soon = orch->now + NS_PER_SEC;
	if (m->called > soon)
		m->called = 0;
	if (svc->scale->since <= soon && svc->scale->floor_until <= soon + SCALE_HELD)
		return svc;
	struct md_service *e = orch_edit_service(orch, m->id);
	if (e->scale->since > soon)
		e->scale->since = orch->now - NS_PER_SEC;
	if (e->scale->floor_until > soon + SCALE_HELD)
		e->scale->floor_until = orch->now + SCALE_HELD;
	return e;
}

static void note_withheld(struct orch *orch, struct scaled *m, const struct md_scale *s,
                          const struct autoscale_choice *c)
{
	bool ends = c->withheld == AUTOSCALE_NOT_WITHHELD && s->withheld;
	bool news = c->withheld == AUTOSCALE_WITHHELD && !streq(s->withheld, c->why) &&
	            (!s->withheld || llabs(orch->now - m->withheld_at) > WITHHELD_STAYS);
	if (!ends && !news)
		return;
	struct md_scale *e = orch_edit_service(orch, m->id)->scale;
	free(e->withheld);
	e->withheld = ends ? NULL : xstrdup(c->why);
	m->withheld_at = orch->now;
}

static int64_t decide(struct orch *orch, struct scaled *m, const struct md_service *svc)
{
	svc = in_time(orch, m, svc);
	struct autoscale_now in = { .target = svc->scale->target,
		                    .since = svc->scale->since,
		                    .cpu_limit = cpu_limit(&svc->spec),
		                    .fits = UINT64_MAX,
		                    .now = orch->now };
	struct autoscale_memory before = m->scale;
	struct autoscale_choice c;
	char why[SCHED_TEXT_MAX] = "";
	if (!md_autoscale_of(&svc->spec, &in.want))
		return NEVER;
	bool held = svc->scale->floor && svc->scale->floor_until > orch->now;
	in.floor = held ? svc->scale->floor : 0;
	count_tasks(orch, svc, &in);
	CLEAN_FREE struct autoscale_load *loads = present_loads(orch, m, &in.n);
	in.loads = loads;
	add_up_requests(orch, m, &in);
	int update = svc->update_status ? svc->update_status->state : MD_UPDATE_NONE;
	in.updating |= update == MD_UPDATE_UPDATING || update == MD_UPDATE_ROLLBACK_STARTED;
	if (sleep_choose(&in, svc->scale->since, m->called, &c)) {
		m->scale = (struct autoscale_memory){ 0 };
		m->needs = 0;
		scale_set(orch_edit_service(orch, m->id)->scale, c.target, orch->now, c.why);
		orch_dirty(orch, m->id);
		return NEVER;
	}
	int64_t rests = c.again;
	autoscale_choose(&in, &m->scale, &c);
	if ((!m->scale.more_since || c.withheld == AUTOSCALE_WITHHELD) && llabs(orch->now - m->needs_at) >= NEED_STAYS)
		m->needs = 0;
	if (c.target > in.target) {
		uint64_t more = c.target - in.target, room = room_for(orch, svc, more, why);
		if (room < more) {
			m->needs = c.target;
			m->needs_at = orch->now;
			in.fits = in.target + room;
			in.full = why;
			m->scale = before;
			autoscale_choose(&in, &m->scale, &c);
		}
	}
	if (c.target != in.target) {
		scale_set(orch_edit_service(orch, m->id)->scale, c.target, orch->now, c.why);
		orch_dirty(orch, m->id);
	} else {
		note_withheld(orch, m, svc->scale, &c);
	}
	rests = rests < c.again ? rests : c.again;
	return held && svc->scale->floor_until < rests ? svc->scale->floor_until : rests;
}

static void step_service(struct orch *orch, struct scaled *m)
{
	const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, m->id);
	/* The change that gives a service its struct md_scale leads to another step. */
	m->scale_at = svc && svc->scale ? decide(orch, m, svc) : NEVER;
	svc = store_tx_get(orch->tx, STORE_SERVICE, m->id);
	if (svc && !scale_follows(svc))
		scale_follow(orch_edit_service(orch, m->id), orch->now);
}

void autoscaler_step(struct feature_ctx *c)
{
	struct autoscaler *a = c->data;
	c->due = NEVER;
	MAP_FOREACH(&a->services, e) {
		struct scaled *m = e->value;
		if (m->scale_at <= c->orch->now &&
		    store_tx_takes(c->orch->tx, store_object_bytes(c->orch->s, STORE_SERVICE, m->id)))
			step_service(c->orch, m);
		c->due = MIN(c->due, m->scale_at);
	}
}

void autoscaler_each_lacking(struct orch *orch, autoscaler_lacking_fn fn, void *arg)
{
	char why[SCHED_TEXT_MAX];
	MAP_FOREACH(&autoscaler_of(orch)->services, e) {
		const struct scaled *m = e->value;
		const struct md_service *svc = store_tx_get(orch->tx, STORE_SERVICE, m->id);
		if (!svc || !svc->scale || !svc->scale->target || m->needs <= svc->scale->target)
			continue;
		uint64_t more = m->needs - svc->scale->target;
		fn(arg, svc, more - room_for(orch, svc, more, why));
	}
}

/* A task that a client has woken is waited for even if nothing is known of its ports. */
void autoscaler_new_task(struct feature_ctx *c, const struct md_service *svc, const struct listened *earlier,
                         struct md_task *t)
{
	const struct autoscaler *a = c->data;
	const struct scaled *m = map_get(&a->services, svc->meta.id);
	bool woken = m && m->called && c->orch->now - m->called < CALLED_NS;
	if (!woken || !earlier || earlier->known || t->awaited.n)
		return;
	(void)LIST_ADD(&t->awaited);
	t->awaited_s = TASK_AWAITED_S;
}
