/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/os/log.h"
#include "base/core/mem.h"
#include "base/text/prom.h"
#include "control/features/addresses/node/addresses.h"
#include "control/model/network/address.h"
#include "control/model/objects/node.h"
#include "control/process/child_uv.h"

#define CALL_MS 30000
#define CALL_OUT_BYTES (1u << 20)
#define PAUSE_MIN_MS 1000
#define PAUSE_MAX_MS 60000
#define RELEASE_TRIES 5

/* What the program is told about an address. */
struct word {
	bool held;
	uint64_t claims; /* 0 unless held */
};

struct entry {
	struct addresses *all;
	char *addr;
	struct word is, told; /* told: by the last call, which may run or have failed */
	struct child *call;
	unsigned failures; /* of the calls that said told */
	uint64_t retry_at; /* uv_now */
	char *error;
};

struct addresses {
	const struct node_env *env;
	SCH_LIST(struct dp_address_status) states;
	struct map entries; /* address -> struct entry; only with a program */
	uv_timer_t retry;
	bool closing;
	unsigned users; /* the timer, and calls that run */
};

static void entry_free(struct entry *e)
{
	free(e->addr);
	free(e->error);
	free(e);
}

static void clear_states(struct addresses *a)
{
	while (a->states.n)
		sch_clear(&dp_address_status_schema, &a->states.v[--a->states.n]);
	free(TAKE(a->states.v));
}

static void unref(struct addresses *a)
{
	if (--a->users)
		return;
	map_fini_with(&a->entries, entry_free);
	clear_states(a);
	free(a);
}

/* ---- the program ---- */

static void advance(struct addresses *a);

static char *failure_text(const struct entry *e, int code, struct buf *errout)
{
	const char *verb = e->told.held ? "take" : "release", *said = child_complaint(errout);
	if (code == UV_ETIMEDOUT)
		return xasprintf("%s: it did not end within %d s", verb, CALL_MS / 1000);
	if (code < 0)
		return xasprintf("%s: %.100s: %s", verb, e->all->env->address_program, uv_strerror(code));
	return xasprintf("%s: exit status %d%s%.200s", verb, code, *said ? ": " : "", said);
}

static void on_called(void *arg, int code, struct buf *, struct buf *errout)
{
	struct entry *e = arg;
	struct addresses *a = e->all;
	e->call = NULL;
	free(e->error);
	e->error = code ? failure_text(e, code, errout) : NULL;
	e->failures = code ? e->failures + 1 : 0;
	if (code && !a->closing) {
		uint64_t pause = (uint64_t)PAUSE_MIN_MS << (e->failures < 8 ? e->failures - 1 : 7);
		e->retry_at = uv_now(a->retry.loop) + (pause < PAUSE_MAX_MS ? pause : PAUSE_MAX_MS);
		log_warn("the address-program has failed address=%s reason=\"%s\"", e->addr, e->error);
	}
	if (!a->closing) {
		advance(a);
		a->env->changed(a->env->arg);
	}
	unref(a);
}

static bool is_news(const struct entry *e)
{
	return e->is.held != e->told.held || e->is.claims != e->told.claims;
}

static bool is_owed(const struct entry *e)
{
	return is_news(e) || (e->failures && (e->is.held || e->failures < RELEASE_TRIES));
}

static void call(struct addresses *a, struct entry *e)
{
	const char *const argv[] = { a->env->address_program, e->is.held ? "take" : "release", e->addr, NULL };
	if (is_news(e))
		e->failures = 0;
	e->told = e->is;
	a->users++;
	const struct child_spec spec = {
		{ .argv = argv }, .timeout_ms = CALL_MS, .out_bytes = CALL_OUT_BYTES, .on_done = on_called, .arg = e
	};
	e->call = child_run(a->retry.loop, &spec);
}

static void on_retry(uv_timer_t *t)
{
	advance(t->data);
}

/* Begins the calls that are due, and forgets the addresses that need none any more. */
static void advance(struct addresses *a)
{
	uint64_t now = uv_now(a->retry.loop), next = UINT64_MAX;
	MAP_FOREACH(&a->entries, x) {
		struct entry *e = x->value;
		if (e->call)
			continue;
		if (is_owed(e) && (is_news(e) || e->retry_at <= now))
			call(a, e);
		else if (is_owed(e))
			next = e->retry_at < next ? e->retry_at : next;
		else if (!e->is.held)
			entry_free(map_del(&a->entries, e->addr));
	}
	if (next != UINT64_MAX)
		uv_timer_start(&a->retry, on_retry, next - now, 0);
}

