/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/meter/tally.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/os/clock.h"
#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/features/door/meter/access.h"
#include "control/why/state.h"

#define RATE_MIN 20 /* A rate below this many requests in 1000 s counts as none. */
#define CALLER_TIMEOUT_NS (3600 * NS_PER_SEC)
#define SWEEP_EVERY_NS (60 * NS_PER_SEC)
#define PERIOD_NS (10 * NS_PER_SEC)
#define REFUSED_MAX 256 /* So many different refusals wait for the owner. */
#define PERIODS 6       /* This many periods make up the last minute. */

/* The proxy's clock has whole milliseconds, so a limit of 1 ms would say little. */
static const uint32_t limits_ms[] = { 2, 5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 30000 };
#define LIMITS ARRAY_SIZE(limits_ms)
#define NUMBER_TEXT_MAX 12

struct code_count {
	uint32_t code;
	uint64_t count;
};
struct code_counts VEC(struct code_count); /* The entries are sorted by code. */

struct period {
	int64_t number; /* This is the time divided by PERIOD_NS. */
	uint32_t requests, failed, streaks;
	uint64_t ms;
};

struct row {
	char *name; /* This is a host, or DOOR_CALLER followed by a caller. */
	service_id service;
	char *service_name;             /* It is NULL until a route gives the name. */
	struct code_counts codes, grpc; /* A failed gRPC call counts in both. */
	uint64_t failed;                /* This counts the requests for which door_line_failed() is true. */
	struct period recent[PERIODS];
	uint64_t buckets[LIMITS + 1]; /* These count forwarded requests by limits_ms. The last one has no limit. */
	uint64_t ms;                  /* This is the total time of forwarded requests. */

	uint32_t failures;                   /* This counts the failures since the last success. */
	uint32_t failure_code, failure_grpc; /* These are the statuses of the last failure. */
	bool by_task;                        /* The last failure was a task's answer. */
	int64_t failed_at, served_at, heard_at;
	int64_t pause_ns;     /* This is the longest pause between two of the failures. */
	task_id abandoned_at; /* The last failure was a client that gave up on this task. Else the id is empty. */
	bool routed;          /* match_routes() sets this in the rows that stay. */
	int64_t succeeded_at; /* The last page was sent then; served_at also counts redirects and some 4xx. */
	task_id succeeded_by;
	int64_t error_at; /* The last request that `recent` counts as failed came at this time. */
};

struct demand {
	uint64_t count, ms; /* These sum the requests and their times since the last report. */
	double rate, busy;  /* These are the requests per second, and how many are under way on average. */
};

static void row_free(struct row *r)
{
	free(r->name);
	free(r->service_name);
	vec_fini(&r->codes);
	vec_fini(&r->grpc);
	free(r);
}

static void forget_routes(struct tally *t)
{
	MAP_FOREACH(&t->routes, e)
		sch_free(&door_route_schema, e->value);
	map_fini(&t->routes);
}

void tally_fini(struct tally *t)
{
	MAP_FOREACH(&t->rows, e)
		row_free(e->value);
	MAP_FOREACH(&t->demands, e)
		free(e->value);

	forget_routes(t);
	shares_fini(&t->shares);
	pauses_fini(&t->pauses);
	map_fini(&t->rows);
	map_fini(&t->demands);
	map_fini_with(&t->answers, free);
	buf_fini(&t->partial);
	buf_fini(&t->access);
	vec_fini(&t->refused);
	*t = (struct tally){ 0 };
}

/* ---- rows and routes ---- */

#define KEY_MAX (DOOR_HOST_MAX + MESH_ID_LEN + 2)

static const service_id no_service;

static bool is_caller(const char *name)
{
	return *name == *DOOR_CALLER;
}

static bool name_is_valid(const char *name)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_.:-";
	if (!is_caller(name))
		return door_host_is_valid(name);

	const char *caller = name + strlen(DOOR_CALLER);
	return *caller && strspn(caller, letters) == strlen(caller);
}

