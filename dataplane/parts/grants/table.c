/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/grants/table.h"

#include <stdlib.h>
#include <sys/param.h>

#include "dataplane/state/hset.h"
#include "dataplane/state/inside.h"
#include "dataplane/state/policy.h"

#define SAVE_EVERY_S 60
/* To choose, an eviction reads every grant's use from the kernel, so it makes room for many answers. */
#define EVICT_DOWN_TO (GRANTS_MAX - GRANTS_MAX / 8)

struct grant {
	struct grant_key key;
	size_t answers;
};

struct answer {
	struct answer_key key;
	struct grant *grant;
	uint32_t at_s, saved_s;
};

struct grants {
	uint64_t grantee;
	const struct grant_maps *maps;
	struct grant_counts *counts;
	struct VEC(struct dp_name_rule) rules;
	struct dp_inside inside;
	struct hset answers, grants;
	uint32_t all_in_use_s; /* In this second an eviction found nothing. */
};

struct grants *grants_new(const struct dp_service *s, uint64_t grantee, const struct grant_maps *maps,
                          struct grant_counts *counts)
{
	struct grants *g = XNEW(struct grants);
	*g = (struct grants){ grantee, maps, counts, .answers = HSET(struct answer, key),
		              .grants = HSET(struct grant, key) };

	LIST_EACH(&s->names, const struct dp_name_rule, r)
		vec_push(&g->rules, ((struct dp_name_rule){ xstrdup(r->name), r->port }));
	g->inside = dp_inside_of(&s->inside);
	return g;
}

void grants_free(struct grants *g)
{
	if (!g)
		return;
	HSET_FOREACH(&g->answers, struct answer, a)
		free(a);
	HSET_FOREACH(&g->grants, struct grant, one)
		free(one);
	VEC_EACH(&g->rules, struct dp_name_rule, r)
		free(r->name);
	hset_fini(&g->answers);
	hset_fini(&g->grants);
	vec_fini(&g->rules);
	vec_fini(&g->inside);
	free(g);
}

/* ---- removal ---- */

static void remove_answer(struct grants *g, struct answer *a)
{
	if (!--a->grant->answers) {
		g->maps->del(&g->maps->fds, &a->grant->key);
		free(hset_del(&g->grants, &a->grant->key));
	}
	g->maps->del_answer(&g->maps->fds, &a->key);
	free(hset_del(&g->answers, &a->key));
}

static bool is_within(uint32_t at_s, uint32_t span_s, uint32_t now_s)
{
	return (uint64_t)at_s + span_s >= now_s;
}

static bool was_used_within(uint32_t used_s, uint32_t span_s, uint32_t now_s)
{
	return used_s && is_within(used_s, span_s, now_s);
}

void grants_expire(struct grants *g, uint32_t now_s)
{
	CLEAN_VEC struct VEC(struct answer *) old = { 0 };

	HSET_FOREACH(&g->answers, struct answer, a)
		if (!is_within(a->at_s, GRANTS_LIFE_S, now_s) &&
		    !was_used_within(g->maps->used(&g->maps->fds, &a->grant->key), GRANTS_LIFE_S, now_s))
			vec_push(&old, a);
	for (size_t i = 0; i < old.len; i++)
		remove_answer(g, old.data[i]);
}

struct idle {
	struct answer *answer;
	uint32_t last_s;
};

static int by_age(const void *a, const void *b)
{
	const struct idle *x = a, *y = b;
	return (x->last_s > y->last_s) - (x->last_s < y->last_s);
}

