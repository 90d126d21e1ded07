/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The core calls the front door through these hooks. */
#include <netinet/in.h>

#include "base/text/prom.h"
#include "control/api/http/http.h"
#include "control/features/door/admit.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/certs/requests.h"
#include "control/features/door/certs/stored.h"
#include "control/features/door/marks.h"
#include "control/features/door/objects.h"
#include "control/features/door/proxies.h"
#include "control/features/door/routes/checks.h"
#include "control/features/door/earlier.h"
#include "control/features/door/routes/port.h"
#include "control/features/door/ways.h"
#include "control/manager/orchestrator/step/edit.h"
#include "control/manager/orchestrator/step/view.h"
#include "control/manager/orchestrator/tasks/tasks.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/secret.h"
#include "control/model/objects/service.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/listens.h"

#define REACHED_PORTS_MAX 8 /* A program may choose another port at each start. */

static bool has_tcp_port(const struct dp_listeners *l, uint32_t port)
{
	for (size_t i = 0; i < l->n; i++)
		if (l->v[i].protocol == IPPROTO_TCP && l->v[i].port == port)
			return true;
	return false;
}

static void await_port(struct md_task *t, int protocol, uint32_t port)
{
	LIST_EACH(&t->awaited, const struct md_port, p)
		if (p->protocol == protocol && p->target == port)
			return;

	*LIST_ADD(&t->awaited) = (struct md_port){ .protocol = protocol, .target = port };
	t->awaited_s = TASK_AWAITED_S;
}

static bool is_own(const struct route_call *c)
{
	return c->kind == ROUTE_CALL_MAIN || c->kind == ROUTE_CALL_FURTHER || c->kind == ROUTE_CALL_INTERNAL;
}

/* Did the earlier tasks listen on all ports that the service's own routes call? */
static bool had_all_ports(const struct listened *earlier, const struct route_calls *calls)
{
	VEC_EACH(calls, const struct route_call, call) {
		if (!is_own(call))
			continue;

		bool listened = call->port ? has_tcp_port(&earlier->ports, call->port) : earlier->ports.n > 0;
		if (!listened)
			return false;
	}
	return true;
}

static void await_called_ports(const struct store *s, const struct md_service *svc, const struct listened *earlier,
                               struct md_task *t)
{
	CLEAN_VEC struct route_calls calls = { 0 };
	bool inherits_ports = t->awaited.n > 0;

	route_calls_of(s, svc, &svc->spec.labels, &calls);
	if (!inherits_ports && had_all_ports(earlier, &calls))
		return;

	VEC_EACH(&calls, const struct route_call, call)
		if (is_own(call) && (call->port || !inherits_ports))
			await_port(t, MD_PROTO_TCP, call->port);
}

/* A task behind the front door is waited for even if earlier tasks did not have its ports. */
static void new_task(struct feature_ctx *c, const struct md_service *svc, const struct listened *earlier,
                     struct md_task *t)
{
	if (!md_is_proxied(&svc->spec.labels))
		return;

	const struct store *s = c->orch->s;
	const struct md_task *before = NULL;
	if (md_behind_door(&svc->spec.labels))
		before = route_last_reached(s, svc);
	t->earlier_http_port = before ? route_task_port(s, svc, before) : 0;
	if (!earlier)
		return;

	/* The ports of a task that the proxies did not reach say nothing about this one. */
	bool has_ports_of_member = md_is_stateful(&svc->spec.labels) && t->awaited.n;
	if (before && !md_http_port(&svc->spec.labels) && !has_ports_of_member)
		LIST_EACH(&before->status.listens, const struct md_port, p)
			if (!md_listen_is_extra(&before->status, p))
				await_port(t, p->protocol, p->target);
	await_called_ports(s, svc, earlier, t);
}

static bool guesses_port(const struct md_service *svc)
{
	return md_behind_door(&svc->spec.labels) && !md_http_port(&svc->spec.labels);
}

/* The record of reached ports begins when a service begins to guess. */
static void admitted(const struct admission *a, enum spec_origin, struct md_service *svc, const struct md_service *old)
{
	bool begins = guesses_port(svc) && !(old && guesses_port(old));
	if (begins && !svc->reached && store_level(a->store) >= STORE_LEVEL_DATA)
		svc->reached = XNEW(struct md_reached);
}

static void add_reached(struct str_list *ports, const char *port)
{
	if (ports->n >= REACHED_PORTS_MAX) {
		free(ports->v[0]);
		ports->n--;
		memmove(ports->v, ports->v + 1, ports->n * sizeof(*ports->v));
	}
	strs_add(ports, port);
}

