/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/ways.h"

#include <inttypes.h>

#include "base/spec/secret_labels.h"
#include "control/features/door/auth.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/routes/variants.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

static void admit_users(const struct store *s, const struct str_map *labels, const struct md_http *r, struct guard *g)
{
	CLEAN_SMAP struct str_map users = { 0 };
	g->hidden = "user";
	if (!auth_users(s, labels, r, &users, NULL))
		LIST_EACH(&users, const struct str_pair, user)
			guard_admit(g, user->key);
}

/* A secret is known by its contents, because each version has another name. */
static void admit_secrets(const struct store *s, const struct str_map *labels, const struct str_list *names,
                          struct guard *g)
{
	g->hidden = "secret";
	for (size_t i = 0; i < names->n; i++) {
		const struct md_secret *secret = own_secret_named(s, labels, names->v[i]);
		if (!secret)
			continue;

		CLEAN_FREE char *hash = xasprintf("%" PRIx64, hash64(secret->spec.data.p, secret->spec.data.n));
		guard_admit(g, hash);
	}
}

static void add_protection(const struct store *s, const struct str_map *labels, const struct md_http *r,
                           const char *key, struct way *w)
{
	CLEAN_STRS struct str_list parts = { 0 };
	CLEAN_FREE char *label = xasprintf(MD_LABEL_HTTP "%s", key);
	struct guard *g = way_guard(w, key);
	const char *value = smap_get(&r->options, key);
	CLEAN_FREE char *url = streq(key, DOOR_AUTH_FORWARD) ? route_login_url(s, labels, value) : NULL;
	door_option_list(url ?: value, &parts);

	g->by_address = streq(key, "sources");
	if (streq(key, DOOR_AUTH_BASIC))
		admit_users(s, labels, r, g);
	else if (spec_label_names_secrets(label))
		admit_secrets(s, labels, &parts, g);
	else
		for (size_t i = 0; i < parts.n; i++)
			guard_admit(g, parts.v[i]);
}

/* The caller has set w->service. */
static void add_guards(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                       const struct md_http *r, struct way *w)
{
	CLEAN_STRS struct str_list protections = { 0 };
	door_protections(&protections);
	for (size_t i = 0; i < protections.n; i++)
		if (smap_get(&r->options, protections.v[i]))
			add_protection(s, &svc->spec.labels, r, protections.v[i], w);

	way_guard_ranges(w, "mesh.publish.sources", &labels->sources);
	way_guard_ranges(w, MD_LABEL_ADDRESSES, &labels->addresses);
	way_guard_clients(w, r->name && r->port ? r->port : md_http_port(&w->service->spec.labels));
}

static char *rewrites_of(const struct md_http *r)
{
	CLEAN_BUF struct buf text = { 0 };
	LIST_EACH(&r->options, const struct str_pair, p)
		if (streq(p->key, "strip") || streq(p->key, "prefix") || starts_with(p->key, "rewrite"))
			buf_printf(&text, "%s=%s\n", p->key, p->value);
	return text.len ? buf_take_str(&text) : NULL;
}

static void add_route(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                      const struct md_http *all, const struct md_http *r, const struct md_service *target,
                      struct exposure *out)
{
	for (size_t i = 0; i < r->paths.n; i++) {
		struct way *w = LIST_ADD(&out->ways);
		*w = (struct way){ .service = target,
			           .path = xstrdup(r->paths.v[i]),
			           .rank = route_rank_in(svc, all, r, r->paths.v[i]),
			           .rewrites = rewrites_of(r),
			           .port = r->port == all->port ? 0 : r->port };
		strs_add_all(&w->hosts, &r->hosts);
		door_options_list_rules(&r->options, &w->rules);
		strs_add_all(&w->rules, &r->also);
		add_guards(s, svc, labels, r, w);
	}
}

void door_expose(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                 struct exposure *out)
{
	CLEAN_VEC struct exposed targets = { 0 };
	struct md_http all;
	if (!md_has_names(&svc->spec.labels))
		return;

	if (!md_http_parse(&svc->spec.labels, &all, NULL)) {
		route_add_variants(s, svc, &all);
		exposure_targets(s, svc, labels, &targets);
	}

	for (size_t i = 0; i < targets.len; i++) {
		const struct md_service *target = targets.data[i];
		if (!md_behind_door(&target->spec.labels) || auth_is_bypassed(&svc->spec.labels, &target->spec.labels))
			continue;
		MD_HTTP_EACH(&all, r)
			add_route(s, svc, labels, &all, r, target, out);
	}
	md_http_fini(&all);
}