static const char *key_of(const char *name, const service_id *service, char key[KEY_MAX])
{
	size_t n = MIN(strlen(name), DOOR_HOST_MAX);
	memcpy(key, name, n);
	key[n] = ' ';
	memcpy(key + n + 1, service->s, sizeof(service->s));
	return key;
}

void tally_follow(struct tally *t, bool snapshot, const struct door_delta *d)
{
	if (snapshot) {
		forget_routes(t);
		t->whole = t->changed = true;
	}

	LIST_EACH(&d->changes, const struct door_change, c) {
		if ((c->kind != DOOR_ROUTE && c->kind != DOOR_INTERNAL) || !c->route)
			continue;

		CLEAN_FREE char *key =
			xasprintf("%s%s", c->kind == DOOR_INTERNAL ? DOOR_CALLER : "", c->route->service.s);
		sch_free(&door_route_schema, map_del(&t->routes, key));
		if (!c->del)
			map_put(&t->routes, key, sch_dup(&door_route_schema, c->route));
		t->changed = true;
	}
}

static void mark_row(struct row *r, const char *service_name)
{
	r->routed = true;
	if (service_name && !streq(r->service_name, service_name))
		str_set(&r->service_name, service_name);
}

static void mark(struct tally *t, const char *host, const service_id *service, const char *service_name)
{
	char key[KEY_MAX];
	struct row *r = map_get(&t->rows, key_of(host, service, key));
	if (r)
		mark_row(r, service_name);
}

/* Adds the route's targets to the maps, by their services' ids. They are borrowed. */
static void add_targets(struct map *all, struct map *not_by_load, const struct door_route *route)
{
	LIST_EACH(&route->targets, struct door_target, to) {
		map_put(all, to->service.s, to);
		if (!route->by_load || route->affinity_s)
			map_put(not_by_load, to->service.s, to);
	}
}

/* No route names its callers, so their rows end with the called service, or after a long silence. */
static void mark_callers(struct tally *t, const struct map *targets, int64_t now)
{
	MAP_FOREACH(&t->rows, e) {
		struct row *r = e->value;
		const struct door_target *to = map_get(targets, r->service.s);
		bool exists = to || (ID_EMPTY(r->service) && t->routes.count);
		if (is_caller(r->name) && exists && now - r->heard_at < CALLER_TIMEOUT_NS)
			mark_row(r, to ? to->name : NULL);
	}
}

static void follow_shares(struct tally *t, const struct map *targets)
{
	CLEAN_MAP struct map services = { 0 };
	MAP_FOREACH(targets, e) {
		const struct door_target *target = e->value;
		if (target->avoids_errors)
			map_put(&services, e->key, NULL);
	}
	shares_follow(&t->shares, &services);
}

/* A pause applies to all routes to a task, so each of them must balance by load. */
static void follow_pauses(struct tally *t, const struct map *targets, const struct map *not_by_load)
{
	CLEAN_MAP struct map services = { 0 };
	MAP_FOREACH(targets, e)
		if (!map_has(not_by_load, e->key))
			map_put(&services, e->key, NULL);
	pauses_follow(&t->pauses, &services);
}

static void mark_hosts(struct tally *t, const struct door_route *route)
{
	for (size_t i = 0; i < route->hosts.n; i++) {
		const char *host = route->hosts.v[i];
		mark(t, host, &no_service, NULL);
		mark(t, host, &route->service, route->name);
		LIST_EACH(&route->targets, const struct door_target, target)
			mark(t, host, &target->service, target->name);
	}
}

static void sweep_rows(struct tally *t)
{
	MAP_FOREACH(&t->rows, e) {
		struct row *r = e->value;
		if (r->routed)
			r->routed = false;
		else
			row_free(map_del(&t->rows, e->key));
	}
}

