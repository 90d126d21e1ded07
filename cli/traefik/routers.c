/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "cli/traefik/routers.h"

#include <limits.h>

#include "base/spec/routes/budget.h"
#include "base/spec/routes/route.h"
#include "cli/traefik/proxy.h"

#define PRIORITY_MAX 1000000000

void traefik_tell(struct str_list *list, const struct traefik_item *router, const char *text)
{
	if (!router->own)
		return;
	CLEAN_FREE char *line = xasprintf("service %s: router %s: %s", router->owner, router->name, text);
	strs_add_once(list, line);
}

const char *traefik_refusal(struct arena *a, const struct cv *labels)
{
	CLEAN_SMAP struct str_map plain = { 0 };
	struct mesh_err err;
	struct md_http h;
	CV_EACH(labels, it)
		if (it->v->kind == CV_STR)
			smap_set(&plain, it->key, it->v->s);

	bool refused = md_http_parse(&plain, &h, &err) || door_budget_check(&plain, NULL, &err);
	md_http_fini(&h);
	return refused ? arena_printf(a, "a deploy would refuse it: %s", err.msg) : NULL;
}

static bool is_tcp(const struct traefik_item *router)
{
	return streq(router->kind, "tcp.routers");
}

/* ---- the service ---- */

/* A router that names none has the only one of its labels. NULL: *why says what is wrong, or is NULL for the defaults. */
static const struct traefik_item *balancer_of(const struct traefik_setup *s, const struct traefik_item *router,
                                              const char **why)
{
	const char *kind = is_tcp(router) ? "tcp.services" : "http.services", *name = cv_at(router->keys, "service");
	const struct traefik_item *found = NULL;
	size_t count = 0;
	for (size_t i = 0; router->owner && i < s->items.len; i++)
		if (s->items.data[i]->service == router->service && streq(s->items.data[i]->kind, kind)) {
			found = s->items.data[i];
			count++;
		}
	if (*name)
		return traefik_find(s, kind, name, router, why);
	*why = count > 1 ? "is one of several, and the router names none" : NULL;
	return count > 1 ? NULL : found;
}

/* Traefik checks a task's certificate for its address, so nearly all who use TLS there turn the check off. */
static void use_transport(const struct traefik_setup *s, struct traefik_action *x, const char *name)
{
	const char *why = NULL;
	const struct traefik_item *named =
		*name ? traefik_find(s, "http.serverstransports", name, x->target, &why) : NULL;
	bool unchecked = *name ? named && words_true(named->keys, "insecureskipverify") &&
	                                 !words_other_key(named->keys, "insecureskipverify servername")
	                       : words_true(s->statics, "serverstransport.insecureskipverify");
	if (!unchecked && !x->fault)
		x->fault =
			"its service has the scheme https, and no known transport with insecureSkipVerify alone: see "
			"mesh.http.backend.tls";

	words_set(s->a, x->labels, "backend.tls", "insecure");
	if (named && *cv_at(named->keys, "servername"))
		words_set(s->a, x->labels, "backend.tls.name", words_lower(s->a, cv_at(named->keys, "servername")));
}

