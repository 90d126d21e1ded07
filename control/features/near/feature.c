/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of mesh.near. Each node decides which tasks are near to it (dataplane/plan/services.c). */
#include "base/core/mem.h"
#include "control/manager/admission/admission.h"
#include "control/manager/dispatcher/dispatcher.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static const char *near_of(const struct md_service *svc)
{
	return svc ? smap_get(&svc->spec.labels, MD_LABEL_NEAR) : NULL;
}

static bool has_virtual_ip(const struct store *s, const struct md_service_spec *spec)
{
	if (spec->endpoint && spec->endpoint->mode == MD_ENDPOINT_DNSRR)
		return false;
	LIST_EACH(&spec->task.networks, const struct md_network_config, on)
		if (store_get(s, STORE_NETWORK, on->target))
			return true;
	return false;
}

static int admit_service(const struct admission *a, const struct md_service_spec *spec, const struct md_service *,
                         struct mesh_err *err)
{
	if (!smap_get(&spec->labels, MD_LABEL_NEAR))
		return 0;
	if (!has_virtual_ip(a->store, spec))
		return mesh_fail(err, MESH_E_INVALID,
		                 "label " MD_LABEL_NEAR ": needs a virtual IP, so an overlay network and the endpoint "
		                 "mode vip; published ports go by mesh.publish.local");
	return 0;
}

static void mark(struct disp *d, const struct store_event *ev)
{
	if (!ev || ev->object != STORE_SERVICE)
		return;
	const char *was = near_of(ev->old), *is = near_of(ev->new);
	if ((was || is) && !streq(was, is))
		disp_mark_stored(d, 'N', STORE_NODE, NULL);
}

static void extend_service(const struct store *, const struct md_service *, const struct md_network *net,
                           const struct md_labels *labels, struct dp_service *o)
{
	if (labels && !net->spec.ingress)
		strs_add_all(&o->near, &labels->near);
}

static void put_labels(const struct md_service *svc, const struct md_node *n, struct dp_node *o)
{
	struct md_labels labels;
	bool valid = md_labels_parse(&svc->spec.labels, &labels, NULL) == 0;
	for (size_t i = 0; valid && i < labels.near.n; i++) {
		const char *part = labels.near.v[i];
		const char *value =
			streq(part, DP_NEAR_NODE) ? NULL : smap_get(&n->spec.labels, part + strlen(MD_NEAR_LABEL));
		if (value && *value)
			smap_set(&o->labels, part, value);
	}
	md_labels_fini(&labels);
}

/* Workers learn only those labels of nodes that a service names. */
static void extend_node(const struct store *s, const struct md_node *n, struct dp_node *o)
{
	if (!n->spec.labels.n)
		return;
	STORE_EACH(s, STORE_SERVICE, struct md_service, svc)
		if (near_of(svc))
			put_labels(svc, n, o);
}

extern const struct feature_findings near_findings;

const struct feature near_feature = {
	.admit_service = admit_service,
	.mark = mark,
	.extend_service = extend_service,
	.extend_node = extend_node,
	.findings = &near_findings,
};