/* The service keeps the record, because scaling to 0 removes its tasks. */
static void note_reached_port(struct feature_ctx *c, struct reconcile *rec)
{
	const struct store *s = c->orch->s;
	const struct md_service *svc = rec->svc;
	if (!guesses_port(svc) || store_level(s) < STORE_LEVEL_DATA)
		return;

	const struct md_task *t = route_last_reached(s, svc);
	if (!t)
		return;
	CLEAN_FREE char *port = xasprintf("%u/tcp", route_task_port(s, svc, t));
	if (svc->reached && strs_has(&svc->reached->ports, port))
		return;

	struct md_service *edited = orch_edit_service(c->orch, svc->meta.id);
	if (!edited->reached)
		edited->reached = XNEW(struct md_reached);
	add_reached(&edited->reached->ports, port);
	rec->svc = edited;
}

/* The proxies may call a service that has a policy, because they apply that policy to their clients. */
static void extend_service(const struct store *, const struct md_service *svc, const struct md_network *net,
                           const struct md_labels *, struct dp_service *o)
{
	if (!net->spec.ingress || !md_is_proxied(&svc->spec.labels))
		return;
	if (o->policy || md_network_closed(&net->spec))
		mesh_id_set(LIST_ADD(&o->rules)->service.s, DP_PROXY_SERVICE);
}

static void extend_endpoint(const struct store *s, const struct md_task *t, struct dp_endpoint *o)
{
	const struct md_network *net = store_get(s, STORE_NETWORK, o->network.s);
	if (!net || !net->spec.ingress)
		return;

	/* A task that is on the ingress network for the proxies alone must not meet other tasks there. */
	o->proxy_only = !md_endpoint_has_ingress(&t->endpoint) && !md_task_network(t, o->network.s);
	for (size_t i = 0; i < t->attachments.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, t->attachments.v[i].network.s);
		if (n && md_network_encrypted(&n->spec))
			o->encrypted = true;
	}

	const struct md_service *svc = store_get(s, STORE_SERVICE, t->service.s);
	if (svc && md_behind_door(&svc->spec.labels))
		o->http_port = route_task_port(s, svc, t);

	/* While an update waits for this task, the old ones get its requests. */
	if (!t->earlier_http_port || t->known)
		return;
	CLEAN_FREE char *unchecked = svc ? route_task_unchecked(s, svc, t) : NULL;
	if (unchecked || !route_task_accepts(t, o->http_port))
		o->http_port = 0;
}

static char *unreached(const struct store *s, const struct md_service *svc, const struct md_task *t)
{
	char *why = route_task_unreached(s, svc, t);
	return why ? why : route_task_unchecked(s, svc, t);
}

static bool uses_secret(const struct store *s, const struct md_service *svc, const char *secret)
{
	return own_is_used(s, svc, secret) || route_earlier_use_secret(s, svc, secret);
}

static uint32_t proxied_port(const struct store *s, const struct md_service *svc)
{
	return md_has_names(&svc->spec.labels) ? route_service_port(s, svc) : 0;
}

static void prom(const struct store *s, int64_t, struct buf *out)
{
	static const char expiry[] = "mesh_http_certificate_expiry_timestamp_seconds";
	static const char failing[] = "mesh_http_certificate_failing";

	prom_family(out, expiry, "gauge", "When the certificate of a name ends.");
	STORE_EACH(s, STORE_SECRET, struct md_secret, v)
		if (md_certificate_served(v)) {
			const struct md_certificate *presented = certs_presented(s, v)->certificate;
			prom_u64(out, expiry, prom_seconds(presented->not_after), "name", v->certificate->host,
			         "source", md_cert_source_names.names[presented->source], PROM_END);
		}

	prom_family(out, failing, "gauge", "Has the last attempt to get or renew the certificate of a name failed?");
	STORE_EACH(s, STORE_SECRET, struct md_secret, v)
		if (v->certificate && !v->certificate->unused)
			prom_u64(out, failing, v->certificate->error != NULL, "name", v->certificate->host, PROM_END);
}

extern const struct route door_routes[];
extern const struct feature_findings door_findings;
extern const struct feature_jobs door_jobs;
extern const struct node_hooks door_node;
extern const struct node_hooks door_session;

const struct feature door_feature = {
	.admit_service = door_admit,
	.admitted = admitted,
	.size = sizeof(struct proxies),
	.on_event = proxies_on_event,
	.step = proxies_step,
	.reconcile = note_reached_port,
	.new_task = new_task,
	.unreached = unreached,
	.kinds = door_kinds,
	.mark = door_mark_objects,
	.extend_service = extend_service,
	.extend_endpoint = extend_endpoint,
	.expose = door_expose,
	.uses_secret = uses_secret,
	.check_secret_removal = certs_check_removal,
	.proxied_port = proxied_port,
	.prom = prom,
	.routes = door_routes,
	.findings = &door_findings,
	.jobs = &door_jobs,
	.node = &door_node,
	.session = &door_session,
};
