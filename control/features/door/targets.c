/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/targets.h"

#include "control/features/door/auth.h"
#include "control/features/door/routes/port.h"
#include "control/manager/dispatcher/world.h"
#include "control/manager/feature/feature.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* Returns the service as the data plane has it on the ingress network, or NULL. The caller frees it with sch_free. */
static struct dp_service *on_ingress(const struct store *s, const struct md_service *svc)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		if (n->spec.ingress)
			return world_service_on(s, svc, n);
	return NULL;
}

/* A task sees only the proxy's address, so the proxy applies the ranges of mesh.allow.from. */
static void put_clients(const struct dp_service *dp, uint32_t port, struct door_target *t)
{
	t->closed = dp->policy & DP_POLICY_FROM; /* A closed network keeps out only tasks. */
	LIST_EACH(&dp->rules, const struct dp_rule, r)
		if (!r->to && r->range && (!r->port || r->port == port))
			strs_add(&t->clients, r->range);
}

static bool may_call(const struct door_route *r, const struct md_service *svc)
{
	if (ID_EMPTY(r->network))
		return md_behind_door(&svc->spec.labels);
	return md_is_proxied(&svc->spec.labels) && md_service_network(svc, r->network.s);
}

static struct door_target *add_target(const struct store *s, const struct md_service *svc, struct door_route *r)
{
	struct dp_service *dp = on_ingress(s, svc);
	if (!dp)
		return NULL;

	struct door_target *t = LIST_ADD(&r->targets);
	*t = (struct door_target){ .service = dp->id, .name = TAKE(dp->name), .vip = TAKE(dp->vip) };
	t->avoids_errors = md_avoids_errors(&svc->spec.labels);
	t->sleeps = t->vip && service_is(svc, SERVICE_SLEEPS);

	uint32_t port = r->port;
	if (!port && (t->sleeps || dp->rules.n))
		port = route_service_port(s, svc);
	if (t->sleeps)
		t->port = port ? port : route_waking_port(s, svc);

	if (dp->encrypted)
		r->encrypted = true;
	if (ID_EMPTY(r->network))
		put_clients(dp, port, t);
	sch_free(&dp_service_schema, dp);
	return t;
}

struct door_target *door_target_for(const struct store *s, const struct md_service *svc, struct door_route *r)
{
	if (!svc)
		return NULL;

	LIST_EACH(&r->targets, struct door_target, t)
		if (streq(t->service.s, svc->meta.id))
			return t;
	return may_call(r, svc) ? add_target(s, svc, r) : NULL;
}

/* Finds a service that the split of svc names. Returns NULL if it is missing, or if r would evade its authentication. */
static const struct md_service *split_service(const struct store *s, const struct md_service *svc,
                                              const struct door_route *r, const char *name)
{
	const struct md_service *other = store_service_named(s, &svc->spec.labels, name);
	if (other && ID_EMPTY(r->network) && auth_is_bypassed(&svc->spec.labels, &other->spec.labels))
		return NULL;
	return other;
}

/* If no target of the split has a weight, the service serves itself. */
static void put_shares(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                       struct door_route *r)
{
	uint32_t total = 0;
	for (size_t i = 0; i < l->split.n; i++) {
		struct door_target *t = door_target_for(s, split_service(s, svc, r, l->split.v[i].service), r);
		if (!t)
			continue;
		t->weight += l->split.v[i].weight;
		total += t->weight;
	}
	if (total)
		return;

	struct door_target *own = door_target_for(s, svc, r);
	if (own)
		own->weight = 1;
}

static void put_rules(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                      struct door_route *r)
{
	LIST_EACH(&l->split_rules.part, const struct md_split_rule, from) {
		/* Address ranges apply only to outside clients. */
		if (from->match == DOOR_MATCH_RANGE && !ID_EMPTY(r->network))
			continue;

		const struct door_target *t = door_target_for(s, split_service(s, svc, r, from->service), r);
		*LIST_ADD(&r->rules) = (struct door_rule){ .match = from->match,
			                                   .name = xstrdup(from->name),
			                                   .value = xstrdup(from->value),
			                                   .service = t ? t->service : (service_id){ 0 } };
	}
}

void door_put_targets(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                      struct door_route *r)
{
	put_shares(s, svc, l, r);
	put_rules(s, svc, l, r);
}