static void use_balancer(const struct traefik_setup *s, struct traefik_action *x, const struct cv *keys)
{
	const char *scheme = cv_at(keys, "loadbalancer.server.scheme"),
		   *version = cv_at(keys, "loadbalancer.proxyprotocol.version");
	const char *other = words_other_key(
		keys,
		"loadbalancer.server.port loadbalancer.server.scheme loadbalancer.passhostheader loadbalancer.sticky* "
		"loadbalancer.healthcheck.* loadbalancer.responseforwarding.* loadbalancer.proxyprotocol.version "
		"loadbalancer.serverstransport");
	if (cv_get(keys, "loadbalancer.server.port"))
		words_set(s->a, x->labels, "port", cv_at(keys, "loadbalancer.server.port"));
	if (*version)
		words_set(s->a, x->labels, "proxy-protocol", arena_printf(s->a, "v%s", version));
	if (streq(scheme, "h2c"))
		words_set(s->a, x->labels, "protocol", scheme);
	else if (streq(scheme, "https"))
		use_transport(s, x, cv_at(keys, "loadbalancer.serverstransport"));
	else if (*scheme && !streq(scheme, "http") && !x->fault)
		x->fault = "its service has a scheme other than http, https and h2c";
	if (!other && !streq(scheme, "https") && cv_get(keys, "loadbalancer.serverstransport"))
		other = "loadbalancer.serverstransport";
	if (other)
		traefik_action_refuse(x, arena_printf(s->a, "its service has %s, which has no equivalent", other));
	x->sticky = words_section(keys, "loadbalancer.sticky") && !words_false(cv_at(keys, "loadbalancer.sticky")) &&
	            !words_false(cv_at(keys, "loadbalancer.sticky.cookie"));
	if (x->sticky)
		cv_add(s->a, x->notes,
		       cv_str(s->a, "a client keeps its task by its address instead of a cookie", NULL));
	if (words_section(keys, "loadbalancer.healthcheck"))
		cv_add(s->a, x->notes,
		       cv_str(s->a, "Traefik's health check is dropped: give the service a healthcheck", NULL));
	if (words_false(cv_at(keys, "loadbalancer.passhostheader")))
		cv_add(s->a, x->notes,
		       cv_str(s->a, "the task gets the client's Host: set request.header.Host for another", NULL));
}

/* A route to elsewhere keeps its paths from the service of a wider route. */
static void use_service(const struct traefik_setup *s, struct traefik_action *x)
{
	const char *why = NULL, *name = cv_at(x->router->keys, "service");
	const struct traefik_item *balancer = balancer_of(s, x->router, &why);
	x->target = balancer ? balancer : x->router;
	if (strstr(name, "@internal") || traefik_is_proxy(x->target->service))
		traefik_action_refuse(x, "Traefik answers it itself, and a route needs a service");
	else if (!balancer && why)
		traefik_action_refuse(x, arena_printf(s->a, "its service %s%s%s", name, *name ? " " : "", why));
	else if (!x->router->owner || !x->target->owner || x->target->own != x->router->own)
		traefik_action_refuse(x, "its service is not in this stack");
	else if (balancer)
		use_balancer(s, x, balancer->keys);
	CV_EACH(cv_get(cv_get(x->target->service, "deploy"), "labels"), it)
		if (starts_with(it->key, "mesh.http.") && !streq(it->key, "mesh.http.port") && !x->fault)
			x->fault = "its service has labels mesh.http.* already";
	if (*cv_at(x->target->service, "network_mode") && !streq(cv_at(x->target->service, "network_mode"), "bridge") &&
	    !x->fault)
		x->fault = "its service has a network_mode, and the front door reaches only tasks with a network of "
			   "their own";
}

/* ---- entry points ---- */

static const char *entry_key(const struct traefik_setup *s, const char *entry, const char *key)
{
	return arena_printf(s->a, "entrypoints.%s.%s", entry, key);
}

static bool has_tls(const struct cv *keys, const char *key)
{
	return words_section(keys, key) && !words_false(cv_at(keys, key));
}

static void check_tls_options(const struct traefik_setup *s, struct traefik_action *x, const char *name)
{
	const char *why = NULL;
	bool is_default = !*name || words_have("default default@*", name), found = false;
	const char *bare = is_default ? "default" : arena_str(s->a, name, strcspn(name, "@"));
	for (size_t i = 0; i < s->items.len; i++) {
		const struct traefik_item *item = s->items.data[i];
		if (!streq(item->kind, "tls.options") || !streq(item->name, bare))
			continue;
		found |= !item->owner;
		if (words_section(item->keys, "clientauth"))
			why = "ask for client certificates, which the front door does not check";
	}
	if (!found && !is_default)
		why = "are not known, and may ask for client certificates: name their file with --traefik-file";
	if (why)
		traefik_action_refuse(x, arena_printf(s->a, "its TLS options '%s' %s", bare, why));
	else if (found)
		strs_add_once(s->notes, "Traefik's TLS options are dropped: the front door speaks TLS 1.2 and 1.3");
}

