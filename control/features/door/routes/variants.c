/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/variants.h"

#include "base/spec/secret_labels.h"
#include "base/text/url.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/routes/clash.h"
#include "control/features/door/routes/rank.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"

/* Routes with rules can overlap in any combination. Beyond this, a variant gets the protections of all that it may overlap. */
#define COMBINATIONS_MAX 64

/* A site is a service with its parsed routes. */
struct site {
	const struct md_service *svc;
	struct md_http all;
};
struct sites VEC(struct site);

/* A route states a protection in its own labels, or inherits it from its main route. */
enum origin { ORIGIN_STATED, ORIGIN_INHERITED };

/* A source of protections is one path of a route that comes after the one whose variants are made. */
struct source {
	const struct md_service *svc;
	const struct md_http *route;
	const char *path;
	bool by_wildcard;        /* The route has the names only by a wildcard. */
	struct str_list decides; /* The route has these protections, or sets them to "none". */
	enum origin origin;
	char *rank;
};

struct search {
	const struct store *s;
	const struct md_service *svc;
	const struct md_http *route;
	struct VEC(struct source) sources;
	struct md_http *out; /* The variants are collected as its further routes. */
};

static size_t index_of(const struct md_http *all, const struct md_http *r)
{
	return r == all ? 0 : (size_t)(r - all->further.v) + 1;
}

char *route_rank_in(const struct md_service *svc, const struct md_http *all, const struct md_http *r, const char *path)
{
	const struct md_http *base = all;
	while (!streq(base->name, r->name))
		base = md_http_next(all, base);

	size_t variant = r->base_path ? index_of(all, r) : 0;
	return route_rank(&r->options, r->base_path ?: path, svc->meta.id, index_of(all, base), variant);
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
	if (!from->by_wildcard)
		return strs_has(&from->route->hosts, host);

	CLEAN_FREE char *wildcard = xasprintf("*%s", host + strcspn(host, "."));
	return !streq(wildcard, host) && strs_has(&from->route->hosts, wildcard);
}

static bool shares_host(const struct source *from, const struct str_list *hosts)
{
	for (size_t i = 0; i < hosts->n; i++)
		if (has_host(from, hosts->v[i]))
			return true;
	return false;
}

static bool has_origin(const struct source *from, const char *protection, enum origin origin)
{
	if (md_http_label_of(&from->svc->spec.labels, from->route->name, protection))
		return origin == ORIGIN_STATED;
	return origin == ORIGIN_INHERITED && smap_get(&from->route->options, protection);
}

/* Adds a source for the route's protections of this origin, if it has any. */
static void add_source(struct search *search, struct source from, const char *rank, enum origin origin)
{
	CLEAN_STRS struct str_list protections = { 0 };
	door_protections(&protections);
	for (size_t i = 0; i < protections.n; i++)
		if (has_origin(&from, protections.v[i], origin))
			strs_add(&from.decides, protections.v[i]);
	if (!from.decides.n)
		return;

	from.origin = origin;
	from.rank = xstrdup(rank);
	vec_push(&search->sources, from);
}

/*
 * A route takes protections only from longer paths, unless it is a further route and the source is of the same service.
 * The reasons are that a main route cannot say "none", and that services share a name by paths, as a login service
 * does with its site. A name under a wildcard also takes only the protections of longer paths.
 */
static void add_sources(struct search *search, const struct md_service *svc, const struct md_http *all,
                        const char *path, const char *rank)
{
	bool same_service = svc == search->svc;
	bool takes_any_path = same_service && search->route->name;

	MD_HTTP_EACH(all, r) {
		if (r == search->route)
			continue;

		for (size_t i = 0; i < r->paths.n; i++) {
			struct source from = { .svc = svc, .route = r, .path = r->paths.v[i] };
			bool longer = strlen(from.path) > strlen(path);
			if (!longer && !takes_any_path)
				continue;

			CLEAN_FREE char *their_rank = route_rank_in(svc, all, r, from.path);
			if (strcmp(rank, their_rank) < 0 && shares_host(&from, &search->route->hosts)) {
				add_source(search, from, their_rank, ORIGIN_STATED);
				if (!same_service)
					add_source(search, from, their_rank, ORIGIN_INHERITED);
			}

			from.by_wildcard = true;
			if (same_service && longer && shares_host(&from, &search->route->hosts))
				add_source(search, from, their_rank, ORIGIN_STATED);
		}
	}
}