static void follow_program(struct addresses *a)
{
	MAP_FOREACH(&a->entries, x)
		((struct entry *)x->value)->is = (struct word){ 0 };
	LIST_EACH(&a->states, const struct dp_address_status, st) {
		if (st->state != DP_ADDRESS_HELD || !st->addr)
			continue;
		struct entry *e = map_get(&a->entries, st->addr);
		if (!e) {
			e = XNEW(struct entry);
			*e = (struct entry){ .all = a, .addr = xstrdup(st->addr) };
			map_put(&a->entries, st->addr, e);
		}
		e->is = (struct word){ true, st->claims };
	}
	advance(a);
}

/* ---- the states ---- */

static void *on_open(const struct node_env *env)
{
	struct addresses *a = XNEW(struct addresses);
	*a = (struct addresses){ env, .users = 1 };
	uv_timer_init(env->loop, &a->retry);
	a->retry.data = a;
	return a;
}

static void on_closed(uv_handle_t *h)
{
	unref(h->data);
}

static void on_close(void *self)
{
	struct addresses *a = self;
	a->closing = true;
	MAP_FOREACH(&a->entries, x) {
		const struct entry *e = x->value;
		if (e->call)
			child_cancel(e->call);
	}
	uv_close((uv_handle_t *)&a->retry, on_closed);
}

void addresses_follow(void *self, const struct dp_address_status *v, size_t n)
{
	struct addresses *a = self;
	clear_states(a);
	for (size_t i = 0; i < n; i++)
		sch_copy(&dp_address_status_schema, LIST_ADD(&a->states), &v[i]);
	if (a->env->address_program)
		follow_program(a);
}

static void describe(void *self, struct md_node_description *d)
{
	const struct addresses *a = self;
	LIST_EACH(&a->states, const struct dp_address_status, st) {
		const struct entry *e = st->addr ? map_get(&a->entries, st->addr) : NULL;
		sch_copy(&dp_address_status_schema, LIST_ADD(&d->addresses), st);
		if (e && e->error)
			smap_set(&d->address_errors, e->addr, e->error);
	}
}

static void prom(void *self, struct buf *out)
{
	const struct addresses *a = self;
	prom_family(out, "mesh_address_held", "gauge", "Does this node hold this address of the cluster?");
	for (size_t i = 0; i < a->states.n; i++)
		prom_u64(out, "mesh_address_held", a->states.v[i].state == DP_ADDRESS_HELD, "address",
		         a->states.v[i].addr, PROM_END);
}

static bool any_in(const struct addresses *a, enum dp_address_state state)
{
	for (size_t i = 0; i < a->states.n; i++)
		if (a->states.v[i].state == (int)state)
			return true;
	return false;
}

static bool passed(void *self)
{
	const struct addresses *a = self;
	return any_in(a, DP_ADDRESS_PASSING) && !any_in(a, DP_ADDRESS_HELD);
}

static bool awaited(void *self, bool machine, int64_t ms)
{
	const struct addresses *a = self;
	bool held = any_in(a, DP_ADDRESS_HELD), passing = any_in(a, DP_ADDRESS_PASSING), routed = false;
	for (size_t i = 0; i < a->states.n; i++)
		routed |= a->states.v[i].routed;
	if ((held || a->users > 1) && ms < ADDRESSES_HAND_OVER_MS)
		return true;
	return machine && (passing || (routed && !held &&
	                               ms < (a->env->address_program ? ADDRESSES_CLOUD_MS : ADDRESSES_ROUTER_MS)));
}

/* A report may come after the node has left its cluster. */
static void on_host(void *self)
{
	const struct node_env *env = ((struct addresses *)self)->env;
	addresses_follow(self, (*env->host)->addresses.v, *env->dp ? (*env->host)->addresses.n : 0);
}

static void on_alone(void *self)
{
	addresses_follow(self, NULL, 0);
}

const struct node_hooks addresses_node = { on_open,
	                                   on_close,
	                                   on_alone,
	                                   .passed = passed,
	                                   .awaited = awaited,
	                                   .host_changed = on_host,
	                                   .describe = describe,
	                                   .prom = prom };