/* Gives the rows the names of their services, and frees those that belong to no route. */
static void match_routes(struct tally *t, int64_t now)
{
	if (!t->whole || !t->changed)
		return;
	t->changed = false;

	CLEAN_MAP struct map targets = { 0 };
	CLEAN_MAP struct map not_by_load = { 0 };
	MAP_FOREACH(&t->routes, e) {
		const struct door_route *route = e->value;
		add_targets(&targets, &not_by_load, route);
		LIST_EACH(&route->routes, const struct door_route, inner)
			add_targets(&targets, &not_by_load, inner);
		mark_hosts(t, route);
	}
	if (t->routes.count)
		mark(t, "", &no_service, NULL);
	mark_callers(t, &targets, now);

	follow_shares(t, &targets);
	follow_pauses(t, &targets, &not_by_load);
	sweep_rows(t);
}

static struct row *ensure_row(struct tally *t, const struct door_line *l)
{
	char key[KEY_MAX];
	const char *name = l->name;
	const service_id *service = &l->service;
	struct row *r = map_get(&t->rows, key_of(name, service, key));
	if (r)
		return r;

	if (!name_is_valid(name) || t->rows.count >= TALLY_ROWS_MAX) {
		name = is_caller(name) ? DOOR_NO_CALLER : "";
		service = &no_service;
		r = map_get(&t->rows, key_of(name, service, key));
		if (r)
			return r;
	}

	r = XNEW(struct row);
	*r = (struct row){ .name = xstrdup(name), .service = *service };
	map_put(&t->rows, key, r);
	t->changed = true;
	return r;
}

/* ---- counting ---- */

static void count_code(struct code_counts *all, uint32_t code)
{
	size_t i = 0;
	while (i < all->len && all->data[i].code < code)
		i++;

	if (i == all->len || all->data[i].code != code) {
		vec_push(all, (struct code_count){ 0 });
		memmove(&all->data[i + 1], &all->data[i], (all->len - 1 - i) * sizeof(*all->data));
		all->data[i] = (struct code_count){ .code = code };
	}
	all->data[i].count++;
}

static bool is_4xx(uint32_t code)
{
	return code / 100 == 4;
}

static bool is_failing(const struct row *r)
{
	return r->failures && !is_4xx(r->failure_code);
}

static void count_recent(struct row *r, const struct door_line *l, int64_t now)
{
	int64_t number = now / PERIOD_NS;
	struct period *p = &r->recent[number % PERIODS];
	if (p->number != number)
		*p = (struct period){ .number = number };

	p->requests++;
	p->ms += l->ms;
	if (!door_line_failed(l))
		return;

	p->failed++;
	if (!is_failing(r))
		p->streaks++;
	r->error_at = now;
}

/* A program that refuses one request after another may be misconfigured. One that asks for a login works. */
static bool refuses_all(const struct row *r, const struct door_line *l)
{
	return l->answered && !is_failing(r) && is_4xx(l->code) && l->code != 401;
}

static uint32_t failure_code_of(const struct door_line *l)
{
	if (l->not_http)
		return DOOR_CODE_NOT_HTTP;
	return door_line_abandoned(l) ? DOOR_CODE_NONE : l->code;
}

static void count_failure(struct row *r, const struct door_line *l, int64_t now)
{
	if (now - r->failed_at > WHY_PAUSE_MAX_NS)
		r->failures = 0;
	r->pause_ns = r->failures ? MAX(r->pause_ns, now - r->failed_at) : 0;
	r->abandoned_at = door_line_abandoned(l) ? l->task : (task_id){ 0 };

	r->failures++;
	r->failure_code = failure_code_of(l);
	r->failure_grpc = door_line_failed(l) ? l->grpc : 0;
	r->by_task = l->answered;
	r->failed_at = now;
}

static void count_served(struct row *r, const struct door_line *l, int64_t now)
{
	/* A program whose pages all fail still answers 404 when the browser asks for an icon. */
	if (l->code == 404 && r->by_task)
		return;

	r->failures = 0;
	r->served_at = now;
	if (l->code < 300 || l->code == 304) {
		r->succeeded_at = now;
		r->succeeded_by = l->task;
	}
}

