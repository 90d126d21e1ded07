/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/port.h"

#include <netinet/in.h>
#include <stdio.h>

#include "base/spec/routes/further.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "control/model/objects/listens.h"
#include "dataplane/state/listener.h"
#include "dataplane/state/substitutes.h"

#define DISCARD_PORT 9 /* No program of a container listens on this port. */

/* A task stays when only its placement or the registry's credentials change. */
static bool runs_spec(const struct md_task *t, const struct md_service_spec *spec, const struct md_version *version)
{
	if (version && t->spec_version.index == version->index)
		return true;
	if (!t->spec.container || !spec->task.container)
		return false;

	struct md_container_spec c = *spec->task.container;
	c.pull_auth = t->spec.container->pull_auth;
	return sch_equal(&md_container_spec_schema, &c, t->spec.container);
}

const struct str_map *route_task_labels(const struct md_service *svc, const struct md_task *t)
{
	if (runs_spec(t, &svc->spec, &svc->spec_version))
		return &svc->spec.labels;
	if (svc->previous_spec && runs_spec(t, svc->previous_spec, svc->previous_spec_version))
		return &svc->previous_spec->labels;
	return &t->service_labels;
}

static bool has_tcp_port(const struct md_port *v, size_t n, uint32_t port)
{
	for (size_t i = 0; i < n; i++)
		if (v[i].protocol != MD_PROTO_UDP && v[i].target == port)
			return true;
	return false;
}

static bool listens_on(const struct md_task_status *s, uint32_t port)
{
	if (s->ingress_ports)
		return silent_has(s->ingress_ports, IPPROTO_TCP, port);
	return has_tcp_port(s->listens.v, s->listens.n, port);
}

/*
 * Could the status omit a port on which the task listens? Both ingress_ports and listens are bounded, and a
 * status may have only listens.
 */
static bool may_omit(const struct md_task_status *s, uint32_t port)
{
	if (s->ingress_ports)
		return strlen(s->ingress_ports) + sizeof(" 10000-20000/tcp") > SILENT_MAX;
	return !s->listens.n || s->listens.n >= DP_LISTENERS_MAX || port >= READY_CHOSEN_PORTS;
}

bool route_task_accepts(const struct md_task *t, uint32_t port)
{
	return port && (listens_on(&t->status, port) || may_omit(&t->status, port));
}

void route_task_calls(const struct store *s, const struct md_service *svc, const struct md_task *t,
                      struct route_calls *out)
{
	route_calls_of(s, svc, route_task_labels(svc, t), out);
}

static uint32_t guessed_port(const struct md_task *t, const struct route_calls *calls, uint32_t usual)
{
	uint32_t port = 0;
	size_t candidates = 0;
	LIST_EACH(&t->status.listens, const struct md_port, p) {
		if (p->protocol == MD_PROTO_UDP || p->target > UINT16_MAX || route_calls_claim(calls, p->target))
			continue;
		if (p->target == usual)
			return usual;
		if (md_listen_is_extra(&t->status, p))
			continue;
		port = p->target;
		candidates++;
	}

	uint32_t earlier = t->earlier_http_port;
	if (earlier && !route_calls_claim(calls, earlier)) {
		if (listens_on(&t->status, earlier))
			return earlier;

		/* The task before this one may have had the port for something else, such as metrics. */
		bool had_other_use = port != earlier && has_tcp_port(t->awaited.v, t->awaited.n, port);
		if (had_other_use && !md_http_port(&t->service_labels))
			return 0;
	}

	return candidates == 1 ? port : 0;
}

/*
 * A program may have other ports than its image exposes, such as one for its management. A port that has had requests
 * stays in use. A service without a record of those may have had them at any port.
 */
static bool may_guess(const struct md_service *svc, const struct md_task *t, uint32_t port)
{
	char text[sizeof("4294967295/tcp")];
	snprintf(text, sizeof(text), "%u/tcp", port);
	if (!t->status.exposed.n || strs_has(&t->status.exposed, text))
		return true;

	return port == t->earlier_http_port || !svc->reached || strs_has(&svc->reached->ports, text);
}

static uint32_t usual_port(const struct str_map *labels)
{
	bool passthrough = streq(smap_get(labels, MD_LABEL_HTTP_TLS), door_tls_names.names[DOOR_TLS_PASSTHROUGH]);
	return passthrough ? DOOR_HTTPS_PORT : DOOR_HTTP_PORT;
}

uint32_t route_task_port(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	const struct str_map *task_labels = route_task_labels(svc, t);
	uint32_t port = md_http_port(task_labels);
	if (port)
		return port;

	CLEAN_VEC struct route_calls calls = { 0 };
	route_calls_of(s, svc, task_labels, &calls);
	port = guessed_port(t, &calls, usual_port(&svc->spec.labels));
	if (port && may_guess(svc, t, port))
		return port;

	return md_http_port(&svc->spec.labels);
}

