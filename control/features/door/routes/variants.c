/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/variants.h"

#include "base/spec/secret_labels.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/routes/clash.h"
#include "control/features/door/routes/rank.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

/* Routes with rules can overlap in any combination. Beyond this, a variant gets the protections of all that it may overlap. */
#define COMBINATIONS_MAX 64

/* The routes of one service. */
struct site {
	const struct md_service *svc;
	struct md_http all;
};

/* One path of a route that comes after the one whose variants are made. */
struct source {
	const struct md_service *svc;
	const struct md_http *route;
	const char *path;
	bool by_wildcard;        /* it has the names only by a wildcard */
	struct str_list decides; /* the protections that it has, or sets to "none" */
	char *order;             /* of two sources of a protection, the first one counts */
};

struct search {
	const struct store *s;
	const struct md_service *svc;
	const struct md_http *route;
	struct VEC(struct source) sources;
	struct md_http *out; /* has the variants as its further routes */
};

static size_t place_of(const struct md_http *all, const struct md_http *r)
{
	return r == all ? 0 : (size_t)(r - all->further.v) + 1;
}

char *route_rank_in(const struct md_service *svc, const struct md_http *all, const struct md_http *r, const char *path)
{
	const struct md_http *base = all;
	while (!streq(base->name, r->name))
		base = md_http_next(all, base);
	return route_rank(&r->options, r->base_path ?: path, svc->meta.id, place_of(all, base),
	                  r->base_path ? place_of(all, r) : 0);
}

bool route_may_inherit(const struct md_service *svc)
{
	LIST_EACH(&svc->spec.labels, const struct str_pair, p)
		if (starts_with(md_http_key_of(p->key), DOOR_MATCH) || md_http_label_is(p->key, "priority"))
			return true;
	return false;
}

/* ---- sources ---- */

static bool has_host(const struct source *from, const char *host)
{
	CLEAN_FREE char *wildcard = from->by_wildcard ? xasprintf("*%s", host + strcspn(host, ".")) : NULL;
	return !streq(wildcard, host) && strs_has(&from->route->hosts, wildcard ?: host);
}

static bool shares_host(const struct source *from, const struct str_list *hosts)
{
	for (size_t i = 0; i < hosts->n; i++)
		if (has_host(from, hosts->v[i]))
			return true;
	return false;
}

/* stated: it is for the protections that the route's own labels name. Else it is for those of its main route. */
static void add_source(struct search *x, struct source from, const char *rank, bool stated)
{
	CLEAN_STRS struct str_list all = { 0 };
	door_protections(&all);
	for (size_t i = 0; i < all.n; i++)
		if (md_http_label_of(&from.svc->spec.labels, from.route->name, all.v[i])
		            ? stated
		            : !stated && smap_get(&from.route->options, all.v[i]))
			strs_add(&from.decides, all.v[i]);
	if (!from.decides.n)
		return;
	from.order = xasprintf("%d %d %s", !stated, from.by_wildcard, rank);
	vec_push(&x->sources, from);
}

/*
 * A main route cannot say "none", and services share a name by paths, as a login service does with its site. So these get
 * only the protections of longer paths, and so does a name under a wildcard.
 */
static void add_sources(struct search *x, const struct md_service *svc, const struct md_http *all, const char *path,
                        const char *rank)
{
	bool own = svc == x->svc;
	MD_HTTP_EACH(all, r)
		for (size_t i = 0; r != x->route && i < r->paths.n; i++) {
			struct source from = { svc, r, r->paths.v[i] };
			bool longer = strlen(from.path) > strlen(path);
			if (!longer && !(own && x->route->name))
				continue;
			CLEAN_FREE char *theirs = route_rank_in(svc, all, r, from.path);
			if (strcmp(rank, theirs) < 0 && shares_host(&from, &x->route->hosts)) {
				add_source(x, from, theirs, true);
				if (!own)
					add_source(x, from, theirs, false);
			}
			from.by_wildcard = true;
			if (own && longer && shares_host(&from, &x->route->hosts))
				add_source(x, from, theirs, true);
		}
}

static int by_order(const void *a, const void *b)
{
	return strcmp(((const struct source *)a)->order, ((const struct source *)b)->order);
}

static void source_fini(struct source *from)
{
	strs_clear(&from->decides);
	free(from->order);
}