static void count_result(struct row *r, const struct door_line *l, int64_t now)
{
	/* HAProxy 3.0 blames the client for half of the answers that a task breaks off. */
	if (l->abort == DOOR_ABORT_CLIENT && r->failures && r->failure_code == 200)
		return;

	if (door_line_failed(l)) {
		if (is_4xx(r->failure_code))
			r->failures = 0;
		count_failure(r, l, now);
	} else if (refuses_all(r, l)) {
		count_failure(r, l, now);
	} else if (l->answered) {
		count_served(r, l, now);
	}
}

static void count_duration(struct row *r, uint32_t ms)
{
	size_t i = 0;
	while (i < LIMITS && ms > limits_ms[i])
		i++;

	r->buckets[i]++;
	r->ms += ms;
}

static void count_demand(struct tally *t, const struct row *r, uint32_t ms)
{
	struct demand *d = MAP_ENSURE(&t->demands, r->service.s, struct demand);
	d->count++;
	d->ms += ms;
}

/* Until the routes have come, the id stands for the name. */
static const char *service_text(const struct row *r)
{
	return r->service_name ? r->service_name : r->service.s;
}

/* The routes are asked first, because a new row does not have its service's name yet. */
static const char *service_name_of(const struct tally *t, const struct row *r)
{
	const struct door_route *route = map_get(&t->routes, r->service.s);
	return route ? route->name : service_text(r);
}

static void count_refused(struct tally *t, const struct door_line *l)
{
	struct dp_refused r;
	if (!door_line_refused(l, &r))
		return;

	VEC_EACH(&t->refused, struct dp_refused, known)
		if (!memcmp(&known->from, &r.from, sizeof(r.from)) && known->port == r.port &&
		    ID_EQ(known->service, r.service)) {
			known->count++;
			return;
		}
	if (t->refused.len < REFUSED_MAX)
		vec_push(&t->refused, r);
}

static void count_line(struct tally *t, const char *text, size_t n, int64_t now)
{
	struct door_line l;
	if (!door_line_parse(text, n, &l))
		return;

	struct row *r = ensure_row(t, &l);
	l.in_circle = door_circles_follow(&t->circles, text, n, r->succeeded_at, now);
	if (l.more_len && !is_caller(l.name))
		door_access_format(&l, service_name_of(t, r), &t->access);

	r->heard_at = now;
	if (door_line_failed(&l))
		r->failed++;
	count_code(&r->codes, l.code);
	if (l.grpc)
		count_code(&r->grpc, l.grpc);
	count_recent(r, &l, now);
	count_result(r, &l, now);
	count_refused(t, &l);
	if (l.answered && !door_line_failed(&l) && !ID_EMPTY(l.task))
		*MAP_ENSURE(&t->answers, l.task.s, int64_t) = now;
	if (!l.forwarded)
		return;

	count_duration(r, l.ms);
	shares_count(&t->shares, &l, now);
	pauses_count(&t->pauses, &l, now);
	if (!ID_EMPTY(r->service))
		count_demand(t, r, l.ms);
}

/* The beginning of a line that is too long is enough to refuse it. */
static void keep_partial(struct buf *partial, const char *p, size_t n)
{
	size_t room = DOOR_LINE_MAX + 1 - partial->len;
	buf_put(partial, p, MIN(n, room));
}

/* Counts the line that ends with these bytes. Its beginning may have come earlier. */
static void finish_line(struct tally *t, const char *text, size_t len, int64_t now)
{
	if (t->partial.len) {
		keep_partial(&t->partial, text, len);
		text = (const char *)t->partial.data;
		len = t->partial.len;
	}

	if (len <= DOOR_LINE_MAX)
		count_line(t, text, len, now);
	t->partial.len = 0;
}

void tally_feed(struct tally *t, const char *p, size_t n, int64_t now)
{
	const char *end = p + n;
	while (p < end) {
		const char *newline = memchr(p, '\n', (size_t)(end - p));
		if (!newline) {
			keep_partial(&t->partial, p, (size_t)(end - p));
			break;
		}
		finish_line(t, p, (size_t)(newline - p), now);
		p = newline + 1;
	}

	match_routes(t, now);
}

