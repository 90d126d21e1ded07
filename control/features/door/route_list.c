/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/route_list.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/auth.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/roots.h"
#include "control/features/door/routes/clash.h"
#include "control/features/door/routes/port.h"
#include "control/features/door/routes/variants.h"
#include "control/features/door/setup.h"
#include "control/model/routes/certificate.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/levels.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

static const char *const state_text[] = { "serving", "asleep", "no tasks", "no port", "taken", "closed" };
static const struct sch_enum state_names = { state_text, ROUTE_STATE_MAX };

#define T route_target
static SCHEMA_AS(target_schema,
                 SF(1, ID, "ServiceID", service, SCH_ALWAYS),
                 SF(2, STR, "Service", name, SCH_ALWAYS),
                 SF(3, U32, "Weight", weight, SCH_ALWAYS),
                 SF(4, U32, "Tasks", tasks, SCH_ALWAYS),
                 SF(5, U32, "TasksWithoutPort", portless, 0),
                 SF(6, U32, "Port", port, 0),
                 SF(7, BOOL, "CanSleep", sleeps, 0),
                 SF(8, BOOL, "ByRule", by_rule, 0));
#undef T
#define T route_certificate
static SCHEMA_AS(certificate_schema,
                 SF_ENUM(1, "Source", source, &md_cert_source_names, SCH_ALWAYS),
                 SF(2, BOOL, "StandsIn", stands_in, 0),
                 SF(3, TIME, "NotAfter", not_after, 0),
                 SF(4, TIME, "RenewAt", renew_at, 0),
                 SF(5, STR, "Error", error, 0));
#undef T
#define T route_row
static SCHEMA_AS(row_schema,
                 SF(1, STR, "Host", host, SCH_ALWAYS),
                 SF(2, STR, "Path", path, SCH_ALWAYS),
                 SF(3, STR, "URL", url, SCH_ALWAYS),
                 SF(4, ID, "ServiceID", service, SCH_ALWAYS),
                 SF(5, STR, "Service", service_name, SCH_ALWAYS),
                 SF_ENUM(6, "TLS", tls, &door_tls_names, SCH_ALWAYS),
                 SF_ENUM(7, "Protocol", protocol, &door_protocol_names, SCH_ALWAYS),
                 SF_ENUM(8, "State", state, &state_names, SCH_ALWAYS),
                 SF(9, STR, "Message", message, 0),
                 SF_LIST(10, "Targets", targets, &target_schema, SCH_ALWAYS),
                 SF_PTR(11, "Certificate", certificate, &certificate_schema, 0),
                 SF(20, STR, "Route", route, 0),
                 SF(21, STR, "Rules", rules, 0),
                 SF(22, STRS, "Options", options, 0),
                 SF_PTR(23, "Login", login, &target_schema, 0));
#undef T
#define T route_problem
static SCHEMA_AS(problem_schema,
                 SF(1, ID, "NodeID", node, SCH_ALWAYS),
                 SF(2, STR, "Hostname", hostname, SCH_ALWAYS),
                 SF(3, STR, "Text", text, SCH_ALWAYS));
#undef T
#define T route_list
SCHEMA(SF_LIST(1, "Routes", routes, &row_schema, SCH_ALWAYS),
       SF_LIST(2, "Problems", problems, &problem_schema, SCH_ALWAYS));
#undef T

static bool serves_on_ingress(const struct store *s, const struct md_task *t)
{
	const struct md_node *node = store_get(s, STORE_NODE, t->node.s);
	return md_task_wanted(t) && t->status.state == MD_TASK_RUNNING && t->status.traffic == MD_TRAFFIC_SERVING &&
	       md_task_on_ingress(t) && node && !md_node_absent(node);
}

/* port: the one that the route names; 0: that of each task. Returns a task that lacks it, or NULL. r may be NULL. */
static const struct md_task *count_tasks(const struct store *s, const struct door_route *r,
                                         const struct door_target *from, uint32_t port, struct route_target *t)
{
	const struct md_service *svc = store_get(s, STORE_SERVICE, from->service.s);
	const struct md_task *portless = NULL;
	struct store_list l = store_tasks_of_service(s, from->service.s);
	*t = (struct route_target){ .service = from->service,
		                    .name = xstrdup(from->name),
		                    .weight = from->weight,
		                    .port = port ? port : route_service_port(s, svc),
		                    .sleeps = from->sleeps };

	for (size_t i = 0; i < l.n; i++) {
		if (!serves_on_ingress(s, l.v[i]))
			continue;
		uint32_t own = port;
		for (size_t k = 0; r && k < r->earlier.n; k++)
			if (strs_has(&r->earlier.v[k].tasks, ((const struct md_task *)l.v[i])->meta.id))
				own = r->earlier.v[k].port;
		if (route_task_accepts(l.v[i], own ? own : route_task_port(s, svc, l.v[i]))) {
			t->tasks++;
			continue;
		}
		t->portless++;
		portless = l.v[i];
	}
	return portless;
}

