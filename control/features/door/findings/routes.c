/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Says how the names of the front door lead to a service, and what keeps them from it. */
#include "base/spec/routes/options.h"
#include "control/features/door/auth.h"
#include "control/features/door/findings/findings.h"
#include "control/features/door/peers.h"
#include "control/features/door/route_list.h"
#include "control/features/door/routes/port.h"
#include "control/features/door/setup.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

#define URLS_MAX 6

static void assess_taken(struct inquiry *q, const struct route_list *l)
{
	LIST_EACH(&l->routes, const struct route_row, row) {
		if (row->state != ROUTE_TAKEN)
			continue;

		struct finding *f = why_add(q, FINDING_ERROR, FOUND_ROUTE,
		                            "it gets no requests for %s: an older service has the name", row->host);
		finding_evidence(f, "%s", row->message);
		finding_mend(f, "change the labels of one of the two services");
		finding_command(f, "meshctl route ls");
		return;
	}
}

static void assess_closed(struct inquiry *q, const struct route_list *l)
{
	LIST_EACH(&l->routes, const struct route_row, row) {
		if (row->state != ROUTE_CLOSED)
			continue;

		bool logs_in = strs_has(&row->options, DOOR_AUTH_BASIC) || strs_has(&row->options, DOOR_AUTH_FORWARD) ||
		               strs_has(&row->options, DOOR_AUTH_CLIENT);
		struct finding *f =
			why_add(q, FINDING_ERROR, FOUND_ROUTE, "%s answers 503, because the proxy cannot %s", row->url,
		                logs_in ? "authenticate anybody" : "check the certificates of its tasks");
		finding_evidence(f, "%s", row->message);
		finding_mend(f, "provide what the label names, or correct the label");
		if (row->login)
			finding_command(f, "meshctl why %s", row->login->name);
		else
			finding_command(f, "meshctl route ls");
		return;
	}
}

/* Reports another service of the split that lacks the port. ports.c assesses the service's own tasks. */
static void assess_split_ports(struct inquiry *q, const struct route_list *l)
{
	LIST_EACH(&l->routes, const struct route_row, row)
		LIST_EACH(&row->targets, const struct route_target, t) {
			if (t->tasks || !t->portless || streq(t->service.s, q->service->meta.id))
				continue;

			struct finding *f =
				why_add(q, row->state == ROUTE_NO_PORT ? FINDING_ERROR : FINDING_WARNING, FOUND_ROUTE,
			                "its split names %s, whose tasks lack the port of %s", t->name, row->url);
			finding_mend(f, "let that service listen on the port of each route");
			finding_command(f, "meshctl route ls");
			return;
		}
}

static bool any_task_accepts(const struct inquiry *q, uint32_t port)
{
	for (size_t i = 0; i < q->running.len; i++)
		if (route_task_accepts(q->running.data[i], port))
			return true;
	return false;
}

/* Reports the routes that use this service for logins, but name a port on which it does not listen. */
static void assess_logins(struct inquiry *q)
{
	if (!q->running.len)
		return;

	CLEAN_VEC struct route_calls calls = { 0 };
	route_calls_of(q->s, q->service, &q->service->spec.labels, &calls);
	VEC_EACH(&calls, const struct route_call, c) {
		if (c->kind != ROUTE_CALL_LOGIN || any_task_accepts(q, c->port))
			continue;

		struct finding *f =
			why_add(q, FINDING_WARNING, FOUND_ROUTE,
		                "nobody can log in to %s: its label %s names port %u, where no task listens",
		                c->by->spec.name, c->label, c->port);
		finding_mend(f, "correct the port in that label");
		finding_command(f, "meshctl route ls");
	}
}

/* Admission cannot refuse a service that is created or changed after the split that names it. */
static bool assess_target(struct inquiry *q, const char *name)
{
	const struct md_service *other = store_service_named(q->s, &q->service->spec.labels, name);
	if (!other)
		return false;

	if (auth_is_bypassed(&q->service->spec.labels, &other->spec.labels)) {
		struct finding *f = why_add(
			q, FINDING_WARNING, FOUND_ROUTE,
			"its split names %s, which gets no requests because they would evade its authentication",
			other->spec.name);
		finding_mend(f, "give this service authentication too");
		why_update(q, f, "--label-add " MD_LABEL_HTTP "auth.basic=SECRET");
		return true;
	}

	if (md_behind_door(&other->spec.labels))
		return false;

	struct finding *f = why_add(q, FINDING_WARNING, FOUND_ROUTE,
	                            "its split names %s, which gets no requests because the proxy cannot reach it",
	                            other->spec.name);
	finding_mend(f, "give that service a port for the proxy");
	finding_update(f, other->spec.name, NULL, "--label-add " MD_LABEL_HTTP_PORT "=auto");
	return true;
}

static void assess_targets(struct inquiry *q)
{
	__attribute__((cleanup(md_labels_fini))) struct md_labels l = { 0 };
	if (md_labels_parse(&q->service->spec.labels, &l, NULL))
		return;

	for (size_t i = 0; i < l.split.n; i++)
		if (assess_target(q, l.split.v[i].service))
			return;
	for (size_t i = 0; i < l.split_rules.part.n; i++)
		if (assess_target(q, l.split_rules.part.v[i].service))
			return;
}