/* Half of each rate comes from the time since the last report, and half from before. */
static void update_rates(struct demand *d, double seconds)
{
	double rate = (double)d->count / seconds;
	double busy = (double)d->ms / 1000 / seconds;
	if (d->rate > 0) {
		rate = (d->rate + rate) / 2;
		busy = (d->busy + busy) / 2;
	}

	*d = (struct demand){ .rate = rate, .busy = busy };
}

/* A service whose requests have ended is reported with a rate of 0, and then forgotten. */
static void report_demands(struct tally *t, double seconds, struct wire_loads *out)
{
	MAP_FOREACH(&t->demands, e) {
		struct demand *d = e->value;
		update_rates(d, seconds);

		struct wire_requests *r = LIST_ADD(&out->requests);
		mesh_id_set(r->service.s, e->key);
		if (d->rate * 1000 >= RATE_MIN) {
			r->rate = (uint64_t)(d->rate * 1000);
			r->answer_ns = (uint64_t)(d->busy / d->rate * NS_PER_SEC);
		} else {
			free(map_del(&t->demands, e->key));
		}
	}
}

static void sweep_answers(struct tally *t, int64_t now)
{
	MAP_FOREACH(&t->answers, e)
		if (now - *(const int64_t *)e->value > WHY_PAUSE_MAX_NS + WHY_ANSWERS_OTHERS_NS)
			free(map_del(&t->answers, e->key));
}

void tally_report(struct tally *t, int64_t now, struct wire_loads *out)
{
	if (now - t->swept_at >= SWEEP_EVERY_NS) {
		sweep_answers(t, now);
		t->swept_at = now;
		t->changed = true;
	}
	match_routes(t, now);
	shares_update(&t->shares, now);
	pauses_update(&t->pauses, now);

	if (t->reported_at && now > t->reported_at)
		report_demands(t, (double)(now - t->reported_at) / NS_PER_SEC, out);
	else
		map_free_values(&t->demands);
	t->reported_at = now;
}

/* ---- output ---- */

static int64_t age_of(int64_t at, int64_t now)
{
	return at ? MAX(now - at, 1) : 0;
}

static bool answers_others(const struct tally *t, const struct row *r)
{
	const int64_t *answered_at = map_get(&t->answers, r->abandoned_at.s);
	return answered_at && r->failed_at - *answered_at < WHY_ANSWERS_OTHERS_NS;
}

static void explain_row(const struct tally *t, const struct row *r, int64_t now, struct why_requests *out)
{
	*out = (struct why_requests){
		.service = r->service,
		.name = xstrdup(r->name),
		.failures = r->failures,
		.code = r->failure_code,
		.grpc = r->failure_grpc,
		.by_task = r->by_task,
		.failed_ns = age_of(r->failed_at, now),
		.served_ns = age_of(r->served_at, now),
		.succeeded_ns = age_of(r->succeeded_at, now),
		.succeeded_by = r->succeeded_by,
		.error_ns = age_of(r->error_at, now),
		.pause_ns = r->pause_ns,
		.answers_others = answers_others(t, r),
	};

	for (const struct period *p = r->recent; p < r->recent + PERIODS; p++) {
		if (now / PERIOD_NS - p->number >= PERIODS)
			continue;
		out->recent += p->requests;
		out->recent_failed += p->failed;
		out->recent_streaks += p->streaks;
		out->recent_ms += p->ms;
	}
}

struct explain_context {
	const struct tally *tally;
	const struct map *asked;
	struct why_record *out;
};

static void explain_task(const struct explain_context *x, const char *service, const char *task, struct why_share share)
{
	if (!map_has(x->asked, service) || x->out->shares.n == WHY_REQUESTS_MAX)
		return;

	mesh_id_set(share.task.s, task);
	*LIST_ADD(&x->out->shares) = share;
}

static void explain_share(void *arg, const char *service, const char *task, uint32_t percent)
{
	explain_task(arg, service, task, (struct why_share){ .percent = percent });
}