/* Evicts the answers that were given and used longest ago. */
static void evict(struct grants *g, uint32_t now_s)
{
	CLEAN_VEC struct VEC(struct idle) idle = { 0 };

	HSET_FOREACH(&g->answers, struct answer, a) {
		uint32_t used_s = g->maps->used(&g->maps->fds, &a->grant->key);
		if (!was_used_within(used_s, GRANTS_IN_USE_S, now_s))
			vec_push(&idle, ((struct idle){ a, MAX(a->at_s, used_s) }));
	}
	if (idle.len)
		qsort(idle.data, idle.len, sizeof(*idle.data), by_age);
	for (size_t i = 0; i < idle.len && g->answers.count > EVICT_DOWN_TO; i++) {
		remove_answer(g, idle.data[i].answer);
		g->counts->evicted++;
	}
	if (g->answers.count > EVICT_DOWN_TO)
		g->all_in_use_s = now_s;
}

static bool make_room(struct grants *g, uint32_t now_s)
{
	if (g->answers.count >= GRANTS_MAX && g->all_in_use_s != now_s)
		evict(g, now_s);
	return g->answers.count < GRANTS_MAX;
}

/* ---- answers ---- */

/* NULL: the kernel has no memory. */
static struct grant *ensure_grant(struct grants *g, const struct grant_key *key)
{
	struct grant *grant = hset_get(&g->grants, key);
	if (grant || g->maps->add(&g->maps->fds, key))
		return grant;

	grant = XNEW(struct grant);
	grant->key = *key;
	(void)hset_put(&g->grants, grant);
	return grant;
}

static struct answer *add_answer(struct grants *g, const struct answer_key *key, uint32_t port, uint32_t now_s)
{
	if (dp_inside_has(&g->inside, &key->addr)) {
		g->counts->inside++;
		return NULL;
	}
	struct grant_key opens = { g->grantee, key->addr, port };
	struct grant *grant = make_room(g, now_s) ? ensure_grant(g, &opens) : NULL;
	if (!grant) {
		g->counts->refused++;
		return NULL;
	}

	struct answer *a = XNEW(struct answer);
	*a = (struct answer){ *key, grant };
	grant->answers++;
	(void)hset_put(&g->answers, a);
	return a;
}

/* An answer that cannot be saved is tried again when it is repeated. */
static void repeat(struct grants *g, struct answer *a, const char *name, uint32_t at_s)
{
	a->at_s = MAX(a->at_s, at_s);
	if (a->saved_s && is_within(a->saved_s, SAVE_EVERY_S, at_s))
		return;

	const struct saved_answer saved = { a->key, at_s, (char *)(uintptr_t)name };
	if (!g->maps->put_answer(&g->maps->fds, &saved))
		a->saved_s = at_s;
}

/* A rule has one answer for an address, however many of its names lead there. */
void grants_answer(struct grants *g, const char *name, const struct ip_addr *addr, uint32_t at_s, uint32_t now_s)
{
	VEC_EACH(&g->rules, const struct dp_name_rule, r) {
		if (!dp_name_rule_has(r, name))
			continue;
		const struct answer_key key = { g->grantee, *addr, dp_name_rule_key(r) };
		struct answer *a = hset_get(&g->answers, &key);
		if (!a)
			a = add_answer(g, &key, r->port, now_s);
		if (a)
			repeat(g, a, name, at_s);
	}
}

/* ---- grants ---- */

/* The programs look in the same order. */
static const struct grant *find(const struct grants *g, const struct ip_addr *addr, uint16_t port)
{
	const struct grant *exact = hset_get(&g->grants, &(struct grant_key){ g->grantee, *addr, port });
	return exact ? exact : hset_get(&g->grants, &(struct grant_key){ g->grantee, *addr, 0 });
}

void grants_in_use(struct grants *g, const struct ip_addr *addr, uint16_t port, uint32_t now_s)
{
	const struct grant *grant = find(g, addr, port);
	if (grant)
		g->maps->set_used(&g->maps->fds, &grant->key, now_s);
}

bool grants_allow(const struct grants *g, const struct ip_addr *addr, uint16_t port)
{
	return find(g, addr, port);
}

bool grants_have(const struct grants *g, const struct grant_key *k)
{
	return hset_get(&g->grants, k);
}

bool grants_have_answer(const struct grants *g, const struct answer_key *k)
{
	return hset_get(&g->answers, k);
}