static void use_http(const struct traefik_setup *s, struct traefik_action *x, const char *entry)
{
	const struct cv *keys = x->router->keys;
	const char *options = cv_at(keys, "tls.options"), *middlewares = entry_key(s, entry, "http.middlewares");
	x->to_https = !x->tls && words_section(s->statics, entry_key(s, entry, "http.redirections"));
	if (x->tls)
		check_tls_options(s, x,
		                  *options ? options : cv_at(s->statics, entry_key(s, entry, "http.tls.options")));
	if (x->tls && !*options && has_tls(keys, "tls")) /* its own tls replaces that of the entry point */
		check_tls_options(s, x, "");
	CV_EACH(s->statics, it)
		if (starts_with(it->key, middlewares))
			traefik_middlewares_apply(s, x, it->v->s, x->router);
	if (cv_get(keys, "middlewares"))
		traefik_middlewares_apply(s, x, cv_at(keys, "middlewares"), x->router);
}

static void use_tcp(const struct traefik_setup *s, struct traefik_action *x)
{
	words_set(s->a, x->labels, "tls", "passthrough");
	x->guards = true; /* the task may ask for client certificates */
	if (!x->tls || !words_true(x->router->keys, "tls.passthrough"))
		traefik_action_refuse(x, "of TCP, the front door only passes TLS through: publish a port instead");
	if (*cv_at(x->router->keys, "middlewares"))
		traefik_action_refuse(x, "middlewares of TCP are not converted: see mesh.publish.sources");
}

static const struct traefik_action *action_of(const struct traefik_setup *s, const struct traefik_item *router,
                                              const char *entry, bool tls)
{
	struct traefik_action *x = arena_alloc(s->a, sizeof(*x));
	const char *other = words_other_key(
		router->keys, "rule rulesyntax priority entrypoints middlewares service tls tls.certresolver "
			      "tls.domains* tls.options tls.passthrough observability.*");
	*x = (struct traefik_action){ .router = router,
		                      .tls = tls,
		                      .target = router,
		                      .labels = cv_new(s->a, CV_MAP, NULL),
		                      .secrets = cv_new(s->a, CV_MAP, NULL),
		                      .notes = cv_new(s->a, CV_LIST, NULL) };
	if (s->blind)
		traefik_action_refuse(x, s->blind);
	if (other)
		traefik_action_refuse(x, arena_printf(s->a, "it has %s, which has no equivalent", other));
	if (is_tcp(router))
		use_tcp(s, x);
	else
		use_http(s, x, entry);
	if (!x->to_https)
		use_service(s, x);
	return x;
}

/* Those of a router that names none. */
static const struct cv *default_entries(const struct traefik_setup *s)
{
	struct cv *all = cv_new(s->a, CV_LIST, NULL), *chosen = cv_new(s->a, CV_LIST, NULL);
	CV_EACH(s->statics, it) {
		if (!starts_with(it->key, "entrypoints."))
			continue;
		const char *name = it->key + strlen("entrypoints."), *dot = strchrnul(name, '.');
		bool is_chosen = streq(dot, ".asdefault") && words_true(s->statics, it->key);
		if (is_chosen || streq(dot, ".address"))
			cv_add(s->a, is_chosen ? chosen : all,
			       cv_str(s->a, arena_str(s->a, name, (size_t)(dot - name)), NULL));
	}
	return chosen->n ? chosen : all->n ? all : words_split(s->a, s->statics ? "http" : "http,https");
}

/* ---- routes ---- */

/* Returns why admission would refuse the route, or NULL. */
static const char *refusal_of(const struct traefik_setup *s, const struct traefik_action *x,
                              const struct traefik_match *m, const char *host)
{
	if (!x->router->own || x->to_https)
		return NULL;
	struct cv *labels = cv_new(s->a, CV_MAP, NULL);
	const struct cv *parts[] = { m->labels, x->labels };
	for (size_t i = 0; i < ARRAY_SIZE(parts); i++)
		CV_EACH(parts[i], it)
			cv_set(s->a, labels, arena_printf(s->a, "mesh.http.%s", it->key), it->v);
	words_set(s->a, labels, "mesh.http.host", host);
	if (m->clients)
		words_set(s->a, labels, "mesh.http.sources", m->clients);
	return traefik_refusal(s->a, labels);
}