static void assess_clients(struct inquiry *q)
{
	struct door_route *r = door_route_of(q->s, q->service);
	if (!r)
		return;

	LIST_EACH(&r->targets, const struct door_target, t) {
		if (!t->closed || t->clients.n)
			continue;

		const struct md_service *svc = store_get(q->s, STORE_SERVICE, t->service.s);
		const char *from = smap_get(&svc->spec.labels, MD_LABEL_ALLOW_FROM);
		/* A rule for one port counts from when a task is known to listen on it. */
		if (from && strchr(from, ':') && !q->running.len)
			continue;

		struct finding *f = why_add(q, FINDING_WARNING, FOUND_ROUTE,
		                            "the proxy refuses every client, because the policy of %s admits none "
		                            "from outside",
		                            t->name);
		finding_mend(f, "name the clients' range, or all of them");
		const char *before = from && !streq(from, "none") ? why_text(q, "%s,", from) : "";
		finding_update(f, t->name, NULL, "--label-add %s",
		               why_quote(q, why_text(q, MD_LABEL_ALLOW_FROM "=%soutside", before)));
	}
	sch_free(&door_route_schema, r);
}

static void assess_peers(struct inquiry *q)
{
	CLEAN_STRS struct str_list problems = { 0 };

	peers_list_problems(q->s, &q->service->spec, &problems);
	for (size_t i = 0; i < problems.n; i++)
		why_add(q, FINDING_WARNING, FOUND_ROUTE, "%s", problems.v[i]);
}

static void assess_proxies(struct inquiry *q, const struct route_list *l)
{
	size_t ready = 0;
	if (!l->problems.n)
		return;

	STORE_EACH(q->s, STORE_NODE, struct md_node, n)
		if (n->status.state == MD_NODE_READY)
			ready++;

	const struct route_problem *first = &l->problems.v[0];
	struct finding *f = why_add(q, l->problems.n == ready ? FINDING_ERROR : FINDING_WARNING, FOUND_PROXY,
	                            "the front door of %s: %s", first->hostname, first->text);
	if (l->problems.n > 1)
		finding_evidence(f, "%zu of %zu nodes have such a problem", l->problems.n, ready);
	finding_mend(f, "fix that on %s; the doctor names each node with a problem", first->hostname);
	finding_command(f, "meshctl doctor");
}

static void assess_names(struct inquiry *q)
{
	struct route_list l;
	route_list_of_service(q->s, q->service, &l);

	assess_taken(q, &l);
	assess_closed(q, &l);
	why_assess_roots(q);
	assess_targets(q);
	assess_split_ports(q, &l);
	assess_clients(q);
	assess_peers(q);
	assess_proxies(q, &l);
	why_assess_certificates(q);
	sch_clear(&route_list_schema, &l);
}

static void of_service(struct inquiry *q)
{
	if (md_behind_door(&q->service->spec.labels))
		assess_logins(q);
	if (md_has_names(&q->service->spec.labels))
		assess_names(q);
	why_assess_internal(q);
	why_assess_requests(q);
}

static const char *where_to(struct inquiry *q, const struct route_row *row)
{
	uint32_t port = row->targets.n == 1 ? row->targets.v[0].port : 0;
	const char *task = port ? why_text(q, "port %u of a task", port) : "a task";
	if (row->tls == DOOR_TLS_PASSTHROUGH)
		return why_text(q, "%s, which ends TLS itself", task);

	CLEAN_BUF struct buf how = { 0 };
	if (row->rules)
		buf_printf(&how, ", if %s", row->rules);
	if (row->options.n)
		buf_puts(&how, ", with ");
	strs_put(&how, &row->options, ", ");
	return why_text(q, "%s%s", task, buf_str(&how));
}

static void tell_proxies(struct inquiry *q)
{
	const struct md_door_setup *setup = door_setup_of(q->s);
	const char *version = smap_get(&q->service->spec.labels, MD_LABEL_HTTP_PROXY_PROTOCOL);

	if (setup && setup->trusted_proxies.n)
		strs_add(&q->out->traffic,
		         "from outside: trusted proxies name the client in X-Forwarded-For (meshctl route configure)");
	if (setup && setup->proxy_protocol.n)
		strs_add(&q->out->traffic,
		         "from outside: load balancers must send a PROXY header (meshctl route configure)");
	if (version && !streq(version, "off"))
		strs_addf(&q->out->traffic, "from outside: the tasks must expect a PROXY header (%s)", version);
}

static size_t tell_ways_in(struct inquiry *q)
{
	struct route_list l;
	size_t told = 0;

	route_list_of_service(q->s, q->service, &l);
	LIST_EACH(&l.routes, const struct route_row, row) {
		if (row->state == ROUTE_TAKEN)
			continue;
		if (told < URLS_MAX)
			strs_add(&q->out->traffic,
			         why_text(q, "from outside: %s on every node leads to %s", row->url, where_to(q, row)));
		told++;
	}

	if (told)
		tell_proxies(q);
	if (told > URLS_MAX)
		strs_add(&q->out->traffic, why_text(q, "from outside: %zu more routes", told - URLS_MAX));
	why_tell_internal(q);
	sch_clear(&route_list_schema, &l);
	return told;
}

static void of_cluster(const struct store *s, int64_t, struct findings *out)
{
	SCH_LOCAL(route_list, l);

	route_list_all(s, &l);
	LIST_EACH(&l.problems, const struct route_problem, p)
		finding_add(out, FINDING_ERROR, FOUND_PROXY, p->hostname,
		            "fix that on the node; meshd keeps trying, and needs no restart", "its front door: %s",
		            p->text)
			->told_by_why = true;
}

const struct feature_findings door_findings = {
	.of_service = of_service,
	.of_listeners = why_assess_http_ports,
	.tell_ways_in = tell_ways_in,
	.tell_ways_out = why_tell_callers,
	.of_cluster = of_cluster,
	.plan = planner_names,
};