/* Of two sources of a protection, the first one in this order counts. */
static int by_precedence(const void *left, const void *right)
{
	const struct source *a = left;
	const struct source *b = right;

	if (a->origin != b->origin)
		return a->origin == ORIGIN_STATED ? -1 : 1;
	if (a->by_wildcard != b->by_wildcard)
		return a->by_wildcard ? 1 : -1;
	return strcmp(a->rank, b->rank);
}

static void source_fini(struct source *from)
{
	strs_clear(&from->decides);
	free(from->rank);
}

/* ---- protections ---- */

static char *full_secret_names(const struct store *s, const struct str_map *labels, const char *value)
{
	CLEAN_STRS struct str_list names = { 0 };
	struct buf text = { 0 };
	door_option_list(value, &names);

	for (size_t i = 0; i < names.n; i++) {
		const struct md_secret *secret = own_secret_named(s, labels, names.v[i]);
		if (i > 0)
			buf_puts(&text, ",");

		if (secret)
			buf_puts(&text, secret->spec.name);
		else /* No secret has a name that ends with a dot, so the route stays closed. */
			buf_printf(&text, "%s.", names.v[i]);
	}
	return buf_take_str(&text);
}

char *route_login_url(const struct store *s, const struct str_map *labels, const char *value)
{
	struct door_auth_url url;
	const char *stack = smap_get(labels, MD_LABEL_STACK);
	if (!stack || door_auth_url_parse(value, &url, NULL))
		return xstrdup(value);

	const struct md_service *login = store_service_named(s, labels, url.service);
	if (login && (streq(login->spec.name, url.service) || streq(login->meta.id, url.service)))
		return xstrdup(value);
	return xasprintf("http://%s_%s", stack, url_rest(value));
}

/* Returns the value for a variant. If the variant's stack means another service by the login's name, it has the id. */
static char *inherited_login_url(const struct search *search, const struct str_map *labels, const char *value)
{
	struct door_auth_url url;
	CLEAN_FREE char *full = route_login_url(search->s, labels, value);
	if (door_auth_url_parse(full, &url, NULL))
		return TAKE(full);

	const struct md_service *login = store_service_named(search->s, &(struct str_map){ 0 }, url.service);
	if (login == store_service_named(search->s, &search->svc->spec.labels, url.service))
		return TAKE(full);

	/* No service has a name that begins with a dash, so the route stays closed while the login is missing. */
	const char *rest = url_rest(full) + strlen(url.service);
	return login ? xasprintf("http://%s%s", login->meta.id, rest) : xasprintf("http://-%s", url_rest(full));
}

/* The names of secrets and services are relative to a stack, and the variant may belong to another one. */
static void options_of(const struct search *search, const struct source *from, struct str_map *out)
{
	const struct str_map *labels = &from->svc->spec.labels;
	LIST_EACH(&from->route->options, const struct str_pair, p) {
		CLEAN_FREE char *label = xasprintf(MD_LABEL_HTTP "%s", p->key);
		CLEAN_FREE char *value = NULL;

		if (from->svc != search->svc && spec_label_names_secrets(label))
			value = full_secret_names(search->s, labels, p->value);
		else if (from->svc != search->svc && streq(p->key, DOOR_AUTH_FORWARD))
			value = inherited_login_url(search, labels, p->value);
		smap_set(out, p->key, value ?: p->value);
	}
}

/*
 * Gives the variant v those undecided protections that the source decides, and appends the others to rest. Where the
 * source says "none", v keeps what it has from its main route.
 */
static void protect(const struct search *search, struct md_http *v, const struct source *from,
                    const struct str_list *undecided, struct str_list *rest)
{
	CLEAN_SMAP struct str_map theirs = { 0 };
	options_of(search, from, &theirs);

	for (size_t i = 0; i < undecided->n; i++) {
		const char *protection = undecided->v[i];
		if (!strs_has(&from->decides, protection))
			strs_add(rest, protection);
		else if (smap_get(&theirs, protection))
			door_options_replace(&v->options, protection, &theirs);
	}
}

/* ---- variants ---- */

/* Returns a copy of r without hosts and paths. */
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

