/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/splits/admit.h"

#include "base/core/mem.h"
#include "control/model/labels/advice.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"
#include "control/model/objects/service.h"

/* NULL for the service itself and for a missing one. That is allowed, since a stack creates its services one by one. */
static const struct md_service *other_named(const struct store *s, const struct md_service_spec *spec, const char *name)
{
	const char *own = spec->name ? md_key_in_stack(smap_get(&spec->labels, MD_LABEL_STACK), spec->name) : NULL;
	if (own && streq(own, name))
		return NULL;

	const struct md_service *other = store_service_named(s, &spec->labels, name);
	return other && !streq(spec->name, other->spec.name) ? other : NULL;
}

static int check_networks(const struct store *s, const struct md_service_spec *spec, const struct md_service *other,
                          struct mesh_err *err)
{
	for (size_t i = 0; i < spec->task.networks.n; i++) {
		const char *id = spec->task.networks.v[i].target;
		const struct md_network *n = store_get(s, STORE_NETWORK, id);
		bool there = false;
		for (size_t j = 0; j < other->spec.task.networks.n; j++)
			there |= streq(other->spec.task.networks.v[j].target, id);
		if (!there)
			return mesh_fail(err, MESH_E_INVALID,
			                 "label %s: service '%s' is not on network '%s', where '%s' has its virtual IP",
			                 MD_LABEL_SPLIT, other->spec.name, n ? n->spec.name : id,
			                 spec->name ? spec->name : "it");
	}
	return 0;
}

/* at_ports: the label holds for published ports too. */
static int check_reached(const struct md_service_spec *spec, const struct md_service *other, const char *label,
                         bool at_ports, struct mesh_err *err)
{
	const char *name = spec->name ? spec->name : "the service";
	if (md_has_names(&spec->labels) && !md_behind_door(&other->spec.labels)) {
		CLEAN_FREE char *advice = md_label_advice(other, other->spec.name, MD_LABEL_HTTP_PORT, "auto");
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%s' has a name, and the proxy does not reach the tasks of '%s': %s", label,
		                 name, other->spec.name, advice);
	}
	if (md_has_internal(&spec->labels) && !md_is_proxied(&other->spec.labels) &&
	    !streq(label, MD_LABEL_SPLIT_FROM)) {
		CLEAN_FREE char *advice = md_label_advice(other, other->spec.name, MD_LABEL_HTTP_INTERNAL,
		                                          smap_get(&spec->labels, MD_LABEL_HTTP_INTERNAL));
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: '%s' has " MD_LABEL_HTTP_INTERNAL
		                 ", and the proxy does not reach the tasks of '%s': %s",
		                 label, name, other->spec.name, advice);
	}
	if (at_ports && md_endpoint_has_ingress(spec->endpoint) && !md_service_on_ingress(&other->spec))
		return mesh_fail(
			err, MESH_E_INVALID,
			"label %s: '%s' has published ports, and the tasks of '%s' are not on the ingress network: "
			"give it a port of its own (--publish-add TARGET lets one be chosen)",
			label, name, other->spec.name);
	return 0;
}

static int check_shares(const struct store *s, const struct md_service_spec *spec, const struct md_labels *t,
                        struct mesh_err *err)
{
	int rc = 0;
	if (t->split.n && spec->endpoint && spec->endpoint->mode == MD_ENDPOINT_DNSRR)
		return mesh_fail(err, MESH_E_INVALID, "label %s: needs a virtual IP, the endpoint mode is dnsrr",
		                 MD_LABEL_SPLIT);
	for (size_t i = 0; i < t->split.n && !rc; i++) {
		const struct md_service *other = other_named(s, spec, t->split.v[i].service);
		rc = other ? check_networks(s, spec, other, err) : 0;
		if (other && !rc)
			rc = check_reached(spec, other, MD_LABEL_SPLIT, true, err);
	}
	return rc;
}

static int check_rule(const struct store *s, const struct md_service_spec *spec, const struct md_labels *t,
                      const struct md_split_rule *r, struct mesh_err *err)
{
	const char *label = md_split_label((enum door_match)r->match);
	bool range = r->match == DOOR_MATCH_RANGE;
	if (range && !t->http.hosts.n && !md_endpoint_has_ingress(spec->endpoint))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: is for the clients of a name (" MD_LABEL_HTTP_HOST
		                 ") or of a port of the routing mesh, and the service has neither",
		                 label);
	if (!range && !t->http.hosts.n && !md_has_internal(&spec->labels))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: only the front door reads requests, and the service has no name there "
		                 "(" MD_LABEL_HTTP_HOST ") and no " MD_LABEL_HTTP_INTERNAL
		                 "; published ports go by " MD_LABEL_SPLIT_FROM,
		                 label);
	if (!range && t->http.tls == DOOR_TLS_PASSTHROUGH)
		return mesh_fail(err, MESH_E_INVALID,
		                 "label %s: the proxy cannot read requests with " MD_LABEL_HTTP_TLS
		                 "=passthrough; " MD_LABEL_SPLIT_FROM " works",
		                 label);
	const struct md_service *other = other_named(s, spec, r->service);
	return other ? check_reached(spec, other, label, range, err) : 0;
}

int splits_admit(const struct admission *a, const struct md_service_spec *spec, const struct md_service *,
                 struct mesh_err *err)
{
	struct md_labels t;
	int rc = md_labels_parse(&spec->labels, &t, err);
	if (!rc)
		rc = check_shares(a->store, spec, &t, err);
	for (size_t i = 0; i < t.split_rules.part.n && !rc; i++)
		rc = check_rule(a->store, spec, &t, &t.split_rules.part.v[i], err);
	md_labels_fini(&t);
	return rc;
}
