/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Writes the chosen routes into the stack. */
#include "cli/traefik/traefik.h"

#include "base/spec/routes/options.h"
#include "cli/traefik/choose.h"
#include "cli/traefik/proxy.h"

#define ROUTE_NAME_MAX 34 /* leaves room for a number */

/* A route of the front door. */
struct printed {
	const char *router;
	struct cv *hosts, *labels;
	const struct traefik_route *route; /* the first of those that it stands for */
};
struct printed_list VEC(struct printed);

static void add_members(struct arena *a, struct cv *to, const struct cv *from)
{
	CV_EACH(from, it)
		cv_set(a, to, it->key, it->v);
}

/* YAML's aliases may let services share a mapping. */
static struct cv *own_child(struct arena *a, struct cv *map, const char *key)
{
	struct cv *copy = cv_new(a, CV_MAP, NULL);
	add_members(a, copy, cv_get(map, key));
	cv_set(a, map, key, copy);
	return copy;
}

static struct cv *deploy_labels(struct arena *a, struct cv *service)
{
	return own_child(a, own_child(a, service, "deploy"), "labels");
}

/* Routes that differ only in their name become one. */
static void add_printed(struct arena *a, struct printed_list *list, const struct traefik_route *r)
{
	struct cv *labels = cv_new(a, CV_MAP, NULL);
	add_members(a, labels, r->match->labels);
	add_members(a, labels, r->action->labels);
	if (r->also_plain || !r->action->tls)
		words_set(a, labels, "tls", r->also_plain ? "optional" : "off");
	if (r->only_its_port)
		words_set(a, labels, "match.header.x-forwarded-proto", r->action->tls ? "^https$" : "^http$");
	if (r->match->clients)
		words_set(a, labels, "sources", r->match->clients);
	if (r->ranked)
		words_set(a, labels, "priority", arena_printf(a, "%lld", r->priority));
	size_t i = 0;
	while (i < list->len && !cv_equal(list->data[i].labels, labels))
		i++;
	if (i == list->len)
		vec_push(list, ((struct printed){ r->action->router->name, cv_new(a, CV_LIST, NULL), labels, r }));
	cv_add(a, list->data[i].hosts, cv_str(a, r->host, NULL));
}

/* A further route inherits these from the main one. */
static void undo_inherited(struct arena *a, const struct cv *main_route, struct cv *further)
{
	static const char *const defaults[][2] = { { "port", "auto" },          { "protocol", "http" },
		                                   { "proxy-protocol", "off" }, { "tls", "on" },
		                                   { "sources", "none" },       { "auth.basic", "none" },
		                                   { "auth.forward", "none" },  { "backend.tls", "none" } };
	for (size_t i = 0; i < ARRAY_SIZE(defaults); i++)
		if (cv_get(main_route, defaults[i][0]) && !cv_get(further, defaults[i][0]))
			words_set(a, further, defaults[i][0], defaults[i][1]);
}

static bool share_a_host(const struct printed *x, const struct printed *y)
{
	CV_EACH(x->hosts, mine)
		CV_EACH(y->hosts, theirs)
			if (traefik_hosts_overlap(mine->v->s, theirs->v->s))
				return true;
	return false;
}

/* A further route also inherits the protections of a route whose requests it takes. */
static void undo_protections(struct arena *a, const struct printed_list *list, const struct printed *further)
{
	CLEAN_STRS struct str_list keys = { 0 };
	door_protections(&keys);
	VEC_EACH(list, const struct printed, other) {
		if (other->route->priority > further->route->priority || !share_a_host(further, other) ||
		    !traefik_paths_overlap(further->route->match, other->route->match))
			continue;
		for (size_t i = 0; i < keys.n; i++) {
			const struct cv *theirs = cv_get(other->labels, keys.v[i]);
			if (theirs && !streq(theirs->s, "none") && !cv_get(further->labels, keys.v[i]))
				words_set(a, further->labels, arena_printf(a, "%s", keys.v[i]), "none");
		}
	}
}

static const char *further_prefix(struct arena *a, const struct cv *labels, const char *router)
{
	char *name = words_lower(a, arena_printf(a, "%.*s", ROUTE_NAME_MAX, *router ? router : "route"));
	for (char *c = name; *(c += strspn(c, WORDS_ALPHANUMERIC "-_"));)
		*c = '-';
	const char *prefix = arena_printf(a, "mesh.http.routes.%s", name);
	for (unsigned n = 2; words_section(labels, prefix); n++)
		prefix = arena_printf(a, "mesh.http.routes.%s-%u", name, n);
	return prefix;
}

/* The route with the fewest labels is the main one. */
static void write_routes(struct arena *a, const struct printed_list *list, struct cv *labels)
{
	const struct printed *first = list->data;
	VEC_EACH(list, const struct printed, p)
		if (p->labels->n < first->labels->n)
			first = p;
	VEC_EACH(list, const struct printed, p) {
		const char *prefix = p == first ? "mesh.http" : further_prefix(a, labels, p->router);
		undo_inherited(a, first->labels, p->labels);
		if (p != first)
			undo_protections(a, list, p);
		words_set(a, p->labels, "host", words_join(a, p->hosts, ","));
		CV_EACH(p->labels, it)
			cv_set(a, labels, arena_printf(a, "%s.%s", prefix, it->key), it->v);
	}
}

