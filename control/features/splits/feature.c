/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The hooks of splits, which divide a service's clients among several services. */
#include "control/features/splits/admit.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/labels/labels.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* Missing services get no share; if all are missing, the service serves itself. */
static void put_split(const struct store *s, const struct md_service *svc, const struct md_labels *t,
                      struct dp_service *o)
{
	uint32_t total = 0;
	for (size_t i = 0; i < t->split.n; i++) {
		const struct md_service *other = store_service_named(s, &svc->spec.labels, t->split.v[i].service);
		total += other ? t->split.v[i].weight : 0;
	}
	for (size_t i = 0; i < t->split.n && total; i++) {
		const struct md_service *other = store_service_named(s, &svc->spec.labels, t->split.v[i].service);
		if (!other)
			continue;
		o->encrypted |= world_any_network(s, other, md_network_encrypted);
		struct dp_share *x = LIST_ADD(&o->split);
		mesh_id_set(x->service.s, other->meta.id);
		x->weight = t->split.v[i].weight;
	}
}

static bool has_share(const struct dp_service *o, const service_id *id)
{
	for (size_t i = 0; i < o->split.n; i++)
		if (ID_EQ(o->split.v[i].service, *id))
			return true;
	return false;
}

/* A service that only ranges name is in the split without a weight: so every node passes its flows on and serves them. */
static void put_split_ranges(const struct store *s, const struct md_service *svc, const struct md_labels *t,
                             struct dp_service *o)
{
	LIST_EACH(&t->split_rules.part, const struct md_split_rule, rule) {
		if (rule->match != DOOR_MATCH_RANGE)
			continue;
		const struct md_service *other = store_service_named(s, &svc->spec.labels, rule->service);
		struct dp_split_range *r = LIST_ADD(&o->split_ranges);
		r->range = xstrdup(rule->value);
		if (!other)
			continue;
		mesh_id_set(r->service.s, other->meta.id);
		o->encrypted |= world_any_network(s, other, md_network_encrypted);
		if (!o->split.n)
			*LIST_ADD(&o->split) = (struct dp_share){ .service = o->id, .weight = 1 };
		if (!has_share(o, &r->service))
			LIST_ADD(&o->split)->service = r->service;
	}
}

static void extend_service(const struct store *s, const struct md_service *svc, const struct md_network *net,
                           const struct md_labels *labels, struct dp_service *o)
{
	if (!labels)
		return;
	put_split(s, svc, labels, o);
	if (net->spec.ingress && md_endpoint_has_ingress(svc->spec.endpoint))
		put_split_ranges(s, svc, labels, o);
}

const struct feature splits_feature = {
	.admit_service = splits_admit,
	.extend_service = extend_service,
};