/* Returns why a task gets no requests; NULL: all do, or that is as it should be. The caller frees it. */
static char *put_target(const struct store *s, const struct door_route *r, const struct door_target *from,
                        struct route_row *row)
{
	struct route_target *t = LIST_ADD(&row->targets);
	const struct md_task *portless = count_tasks(s, r, from, r->port, t);
	for (size_t i = 0; i < r->rules.n; i++)
		t->by_rule |= ID_EQ(r->rules.v[i].service, from->service);
	if (!portless)
		return NULL;

	if (r->port && !ID_EQ(r->service, from->service))
		return xasprintf("service %s: no task listens on port %u", t->name, r->port);
	CLEAN_FREE char *why = route_task_unreached(s, store_get(s, STORE_SERVICE, from->service.s), portless);
	return why ? xasprintf("service %s: %s", t->name, why) : NULL;
}

/* Returns why the login service does not answer, or NULL. The caller frees it. */
static char *put_login(const struct store *s, const struct door_route *r, struct route_row *row)
{
	struct door_auth_url url;
	if (!r->auth || door_auth_url_parse(smap_get(&r->options, DOOR_AUTH_FORWARD), &url, NULL))
		return NULL;

	struct route_target *t = row->login = XNEW(struct route_target);
	const struct md_task *portless = count_tasks(s, NULL, r->auth, url.port, t);
	const struct md_service *login = store_get(s, STORE_SERVICE, t->service.s);
	if (smap_get(&login->spec.labels, MD_LABEL_HTTP DOOR_BACKEND_TLS) && t->port == route_service_port(s, login))
		return xasprintf(
			"its login service %s speaks TLS at that port: name one without TLS in " DOOR_AUTH_FORWARD,
			t->name);
	if (t->tasks || (t->sleeps && !portless))
		return NULL;
	if (!portless)
		return xasprintf("its login service %s has no task that serves", t->name);
	if (!url.port)
		return xasprintf("the port of its login service %s is not known: name it in " DOOR_AUTH_FORWARD,
		                 t->name);
	return xasprintf(DOOR_AUTH_FORWARD " names port %u, but the login service %s listens on %.200s", url.port,
	                 t->name, portless->status.ingress_ports ? portless->status.ingress_ports : "others");
}

/* What a client finds whom no rule of a split has chosen. */
static enum route_state state_of(const struct route_row *row)
{
	bool portless = false, sleeps = false;
	LIST_EACH(&row->targets, const struct route_target, t) {
		if (t->weight && t->tasks)
			return ROUTE_SERVING;
		portless |= t->weight && t->portless;
		sleeps |= t->weight && t->sleeps;
	}
	return portless ? ROUTE_NO_PORT : sleeps ? ROUTE_ASLEEP : ROUTE_NO_TASKS;
}

static void put_state(const struct store *s, const struct md_service *svc, const struct md_http *h,
                      const struct door_route *r, struct route_row *row)
{
	CLEAN_FREE char *portless = NULL, *roots = NULL;
	struct mesh_err fault;
	for (size_t i = 0; r && i < r->targets.n; i++) {
		CLEAN_FREE char *why = put_target(s, r, &r->targets.v[i], row);
		if (!portless)
			portless = TAKE(why);
	}

	if (auth_fault(s, &svc->spec.labels, h, &fault) || roots_of_route(s, &svc->spec.labels, h, &roots, &fault))
		row->message = xstrdup(fault.msg);
	else if (r)
		row->message = put_login(s, r, row);
	row->state = row->message ? ROUTE_CLOSED : state_of(row);
	if (row->state == ROUTE_NO_PORT)
		row->message = TAKE(portless);
}

static struct route_certificate *certificate_of(const struct store *s, const char *host)
{
	const struct md_secret *secret = certs_of(s, host);
	const struct md_certificate *c = secret ? secret->certificate : NULL;
	if (!c)
		return NULL;
	const struct md_certificate *presented = certs_presented(s, secret)->certificate;
	bool has = secret->spec.data.n;
	struct route_certificate *out = XNEW(struct route_certificate);
	*out = (struct route_certificate){ .source = has ? presented->source : c->wanted,
		                           .stands_in = has && certs_stands_in(c),
		                           .not_after = has ? presented->not_after : 0,
		                           .renew_at = presented->renew_at,
		                           .error = xstrdup(c->error) };
	return out;
}

/* Does a variant of h before it take all these requests? */
static bool is_replaced(const struct md_http *all, const struct md_http *h, const char *host, const char *path)
{
	LIST_EACH(&all->further, const struct md_http, v)
		if (v->base_path && (!h->base_path || v < h) && streq(v->name, h->name) &&
		    strs_same_set(&v->also, &h->also) && streq(v->paths.v[0], path) && strs_has(&v->hosts, host))
			return true;
	return false;
}

