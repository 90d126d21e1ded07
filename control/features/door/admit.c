/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/admit.h"

#include "base/spec/routes/budget.h"
#include "base/spec/routes/further.h"
#include "base/spec/routes/options.h"
#include "control/features/door/auth.h"
#include "control/features/door/certs/own.h"
#include "control/features/door/peers.h"
#include "control/features/door/roots.h"
#include "control/features/door/routes/clash.h"
#include "control/manager/admission/rpc_error.h"
#include "control/model/routes/certificate.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/model/objects/task.h"

#define NEEDS_PORTS "names need the ports 80 and 443 of every node"

static const uint32_t door_ports[] = { DOOR_HTTP_PORT, DOOR_HTTPS_PORT };

/* Returns the first published port that the proxy needs for itself, or 0. */
static uint32_t door_port_in(const struct md_endpoint_spec *e)
{
	if (!e)
		return 0;

	LIST_EACH(&e->ports, const struct md_port, p)
		for (size_t i = 0; i < ARRAY_SIZE(door_ports); i++)
			if (md_port_key(p->protocol, p->published) == md_port_key(MD_PROTO_TCP, door_ports[i]))
				return door_ports[i];
	return 0;
}

static const struct md_service *other_with_names(const struct store *s, const char *self)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, other)
		if (md_has_names(&other->spec.labels) && !streq(other->meta.id, self))
			return other;
	return NULL;
}

static int check_own_ports(const struct store *s, const struct md_service_spec *spec, const struct md_service *old,
                           struct mesh_err *err)
{
	uint32_t port = door_port_in(spec->endpoint);
	if (!port)
		return 0;
	if (md_has_names(&spec->labels))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_HTTP_HOST ": " NEEDS_PORTS ", so the service cannot publish port %u "
		                 "itself, and need not: remove that port",
		                 port);

	/* A service can get such a port at the moment at which another gets a name. It may still be updated. */
	if (old && door_port_in(old->spec.endpoint))
		return 0;

	const struct md_service *other = other_with_names(s, old ? old->meta.id : "");
	if (!other)
		return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "port '%u' is already in use by the front door, for the names of service '%s' (meshctl route "
	                 "ls): give this service a name, too (label " MD_LABEL_HTTP_HOST
	                 "=NAME), or publish another port",
	                 port, other->spec.name);
}

static int check_service_ports(const struct store *s, const char *self, struct mesh_err *err)
{
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		if (streq(other->meta.id, self))
			continue;

		uint32_t port = door_port_in(other->spec.endpoint);
		if (port)
			return mesh_fail(err, MESH_E_INVALID,
			                 "label " MD_LABEL_HTTP_HOST ": " NEEDS_PORTS
			                 ", and service '%s' publishes port %u: "
			                 "give it a name instead of that port, or another port",
			                 other->spec.name, port);
	}
	return 0;
}

static int check_container_ports(const struct store *s, struct mesh_err *err)
{
	STORE_EACH(s, STORE_TASK, struct md_task, t) {
		if (!md_task_standalone(t) || md_task_ended(t))
			continue;

		uint32_t port = door_port_in(&t->endpoint);
		if (port)
			return mesh_fail(err, MESH_E_INVALID,
			                 "label " MD_LABEL_HTTP_HOST ": " NEEDS_PORTS
			                 ", and container '%s' publishes port %u",
			                 t->spec.attachment->name ? t->spec.attachment->name : t->meta.id, port);
	}
	return 0;
}

static int check_host_ports(const struct store *s, struct mesh_err *err)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n) {
		if (md_node_absent(n))
			continue;

		for (size_t i = 0; i < ARRAY_SIZE(door_ports); i++) {
			const struct md_host_port *h =
				md_host_port_find(&n->description, md_port_key(MD_PROTO_TCP, door_ports[i]));
			if (h)
				return mesh_fail(err, MESH_E_IN_USE,
				                 "label " MD_LABEL_HTTP_HOST ": " NEEDS_PORTS
				                 ", and port %u is in use on "
				                 "node %s by %s: stop it there",
				                 door_ports[i], md_node_name(n),
				                 h->process && *h->process ? h->process : "a process of the host");
		}
	}
	return 0;
}

/* The first name of the cluster needs the ports 80 and 443 to be free on every node. */
static int check_ports_free(const struct store *s, const char *self, struct mesh_err *err)
{
	int rc = check_service_ports(s, self, err);
	if (rc)
		return rc;
	rc = check_container_ports(s, err);
	if (rc)
		return rc;
	return check_host_ports(s, err);
}

static int check_reachable(const struct store *s, const struct md_service_spec *spec, const char *label,
                           struct mesh_err *err)
{
	for (size_t i = 0; i < spec->task.networks.n; i++) {
		const char *target = spec->task.networks.v[i].target;
		if (streq(target, "host") || streq(target, "none"))
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %s: the proxy reaches tasks on the ingress network, which those on the "
			                 "network '%s' cannot join: leave that network out",
			                 label, target);
	}

	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress)
			return 0;
	return mesh_fail(err, MESH_E_INVALID,
	                 "label %s: the proxy reaches tasks on the ingress network, and there is none: meshctl network "
	                 "create -d overlay --ingress ingress",
	                 label);
}