/* Each route has passed admission alone, but a service also has limits for all of them. */
static void write_service(const struct traefik_setup *s, const struct traefik_routes *routes, const char *name,
                          struct cv *service)
{
	struct printed_list list = { 0 };
	VEC_EACH(routes, const struct traefik_route, r)
		if (r->action->target->service == service && traefik_is_printed(r))
			add_printed(s->a, &list, r);
	struct cv *labels = list.len ? deploy_labels(s->a, service) : NULL;
	if (labels)
		write_routes(s->a, &list, labels);
	vec_fini(&list);

	const char *why = labels ? traefik_refusal(s->a, labels) : NULL;
	if (why)
		strs_addf(s->lost, "service %s: %s", name, why);
}

/* What a route needs besides its own labels. */
static void write_needs(const struct traefik_setup *s, const struct traefik_action *x)
{
	struct cv *auth = x->auth_service ? deploy_labels(s->a, x->auth_service) : NULL;
	if (auth && !words_section(auth, "mesh.http"))
		words_set(s->a, auth, "mesh.http.port", x->auth_port);
	if (x->secrets->n)
		add_members(s->a, words_child(s->a, s->in->stack, "secrets"), x->secrets);
	if (x->sticky)
		words_set(s->a, deploy_labels(s->a, x->target->service), "mesh.affinity", "client");
}

static void remove_labels(struct arena *a, struct cv *parent)
{
	struct cv *labels = own_child(a, parent, "labels");
	for (uint32_t i = labels->n; i--;)
		if (!strncasecmp(labels->items[i].key, "traefik.", strlen("traefik.")))
			cv_del(labels, labels->items[i].key);
	if (!labels->n)
		cv_del(parent, "labels");
}

static void remove_traefik(const struct traefik_setup *s, struct cv *services)
{
	for (uint32_t i = services ? services->n : 0; i--;) {
		const struct cv_item service = services->items[i];
		remove_labels(s->a, service.v);
		if (cv_get(service.v, "deploy"))
			remove_labels(s->a, own_child(s->a, service.v, "deploy"));
		if (!traefik_is_proxy(service.v))
			continue;
		strs_addf(s->notes, "service %s is removed, since the front door needs the ports 80 and 443",
		          service.key);
		cv_del(services, service.key);
		CV_EACH(services, it)
			cv_del(cv_get(it->v, "depends_on"), service.key);
	}
}

static void tell_statics(const struct traefik_setup *s)
{
	static const char *const advice[][2] = {
		{ ".forwardedheaders.",
		  "Traefik trusts proxies: name them with meshctl route configure --trusted-proxies" },
		{ ".proxyprotocol.",
		  "Traefik accepts the PROXY protocol: see meshctl route configure --proxy-protocol-from" },
		{ "accesslog", "Traefik keeps an access log: see meshctl route configure --log-driver" },
		{ ".acme.", "Traefik's settings of ACME are not converted: see meshctl certificate configure" },
	};
	CV_EACH(s->statics, it)
		for (size_t i = 0; i < ARRAY_SIZE(advice); i++)
			if (strstr(it->key, advice[i][0]) && !streq(it->v->s, "false"))
				strs_add_once(s->notes, advice[i][1]);
	if (!s->statics && !s->blind && s->items.len)
		strs_add(s->notes, "Traefik's own settings are not known, so this assumes public entry points without "
		                   "middlewares or client certificates: name its stack with --traefik-file");
}

/* A copy in which each $ is $$, so that a deploy reads the same texts. */
static struct cv *with_dollars_doubled(struct arena *a, const struct cv *v)
{
	CLEAN_BUF struct buf text = { 0 };
	struct cv *copy = cv_new(a, v->kind, v);
	*copy = *v;
	for (const char *p = v->kind == CV_STR ? v->s : ""; *p; p++)
		buf_puts(&text, *p == '$' ? "$$" : (char[]){ *p, 0 });
	if (text.len)
		copy->s = arena_str(a, buf_str(&text), text.len);
	copy->cap = v->n;
	copy->items = v->n ? arena_alloc(a, v->n * sizeof(*v->items)) : NULL;
	for (uint32_t i = 0; i < v->n; i++)
		copy->items[i] = (struct cv_item){ v->items[i].key, with_dollars_doubled(a, v->items[i].v) };
	return copy;
}

static void write_stack(const struct traefik_setup *s, const struct traefik_routes *routes)
{
	struct cv *services = cv_get(s->in->stack, "services");
	CV_EACH(services, it)
		write_service(s, routes, it->key, it->v);
	VEC_EACH(routes, const struct traefik_route, r)
		if (traefik_is_printed(r))
			write_needs(s, r->action);
	remove_traefik(s, services);
	*s->in->stack = *with_dollars_doubled(s->a, s->in->stack);
}

int traefik_convert(const struct traefik_input *in, struct str_list *lost, struct str_list *notes, struct mesh_err *err)
{
	struct traefik_setup s = { .in = in, .a = in->arena, .lost = lost, .notes = notes };
	struct traefik_routes routes = { 0 };
	traefik_setup_read(&s);
	traefik_routes_of(&s, &routes);
	bool fits = s.items.len <= TRAEFIK_ITEMS_MAX && routes.len <= TRAEFIK_ROUTES_MAX;
	if (fits) {
		tell_statics(&s);
		traefik_choose(&s, &routes);
		write_stack(&s, &routes);
	}
	vec_fini(&routes);
	vec_fini(&s.items);
	return fits ? 0
	            : mesh_fail(err, MESH_E_INVALID, "the files have more than %d routes or other objects of Traefik",
	                        TRAEFIK_ROUTES_MAX);
}