/* like: what all rows of the service have in common. */
static void put_host(const struct store *s, const struct route_row *like, const struct md_http *all,
                     const struct md_http *h, const char *host, const char *taken, struct route_list *out)
{
	for (size_t i = 0; i < h->paths.n; i++) {
		const char *path = h->paths.v[i];
		if (is_replaced(all, h, host, path))
			continue;
		struct route_row *row = LIST_ADD(&out->routes);
		sch_copy(&row_schema, row, like);
		row->host = xstrdup(host);
		row->path = xstrdup(path);
		row->url = xasprintf("%s://%s%s", h->tls == DOOR_TLS_OFF ? "http" : "https", host, path[1] ? path : "");
		if (taken) {
			row->state = ROUTE_TAKEN;
			str_set(&row->message, taken);
		}
		row->certificate = door_tls_ends_here(h->tls) && !taken ? certificate_of(s, host) : NULL;
	}
}

/* NULL: it has none. */
static char *rules_of(const struct md_http *h)
{
	CLEAN_STRS struct str_list rules = { 0 };
	struct buf text = { 0 };
	door_options_list_rules(&h->options, &rules);
	strs_add_all(&rules, &h->also);
	strs_put(&text, &rules, " ");
	return rules.n ? buf_take_str(&text) : NULL;
}

/* h: one of all. r: what the nodes get for it; may be NULL. */
static void put_route(const struct store *s, const struct md_service *svc, const struct md_http *all,
                      const struct md_http *h, const struct door_route *r, struct route_list *out)
{
	struct route_row like = { .service_name = xstrdup(svc->spec.name),
		                  .tls = h->tls,
		                  .protocol = h->protocol,
		                  .route = xstrdup(h->name),
		                  .rules = rules_of(h) };
	mesh_id_set(like.service.s, svc->meta.id);
	LIST_EACH(&h->options, const struct str_pair, p)
		if (!starts_with(p->key, DOOR_MATCH))
			strs_add(&like.options, p->key);
	put_state(s, svc, h, r, &like);
	for (size_t i = 0; i < h->hosts.n; i++) {
		CLEAN_FREE char *taken = NULL;
		if (!r || !strs_has(&r->hosts, h->hosts.v[i]))
			route_older_rival(s, svc, all, h->hosts.v[i], &taken);
		put_host(s, &like, all, h, h->hosts.v[i], taken, out);
	}
	sch_clear(&row_schema, &like);
}

static void put_service(const struct store *s, const struct md_service *svc, struct route_list *out)
{
	struct md_http all;
	struct door_route *r = door_route_of(s, svc);
	size_t i = 0;
	if (md_http_parse(&svc->spec.labels, &all, NULL) == 0) {
		route_add_variants(s, svc, &all);
		MD_HTTP_EACH(&all, h)
			put_route(s, svc, &all, h, r && r->routes.n ? &r->routes.v[i++] : r, out);
	}
	sch_free(&door_route_schema, r);
	md_http_fini(&all);
}

static bool has_options(const struct store *s, const struct route_list *l)
{
	LIST_EACH(&l->routes, const struct route_row, row) {
		const struct md_service *svc = store_get(s, STORE_SERVICE, row->service.s);
		if (svc && md_http_first_option(&svc->spec.labels))
			return true;
	}
	return false;
}

static void put_problem(const struct store *s, const struct md_node *n, struct route_list *out)
{
	const struct md_node_description *d = &n->description;
	const char *text = d->level && d->level < MD_DOOR_LEVEL
	                           ? "it runs a version without the front door, and answers for no name: upgrade it"
	                           : d->proxy_problem;
	if (streq(text, "") && d->level && d->level < MD_RELEASES_LEVEL && has_options(s, out))
		text = "it runs a version without options of routes, and answers 404 for services that have any: "
		       "upgrade it";
	if (streq(text, "") && door_setup_of(s) && door_setup_ignored_by(n))
		text = "it runs a version that ignores the settings of meshctl route configure: upgrade it";
	if (n->status.state != MD_NODE_READY || !text || !*text)
		return;
	struct route_problem *p = LIST_ADD(&out->problems);
	mesh_id_set(p->node.s, n->meta.id);
	p->hostname = xstrdup(d->hostname ? d->hostname : n->meta.id);
	p->text = xstrdup(text);
}

static int by_host_and_path(const void *x, const void *y)
{
	const struct route_row *a = x, *b = y;
	int order = strcmp(a->host, b->host);
	order = order ? order : strcmp(a->path, b->path);
	return order ? order : strcmp(a->service_name, b->service_name);
}

static bool has_internal(const struct store *s)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (md_has_internal(&svc->spec.labels))
			return true;
	return false;
}

void route_list_make(const struct store *s, const struct md_service *only, struct route_list *out)
{
	*out = (struct route_list){ 0 };
	if (only)
		put_service(s, only, out);
	else
		STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
			if (md_has_names(&svc->spec.labels))
				put_service(s, svc, out);
	if (out->routes.n)
		qsort(out->routes.v, out->routes.n, sizeof(*out->routes.v), by_host_and_path);
	else if (only || !has_internal(s))
		return;
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		put_problem(s, n, out);
}