/* Makes the variant for the requests that both match. Returns false if there are none. */
static bool narrow(const struct md_http *wide, const struct source *from, struct md_http *out)
{
	const char *path = wide->paths.v[0];
	bool deeper = door_path_is_under(from->path, path);
	bool paths_overlap = deeper || door_path_is_under(path, from->path);
	if (!paths_overlap || !shares_host(from, &wide->hosts))
		return false;

	CLEAN_STRS struct str_list mine = { 0 };
	CLEAN_STRS struct str_list theirs = { 0 };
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
static void protect_whole(const struct search *search, struct md_http *v, size_t first,
                          const struct str_list *undecided)
{
	for (size_t i = search->sources.len; i-- > first;) {
		CLEAN_STRS struct str_list rest = { 0 };
		struct md_http both;
		if (!narrow(v, &search->sources.data[i], &both))
			continue;

		md_http_fini(&both);
		protect(search, v, &search->sources.data[i], undecided, &rest);
	}
}

/* Does a variant take all requests of the route from which it was narrowed? */
static bool covers(const struct md_http *v, const struct md_http *wide)
{
	return v->hosts.n == wide->hosts.n && v->also.n == wide->also.n && streq(v->paths.v[0], wide->paths.v[0]);
}

/* Adds the variants of wide for the sources from this one on, in the order in which the proxy must try them. */
static void add_variants(struct search *search, const struct md_http *wide, size_t first,
                         const struct str_list *undecided)
{
	struct md_http *out = search->out;
	size_t before = out->further.n;

	for (size_t i = first; i < search->sources.len; i++) {
		const struct source *from = &search->sources.data[i];
		if (!decides_any(from, undecided))
			continue;

		struct md_http v;
		if (!narrow(wide, from, &v))
			continue;

		CLEAN_STRS struct str_list rest = { 0 };
		protect(search, &v, from, undecided, &rest);
		if (out->further.n < COMBINATIONS_MAX)
			add_variants(search, &v, i + 1, &rest);
		else
			protect_whole(search, &v, i + 1, &rest);

		*LIST_ADD(&out->further) = v;
		if (covers(&v, wide))
			break;
	}

	/* The last variants are dropped while they have the options of wide, which gets their requests anyway. */
	while (out->further.n > before) {
		struct md_http *last = &out->further.v[out->further.n - 1];
		if (!same_options(&last->options, &wide->options))
			break;
		md_http_fini(last);
		out->further.n--;
	}
}

/* Lists the protections about which the route's own labels say nothing. */
static void list_undecided(const struct search *search, struct str_list *out)
{
	CLEAN_STRS struct str_list protections = { 0 };
	door_protections(&protections);

	for (size_t i = 0; i < protections.n; i++)
		if (!md_http_label_of(&search->svc->spec.labels, search->route->name, protections.v[i]))
			strs_add(out, protections.v[i]);
}

static void add_for_path(struct search *search, const struct md_http *all, const struct sites *others, const char *path)
{
	CLEAN_FREE char *rank = route_rank_in(search->svc, all, search->route, path);
	add_sources(search, search->svc, all, path, rank);
	VEC_EACH(others, const struct site, other)
		add_sources(search, other->svc, &other->all, path, rank);
	if (!search->sources.len)
		return;
	qsort(search->sources.data, search->sources.len, sizeof(*search->sources.data), by_precedence);

	CLEAN_STRS struct str_list undecided = { 0 };
	list_undecided(search, &undecided);

	struct md_http whole = copy_of(search->route, path);
	strs_add_all(&whole.hosts, &search->route->hosts);
	strs_add(&whole.paths, path);
	add_variants(search, &whole, 0, &undecided);

	md_http_fini(&whole);
	vec_fini_with(&search->sources, source_fini);
}

/* Lists the other services that may share a name with these routes. */
static void list_other_sites(const struct store *s, const struct md_service *svc, const struct md_http *all,
                             struct sites *out)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		if (other == svc || !route_may_share(other, all))
			continue;

		struct site site = { .svc = other };
		if (md_http_parse(&other->spec.labels, &site.all, NULL))
			md_http_fini(&site.all);
		else
			vec_push(out, site);
	}
}

void route_add_variants(const struct store *s, const struct md_service *svc, struct md_http *all)
{
	bool may_inherit = route_may_inherit(svc);
	if (!may_inherit && !all->further.n)
		return;

	CLEAN_VEC struct sites others = { 0 };
	if (may_inherit)
		list_other_sites(s, svc, all, &others);

	struct md_http found = { 0 };
	MD_HTTP_EACH(all, r) {
		if (r->tls == DOOR_TLS_PASSTHROUGH)
			continue;

		struct search search = { .s = s, .svc = svc, .route = r, .out = &found };
		for (size_t i = 0; i < r->paths.n; i++)
			add_for_path(&search, all, &others, r->paths.v[i]);
	}
	LIST_EACH(&found.further, struct md_http, v)
		*LIST_ADD(&all->further) = *v;

	free(found.further.v);
	VEC_EACH(&others, struct site, site)
		md_http_fini(&site->all);
}
