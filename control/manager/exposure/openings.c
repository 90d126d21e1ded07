/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/exposure/openings.h"

#include "base/spec/routes/further.h"
#include "control/manager/feature/feature.h"
#include "control/manager/store/emitted.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/routes/certificate.h"

static bool has_split(const struct md_service *svc)
{
	return smap_get(&svc->spec.labels, MD_LABEL_SPLIT) || md_has_split_rules(&svc->spec.labels);
}

static bool same_ways(const struct md_service_spec *a, const struct md_service_spec *b)
{
	const struct md_service_spec x = { .labels = a->labels,
		                           .task.networks = a->task.networks,
		                           .endpoint = a->endpoint },
				     y = { .labels = b->labels,
		                           .task.networks = b->task.networks,
		                           .endpoint = b->endpoint };
	return sch_equal(&md_service_spec_schema, &x, &y);
}

/* The contents of a secret and the options of a network never change. */
bool openings_possible(enum store_kind kind, const void *old, const void *new)
{
	const struct md_service *was = old, *is = new;
	if (kind == STORE_SECRET)
		return !(old && new) && !md_secret_managed(old ? old : new);
	if (kind != STORE_SERVICE || old == new)
		return false;
	if (was && is)
		return !same_ways(&was->spec, &is->spec);
	const struct md_service *only = was ? was : is;
	return md_has_names(&only->spec.labels) || has_split(only);
}

/* ---- the services that a change concerns ---- */

static void add_users(const struct store *s, const char *secret, struct map *ids)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		FEATURE_EACH(f, uses_secret)
			if (f->uses_secret(s, svc, secret))
				map_put(ids, svc->meta.id, NULL);
}

static void add_changed(const struct store *s, const struct store *other, struct map *ids)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (openings_possible(STORE_SERVICE, svc, store_get(other, STORE_SERVICE, svc->meta.id)))
			map_put(ids, svc->meta.id, NULL);
	STORE_EACH(s, STORE_SECRET, struct md_secret, secret)
		if (openings_possible(STORE_SECRET, secret, store_get(other, STORE_SECRET, secret->meta.id)))
			add_users(s, secret->meta.id, ids);
}

/* Adds all services of a split that has one of those in from. */
static void add_splits(const struct store *s, const struct map *from, struct map *ids)
{
	struct store_list naming = store_services_naming(s);
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *owner = naming.v[i];
		CLEAN_VEC struct exposed targets = { 0 };
		struct md_labels l;
		bool concerned = false;
		if (!has_split(owner))
			continue;
		if (!md_labels_parse(&owner->spec.labels, &l, NULL))
			exposure_targets(s, owner, &l, &targets);
		md_labels_fini(&l);
		for (size_t k = 0; k < targets.len; k++)
			concerned |= map_has(from, targets.data[k]->meta.id);
		for (size_t k = 0; concerned && k < targets.len; k++)
			map_put(ids, targets.data[k]->meta.id, NULL);
	}
}

static void list_hosts(const struct md_service *svc, struct str_list *out)
{
	struct md_http all;
	if (!svc || !md_has_names(&svc->spec.labels))
		return;
	if (!md_http_parse(&svc->spec.labels, &all, NULL))
		MD_HTTP_EACH(&all, r)
			for (size_t i = 0; i < r->hosts.n; i++)
				strs_add_once(out, r->hosts.v[i]);
	md_http_fini(&all);
}

static void add_sharers(const struct store *s, const struct str_list *hosts, struct map *ids)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		for (size_t i = 0; i < hosts->n && !map_has(ids, svc->meta.id); i++)
			if (md_http_may_have(&svc->spec.labels, hosts->v[i]))
				map_put(ids, svc->meta.id, NULL);
}

static void add_all(struct map *ids, const struct map *from)
{
	MAP_FOREACH(from, e)
		map_put(ids, e->key, NULL);
}

/* A route that shares a name may lead to a split, whose services need all their ways for the comparison. */
static void find_concerned(const struct store *const stores[2], struct map *ids)
{
	CLEAN_MAP struct map changed = { 0 }, near = { 0 };
	CLEAN_STRS struct str_list hosts = { 0 };
	add_changed(stores[0], stores[1], &changed);
	add_changed(stores[1], stores[0], &changed);
	if (!changed.count)
		return;
	add_all(&near, &changed);
	for (int i = 0; i < 2; i++)
		add_splits(stores[i], &changed, &near);
	for (int i = 0; i < 2; i++)
		MAP_FOREACH(&near, e)
			list_hosts(store_get(stores[i], STORE_SERVICE, e->key), &hosts);
	add_sharers(stores[1], &hosts, &near);
	add_all(ids, &near);
	for (int i = 0; i < 2; i++)
		add_splits(stores[i], &near, ids);
}

/* ---- changes ---- */

void openings_find(const struct store *before, const struct store *after, struct openings *out)
{
	const struct store *const stores[] = { before, after };
	struct exposure of[2] = { 0 };
	CLEAN_MAP struct map ids = { 0 };
	find_concerned(stores, &ids);
	for (int i = 0; i < 2; i++)
		MAP_FOREACH(&ids, e) {
			const struct md_service *svc = store_get(stores[i], STORE_SERVICE, e->key);
			if (svc)
				exposure_add(stores[i], svc, &of[i]);
		}
	exposure_compare(&of[0], &of[1], out);
	exposure_fini(&of[0]);
	exposure_fini(&of[1]);
}

void openings_warn(const struct store_tx *tx, const char *service, struct str_list *warnings)
{
	const struct store *before = store_tx_base(tx);
	const struct md_service *svc = store_tx_get(tx, STORE_SERVICE, service);
	CLEAN_OPENINGS struct openings found = { 0 };
	if (!openings_possible(STORE_SERVICE, store_get(before, STORE_SERVICE, service), svc))
		return;
	struct store *after = store_draft_new(before);
	store_draft_put(after, STORE_SERVICE, svc);
	openings_find(before, after, &found);
	store_draft_free(after);
	VEC_EACH(&found, const struct opening, o) {
		CLEAN_FREE char *text = opening_text(o);
		CLEAN_FREE char *line = xasprintf("service %s " OPENING_WORDS "%s", o->service->spec.name, text);
		strs_add_once(warnings, line);
	}
}

void openings_on_event(const struct store *s, const struct store_event *ev, struct openings *out)
{
	size_t n;
	const struct store_event *all = store_emitted(s, &n);
	struct store *before = NULL;
	if (ev != &all[n - 1])
		return;
	for (const struct store_event *e = all; e <= ev; e++) {
		if (!openings_possible(e->object, e->old, e->new))
			continue;
		if (!before)
			before = store_draft_new(s);
		if (e->old)
			store_draft_put(before, e->object, e->old);
		else
			store_draft_remove(before, e->object, ((const struct md_meta *)e->new)->id);
	}
	if (!before)
		return;
	openings_find(before, s, out);
	store_draft_free(before);
}
