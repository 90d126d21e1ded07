/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Plans the doctor's checks of names. It sends no request to a task, so it tries the three parts of the way one by one. */
#include "control/doctor/planner.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/route_list.h"
#include "control/features/door/routes/port.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

struct names {
	size_t routes, backends;     /* These count the checks so far. */
	struct str_list http, https; /* These are the ids of the services whose clients come to that port. */
};

/* A problem of a proxy is a finding of its own. */
static bool has_proxy(const struct md_node *n)
{
	return !n->description.proxy_problem || !*n->description.proxy_problem;
}

static void add_route(struct planner *pl, struct doctor_check *c, const struct route_row *row)
{
	c->route = xasprintf("%s%s/", row->host, row->path);
	for (size_t k = 0; k < pl->nodes.len; k++) {
		const struct md_node *n = pl->nodes.data[k];
		if (has_proxy(n))
			planner_add(pl, DOCTOR_NAME, n->meta.id, n->meta.id,
			            (struct doctor_order){ .verb = DOCTOR_ASK, .route = c->route }, xstrdup(row->url));
	}
}

static void add_task(struct planner *pl, const struct md_task *t, uint32_t port, bool encrypted)
{
	struct doctor_order order = { .verb = DOCTOR_OPEN, .port = (uint16_t)port, .container = DOCTOR_PROXY };
	CLEAN_FREE char *name = planner_task_name(t);
	if (!route_task_accepts(t, port) || !planner_ingress_address(pl->s, t, &order.address))
		return;

	planner_inside(pl, DOCTOR_PROGRAM, t, order.address, port);
	for (size_t k = 0; k < pl->nodes.len; k++) {
		const struct md_node *n = pl->nodes.data[k];
		if (has_proxy(n) && (!encrypted || n->description.wireguard.n))
			planner_add(pl, DOCTOR_BACKEND, n->meta.id, t->node.s, order,
			            xasprintf("port %u of task %s from the front door", port, name));
	}
}

static bool has_encrypted_network(const struct store *s, const struct md_service *v)
{
	LIST_EACH(&v->spec.task.networks, const struct md_network_config, on) {
		const struct md_network *net = on->target ? store_get(s, STORE_NETWORK, on->target) : NULL;
		if (net && md_network_encrypted(&net->spec))
			return true;
	}
	return false;
}

static void add_backend(struct planner *pl, struct doctor_check *c, const struct route_target *to)
{
	const struct md_service *v = store_get(pl->s, STORE_SERVICE, to->service.s);
	CLEAN_VEC struct planner_tasks all = { 0 };
	size_t before = pl->out->attempts.len;
	bool encrypted = has_encrypted_network(pl->s, v);

	vec_push(&pl->out->ports, ((struct doctor_port){ .target = to->port }));
	planner_serving(pl, v, &all);
	for (size_t i = 0; i < all.len; i++)
		add_task(pl, all.data[i], to->port, encrypted);

	if (pl->out->attempts.len == before)
		c->skipped = PLANNER_UNSERVED;
}

/* done has the titles of the checks for the service's earlier rows, so that none is planned twice. */
static void add_target(struct planner *pl, struct names *all, const struct md_service *v, const struct route_target *to,
                       bool sleeps, struct str_list *done)
{
	CLEAN_FREE char *what = NULL;
	if (to->port)
		what = xasprintf("from the proxies to %s:%u", to->name, to->port);
	else
		what = xasprintf("from the proxies to %s", to->name);

	if (strs_has(done, what))
		return;
	strs_add(done, what);

	struct doctor_check *c = planner_check(pl, v, TAKE(what));
	if (sleeps)
		c->skipped = PLANNER_SLEEPS;
	else if (planner_spend(pl, c, &all->backends))
		add_backend(pl, c, to);
}

static bool may_sleep(const struct planner *pl, const struct route_target *to)
{
	return planner_may_sleep(store_get(pl->s, STORE_SERVICE, to->service.s));
}

static void add_backends(struct planner *pl, struct names *all, const struct md_service *v, const struct route_row *row,
                         struct str_list *done)
{
	bool sleeps = false;
	LIST_EACH(&row->targets, const struct route_target, to)
		if (may_sleep(pl, to))
			sleeps = true;

	LIST_EACH(&row->targets, const struct route_target, to)
		if (to->weight || to->by_rule)
			add_target(pl, all, v, to, sleeps, done);
	if (row->login)
		add_target(pl, all, v, row->login, may_sleep(pl, row->login), done);
}

static void add_service(struct planner *pl, struct names *all, const struct md_service *v)
{
	SCH_LOCAL(route_list, l);
	CLEAN_STRS struct str_list done = { 0 };

	route_list_of_service(pl->s, v, &l);
	LIST_EACH(&l.routes, const struct route_row, row) {
		if (row->state == ROUTE_TAKEN)
			continue;

		strs_add_once(row->tls == DOOR_TLS_OFF ? &all->http : &all->https, v->meta.id);
		struct doctor_check *c = planner_check(pl, v, xasprintf("the proxies' route for %s", row->url));
		if (planner_spend(pl, c, &all->routes))
			add_route(pl, c, row);
		add_backends(pl, all, v, row, &done);
	}
}

/* Takes ownership of services. */
static void add_port(struct planner *pl, uint16_t port, struct str_list services)
{
	if (!services.n)
		return;

	struct doctor_check *c = planner_check(pl, NULL, xasprintf("port %u of the front door", port));
	c->services = services;
	vec_push(&pl->out->ports, ((struct doctor_port){ .door = true, .target = port }));
	for (size_t k = 0; k < pl->nodes.len; k++)
		if (has_proxy(pl->nodes.data[k]))
			planner_door_port(pl, port, k);
}

void planner_names(struct planner *pl)
{
	struct names all = { 0 };
	for (size_t i = 0; i < pl->services.len; i++) {
		const struct md_service *v = planner_service(pl, i);
		if (!md_has_names(&v->spec.labels))
			continue;
		if (all.routes < DOCTOR_PORTS_MAX)
			add_service(pl, &all, v);
		else
			planner_spend(pl, planner_check(pl, v, xstrdup("its names")), &all.routes);
	}

	add_port(pl, DOOR_HTTP_PORT, all.http);
	add_port(pl, DOOR_HTTPS_PORT, all.https);
}
