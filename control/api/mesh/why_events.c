/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The events "problem" and "well" of services. A service is assessed soon after one of its tasks has failed, once when its
 * tasks have run for a while, and again and again while it has a problem. A cluster at rest is asked nothing.
 */
#include "control/api/mesh/why.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define TICK_MS 500
#define FAILED_MS 500
#define STARTED_MS 10000 /* by then a program listens, and has called those that it needs */
#define AGAIN_MS 5000    /* while a service has a problem; it doubles ... */
#define AGAIN_MAX_MS 60000
#define ROUND_MAX 64 /* services in one question to the nodes */

struct watched {
	uint64_t due; /* loop time; 0: it is being assessed */
	uint64_t again_ms;
	enum finding_code code; /* of the last event "problem"; FOUND_NONE: it is well */
};
struct why_events {
	struct api *api;
	uv_timer_t timer;
	struct map services;      /* id -> struct watched */
	struct map firsts;        /* id -> struct why_first */
	struct why_subject round; /* the services that the nodes are being asked about */
};

const struct map *why_events_firsts(const struct api *a)
{
	return a->why ? &a->why->firsts : NULL;
}

static void forget_first(struct why_events *e, const char *id)
{
	struct why_first *first = map_del(&e->firsts, id);
	if (first)
		free(first->text);
	free(first);
}

static void forget(struct why_events *e, const char *id)
{
	forget_first(e, id);
	free(map_del(&e->services, id));
}

static void remember_first(struct why_events *e, const struct store *s, const struct md_service *v,
                           const struct why_facts *facts)
{
	const struct why_first *known = map_get(&e->firsts, v->meta.id);
	struct why_first first;
	if (known && known->spec_version == v->spec_version.index)
		return;
	forget_first(e, v->meta.id);
	if (why_first_failure(s, v, facts, &first))
		map_put(&e->firsts, v->meta.id, xmemdup(&first, sizeof(first)));
}

/* f: NULL if the service is well. */
static void emit(struct api *a, const struct md_service *v, const struct finding *f)
{
	CLEAN_SMAP struct str_map attrs = { 0 };
	smap_set(&attrs, "name", v->spec.name);
	if (f) {
		smap_set(&attrs, "cause", f->cause);
		smap_set(&attrs, "severity", f->severity == FINDING_ERROR ? "error" : "warning");
		smap_set(&attrs, "reason", f->text);
		smap_set(&attrs, "mend", f->mend ? f->mend : "");
	}
	api_event(a, "swarm", "service", f ? "problem" : "well", v->meta.id, &attrs);
}

/* Such a note becomes an error if the program does not open its port in time. */
static bool awaits_port(const struct why_answer *a)
{
	LIST_EACH(&a->findings, const struct finding, f)
		if (FINDING_IS(f, FOUND_LISTEN, FOUND_PORT, FOUND_SOME_PORTS))
			return true;
	return false;
}

static void assess(struct why_events *e, const struct store *s, const struct md_service *v, struct why_facts *facts)
{
	struct watched *w = map_get(&e->services, v->meta.id);
	char *id = (char *)(uintptr_t)v->meta.id;
	const struct why_subject subject = { WHY_SERVICE, v->spec.name, id, { &id, 1 } };
	struct why_answer answer;
	if (!w)
		return;
	why_answer_of(e->api, s, &subject, facts, NULL, &answer);
	const struct finding *f = answer.well ? NULL : &answer.findings.v[0];
	enum finding_code code = f ? f->code : FOUND_NONE;
	if (w->code != code) {
		emit(e->api, v, f);
		w->code = code;
		w->again_ms = 0;
	}
	if (f)
		remember_first(e, s, v, facts);
	w->again_ms = !w->again_ms ? AGAIN_MS : 2 * w->again_ms < AGAIN_MAX_MS ? 2 * w->again_ms : AGAIN_MAX_MS;
	/* A task that is still starting may become a problem without a change in the store. */
	if (!w->due && (f || awaits_port(&answer) || why_is_starting(s, v)))
		w->due = uv_now(e->api->loop) + w->again_ms;
	if (!w->due)
		forget(e, v->meta.id);
	sch_clear(&why_answer_schema, &answer);
}

static void on_facts(void *arg, const struct store *s, struct why_facts *facts)
{
	struct api *a = arg;
	struct why_events *e = a->why;
	if (!e)
		return;
	why_facts_hide_files(facts); /* read-only users get events too */
	for (size_t i = 0; i < e->round.services.n; i++) {
		const struct md_service *v = s ? store_get(s, STORE_SERVICE, e->round.services.v[i]) : NULL;
		if (v)
			assess(e, s, v, facts);
		else
			forget(e, e->round.services.v[i]);
	}
	why_subject_fini(&e->round);
}

