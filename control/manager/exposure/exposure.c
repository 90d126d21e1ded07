/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/exposure/exposure.h"

#include "control/manager/feature/feature.h"
#include "control/model/labels/hosts.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"

/* ---- guards ---- */

struct guard *way_guard(struct way *w, const char *name)
{
	struct guard *g = LIST_ADD(&w->guards);
	g->name = xstrdup(name);
	return g;
}

void guard_admit(struct guard *g, const char *who)
{
	LIST_ADD(&g->admits)->who = xstrdup(who);
}

void way_guard_ranges(struct way *w, const char *name, const struct str_list *ranges)
{
	if (!ranges->n)
		return;
	struct guard *g = way_guard(w, name);
	g->by_address = true;
	for (size_t i = 0; i < ranges->n; i++)
		guard_admit(g, ranges->v[i]);
}

void way_guard_clients(struct way *w, uint32_t port)
{
	struct md_labels l;
	if (!smap_get(&w->service->spec.labels, MD_LABEL_ALLOW_FROM))
		return;
	struct guard *g = way_guard(w, MD_LABEL_ALLOW_FROM);
	g->by_address = true;
	if (!md_labels_parse(&w->service->spec.labels, &l, NULL))
		LIST_EACH(&l.from.part, const struct md_policy_rule, r)
			if (r->range && (!port || !r->port || r->port == port))
				*LIST_ADD(&g->admits) =
					(struct admitted){ xstrdup(r->range), .port = port ? 0 : r->port };
	md_labels_fini(&l);
}

static void admit_peer(const struct store *s, const struct md_service *svc, const struct md_policy_rule *r,
                       struct guard *g)
{
	if (r->host) {
		*LIST_ADD(&g->admits) = (struct admitted){ xasprintf(MD_HOST_PREFIX "%s", r->host), .port = r->port };
		return;
	}

	const struct md_service *peer = r->service ? store_service_named(s, &svc->spec.labels, r->service) : NULL;
	const char *stack = peer ? smap_get(&peer->spec.labels, MD_LABEL_STACK) : NULL;
	*LIST_ADD(&g->admits) =
		(struct admitted){ r->stack ? xasprintf("@%s", r->stack) : xstrdup(r->service ?: r->range),
		                   stack ? xasprintf("@%s", stack) : NULL, r->port };
}

/* ---- ways ---- */

static void add_target(struct exposed *out, const struct md_service *svc)
{
	for (size_t i = 0; i < out->len; i++)
		if (out->data[i] == svc)
			return;
	if (svc)
		vec_push(out, svc);
}

void exposure_targets(const struct store *s, const struct md_service *svc, const struct md_labels *labels,
                      struct exposed *out)
{
	add_target(out, svc);
	LIST_EACH(&labels->split, const struct md_share, share)
		add_target(out, store_service_named(s, &svc->spec.labels, share->service));
	LIST_EACH(&labels->split_rules.part, const struct md_split_rule, rule)
		add_target(out, store_service_named(s, &svc->spec.labels, rule->service));
}

static void add_port(const struct md_service *svc, const struct md_labels *l, const struct md_port *p,
                     const struct md_service *target, struct exposure *out)
{
	CLEAN_STRS struct str_list addresses = { 0 };
	const char *protocol = md_protocol_names.names[p->protocol];
	struct way *w = LIST_ADD(&out->ways);
	w->service = target;
	w->key = xasprintf(WAY_PORT "%u/%s", p->target, protocol);
	w->place = p->published ? xasprintf("the published port %u/%s", p->published, protocol)
	                        : xasprintf("a published port for %u/%s", p->target, protocol);
	if (p->mode != MD_PUBLISH_HOST)
		way_guard_ranges(w, "mesh.publish.sources", &l->sources);
	md_port_addresses(&svc->spec.labels, p, &addresses);
	for (size_t i = 0; i < addresses.n; i++)
		if (streq(addresses.v[i], "0.0.0.0"))
			str_set(&addresses.v[i], "0.0.0.0/0");
	way_guard_ranges(w, MD_LABEL_ADDRESSES, &addresses);
	way_guard_clients(w, p->target);
}

static void add_ports(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                      struct exposure *out)
{
	CLEAN_VEC struct exposed targets = { 0 };
	if (!svc->spec.endpoint)
		return;
	exposure_targets(s, svc, l, &targets);
	LIST_EACH(&svc->spec.endpoint->ports, const struct md_port, p)
		for (size_t i = 0; i < (p->mode == MD_PUBLISH_HOST ? 1 : targets.len); i++)
			add_port(svc, l, p, targets.data[i], out);
}

/* id: of a network of the cluster, or a name such as "host". */
static void add_network(const struct store *s, const struct md_service *svc, const struct md_labels *l, const char *id,
                        struct exposure *out)
{
	const struct md_network *n = store_get(s, STORE_NETWORK, id);
	if (streq(id, "none"))
		return;
	struct way *w = LIST_ADD(&out->ways);
	*w = (struct way){ svc, .key = xasprintf("network %s", id),
		           .place = xasprintf("the network %s", n ? n->spec.name : id) };
	if (!smap_get(&svc->spec.labels, MD_LABEL_ALLOW_FROM) && !(n && md_network_closed(&n->spec)))
		return;
	struct guard *g = way_guard(w, MD_LABEL_ALLOW_FROM);
	LIST_EACH(&l->from.part, const struct md_policy_rule, r)
		if (!r->range)
			admit_peer(s, svc, r, g);
}

static void add_way_out(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                        struct exposure *out)
{
	struct way *w = LIST_ADD(&out->ways);
	*w = (struct way){ svc, .key = xstrdup("out"), .place = xstrdup("its outgoing connections") };
	if (!smap_get(&svc->spec.labels, MD_LABEL_ALLOW_TO))
		return;
	struct guard *g = way_guard(w, MD_LABEL_ALLOW_TO);
	LIST_EACH(&l->to.part, const struct md_policy_rule, r)
		admit_peer(s, svc, r, g);
}

void exposure_add(const struct store *s, const struct md_service *svc, struct exposure *out)
{
	struct md_labels l;
	if (!md_labels_parse(&svc->spec.labels, &l, NULL)) {
		LIST_EACH(&svc->spec.task.networks, const struct md_network_config, n)
			add_network(s, svc, &l, n->target, out);
		add_ports(s, svc, &l, out);
		add_way_out(s, svc, &l, out);
		FEATURE_CALL(expose, s, svc, &l, out);
	}
	md_labels_fini(&l);
}

static void guard_fini(struct guard *g)
{
	LIST_EACH(&g->admits, struct admitted, a) {
		free(a->who);
		free(a->stack);
	}
	free(g->admits.v);
	free(g->name);
}

void exposure_fini(struct exposure *e)
{
	LIST_EACH(&e->ways, struct way, w) {
		LIST_EACH(&w->guards, struct guard, g)
			guard_fini(g);
		free(w->guards.v);
		free(w->key);
		free(w->place);
		strs_clear(&w->hosts);
		free(w->path);
		strs_clear(&w->rules);
		free(w->rank);
		free(w->rewrites);
	}
	free(e->ways.v);
	*e = (struct exposure){ 0 };
}