static int check_rivals(const struct store *s, const struct md_service_spec *spec, const char *self,
                        struct mesh_err *err)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	int rc = md_http_parse(&spec->labels, &all, err);
	if (rc)
		return rc;

	MD_HTTP_EACH(&all, r)
		for (size_t i = 0; i < r->hosts.n; i++) {
			CLEAN_FREE char *why = NULL;
			if (route_rival(s, self, &all, r->hosts.v[i], &why))
				return mesh_fail(err, MESH_E_CONFLICT, "label " MD_LABEL_HTTP_HOST ": %s", why);

			rc = route_check_own(&all, r, r->hosts.v[i], err);
			if (rc)
				return rc;
		}
	return 0;
}

static int check_internal(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	if (spec->endpoint && spec->endpoint->mode == MD_ENDPOINT_DNSRR)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_HTTP_INTERNAL
		                 ": with the endpoint mode dnsrr, callers choose a task themselves: use the mode vip");

	return check_reachable(s, spec, MD_LABEL_HTTP_INTERNAL, err);
}

/* Returns a host of a that overlaps with a host of b, literally or by a wildcard, or NULL. */
static const char *shared_host(const struct md_http *a, const struct md_http *b)
{
	for (size_t i = 0; i < a->hosts.n; i++)
		for (size_t k = 0; k < b->hosts.n; k++)
			if (door_host_matches(a->hosts.v[i], b->hosts.v[k]) ||
			    door_host_matches(b->hosts.v[k], a->hosts.v[i]))
				return a->hosts.v[i];
	return NULL;
}

static int check_clients(const struct store *s, const struct str_map *labels, const struct md_http *all,
                         const struct md_http *r, struct mesh_err *err)
{
	CLEAN_FREE char *pem = NULL;
	const char *own = smap_get(&r->options, DOOR_AUTH_CLIENT);
	if (!own)
		return 0;
	if (r->tls == DOOR_TLS_OFF)
		return MD_HTTP_FAIL(r->name, DOOR_AUTH_CLIENT, err,
		                    "with " MD_LABEL_HTTP_TLS "=off no client can show a certificate");

	MD_HTTP_EACH(all, other) {
		const char *theirs = smap_get(&other->options, DOOR_AUTH_CLIENT);
		if (!theirs || streq(own, theirs))
			continue;

		const char *host = shared_host(r, other);
		if (host)
			return MD_HTTP_FAIL(r->name, DOOR_AUTH_CLIENT, err,
			                    "another route of %s names %.100s, and a name has one authority: give each "
			                    "its own name",
			                    host, theirs);
	}

	return roots_of_clients(s, labels, r, &pem, err);
}

static int check_roots(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	__attribute__((cleanup(md_http_fini))) struct md_http all = { 0 };
	int rc = md_http_parse(&spec->labels, &all, err);
	if (rc)
		return rc;

	MD_HTTP_EACH(&all, r) {
		CLEAN_FREE char *pem = NULL;
		rc = roots_of_route(s, &spec->labels, r, &pem, err);
		if (rc)
			return rc;
		rc = check_clients(s, &spec->labels, &all, r, err);
		if (rc)
			return rc;
	}
	return 0;
}

/* A rollback to the previous spec is allowed, whatever its expressions cost. */
static int check_expressions(const struct md_service_spec *spec, const struct md_service *old, struct mesh_err *err)
{
	if (old && old->previous_spec && !door_budget_check(&spec->labels, &old->previous_spec->labels, NULL))
		return 0;
	return door_budget_check(&spec->labels, old ? &old->spec.labels : NULL, err);
}

static int check_secrets(const struct store *s, const struct md_container_spec *c, struct mesh_err *err)
{
	if (!c)
		return 0;

	for (size_t i = 0; i < c->secrets.n; i++) {
		const struct md_secret *secret = store_get(s, STORE_SECRET, c->secrets.v[i].secret.s);
		if (secret && md_secret_managed(secret))
			return api_rpc_fail(err, MESH_E_INVALID, "InvalidArgument",
			                    "secret %s is kept by the cluster for its front door, and no task gets it",
			                    secret->spec.name);
	}
	return 0;
}

static int admit_names(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
                       struct mesh_err *err)
{
	const char *self = old ? old->meta.id : "";
	bool was_named = old && md_has_names(&old->spec.labels);
	int rc;

	if (!was_named && !other_with_names(a->store, self)) {
		rc = check_ports_free(a->store, self, err);
		if (rc)
			return rc;
	}

	rc = check_expressions(spec, old, err);
	if (rc)
		return rc;

	rc = check_roots(a->store, spec, err);
	if (rc)
		return rc;
	rc = auth_admit(a, spec, err);
	if (rc)
		return rc;

	rc = peers_admit(a, spec, err);
	if (rc)
		return rc;

	rc = check_rivals(a->store, spec, self, err);
	if (rc)
		return rc;
	return own_admit(a->store, spec, old, store_tx_now(a->tx), a->warnings, err);
}

int door_admit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *old,
               struct mesh_err *err)
{
	bool named = md_has_names(&spec->labels);
	int rc = check_secrets(a->store, spec->task.container, err);
	if (rc)
		return rc;

	if (md_behind_door(&spec->labels)) {
		rc = check_reachable(a->store, spec, named ? MD_LABEL_HTTP_HOST : MD_LABEL_HTTP_PORT, err);
		if (rc)
			return rc;
	}
	if (md_has_internal(&spec->labels)) {
		rc = check_internal(a->store, spec, err);
		if (rc)
			return rc;
	}

	rc = check_own_ports(a->store, spec, old, err);
	if (rc)
		return rc;
	return named ? admit_names(a, spec, old, err) : 0;
}