static void on_tick(uv_timer_t *timer)
{
	struct why_events *e = timer->data;
	const struct store *s = e->api->ops->store(e->api->arg);
	if (!e->services.count)
		(void)uv_timer_stop(timer);
	if (e->round.services.n)
		return;
	MAP_FOREACH(&e->services, entry) {
		struct watched *w = entry->value;
		if (!s) {
			forget(e, entry->key);
		} else if (w->due <= uv_now(timer->loop) && e->round.services.n < ROUND_MAX) {
			w->due = 0;
			strs_add(&e->round.services, entry->key);
		}
	}
	e->round.only_services = true;
	if (e->round.services.n)
		why_ask_start(e->api, s, &e->round, false, on_facts, e->api);
}

static void look_within(struct api *a, const char *service, uint64_t ms)
{
	if (!a->why) {
		a->why = XNEW(struct why_events);
		a->why->api = a;
		(void)uv_timer_init(a->loop, &a->why->timer); /* cannot fail */
		a->why->timer.data = a->why;
		api_handle_opened(a);
	}
	struct why_events *e = a->why;
	if (!map_has(&e->services, service))
		map_put(&e->services, service, XNEW(struct watched));
	struct watched *w = map_get(&e->services, service);
	/* A service that is known to have a problem need not be assessed at each failure. */
	uint64_t due = uv_now(a->loop) + (w->code && ms < AGAIN_MS ? AGAIN_MS : ms);
	if (!w->due || due < w->due)
		w->due = due;
	if (!uv_is_active((uv_handle_t *)&e->timer))
		(void)uv_timer_start(&e->timer, on_tick, TICK_MS, TICK_MS);
}

static void on_task(struct api *a, const struct md_task *old, const struct md_task *t)
{
	int state = t->status.state;
	bool moved = !old || old->status.state != state;
	if (ID_EMPTY(t->service) || (!moved && streq(old->status.err, t->status.err)))
		return;
	bool failed = (t->status.err && *t->status.err) || (state == MD_TASK_COMPLETE && !t->job_iteration);
	look_within(a, t->service.s, failed ? FAILED_MS : STARTED_MS);
}

static void on_service(struct api *a, const struct md_service *old, const struct md_service *v)
{
	int was = old && old->update_status ? old->update_status->state : MD_UPDATE_NONE;
	int is = v->update_status ? v->update_status->state : MD_UPDATE_NONE;
	if (is != was && is != MD_UPDATE_UPDATING && is != MD_UPDATE_COMPLETED)
		look_within(a, v->meta.id, FAILED_MS);
	else if (!old || old->meta.version.index != v->meta.version.index)
		look_within(a, v->meta.id, STARTED_MS);
}

static void on_node(struct api *a, const struct md_node *old, const struct md_node *n)
{
	const struct store *s = old && old->status.state != n->status.state ? a->ops->store(a->arg) : NULL;
	struct store_list l = s ? store_tasks_of_node(s, n->meta.id) : (struct store_list){ 0 };
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (md_task_wanted(t) && !ID_EMPTY(t->service))
			look_within(a, t->service.s, STARTED_MS);
	}
}

void api_why_on_store_event(struct api *a, const struct store_event *ev)
{
	if (a->closing)
		return;
	if (ev->object == STORE_SERVICE && !ev->new && a->why)
		forget(a->why, ((const struct md_meta *)ev->old)->id);
	else if (ev->object == STORE_SERVICE && ev->new)
		on_service(a, ev->old, ev->new);
	else if (ev->object == STORE_TASK && ev->new)
		on_task(a, ev->old, ev->new);
	else if (ev->object == STORE_NODE && ev->new)
		on_node(a, ev->old, ev->new);
}

static void on_closed(uv_handle_t *h)
{
	struct why_events *e = h->data;
	struct api *a = e->api;
	MAP_FOREACH(&e->services, entry)
		forget(e, entry->key);
	map_fini(&e->services);
	map_fini(&e->firsts);
	why_subject_fini(&e->round);
	free(e);
	api_handle_closed(a);
}

void why_events_close(struct api *a)
{
	struct why_events *e = TAKE(a->why);
	if (e)
		uv_close((uv_handle_t *)&e->timer, on_closed);
}
