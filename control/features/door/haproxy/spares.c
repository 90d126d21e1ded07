/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/spares.h"

#include <stdio.h>
#include <sys/param.h>

#define PREFIX "spare-"
#define CERTS_MIN 32
/* A reload costs in proportion to the certificates, so its share for each new service stays the same. */
#define CERTS_PER_SPARE 8
#define SPARES_MAX 512

bool door_spares_used(const struct door_want *w)
{
	return w->certs.count >= CERTS_MIN;
}

static enum door_spare_kind kind_for(const struct door_backend *b)
{
	return b->sleeps ? DOOR_SPARE_SLEEPING : DOOR_SPARE_ORDINARY;
}

static bool any_backend_sleeps(const struct door_want *w)
{
	MAP_FOREACH(&w->backends, e) {
		const struct door_backend *b = e->value;
		if (b->sleeps)
			return true;
	}
	return false;
}

unsigned door_spares_count(const struct door_want *w, enum door_spare_kind kind)
{
	if (!door_spares_used(w))
		return 0;
	if (kind == DOOR_SPARE_SLEEPING && !any_backend_sleeps(w))
		return 0;
	return (unsigned)MIN(w->certs.count / CERTS_PER_SPARE, SPARES_MAX);
}

void door_spare_name(enum door_spare_kind kind, unsigned number, const char *ending, char out[DOOR_NAME_MAX])
{
	const char *prefix = kind == DOOR_SPARE_SLEEPING ? PREFIX "sleeps-" : PREFIX;
	int digits = MESH_ID_LEN - (int)strlen(prefix);
	snprintf(out, DOOR_NAME_MAX, "%s%0*u%s", prefix, digits, number, ending);
}

bool door_is_spare(const char *backend)
{
	return starts_with(backend, PREFIX);
}

/* A spare has no lines of a service's own, such as those that ask for a password. */
static bool may_borrow(const struct door_backend *b)
{
	if (b->mode != DOOR_MODE_HTTP && b->mode != DOOR_MODE_H2C)
		return false;
	return !b->rules && !b->affinity_s && !b->by_load;
}

/* Servers come before the loan and are never deleted, so a spare without any has never been lent. */
static bool is_unused(const struct door_have *h, enum door_spare_kind kind, unsigned number, const char *ending)
{
	char name[DOOR_NAME_MAX];
	door_spare_name(kind, number, ending, name);

	const struct map *servers = map_get(&h->backends, name);
	return servers && !servers->count;
}

/* Returns the number of an unused spare from first on, or SPARES_MAX if there is none. */
static unsigned find_unused(const struct door_have *h, enum door_spare_kind kind, unsigned first)
{
	for (unsigned number = first; number < SPARES_MAX; number++)
		if (is_unused(h, kind, number, ".http") && is_unused(h, kind, number, ".h2c"))
			return number;
	return SPARES_MAX;
}

static char *stem_of(const struct door_backend *b)
{
	return xstrndup(b->name, (size_t)(strrchr(b->name, '.') - b->name));
}

static const char *loan_of(const struct door_have *h, const struct str_map *loans, const char *stem)
{
	const char *spare = map_get(&h->marks, stem);
	return spare ? spare : smap_get(loans, stem);
}

static void lend_spares(const struct door_want *w, const struct door_have *h, enum door_spare_kind kind,
                        struct str_map *loans)
{
	unsigned next = 0;
	MAP_FOREACH(&w->backends, e) {
		const struct door_backend *b = e->value;
		if (kind_for(b) != kind || map_has(&h->backends, b->name) || !may_borrow(b))
			continue;

		CLEAN_FREE char *stem = stem_of(b);
		if (loan_of(h, loans, stem))
			continue;

		unsigned number = find_unused(h, kind, next);
		if (number == SPARES_MAX)
			return;

		char spare[DOOR_NAME_MAX];
		door_spare_name(kind, number, "", spare);
		smap_set(loans, stem, spare);
		next = number + 1;
	}
}

void door_places_lend(const struct door_want *w, const struct door_have *h, struct door_places *out)
{
	lend_spares(w, h, DOOR_SPARE_ORDINARY, &out->loans);
	lend_spares(w, h, DOOR_SPARE_SLEEPING, &out->loans);
}

bool door_places_plan(const struct door_want *w, const struct door_have *h, struct door_places *out)
{
	MAP_FOREACH(&w->backends, e) {
		CLEAN_FREE char *stem = stem_of(e->value);
		const char *spare = loan_of(h, &out->loans, stem);
		CLEAN_FREE char *name = xasprintf("%s%s", spare ? spare : stem, e->key + strlen(stem));
		if (map_has(&h->backends, name))
			map_put(&out->backends, name, e->value);
	}

	return out->backends.count == w->backends.count;
}

void door_places_fini(struct door_places *p)
{
	map_fini(&p->backends);
	smap_clear(&p->loans);
	*p = (struct door_places){ 0 };
}

char *door_borrower_of(const struct door_have *h, const char *backend)
{
	if (!door_is_spare(backend))
		return xstrdup(backend);

	MAP_FOREACH(&h->marks, e)
		if (door_is_spare(e->value) && starts_with(backend, e->value))
			return xasprintf("%s%s", e->key, backend + strlen(e->value));
	return xstrdup(backend);
}
