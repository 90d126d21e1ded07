/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/marks.h"

#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/routes/calls.h"
#include "control/features/door/routes/checks.h"
#include "control/features/door/earlier.h"
#include "control/features/door/routes/clash.h"
#include "control/features/door/routes/variants.h"
#include "control/manager/feature/feature.h"
#include "control/model/routes/certificate.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/cluster.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

/* A variant may have the users or the login service of another service's route. */
static void mark_inheritors(struct disp *d)
{
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (route_may_inherit(svc))
			disp_mark(d, 'R', svc->meta.id, NULL);
}

/* Any service whose labels name others may have svc as a target. */
static void mark_routes_to(struct disp *d, const struct md_service *svc)
{
	disp_mark(d, 'R', svc->meta.id, NULL);

	struct store_list naming = store_services_naming(disp_store(d));
	bool any_login = false;
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *other = naming.v[i];
		if (md_has_names(&other->spec.labels))
			disp_mark(d, 'R', other->meta.id, NULL);
		if (!any_login)
			any_login = md_http_any_has(&other->spec.labels, DOOR_AUTH_FORWARD);
	}

	if (any_login)
		mark_inheritors(d);
}

static void mark_ingress_endpoints(struct disp *d, const struct md_service *svc)
{
	struct store_list l = store_tasks_of_service(disp_store(d), svc->meta.id);
	for (size_t i = 0; i < l.n; i++) {
		const struct md_task *t = l.v[i];
		if (t->attachments.n && !md_task_ended(t)) /* The ingress network is the last attachment. */
			disp_mark(d, 'e', t->meta.id, t->attachments.v[t->attachments.n - 1].network.s);
	}
}

static bool is_behind(const struct md_service *svc)
{
	return svc && md_behind_door(&svc->spec.labels);
}

/* Marks the routes that may compete with svc for a name (routes/clash.h). svc may be NULL. */
static void mark_sharers(struct disp *d, const struct md_service *svc)
{
	struct md_http h = { 0 };
	if (svc && md_http_parse(&svc->spec.labels, &h, NULL) == 0)
		STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, other)
			if (route_may_share(other, &h))
				disp_mark(d, 'R', other->meta.id, NULL);
	md_http_fini(&h);
}

/* The ports that svc names are not guessed for the services of its pod and of its split. svc may be NULL. */
static void mark_guesses(struct disp *d, const struct md_service *svc)
{
	if (!route_calls_others(svc))
		return;

	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, other)
		if (is_behind(other) && !md_http_port(&other->spec.labels)) {
			mark_ingress_endpoints(d, other);
			disp_mark(d, 'R', other->meta.id, NULL);
		}
}

static bool has_internal(const struct md_service *svc)
{
	return svc && md_has_internal(&svc->spec.labels);
}

static void mark_internal(struct disp *d, const struct md_service *svc)
{
	if (has_internal(svc))
		disp_mark(d, 'I', svc->meta.id, NULL);
}

/* Any service may be in the split of those whose labels name others. */
static void internal_event(struct disp *d, const struct md_service *old, const struct md_service *new)
{
	struct store_list naming = store_services_naming(disp_store(d));
	mark_internal(d, has_internal(new) ? new : old);
	for (size_t i = 0; i < naming.n; i++)
		mark_internal(d, naming.v[i]);
}

static void mark_all_internal(struct disp *d)
{
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		mark_internal(d, svc);
}

static void service_event(struct disp *d, const struct md_service *before, const struct md_service *after)
{
	const struct md_service *svc = is_behind(after) ? after : before;
	if (!svc || !is_behind(svc))
		return;

	mark_routes_to(d, svc);

	bool same_spec = before && after && sch_equal(&md_service_spec_schema, &before->spec, &after->spec);
	if (!same_spec || before->spec_version.index != after->spec_version.index)
		mark_ingress_endpoints(d, svc);
	if (same_spec)
		return;

	mark_sharers(d, before);
	mark_sharers(d, after);
	mark_guesses(d, route_calls_others(after) ? after : before);
}

static bool listen_alike(const struct md_task_status *a, const struct md_task_status *b)
{
	if (a->listens.n != b->listens.n)
		return false;

	for (size_t i = 0; i < a->listens.n; i++)
		if (!sch_equal(&md_port_schema, &a->listens.v[i], &b->listens.v[i]))
			return false;
	return true;
}

/* A route names the tasks of its service that it calls in an earlier way, and those that it checks. */
static void mark_calls(struct disp *d, const struct md_task *t)
{
	const struct md_service *svc = store_get(disp_store(d), STORE_SERVICE, t->service.s);
	if (!svc || !md_has_names(&svc->spec.labels))
		return;
	if (route_checks_due(svc) || route_task_is_earlier(svc, t))
		disp_mark(d, 'R', svc->meta.id, NULL);
}

