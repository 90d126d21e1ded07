/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/checks.h"

#include "base/device/device.h"
#include "base/core/mem.h"
#include "control/manager/admission/lan.h"
#include "control/manager/allocator/allocator.h"
#include "control/manager/feature/feature.h"
#include "control/manager/scheduler/constraint.h"
#include "control/model/container/container_values.h"
#include "control/model/labels/cron.h"
#include "control/model/labels/labels.h"
#include "control/model/network/lan.h"
#include "control/model/labels/publish.h"
#include "control/model/nodes/replace.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

int admission_check_constraints(const struct str_list *constraints, struct mesh_err *err)
{
	struct constraints c;
	int rc = constraints_parse(constraints, &c, err);
	constraints_fini(&c);
	return rc;
}

static bool host_mode(const struct md_port *p)
{
	return p->mode == MD_PUBLISH_HOST;
}

static bool same_published(const struct md_port *a, const struct md_port *b)
{
	return a->published && md_port_key(a->protocol, a->published) == md_port_key(b->protocol, b->published);
}

/* Checks the ports of one spec against each other. */
static int check_own_ports(const struct md_endpoint_spec *e, struct mesh_err *err)
{
	for (size_t i = 0; i < e->ports.n; i++) {
		const struct md_port *p = &e->ports.v[i];
		if (!p->target || p->target > 65535 || p->published > 65535)
			return mesh_fail(err, MESH_E_INVALID, "EndpointSpec: invalid port %u:%u", p->published,
			                 p->target);
		if (p->protocol == MD_PROTO_SCTP && p->published != p->target)
			return mesh_fail(
				err, MESH_E_INVALID,
				"EndpointSpec: port %u:%u/sctp: only TCP and UDP ports can be published under another "
				"number, because the checksum of SCTP covers the whole packet: publish %u:%u/sctp",
				p->published, p->target, p->target, p->target);
		if (!host_mode(p) && e->mode == MD_ENDPOINT_DNSRR)
			return mesh_fail(
				err, MESH_E_INVALID,
				"EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
		for (size_t j = 0; j < i; j++) {
			const struct md_port *o = &e->ports.v[j];
			if (same_published(p, o))
				return mesh_fail(err, MESH_E_INVALID,
				                 "EndpointSpec: duplicate published ports provided");
		}
	}
	return 0;
}

/* The ports of a service: as allocated, else those of its spec. */
static const struct md_port *ports_of(const struct md_service *s, size_t *n)
{
	*n = s->endpoint.ports.n;
	if (*n)
		return s->endpoint.ports.v;
	*n = s->spec.endpoint ? s->spec.endpoint->ports.n : 0;
	return s->spec.endpoint ? s->spec.endpoint->ports.v : NULL;
}

/* Are p and the port at this index of ports_of() on different addresses? */
static bool are_apart(const struct md_service_spec *spec, const struct md_port *p, const struct md_service *other,
                      size_t i)
{
	CLEAN_STRS struct str_list theirs = { 0 };
	if (other->endpoint.ports.n)
		md_service_port_addresses(other, i, &theirs);
	else
		md_port_addresses(&other->spec.labels, &other->spec.endpoint->ports.v[i], &theirs);
	return !md_port_meets(&spec->labels, p, &theirs);
}

static int check_against(const struct md_service *other, const struct md_service_spec *spec, struct mesh_err *err)
{
	const struct md_endpoint_spec *e = spec->endpoint;
	size_t n;
	const struct md_port *theirs = ports_of(other, &n);
	for (size_t i = 0; i < e->ports.n; i++)
		for (size_t j = 0; j < n; j++) {
			const struct md_port *p = &e->ports.v[i], *o = &theirs[j];
			if (!same_published(p, o) || are_apart(spec, p, other, j))
				continue;
			/* Two host-mode ports may be on different nodes, which the scheduler ensures. */
			if (host_mode(p) && host_mode(o))
				continue;
			return mesh_fail(err, MESH_E_INVALID, "port '%u' is already in use by service '%s' (%s) as %s",
			                 p->published, other->spec.name ? other->spec.name : "", other->meta.id,
			                 host_mode(o) ? "a host-published port" : "an ingress port");
		}
	return 0;
}

/* On its node, a port of a standalone container would take the connections of a service's port. */
static int check_container(const struct md_task *t, const struct md_service_spec *spec, struct mesh_err *err)
{
	const struct md_endpoint_spec *e = spec->endpoint;
	if (!md_task_standalone(t) || md_task_ended(t) || t->status.state < MD_TASK_ASSIGNED)
		return 0;
	for (size_t i = 0; i < e->ports.n; i++)
		for (size_t j = 0; j < t->endpoint.ports.n; j++) {
			const struct md_port *p = &e->ports.v[i], *o = &t->endpoint.ports.v[j];
			const struct str_list at = { .v = (char **)&o->host_ip, .n = o->host_ip != NULL };
			if (!host_mode(p) && same_published(p, o) && md_port_meets(&spec->labels, p, &at))
				return mesh_fail(
					err, MESH_E_INVALID,
					"port '%u' is already in use by container '%s' as a host-published port",
					p->published, t->spec.attachment->name ? t->spec.attachment->name : t->meta.id);
		}
	return 0;
}

static int check_update(const struct md_update_config *u, const char *what, struct mesh_err *err)
{
	if (!u)
		return 0;
	if (u->delay < 0)
		return mesh_fail(err, MESH_E_INVALID, "%s: delay cannot be negative", what);
	if (u->monitor < 0)
		return mesh_fail(err, MESH_E_INVALID, "%s: monitor cannot be negative", what);
	if (!(u->max_failure_ratio >= 0 && u->max_failure_ratio <= 1))
		return mesh_fail(err, MESH_E_INVALID, "%s: max failure ratio cannot be less than 0 or bigger than 1",
		                 what);
	return 0;
}

static int check_task(const struct md_task_spec *t, struct mesh_err *err)
{
	const struct md_restart_policy *r = t->restart;
	if (r && ((r->delay.set && r->delay.v < 0) || (r->window.set && r->window.v < 0)))
		return mesh_fail(err, MESH_E_INVALID, "TaskSpec: restart delay and window cannot be negative");
	const struct md_placement *p = t->placement;
	if (!p)
		return 0;
	return admission_check_constraints(&p->constraints, err);
}

static int check_cron(const struct md_service_spec *spec, struct mesh_err *err)
{
	enum md_service_mode mode = md_service_mode_of(spec);
	struct md_cron c;
	int rc = md_cron_parse(&spec->labels, &c, err);
	if (!rc && c.timed && mode != MD_MODE_REPLICATED_JOB && mode != MD_MODE_GLOBAL_JOB)
		rc = mesh_fail(err, MESH_E_INVALID,
		               "label " MD_LABEL_CRON ": needs a job: the mode replicated-job or global-job");
	const struct md_replicated_job *job = spec->mode.replicated_job;
	if (!rc && c.timed && job && job->total_completions.set && !job->total_completions.v)
		rc = mesh_fail(err, MESH_E_INVALID,
		               "label " MD_LABEL_CRON ": a job with 0 replicas has nothing to run: leave them out");
	return rc;
}

static int check_bound_ports(const struct md_service_spec *spec, struct mesh_err *err)
{
	if (!smap_get(&spec->labels, MD_LABEL_PORTS))
		return 0;
	if (smap_get(&spec->labels, MD_LABEL_ADDRESSES))
		return mesh_fail(err, MESH_E_INVALID,
		                 "labels " MD_LABEL_PORTS " and " MD_LABEL_ADDRESSES
		                 ": both name the addresses of ports: remove one");
	return 0;
}

static int check_traffic(const struct md_service_spec *spec, struct mesh_err *err)
{
	struct md_labels t;
	int rc = md_labels_parse(&spec->labels, &t, err);
	for (size_t i = 0; spec->endpoint && i < spec->endpoint->ports.n && !rc; i++)
		if (host_mode(&spec->endpoint->ports.v[i]) && (t.sources.n || t.addresses.n))
			rc = mesh_fail(
				err, MESH_E_INVALID,
				"label mesh.publish.%s: port %u is published in host mode, which it does not limit",
				t.sources.n ? "sources" : "addresses", spec->endpoint->ports.v[i].published);
	if (!rc)
		rc = check_bound_ports(spec, err);
	md_labels_fini(&t);
	return rc;
}

/* A client's IPv4 packet goes to the task's IPv4 address. On the ingress network it has one. */
static int check_host_ports(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	const struct md_endpoint_spec *e = spec->endpoint;
	bool has_ipv4 = !spec->task.networks.n || md_endpoint_has_ingress(e);
	for (size_t i = 0; i < spec->task.networks.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, spec->task.networks.v[i].target);
		has_ipv4 |= !n || !n->spec.ipv4_disabled;
	}
	for (size_t i = 0; i < e->ports.n && !has_ipv4; i++)
		if (host_mode(&e->ports.v[i]))
			return mesh_fail(err, MESH_E_INVALID,
			                 "port %u: host mode needs a network with IPv4; publish it in ingress mode",
			                 e->ports.v[i].target);
	return 0;
}