/* The share is full, because only errors lower it. */
static void explain_pause(void *arg, const char *service, const char *task)
{
	explain_task(arg, service, task, (struct why_share){ .percent = DOOR_SHARE_FULL, .slow = true });
}

static void explain_if_asked(const struct explain_context *x, const struct row *r, int64_t now)
{
	if (!map_has(x->asked, r->service.s) || x->out->requests.n == WHY_REQUESTS_MAX)
		return;
	explain_row(x->tally, r, now, LIST_ADD(&x->out->requests));
}

void tally_explain(const struct tally *t, const struct str_list *services, int64_t now, struct why_record *out)
{
	CLEAN_MAP struct map asked = { 0 };
	for (size_t i = 0; i < services->n; i++)
		map_put(&asked, services->v[i], NULL);

	struct explain_context x = { .tally = t, .asked = &asked, .out = out };
	MAP_FOREACH(&t->rows, e)
		if (is_failing(e->value))
			explain_if_asked(&x, e->value, now);
	MAP_FOREACH(&t->rows, e)
		if (!is_failing(e->value))
			explain_if_asked(&x, e->value, now);

	shares_each(&t->shares, explain_share, &x);
	pauses_each(&t->pauses, explain_pause, &x);
}

static const char *code_text(uint32_t code, char text[NUMBER_TEXT_MAX])
{
	if (code == DOOR_CODE_NONE)
		return "none";
	if (code == DOOR_CODE_PASSED)
		return "passthrough";

	snprintf(text, NUMBER_TEXT_MAX, "%u", code);
	return text;
}

/* Requests for host names and those between tasks are shown apart, so that a sum over the first is the front door's. */
static const struct view {
	bool callers;
	const char *member, *key, *label;
	const char *requests, *requests_help, *failures, *grpc, *seconds;
} views[] = {
	{ .callers = false,
	  .member = "Names",
	  .key = "Name",
	  .label = "name",
	  .requests = "mesh_http_requests_total",
	  .requests_help = "Requests that have ended at this node's proxy.",
	  .failures = "mesh_http_failures_total",
	  .grpc = "mesh_http_grpc_errors_total",
	  .seconds = "mesh_http_response_seconds" },
	{ .callers = true,
	  .member = "Callers",
	  .key = "Caller",
	  .label = "caller",
	  .requests = "mesh_http_internal_requests_total",
	  .requests_help = "Requests of this node's tasks that have ended at its proxy.",
	  .failures = "mesh_http_internal_failures_total",
	  .grpc = "mesh_http_internal_grpc_errors_total",
	  .seconds = "mesh_http_internal_response_seconds" },
};

static bool view_has(const struct view *v, const struct row *r)
{
	return is_caller(r->name) == v->callers;
}

static const char *name_text(const struct row *r)
{
	if (streq(r->name, DOOR_NO_CALLER))
		return "";
	if (is_caller(r->name))
		return r->name + strlen(DOOR_CALLER);
	return r->name;
}

static void write_buckets(const struct row *r, struct jw *w)
{
	jw_kopen(w, "Within", '{');
	for (size_t i = 0; i <= LIMITS; i++) {
		if (!r->buckets[i])
			continue;

		char limit[NUMBER_TEXT_MAX] = "+Inf";
		if (i < LIMITS)
			snprintf(limit, sizeof(limit), "%u", limits_ms[i]);
		jw_kint(w, limit, (int64_t)r->buckets[i]);
	}
	jw_close(w, '}');
}