/* ---- protections ---- */

static char *full_secret_names(const struct store *s, const struct str_map *labels, const char *value)
{
	CLEAN_STRS struct str_list names = { 0 };
	struct buf text = { 0 };
	door_option_list(value, &names);
	for (size_t i = 0; i < names.n; i++) {
		const struct md_secret *secret = own_secret_named(s, labels, names.v[i]);
		/* No secret has a name that ends with a dot, so the route stays closed. */
		buf_printf(&text, "%s%s%s", i ? "," : "", secret ? secret->spec.name : names.v[i], secret ? "" : ".");
	}
	return buf_take_str(&text);
}

char *route_login_url(const struct store *s, const struct str_map *labels, const char *value)
{
	struct door_auth_url url;
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	if (!stack || door_auth_url_parse(value, &url, NULL) || store_by_name(s, STORE_SERVICE, url.service))
		return xstrdup(value);
	return xasprintf("http://%s_%s", stack, value + strlen("http://"));
}

/* The names of secrets and services are relative to a stack, and the variant may belong to another one. */
static void options_of(const struct search *x, const struct source *from, struct str_map *out)
{
	const struct str_map *labels = &from->svc->spec.labels;
	LIST_EACH(&from->route->options, const struct str_pair, p) {
		CLEAN_FREE char *label = xasprintf(MD_LABEL_HTTP "%s", p->key), *value = NULL;
		if (from->svc != x->svc && spec_label_names_secrets(label))
			value = full_secret_names(x->s, labels, p->value);
		else if (from->svc != x->svc && streq(p->key, DOOR_AUTH_FORWARD))
			value = route_login_url(x->s, labels, p->value);
		smap_set(out, p->key, value ?: p->value);
	}
}

/* A source that says "none" leaves v what it has from its main route. rest gets what is still undecided. */
static void protect(const struct search *x, struct md_http *v, const struct source *from,
                    const struct str_list *undecided, struct str_list *rest)
{
	CLEAN_SMAP struct str_map theirs = { 0 };
	options_of(x, from, &theirs);
	for (size_t i = 0; i < undecided->n; i++)
		if (!strs_has(&from->decides, undecided->v[i]))
			strs_add(rest, undecided->v[i]);
		else if (smap_get(&theirs, undecided->v[i]))
			door_options_replace(&v->options, undecided->v[i], &theirs);
}

/* ---- variants ---- */

/* A copy of r without names and paths. */
static struct md_http copy_of(const struct md_http *r, const char *base_path)
{
	struct md_http v = { .port = r->port,
		             .protocol = r->protocol,
		             .proxy_protocol = r->proxy_protocol,
		             .tls = r->tls,
		             .name = xstrdup(r->name),
		             .base_path = xstrdup(base_path) };
	smap_set_all(&v.options, &r->options);
	strs_add_all(&v.also, &r->also);
	return v;
}

/* Makes the variant for the requests that both match. False: there are none. */
static bool narrow(const struct md_http *wide, const struct source *from, struct md_http *out)
{
	CLEAN_STRS struct str_list mine = { 0 }, theirs = { 0 };
	const char *path = wide->paths.v[0];
	bool deeper = door_path_is_under(from->path, path);
	if ((!deeper && !door_path_is_under(path, from->path)) || !shares_host(from, &wide->hosts))
		return false;
	door_options_list_rules(&wide->options, &mine);
	strs_add_all(&mine, &wide->also);
	door_options_list_rules(&from->route->options, &theirs);
	if (door_rules_exclude(&mine, &theirs))
		return false;

	*out = copy_of(wide, wide->base_path);
	strs_add(&out->paths, deeper ? from->path : path);
	for (size_t i = 0; i < wide->hosts.n; i++)
		if (has_host(from, wide->hosts.v[i]))
			strs_add(&out->hosts, wide->hosts.v[i]);
	for (size_t i = 0; i < theirs.n; i++)
		if (!strs_has(&mine, theirs.v[i]))
			strs_add(&out->also, theirs.v[i]);
	return true;
}

static bool decides_any(const struct source *from, const struct str_list *protections)
{
	for (size_t i = 0; i < protections->n; i++)
		if (strs_has(&from->decides, protections->v[i]))
			return true;
	return false;
}