static int check_devices(const struct md_service_spec *spec, struct mesh_err *err)
{
	CLEAN_STRS struct str_list texts = { 0 };
	int rc = 0;
	if (smap_get(&spec->labels, DEVICE_LABEL))
		return mesh_fail(err, MESH_E_INVALID,
		                 DEVICE_LABEL
		                 " is a label of the containers: use --container-label, or in a stack file "
		                 "labels instead of deploy.labels");
	device_list_split(md_devices(&spec->task), &texts);
	for (size_t i = 0; i < texts.n && !rc; i++) {
		struct device d;
		rc = device_parse(texts.v[i], &d, err);
		device_fini(&d);
	}
	return rc;
}

static int check_ports(const struct store *s, const struct md_service_spec *spec, const char *self,
                       struct mesh_err *err)
{
	const struct md_endpoint_spec *e = spec->endpoint;
	if (!e || !e->ports.n)
		return 0;
	int rc = check_own_ports(e, err);
	if (!rc)
		rc = check_host_ports(s, spec, err);
	STORE_EACH(s, STORE_SERVICE, struct md_service, other)
		if (!rc && strcmp(other->meta.id, self))
			rc = check_against(other, spec, err);
	STORE_EACH(s, STORE_TASK, struct md_task, t)
		if (!rc)
			rc = check_container(t, spec, err);
	return rc;
}

