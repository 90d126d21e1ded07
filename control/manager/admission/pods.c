/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What cannot be combined with a pod (control/model/labels/pod.h). */
#include "base/core/mem.h"
#include "control/manager/admission/checks.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static int check_alone(const struct store *s, const struct md_service_spec *spec, struct mesh_err *err)
{
	static const char *const what = "label " MD_LABEL_POD;
	enum md_service_mode mode = md_service_mode_of(spec);
	if (mode != MD_MODE_REPLICATED && mode != MD_MODE_GLOBAL)
		return mesh_fail(err, MESH_E_INVALID, "%s: a job cannot be in a pod", what);
	if ((spec->update && spec->update->order == MD_ORDER_START_FIRST) ||
	    (spec->rollback && spec->rollback->order == MD_ORDER_START_FIRST))
		return mesh_fail(
			err, MESH_E_INVALID,
			"%s: the old and the new task would share one network: use the update order stop-first", what);
	for (size_t i = 0; i < spec->task.networks.n; i++) {
		const struct md_network *n = store_get(s, STORE_NETWORK, spec->task.networks.v[i].target);
		if (streq(spec->task.networks.v[i].target, "host") || (n && streq(n->spec.name, "host")))
			return mesh_fail(err, MESH_E_INVALID, "%s: the network 'host' is no pod's own", what);
	}
	if (smap_get(&spec->labels, "mesh.autoscale"))
		return mesh_fail(err, MESH_E_INVALID, "%s: cannot be combined with mesh.autoscale", what);
	return 0;
}

static int check_ports(const struct md_service_spec *spec, const struct md_service_spec *other, struct mesh_err *err)
{
	for (size_t i = 0; spec->endpoint && i < spec->endpoint->ports.n; i++)
		for (size_t k = 0; other->endpoint && k < other->endpoint->ports.n; k++) {
			const struct md_port *p = &spec->endpoint->ports.v[i], *o = &other->endpoint->ports.v[k];
			if (md_port_key(p->protocol, p->target) == md_port_key(o->protocol, o->target))
				return mesh_fail(err, MESH_E_INVALID,
				                 "label " MD_LABEL_POD
				                 ": port %u is used by service '%s', too, and they share one network",
				                 p->target, other->name);
		}
	return 0;
}

static bool same_networks(const struct md_service_spec *a, const struct md_service_spec *b)
{
	size_t same = 0;
	for (size_t i = 0; i < a->task.networks.n; i++)
		for (size_t k = 0; k < b->task.networks.n; k++)
			same += streq(a->task.networks.v[i].target, b->task.networks.v[k].target);
	return same == a->task.networks.n && same == b->task.networks.n;
}

int admission_check_pod(const struct store *s, const struct md_service_spec *spec, const char *self,
                        struct mesh_err *err)
{
	if (!md_pod_name(&spec->labels))
		return smap_get(&spec->labels, MD_LABEL_POD_AFTER)
		               ? mesh_fail(err, MESH_E_INVALID,
		                           "label " MD_LABEL_POD_AFTER ": means nothing without " MD_LABEL_POD)
		               : 0;
	int rc = check_alone(s, spec, err);
	STORE_EACH(s, STORE_SERVICE, struct md_service, other) {
		if (rc || streq(other->meta.id, self) || !md_pod_same(&other->spec.labels, &spec->labels))
			continue;
		if (md_service_mode_of(&other->spec) != md_service_mode_of(spec))
			rc = mesh_fail(err, MESH_E_INVALID,
			               "label " MD_LABEL_POD
			               ": a global and a replicated service cannot be combined, see service '%s'",
			               other->spec.name);
		else if (!*self && !same_networks(spec, &other->spec)) /* updates change them one by one */
			rc = mesh_fail(err, MESH_E_INVALID, "label " MD_LABEL_POD ": service '%s' is on other networks",
			               other->spec.name);
		else
			rc = check_ports(spec, &other->spec, err);
	}
	return rc;
}
