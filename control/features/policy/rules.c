/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/policy/rules.h"

#include "control/model/labels/peers.h"
#include "control/manager/store/one_offs.h"
#include "control/model/labels/pod.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

static void put_rule(struct dp_service *o, bool to, const struct md_policy_rule *a, const char *service)
{
	struct dp_rule *r = LIST_ADD(&o->rules);
	*r = (struct dp_rule){ .to = to, .port = a->port };
	if (service)
		mesh_id_set(r->service.s, service);
	else
		r->range = xstrdup(a->range);
}

/* Who names a service also names its one-offs. */
static void put_service(const struct store *s, const struct md_service *named, bool to, const struct md_policy_rule *a,
                        struct dp_service *o)
{
	put_rule(o, to, a, named->meta.id);
	STORE_EACH(s, STORE_SERVICE, struct md_service, other)
		if (one_off_is_of(other, named))
			put_rule(o, to, a, other->meta.id);
}

/* The tasks of a pod use each other's addresses, so who names one of its services names them all. */
void policy_put_rules(const struct store *s, const struct md_service *svc, bool to, const struct md_policy_rule *a,
                      struct dp_service *o)
{
	if (a->host) {
		*LIST_ADD(&o->names) = (struct dp_name_rule){ xstrdup(a->host), a->port };
		return;
	}

	if (md_peer_named(a->service)) {
		const struct md_peer *p = store_by_name(s, STORE_PEER, md_peer_named(a->service));
		if (p)
			put_rule(o, to, a, p->meta.id);
		return;
	}

	const struct md_service *named = a->service ? store_service_named(s, &svc->spec.labels, a->service) : NULL;
	if (named)
		put_service(s, named, to, a, o);
	else if (a->range)
		put_rule(o, to, a, NULL);
	const struct md_service *pod = named && md_pod_name(&named->spec.labels) ? named : NULL;
	if (!a->stack && !pod)
		return;
	STORE_EACH(s, STORE_SERVICE, struct md_service, other)
		if (pod && other != pod && md_pod_same(&other->spec.labels, &pod->spec.labels))
			put_service(s, other, to, a, o);
		else if (!pod && streq(smap_get(&other->spec.labels, MD_LABEL_STACK), a->stack))
			put_rule(o, to, a, other->meta.id);
}

static void put_caller(const struct md_service *caller, const struct md_peer *p, struct dp_service *o)
{
	struct md_labels labels;

	if (md_labels_parse(&caller->spec.labels, &labels, NULL) == 0)
		LIST_EACH(&labels.to.part, const struct md_policy_rule, r)
			if (streq(md_peer_named(r->service), p->name))
				put_rule(o, false, r, caller->meta.id);
	md_labels_fini(&labels);
}

void policy_put_callers(const struct store *s, const struct md_peer *p, const struct md_network *net,
                        struct dp_service *o)
{
	if (!p->server || !md_network_closed(&net->spec))
		return;

	struct store_list naming = store_services_naming(s);
	for (size_t i = 0; i < naming.n; i++) {
		const struct md_service *caller = naming.v[i];
		if (strstr(smap_get(&caller->spec.labels, MD_LABEL_ALLOW_TO) ?: "", MD_PEER_PREFIX))
			put_caller(caller, p, o);
	}
}

uint32_t policy_flags_of(const struct str_map *labels)
{
	return (smap_get(labels, MD_LABEL_ALLOW_FROM) ? DP_POLICY_FROM : 0u) |
	       (smap_get(labels, MD_LABEL_ALLOW_TO) ? DP_POLICY_TO : 0u);
}
