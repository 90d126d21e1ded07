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
#include "control/model/labels/ready.h"
#include "control/model/routes/certificate.h"
#include "control/model/labels/labels.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/manager/store/availability.h"

static const char *const state_text[] = { "serving", "asleep", "no tasks", "no port", "taken", "closed" };
static const struct sch_enum state_names = { state_text, ROUTE_STATE_MAX };

#define T route_target
static SCHEMA(SF(1, ID, "ServiceID", service, SCH_ALWAYS),
                 SF(2, STR, "Service", name, SCH_ALWAYS),
                 SF(3, U32, "Weight", weight, SCH_ALWAYS),
                 SF(4, U32, "Tasks", tasks, SCH_ALWAYS),
                 SF(5, U32, "TasksWithoutPort", portless, 0),
                 SF(6, U32, "Port", port, 0),
                 SF(7, BOOL, "CanSleep", sleeps, 0),
                 SF(8, BOOL, "ByRule", by_rule, 0));
#undef T
#define T route_certificate
static SCHEMA(SF_ENUM(1, "Source", source, &md_cert_source_names, SCH_ALWAYS),
                 SF(2, BOOL, "StandsIn", stands_in, 0),
                 SF(3, TIME, "NotAfter", not_after, 0),
                 SF(4, TIME, "RenewAt", renew_at, 0),
                 SF(5, STR, "Error", error, 0));
#undef T
#define T route_row
static SCHEMA(SF(1, STR, "Host", host, SCH_ALWAYS),
                 SF(2, STR, "Path", path, SCH_ALWAYS),
                 SF(3, STR, "URL", url, SCH_ALWAYS),
                 SF(4, ID, "ServiceID", service, SCH_ALWAYS),
                 SF(5, STR, "Service", service_name, SCH_ALWAYS),
                 SF_ENUM(6, "TLS", tls, &door_tls_names, SCH_ALWAYS),
                 SF_ENUM(7, "Protocol", protocol, &door_protocol_names, SCH_ALWAYS),
                 SF_ENUM(8, "State", state, &state_names, SCH_ALWAYS),
                 SF(9, STR, "Message", message, 0),
                 SF_LIST(10, "Targets", targets, route_target, SCH_ALWAYS),
                 SF_PTR(11, "Certificate", certificate, route_certificate, 0),
                 SF(20, STR, "Route", route, 0),
                 SF(21, STR, "Rules", rules, 0),
                 SF(22, STRS, "Options", options, 0),
                 SF_PTR(23, "Login", login, route_target, 0));
#undef T
#define T route_problem
static SCHEMA(SF(1, ID, "NodeID", node, SCH_ALWAYS),
                 SF(2, STR, "Hostname", hostname, SCH_ALWAYS),
                 SF(3, STR, "Text", text, SCH_ALWAYS));
#undef T
#define T route_list
SCHEMA(SF_LIST(1, "Routes", routes, route_row, SCH_ALWAYS),
       SF_LIST(2, "Problems", problems, route_problem, SCH_ALWAYS));
#undef T

static bool serves_on_ingress(const struct store *s, const struct md_task *t)
{
	return md_task_on_ingress(t) && task_availability(s, t).serves;
}

/* Returns the port of the route's earlier entry that has the task, or else the given port. r may be NULL. */
static uint32_t named_port(const struct door_route *r, const struct md_task *task, uint32_t port)
{
	if (!r)
		return port;

	LIST_EACH(&r->earlier, const struct door_earlier, earlier)
		if (strs_has(&earlier->tasks, task->meta.id))
			port = earlier->port;
	return port;
}

/*
 * Fills t. port is the one that the route names, or 0 if each task is called at its own. r may be NULL.
 * Returns a serving task that does not listen on its port, or NULL.
 */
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
		const struct md_task *task = l.v[i];
		if (!serves_on_ingress(s, task))
			continue;

		uint32_t task_port = named_port(r, task, port);
		if (!task_port)
			task_port = route_task_port(s, svc, task);

		if (route_task_accepts(task, task_port)) {
			t->tasks++;
		} else {
			t->portless++;
			portless = task;
		}
	}
	return portless;
}

/* Adds a target to the row. Returns which fault keeps requests from one of its tasks, or NULL. The caller frees it. */
static char *put_target(const struct store *s, const struct door_route *r, const struct door_target *from,
                        struct route_row *row)
{
	struct route_target *t = LIST_ADD(&row->targets);
	const struct md_task *portless = count_tasks(s, r, from, r->port, t);
	for (size_t i = 0; i < r->rules.n; i++)
		if (ID_EQ(r->rules.v[i].service, from->service))
			t->by_rule = true;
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

	struct route_target *t = XNEW(struct route_target);
	row->login = t;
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

/* Returns the state for a client that matches no rule of a split. */
static enum route_state state_of(const struct route_row *row)
{
	bool portless = false;
	bool sleeps = false;

	LIST_EACH(&row->targets, const struct route_target, t) {
		if (!t->weight)
			continue;
		if (t->tasks)
			return ROUTE_SERVING;
		if (t->portless)
			portless = true;
		if (t->sleeps)
			sleeps = true;
	}