int admission_note(struct str_list *all, int rc, const struct mesh_err *err)
{
	if (rc && all)
		strs_add_once(all, mesh_err_text(err, rc));
	return all ? 0 : rc;
}

int admission_check_parts(const struct store *s, const struct md_service_spec *spec, const char *self,
                          struct str_list *all, struct mesh_err *err)
{
	int rc = admission_note(all, check_task(&spec->task, err), err);
	if (!rc)
		rc = admission_note(all, check_devices(spec, err), err);
	if (!rc)
		rc = admission_note(all, check_update(spec->update, "UpdateConfig", err), err);
	if (!rc)
		rc = admission_note(all, check_update(spec->rollback, "RollbackConfig", err), err);
	if (!rc)
		rc = admission_note(all, check_traffic(spec, err), err);
	if (!rc)
		rc = admission_note(all, check_cron(spec, err), err);
	if (!rc)
		rc = admission_note(all, admission_check_pod(s, spec, self, err), err);
	if (!rc)
		rc = admission_note(all, check_ports(s, spec, self, err), err);
	return rc;
}

int admission_check_service(const struct store *s, const struct md_service_spec *spec, const char *self,
                            struct mesh_err *err)
{
	return admission_check_parts(s, spec, self, NULL, err);
}

/* Networks that were created a moment ago, and have no subnet yet, get the one that they will have. */
static void put_new_networks(struct alloc *a, const struct store *s)
{
	alloc_cluster_put(a, store_cluster(s));
	STORE_EACH(s, STORE_NETWORK, struct md_network, n) {
		if (n->ipam.configs.n || !alloc_network_ours(&n->spec))
			continue;
		struct md_network *own = sch_new(&md_network_schema);
		sch_copy(&md_network_schema, own, n);
		(void)alloc_network(a, own, NULL); /* without room or with a conflict, it has none */
		sch_free(&md_network_schema, own);
	}
}

static struct alloc *alloc_of(const struct store *s)
{
	struct alloc *a = alloc_new();
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		alloc_node_put(a, n);
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		alloc_network_put(a, n);
	put_new_networks(a, s);
	return a;
}

void admission_foresee_subnet(const struct store *s, struct md_network *n)
{
	struct alloc *a = alloc_of(s);
	if (alloc_network_ours(&n->spec))
		(void)alloc_network(a, n, NULL); /* without room it has none */
	alloc_free(a);
}

static int check_routed(const struct md_network_spec *spec, struct mesh_err *err)
{
	const char *value = smap_get(&spec->driver.options, MD_NETWORK_ROUTED), *why = NULL;
	if (!value || streq(value, "false"))
		return 0;
	if (!md_network_routed(spec))
		why = "its value is none of true, false";
	else if (!spec->ipv6_enabled)
		why = "only IPv6 is routed: add --ipv6";
	else if (spec->internal || spec->ingress)
		why = "internal and ingress networks have no outbound access";
	return why ? mesh_fail(err, MESH_E_INVALID, "network '%s': option " MD_NETWORK_ROUTED ": %s", spec->name, why)
	           : 0;
}

static int check_multicast(const struct md_network_spec *spec, struct mesh_err *err)
{
	const char *value = smap_get(&spec->driver.options, MD_NETWORK_MULTICAST);
	if (!value || streq(value, "false") || (md_network_multicast(spec) && !spec->ingress))
		return 0;
	return mesh_fail(err, MESH_E_INVALID, "network '%s': option " MD_NETWORK_MULTICAST ": %s", spec->name,
	                 md_network_multicast(spec) ? "the ingress network carries published ports only"
	                                            : "its value is none of true, false");
}

int admission_check_network(const struct store *s, const struct md_network_spec *spec, struct mesh_err *err)
{
	int rc = check_routed(spec, err);
	if (!rc)
		rc = check_multicast(spec, err);
	if (!rc)
		rc = admission_check_lan(s, spec, err);
	FEATURE_EACH(f, admit_network)
		if (!rc)
			rc = f->admit_network(s, spec, err);
	if (rc || md_network_lan(spec))
		return rc;
	struct alloc *a = alloc_of(s);
	rc = alloc_check_network(a, spec, err);
	alloc_free(a);
	return rc;
}