static bool same_proxy(const struct md_node *a, const struct md_node *b)
{
	return streq(a->proxy_addr, b->proxy_addr) && streq(a->description.proxy_problem, b->description.proxy_problem);
}

/* Whether a node checks its tasks depends on its proxy. */
static void mark_checks(struct disp *d, const struct md_node *old, const struct md_node *new)
{
	if (!old || !new || same_proxy(old, new))
		return;

	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (route_checks_due(svc)) {
			disp_mark(d, 'R', svc->meta.id, NULL);
			mark_ingress_endpoints(d, svc);
		}
}

/* A route has the port of a target's newest task, if the target can sleep or has rules for ports. */
static void task_event(struct disp *d, const struct md_task *old, const struct md_task *new)
{
	if (!old || !new || listen_alike(&old->status, &new->status))
		return;

	const struct md_service *svc = store_get(disp_store(d), STORE_SERVICE, new->service.s);
	if (is_behind(svc) && (service_is(svc, SERVICE_SLEEPS) || md_has_policy(&svc->spec.labels)))
		mark_routes_to(d, svc);
}

static void mark_all_routes(struct disp *d)
{
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (md_has_names(&svc->spec.labels))
			disp_mark(d, 'R', svc->meta.id, NULL);
}

static void mark_secret(struct disp *d, const struct md_secret *secret)
{
	if (secret->certificate)
		disp_mark(d, 'C', secret->meta.id, NULL);
	if (secret->account)
		disp_mark(d, 'T', "", NULL);
}

static void mark_routes_with_secrets(struct disp *d)
{
	mark_inheritors(d);
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (md_http_any_has(&svc->spec.labels, DOOR_AUTH_BASIC) ||
		    md_http_any_has(&svc->spec.labels, DOOR_AUTH_CLIENT) ||
		    md_http_any_has(&svc->spec.labels, DOOR_BACKEND_ROOT))
			disp_mark(d, 'R', svc->meta.id, NULL);
}

/* Whether a route admits a peer depends on the peer and on the networks. */
static void mark_routes_with_sources(struct disp *d)
{
	mark_inheritors(d);
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (md_http_any_has(&svc->spec.labels, DOOR_SOURCES))
			disp_mark(d, 'R', svc->meta.id, NULL);
}

static void mark_proxy(struct disp *d, const struct md_node *n)
{
	if (n && n->proxy_addr)
		disp_mark(d, 'P', n->meta.id, n->proxy_network.s);
}

static void mark_setup(struct disp *d, const struct md_cluster *c)
{
	if (c && c->door)
		disp_mark(d, 'T', "", NULL);
}

static void mark_all(struct disp *d)
{
	mark_all_routes(d);
	mark_all_internal(d);
	mark_setup(d, store_cluster(disp_store(d)));
	if (store_count(disp_store(d), STORE_FOLLOW))
		disp_mark(d, 'T', "", NULL);

	STORE_EACH(disp_store(d), STORE_SECRET, struct md_secret, secret)
		mark_secret(d, secret);
	STORE_EACH(disp_store(d), STORE_NODE, struct md_node, n)
		mark_proxy(d, n);
}

void door_mark_objects(struct disp *d, const struct store_event *ev)
{
	if (!ev) {
		mark_all(d);
		return;
	}

	const void *o = ev->new ? ev->new : ev->old;
	switch (ev->object) {
	case STORE_SERVICE:
		service_event(d, ev->old, ev->new);
		internal_event(d, ev->old, ev->new);
		break;
	case STORE_TASK:
		task_event(d, ev->old, ev->new);
		mark_calls(d, o);
		mark_internal(d, store_get(disp_store(d), STORE_SERVICE, ((const struct md_task *)o)->service.s));
		break;
	case STORE_NODE:
		mark_proxy(d, ev->old);
		mark_proxy(d, ev->new);
		mark_checks(d, ev->old, ev->new);
		break;
	case STORE_CLUSTER:
		mark_setup(d, ev->old);
		mark_setup(d, ev->new);
		break;
	case STORE_FOLLOW:
		disp_mark(d, 'T', "", NULL);
		break;
	case STORE_SECRET:
		mark_secret(d, o);
		if (!md_secret_managed(o))
			mark_routes_with_secrets(d);
		break;
	case STORE_NETWORK:
		if (((const struct md_network *)o)->spec.ingress)
			mark_all_routes(d);
		if (store_count(disp_store(d), STORE_PEER))
			mark_routes_with_sources(d);
		mark_all_internal(d);
		break;
	case STORE_PEER:
		mark_routes_with_sources(d);
		break;
	default:
		break;
	}
}

bool door_routes_acknowledged(const struct disp *d)
{
	STORE_EACH(disp_store(d), STORE_SERVICE, struct md_service, svc)
		if (md_has_names(&svc->spec.labels) && !disp_acknowledged(d, 'R', svc->meta.id))
			return false;
	return disp_acknowledged(d, 'T', "");
}