static void write_row(const struct view *v, const struct row *r, struct jw *w)
{
	char text[NUMBER_TEXT_MAX];
	jw_open(w, '{');
	jw_kstr(w, v->key, name_text(r));
	jw_kstr(w, "ServiceID", r->service.s);
	jw_kstr(w, "Service", service_text(r));

	jw_kopen(w, "Codes", '{');
	VEC_EACH(&r->codes, const struct code_count, c)
		jw_kint(w, code_text(c->code, text), (int64_t)c->count);
	jw_close(w, '}');

	jw_kopen(w, "GRPCErrors", '{');
	VEC_EACH(&r->grpc, const struct code_count, c)
		jw_kint(w, door_grpc_text(c->code), (int64_t)c->count);
	jw_close(w, '}');

	jw_kint(w, "Failed", (int64_t)r->failed);
	jw_kint(w, "Milliseconds", (int64_t)r->ms);
	write_buckets(r, w);
	jw_close(w, '}');
}

void tally_write(const struct tally *t, struct jw *w)
{
	for (const struct view *v = views; v < views + ARRAY_SIZE(views); v++) {
		jw_kopen(w, v->member, '[');
		MAP_FOREACH(&t->rows, e)
			if (view_has(v, e->value))
				write_row(v, e->value, w);
		jw_close(w, ']');
	}
}

static void prom_codes(const struct view *v, const struct row *r, struct buf *out)
{
	char text[NUMBER_TEXT_MAX];
	VEC_EACH(&r->codes, const struct code_count, c)
		prom_u64(out, v->requests, c->count, v->label, name_text(r), "service", service_text(r), "code",
		         code_text(c->code, text), PROM_END);
}

static void prom_failures(const struct view *v, const struct row *r, struct buf *out)
{
	prom_u64(out, v->failures, r->failed, v->label, name_text(r), "service", service_text(r), PROM_END);
}

static void prom_grpc(const struct view *v, const struct row *r, struct buf *out)
{
	VEC_EACH(&r->grpc, const struct code_count, c)
		prom_u64(out, v->grpc, c->count, v->label, name_text(r), "service", service_text(r), "status",
		         door_grpc_text(c->code), PROM_END);
}

static void prom_histogram(const struct view *v, const struct row *r, struct buf *out)
{
	uint64_t all = 0;
	for (size_t i = 0; i <= LIMITS; i++)
		all += r->buckets[i];
	if (!all)
		return;

	const char *name = name_text(r);
	const char *service = service_text(r);
	uint64_t count = 0;
	char metric[64];
	snprintf(metric, sizeof(metric), "%s_bucket", v->seconds);
	for (size_t i = 0; i <= LIMITS; i++) {
		count += r->buckets[i];
		char limit[NUMBER_TEXT_MAX] = "+Inf";
		if (i < LIMITS)
			snprintf(limit, sizeof(limit), "%g", limits_ms[i] / 1000.0);
		prom_u64(out, metric, count, v->label, name, "service", service, "le", limit, PROM_END);
	}

	snprintf(metric, sizeof(metric), "%s_sum", v->seconds);
	prom_f64(out, metric, (double)r->ms / 1000, v->label, name, "service", service, PROM_END);
	snprintf(metric, sizeof(metric), "%s_count", v->seconds);
	prom_u64(out, metric, all, v->label, name, "service", service, PROM_END);
}

static void prom_view(const struct tally *t, const struct view *v, struct buf *out)
{
	prom_family(out, v->requests, "counter", v->requests_help);
	MAP_FOREACH(&t->rows, e)
		if (view_has(v, e->value))
			prom_codes(v, e->value, out);

	prom_family(out, v->failures, "counter", "Requests that got an error, or no whole answer.");
	MAP_FOREACH(&t->rows, e)
		if (view_has(v, e->value))
			prom_failures(v, e->value, out);

	prom_family(out, v->grpc, "counter", "gRPC calls that have failed before their first message.");
	MAP_FOREACH(&t->rows, e)
		if (view_has(v, e->value))
			prom_grpc(v, e->value, out);

	prom_family(out, v->seconds, "histogram", "Time until a task's answer began, of those that went to a task.");
	MAP_FOREACH(&t->rows, e)
		if (view_has(v, e->value))
			prom_histogram(v, e->value, out);
}

void tally_prom(const struct tally *t, struct buf *out)
{
	for (size_t i = 0; i < ARRAY_SIZE(views); i++)
		prom_view(t, &views[i], out);
}