uint32_t route_waking_port(const struct store *s, const struct md_service *svc)
{
	CLEAN_VEC struct route_calls calls = { 0 };
	route_calls_of(s, svc, &svc->spec.labels, &calls);
	return route_calls_claim(&calls, DOOR_HTTP_PORT) ? DISCARD_PORT : DOOR_HTTP_PORT;
}

uint32_t route_service_port(const struct store *s, const struct md_service *svc)
{
	uint32_t port = md_http_port(&svc->spec.labels);
	if (port)
		return port;

	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	int64_t newest = INT64_MIN;
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (t->meta.created_at < newest)
			continue;

		uint32_t task_port = route_task_port(s, svc, t);
		if (task_port) {
			port = task_port;
			newest = t->meta.created_at;
		}
	}
	return port;
}

const struct md_task *route_last_reached(const struct store *s, const struct md_service *svc)
{
	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = tasks.n; i-- > 0;) {
		const struct md_task *t = tasks.v[i];
		if (t->known && t->status.listens.n && route_task_accepts(t, route_task_port(s, svc, t)))
			return t;
	}
	return NULL;
}

static bool redirects(const struct str_map *labels)
{
	for (size_t i = 0; i < labels->n; i++)
		if (starts_with(md_http_key_of(labels->v[i].key), "redirect"))
			return true;
	return false;
}

/* A wrong label of another service must not hold up the updates of this one. So its port counts if a task has had it. */
static bool is_required(const struct store *s, const struct md_service *svc, const struct route_call *c)
{
	if (c->kind == ROUTE_CALL_MAIN || c->kind == ROUTE_CALL_FURTHER || c->kind == ROUTE_CALL_INTERNAL)
		return true;
	if (c->kind == ROUTE_CALL_POD || (c->kind == ROUTE_CALL_SPLIT && c->by == svc))
		return false;

	struct store_list tasks = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < tasks.n; i++) {
		const struct md_task *t = tasks.v[i];
		if (listens_on(&t->status, c->port))
			return true;
	}
	return false;
}

/* Returns the claim on the task's last TCP port if all of them are claimed, and otherwise NULL. */
static const struct route_call *claim_on_all_ports(const struct md_task *t, const struct route_calls *calls)
{
	const struct route_call *claim = NULL;
	LIST_EACH(&t->status.listens, const struct md_port, p) {
		if (p->protocol == MD_PROTO_UDP || md_listen_is_extra(&t->status, p))
			continue;

		claim = route_calls_claim(calls, p->target);
		if (!claim)
			return NULL;
	}
	return claim;
}

static char *why_no_guess(const struct md_service *svc, const struct md_task *t, const struct route_calls *calls)
{
	uint32_t unexposed = guessed_port(t, calls, usual_port(&svc->spec.labels));
	if (unexposed)
		return xasprintf("the front door does not guess its port %u, which its image does not expose; "
		                 "set " MD_LABEL_HTTP_PORT,
		                 unexposed);

	const struct route_call *claim = claim_on_all_ports(t, calls);
	if (!claim)
		return xstrdup("the front door does not know which of its ports to call; set " MD_LABEL_HTTP_PORT);
	if (!claim->port)
		return xasprintf("the front door would guess the same port for it as for %s, which is in its pod and "
		                 "protected; set " MD_LABEL_HTTP_PORT,
		                 claim->by->spec.name);
	return xasprintf("the front door does not guess its port %u, which %s of %s names; set " MD_LABEL_HTTP_PORT,
	                 claim->port, claim->label, claim->by->spec.name);
}

char *route_task_unreached(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	bool ports_known = t->status.ingress_ports || t->status.listens.n;
	if (!md_is_proxied(&svc->spec.labels) || !ports_known)
		return NULL;

	const char *open_ports = t->status.ingress_ports ? t->status.ingress_ports : "others";
	bool has_no_port = streq(open_ports, "none");
	/* A service that has never listened may exist for its redirects alone. */
	if (has_no_port && !t->earlier_http_port && redirects(&svc->spec.labels))
		return NULL;

	CLEAN_VEC struct route_calls calls = { 0 };
	route_task_calls(s, svc, t, &calls);
	VEC_EACH(&calls, const struct route_call, c) {
		uint32_t port = c->port ? c->port : route_task_port(s, svc, t);
		if (route_task_accepts(t, port) || !is_required(s, svc, c))
			continue;

		if (c->kind == ROUTE_CALL_INTERNAL)
			return xasprintf(MD_LABEL_HTTP_INTERNAL " names port %u, but on 0.0.0.0 it listens on %.200s",
			                 port, open_ports);
		if (has_no_port)
			return xstrdup("it has no port that the front door can reach; it must listen on 0.0.0.0");
		if (!port)
			return why_no_guess(svc, t, &calls);
		if (c->by == svc)
			return xasprintf("the front door calls port %u, but it listens on %.200s", port, open_ports);
		return xasprintf("the front door calls port %u for %s, but it listens on %.200s", port,
		                 c->by->spec.name, open_ports);
	}
	return NULL;
}
