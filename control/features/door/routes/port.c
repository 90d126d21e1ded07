/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/port.h"

#include <netinet/in.h>

#include "base/spec/routes/further.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"
#include "dataplane/state/listener.h"
#include "dataplane/state/substitutes.h"

#define DISCARD_PORT 9 /* no program of a container listens there */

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
	return s->ingress_ports ? silent_has(s->ingress_ports, IPPROTO_TCP, port)
	                        : has_tcp_port(s->listens.v, s->listens.n, port);
}

/* Both lists are bounded, and earlier releases send only the second. */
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
	uint32_t port = 0, earlier = t->earlier_http_port;
	size_t n = 0;
	LIST_EACH(&t->status.listens, const struct md_port, p) {
		if (p->protocol == MD_PROTO_UDP || p->target > UINT16_MAX || route_calls_claim(calls, p->target))
			continue;
		if (p->target == usual)
			return usual;
		port = p->target;
		n++;
	}

	if (earlier && route_calls_claim(calls, earlier))
		earlier = 0;
	if (earlier && listens_on(&t->status, earlier))
		return earlier;
	/* The task before it had this port for something else, such as metrics. */
	if (earlier && has_tcp_port(t->awaited.v, t->awaited.n, port) && !md_http_port(&t->service_labels) &&
	    port != earlier)
		return 0;
	return n == 1 ? port : 0;
}

uint32_t route_task_port(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	CLEAN_VEC struct route_calls calls = { 0 };
	const struct str_map *now = &svc->spec.labels, *own = route_task_labels(svc, t);
	if (md_http_port(own))
		return md_http_port(own);

	bool passes = streq(smap_get(now, MD_LABEL_HTTP_TLS), door_tls_names.names[DOOR_TLS_PASSTHROUGH]);
	route_calls_of(s, svc, own, &calls);
	uint32_t port = guessed_port(t, &calls, passes ? DOOR_HTTPS_PORT : DOOR_HTTP_PORT);
	return port ? port : md_http_port(now);
}

uint32_t route_waking_port(const struct store *s, const struct md_service *svc)
{
	CLEAN_VEC struct route_calls calls = { 0 };
	route_calls_of(s, svc, &svc->spec.labels, &calls);
	return route_calls_claim(&calls, DOOR_HTTP_PORT) ? DISCARD_PORT : DOOR_HTTP_PORT;
}

uint32_t route_service_port(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	uint32_t port = md_http_port(&svc->spec.labels);
	int64_t newest = INT64_MIN;
	if (port)
		return port;
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		uint32_t its = t->meta.created_at >= newest ? route_task_port(s, svc, t) : 0;
		if (!its)
			continue;
		port = its;
		newest = t->meta.created_at;
	}
	return port;
}

const struct md_task *route_last_reached(const struct store *s, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = l.n; i-- > 0;) {
		const struct md_task *t = l.v[i];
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
static bool is_due(const struct store *s, const struct md_service *svc, const struct route_call *c)
{
	if (c->kind == ROUTE_CALL_MAIN || c->kind == ROUTE_CALL_FURTHER || c->kind == ROUTE_CALL_INTERNAL)
		return true;
	if (c->kind == ROUTE_CALL_POD || (c->kind == ROUTE_CALL_SPLIT && c->by == svc))
		return false;

	struct store_list l = store_tasks_of_service(s, svc->meta.id);
	for (size_t i = 0; i < l.n; i++)
		if (listens_on(&((const struct md_task *)l.v[i])->status, c->port))
			return true;
	return false;
}

static char *why_no_guess(const struct md_task *t, const struct route_calls *calls)
{
	const struct route_call *claim = NULL;
	bool all = true;
	LIST_EACH(&t->status.listens, const struct md_port, p)
		if (p->protocol != MD_PROTO_UDP)
			all &= (claim = route_calls_claim(calls, p->target)) != NULL;

	if (!all || !claim)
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
	CLEAN_VEC struct route_calls calls = { 0 };
	const char *has = t->status.ingress_ports ? t->status.ingress_ports : "others";
	if (!md_is_proxied(&svc->spec.labels) || (!t->status.ingress_ports && !t->status.listens.n))
		return NULL;
	/* A service that has never listened may exist for its redirects alone. */
	if (streq(has, "none") && !t->earlier_http_port && redirects(&svc->spec.labels))
		return NULL;

	route_task_calls(s, svc, t, &calls);
	VEC_EACH(&calls, const struct route_call, c) {
		uint32_t port = c->port ? c->port : route_task_port(s, svc, t);
		if (route_task_accepts(t, port) || !is_due(s, svc, c))
			continue;
		if (c->kind == ROUTE_CALL_INTERNAL)
			return xasprintf(MD_LABEL_HTTP_INTERNAL " names port %u, but on 0.0.0.0 it listens on %.200s",
			                 port, has);
		if (streq(has, "none"))
			return xstrdup("it has no port that the front door can reach; it must listen on 0.0.0.0");
		if (!port)
			return why_no_guess(t, &calls);
		return xasprintf("the front door calls port %u%s%s, but it listens on %.200s", port,
		                 c->by == svc ? "" : " for ", c->by == svc ? "" : c->by->spec.name, has);
	}
	return NULL;
}