/* A rule that cannot be read may match anything. Traefik asks its routers of TCP first. */
static void add_routes(const struct traefik_setup *s, const struct traefik_action *x, struct traefik_routes *out)
{
	const char *text = cv_at(x->router->keys, "rule"), *fault = x->fault;
	long long priority = strtoll(cv_at(x->router->keys, "priority"), NULL, 0);
	struct mesh_err err = { 0 };
	struct traefik_rule rule = { 0 };
	if (traefik_rule_parse(s->a, text, &rule, &err)) {
		fault = arena_printf(s->a, "%s",
		                     *text ? err.msg : "it has no rule, and Traefik's default rule is not converted");
		rule = (struct traefik_rule){ .n = 1 };
	}
	if (!fault && (priority < 0 || priority > PRIORITY_MAX))
		fault = "its priority is not between 0 and 1000000000";
	priority = is_tcp(x->router) ? LLONG_MAX : priority ? priority : *text ? (long long)strlen(text) : LLONG_MAX;
	for (size_t i = 0; i < rule.n; i++) {
		struct traefik_match *m = traefik_match_of(s->a, rule.v[i]);
		if (m->clients && (is_tcp(x->router) || cv_get(x->labels, "sources")))
			m->fault = "it cannot have ClientIP() besides its other settings";
		CV_EACH(m->hosts, it) {
			bool is_last = is_tcp(x->router) && !*it->v->s; /* HostSNI(`*`) */
			const char *why = fault ? fault : m->fault;
			if (out->len <= TRAEFIK_ROUTES_MAX)
				vec_push(out, ((struct traefik_route){ it->v->s, m, x, is_last ? LLONG_MIN : priority,
				                                       why ? why : refusal_of(s, x, m, it->v->s) }));
		}
	}
}

/* An entry point that is not known may be port 443, so its routes still keep wider ones from their paths. */
static void add_unknown(const struct traefik_setup *s, const struct traefik_item *router, const char *entry,
                        struct traefik_routes *out)
{
	const char *why = arena_printf(
		s->a,
		s->statics ? "its entry point %s is not published as port 80 or 443 of all addresses"
			   : "its entry point %s may be a private one: name Traefik's stack with --traefik-file",
		entry);
	size_t first = out->len;
	traefik_tell(s->lost, router, why);
	for (int tls = 0; !s->statics && !is_tcp(router) && tls < 2; tls++)
		add_routes(s, action_of(s, router, entry, tls), out);
	while (first < out->len)
		out->data[first++].fault = why;
}

static void add_router(const struct traefik_setup *s, const struct traefik_item *router, struct traefik_routes *out)
{
	const struct cv *named = words_split(s->a, words_lower(s->a, cv_at(router->keys, "entrypoints")));
	const struct cv *entries = named->n ? named : default_entries(s);
	bool handled = false;
	CV_EACH(entries, it) {
		const char *entry = it->v->s;
		long port = traefik_proxy_port(s, entry);
		bool tls = has_tls(router->keys, "tls") ||
		           (s->statics ? has_tls(s->statics, entry_key(s, entry, "http.tls")) : port == 443);
		if (out->len > TRAEFIK_ROUTES_MAX)
			return;
		if (port == (tls ? 443 : 80))
			add_routes(s, action_of(s, router, entry, tls), out);
		else if (named->n && port != 80 && port != 443)
			add_unknown(s, router, entry, out);
		else
			continue;
		handled = true;
	}
	if (!handled)
		traefik_tell(s->lost, router,
		             s->blind ? s->blind
		                      : "Traefik serves it neither as HTTP on port 80 nor as HTTPS on port 443");
}

void traefik_routes_of(const struct traefik_setup *s, struct traefik_routes *out)
{
	for (size_t i = 0; i < s->items.len; i++) {
		const struct traefik_item *item = s->items.data[i];
		if (streq(item->kind, "udp.routers"))
			traefik_tell(s->lost, item, "the front door has no UDP: publish a port instead");
		if (!words_have("http.routers tcp.routers", item->kind))
			continue;
		if (words_have("api@internal dashboard@internal ping@internal prometheus@internal",
		               cv_at(item->keys, "service"))) {
			traefik_tell(s->notes, item, "it ends with Traefik, whose own pages it serves");
			continue;
		}
		if (!item->owner && s->proxy_stack == s->in->stack)
			strs_addf(s->lost, "router %s@file: only the routers in labels are converted", item->name);
		add_router(s, item, out);
	}
}
