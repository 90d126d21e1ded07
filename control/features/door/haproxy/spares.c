/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/haproxy/spares.h"

#include <stdio.h>

#define PREFIX "spare-"
#define CERTS_MIN 32
/* A reload costs in proportion to the certificates, so its share for each new service stays the same. */
#define CERTS_A_SPARE 8
#define SPARES_MAX 512

bool door_spares_used(const struct door_want *w)
{
	return w->certs.count >= CERTS_MIN;
}

unsigned door_spares_count(const struct door_want *w, bool sleeps)
{
	size_t n = w->certs.count / CERTS_A_SPARE;
	bool needed = !sleeps;
	if (!door_spares_used(w))
		return 0;
	MAP_FOREACH(&w->backends, e)
		needed |= ((const struct door_backend *)e->value)->sleeps;
	return !needed ? 0 : n < SPARES_MAX ? (unsigned)n : SPARES_MAX;
}

void door_spare_name(bool sleeps, unsigned number, const char *ending, char out[DOOR_NAME_MAX])
{
	const char *kind = sleeps ? PREFIX "sleeps-" : PREFIX;
	snprintf(out, DOOR_NAME_MAX, "%s%0*u%s", kind, MESH_ID_LEN - (int)strlen(kind), number, ending);
}

bool door_is_spare(const char *backend)
{
	return starts_with(backend, PREFIX);
}

/* A spare has no lines of a service's own, such as those that ask for a password. */
static bool may_borrow(const struct door_backend *b)
{
	return (b->mode == DOOR_MODE_HTTP || b->mode == DOOR_MODE_H2C) && !b->rules && !b->affinity_s && !b->by_load;
}

/* Servers come before the loan and are never deleted, so a spare without any has never been lent. */
static bool is_unused(const struct door_have *h, bool sleeps, unsigned number, const char *ending)
{
	char name[DOOR_NAME_MAX];
	door_spare_name(sleeps, number, ending, name);
	const struct map *servers = map_get(&h->backends, name);
	return servers && !servers->count;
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

static void lend_spares(const struct door_want *w, const struct door_have *h, bool sleeps, struct str_map *loans)
{
	char spare[DOOR_NAME_MAX];
	unsigned next = 0;
	MAP_FOREACH(&w->backends, e) {
		const struct door_backend *b = e->value;
		if (b->sleeps != sleeps || map_has(&h->backends, b->name) || !may_borrow(b))
			continue;
		CLEAN_FREE char *stem = stem_of(b);
		if (loan_of(h, loans, stem))
			continue;
		while (next < SPARES_MAX &&
		       !(is_unused(h, sleeps, next, ".http") && is_unused(h, sleeps, next, ".h2c")))
			next++;
		if (next == SPARES_MAX)
			return;
		door_spare_name(sleeps, next++, "", spare);
		smap_set(loans, stem, spare);
	}
}

bool door_places_plan(const struct door_want *w, const struct door_have *h, bool lend, struct door_places *out)
{
	if (lend) {
		lend_spares(w, h, false, &out->loans);
		lend_spares(w, h, true, &out->loans);
	}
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