	if (portless)
		return ROUTE_NO_PORT;
	return sleeps ? ROUTE_ASLEEP : ROUTE_NO_TASKS;
}

static void put_state(const struct store *s, const struct md_service *svc, const struct md_http *h,
                      const struct door_route *r, struct route_row *row)
{
	CLEAN_FREE char *portless = NULL;
	CLEAN_FREE char *roots = NULL;
	struct mesh_err fault;

	if (r)
		for (size_t i = 0; i < r->targets.n; i++) {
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
	struct route_certificate *out = XNEW(struct route_certificate);
	out->source = c->wanted;
	out->renew_at = presented->renew_at;
	out->error = xstrdup(c->error);

	if (secret->spec.data.n) {
		out->source = presented->source;
		out->stands_in = certs_stands_in(c);
		out->not_after = presented->not_after;
	}
	return out;
}

/* Does a variant that precedes h take all its requests for this host and path? */
static bool is_replaced(const struct md_http *all, const struct md_http *h, const char *host, const char *path)
{
	LIST_EACH(&all->further, const struct md_http, v) {
		bool precedes = v->base_path && (!h->base_path || v < h);
		if (!precedes || !streq(v->name, h->name) || !strs_same_set(&v->also, &h->also))
			continue;
		if (streq(v->paths.v[0], path) && strs_has(&v->hosts, host))
			return true;
	}
	return false;
}

/* Adds a copy of common for each path of the host. taken says which older service has the host, or is NULL. */
static void put_host(const struct store *s, const struct route_row *common, const struct md_http *all,
                     const struct md_http *h, const char *host, const char *taken, struct route_list *out)
{
	const char *scheme = h->tls == DOOR_TLS_OFF ? "http" : "https";

	for (size_t i = 0; i < h->paths.n; i++) {
		const char *path = h->paths.v[i];
		if (is_replaced(all, h, host, path))
			continue;

		struct route_row *row = LIST_ADD(&out->routes);
		sch_copy(&route_row_schema, row, common);
		row->host = xstrdup(host);
		row->path = xstrdup(path);
		row->url = xasprintf("%s://%s%s", scheme, host, path[1] ? path : "");

		if (taken) {
			row->state = ROUTE_TAKEN;
			str_set(&row->message, taken);
		} else if (door_tls_ends_here(h->tls)) {
			row->certificate = certificate_of(s, host);
		}
	}
}

/* Returns NULL if the route has no rules. */
static char *rules_of(const struct md_http *h)
{
	CLEAN_STRS struct str_list rules = { 0 };
	struct buf text = { 0 };

	door_options_list_rules(&h->options, &rules);
	strs_add_all(&rules, &h->also);
	strs_put(&text, &rules, " ");
	return rules.n ? buf_take_str(&text) : NULL;
}

/* h is one of the routes in all. r is what the nodes get for it, and may be NULL. */
static void put_route(const struct store *s, const struct md_service *svc, const struct md_http *all,
                      const struct md_http *h, const struct door_route *r, struct route_list *out)
{
	struct route_row common = { .service_name = xstrdup(svc->spec.name),
		                    .tls = h->tls,
		                    .protocol = h->protocol,
		                    .route = xstrdup(h->name),
		                    .rules = rules_of(h) };
	mesh_id_set(common.service.s, svc->meta.id);
	LIST_EACH(&h->options, const struct str_pair, p)
		if (!starts_with(p->key, DOOR_MATCH))
			strs_add(&common.options, p->key);
	put_state(s, svc, h, r, &common);

	for (size_t i = 0; i < h->hosts.n; i++) {
		CLEAN_FREE char *taken = NULL;
		if (!r || !strs_has(&r->hosts, h->hosts.v[i]))
			route_older_rival(s, svc, all, h->hosts.v[i], &taken);
		put_host(s, &common, all, h, h->hosts.v[i], taken, out);
	}
	sch_clear(&route_row_schema, &common);
}

static void put_service(const struct store *s, const struct md_service *svc, struct route_list *out)
{
	struct md_http all;
	struct door_route *r = door_route_of(s, svc);
	size_t i = 0;

	if (md_http_parse(&svc->spec.labels, &all, NULL) == 0) {
		route_add_variants(s, svc, &all);
		MD_HTTP_EACH(&all, h) {
			const struct door_route *sent = r && r->routes.n ? &r->routes.v[i] : r;
			put_route(s, svc, &all, h, sent, out);
			i++;
		}
	}

	sch_free(&door_route_schema, r);
	md_http_fini(&all);
}

static void put_problems(const struct store *s, struct route_list *out)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		const char *text = n->description.proxy_problem;
		if (streq(text, "") || n->status.state != MD_NODE_READY)
			continue;

		struct route_problem *p = LIST_ADD(&out->problems);
		mesh_id_set(p->node.s, n->meta.id);
		p->hostname = xstrdup(n->description.hostname ?: n->meta.id);
		p->text = xstrdup(text);
	}
}

static int by_host_and_path(const void *x, const void *y)
{
	const struct route_row *a = x;
	const struct route_row *b = y;

	int order = strcmp(a->host, b->host);
	if (order)
		return order;
	order = strcmp(a->path, b->path);
	if (order)
		return order;
	return strcmp(a->service_name, b->service_name);
}

static void sort_rows(struct route_list *l)
{
	if (l->routes.n)
		qsort(l->routes.v, l->routes.n, sizeof(*l->routes.v), by_host_and_path);
}

static bool has_internal(const struct store *s)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (md_has_internal(&svc->spec.labels))
			return true;
	return false;
}

void route_list_all(const struct store *s, struct route_list *out)
{
	*out = (struct route_list){ 0 };
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (md_has_names(&svc->spec.labels))
			put_service(s, svc, out);
	sort_rows(out);

	if (out->routes.n || has_internal(s))
		put_problems(s, out);
}

void route_list_of_service(const struct store *s, const struct md_service *svc, struct route_list *out)
{
	*out = (struct route_list){ 0 };
	put_service(s, svc, out);
	sort_rows(out);

	if (out->routes.n)
		put_problems(s, out);
}