static bool same_options(const struct str_map *a, const struct str_map *b)
{
	LIST_EACH(a, const struct str_pair, p)
		if (!streq(p->value, smap_get(b, p->key)))
			return false;
	return a->n == b->n;
}

/* Gives v, for all its requests, the first of each undecided protection that the sources from this one on have. */
static void protect_whole(const struct search *x, struct md_http *v, size_t first, const struct str_list *undecided)
{
	for (size_t i = x->sources.len; i-- > first;) {
		CLEAN_STRS struct str_list rest = { 0 };
		struct md_http both;
		if (!narrow(v, &x->sources.data[i], &both))
			continue;
		md_http_fini(&both);
		protect(x, v, &x->sources.data[i], undecided, &rest);
	}
}

/* Adds the variants of wide for the sources from this one on, in the order in which the proxy must try them. */
static void add_variants(struct search *x, const struct md_http *wide, size_t first, const struct str_list *undecided)
{
	__typeof__(x->out->further) *list = &x->out->further;
	size_t before = list->n;
	bool covered = false;
	for (size_t i = first; i < x->sources.len && !covered; i++) {
		CLEAN_STRS struct str_list rest = { 0 };
		struct md_http v;
		if (!decides_any(&x->sources.data[i], undecided) || !narrow(wide, &x->sources.data[i], &v))
			continue;
		protect(x, &v, &x->sources.data[i], undecided, &rest);
		if (list->n < COMBINATIONS_MAX)
			add_variants(x, &v, i + 1, &rest);
		else
			protect_whole(x, &v, i + 1, &rest);
		covered =
			v.hosts.n == wide->hosts.n && v.also.n == wide->also.n && streq(v.paths.v[0], wide->paths.v[0]);
		*LIST_ADD(list) = v;
	}
	/* Their requests would come to wide anyway. */
	while (list->n > before && same_options(&list->v[list->n - 1].options, &wide->options))
		md_http_fini(&list->v[--list->n]);
}

/* others: the services that share a name with this one. */
static void add_for_path(struct search *x, const struct md_http *all, const struct site *others, size_t n,
                         const char *path)
{
	CLEAN_STRS struct str_list protections = { 0 }, undecided = { 0 };
	CLEAN_FREE char *rank = route_rank_in(x->svc, all, x->route, path);
	add_sources(x, x->svc, all, path, rank);
	for (size_t i = 0; i < n; i++)
		add_sources(x, others[i].svc, &others[i].all, path, rank);
	if (!x->sources.len)
		return;

	qsort(x->sources.data, x->sources.len, sizeof(*x->sources.data), by_order);
	door_protections(&protections);
	for (size_t i = 0; i < protections.n; i++)
		if (!md_http_label_of(&x->svc->spec.labels, x->route->name, protections.v[i]))
			strs_add(&undecided, protections.v[i]);
	struct md_http whole = copy_of(x->route, path);
	strs_add_all(&whole.hosts, &x->route->hosts);
	strs_add(&whole.paths, path);
	add_variants(x, &whole, 0, &undecided);
	md_http_fini(&whole);
	vec_fini_with(&x->sources, source_fini);
}

void route_add_variants(const struct store *s, const struct md_service *svc, struct md_http *all)
{
	CLEAN_VEC struct VEC(struct site) others = { 0 };
	struct md_http found = { 0 };
	bool reaches_out = route_may_inherit(svc);
	if (!reaches_out && !all->further.n)
		return;
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		struct site site = { other };
		if (!reaches_out || other == svc || !route_may_share(other, all))
			continue;
		if (md_http_parse(&other->spec.labels, &site.all, NULL))
			md_http_fini(&site.all);
		else
			vec_push(&others, site);
	}

	MD_HTTP_EACH(all, r) {
		struct search x = { s, svc, r, .out = &found };
		for (size_t i = 0; r->tls != DOOR_TLS_PASSTHROUGH && i < r->paths.n; i++)
			add_for_path(&x, all, others.data, others.len, r->paths.v[i]);
	}
	LIST_EACH(&found.further, struct md_http, v)
		*LIST_ADD(&all->further) = *v;
	free(found.further.v);
	VEC_EACH(&others, struct site, site)
		md_http_fini(&site->all);
}
