/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/vpn/objects.h"

#include <netinet/in.h>

#include "control/features/policy/rules.h"
#include "control/features/vpn/hosts.h"
#include "control/features/vpn/vpn.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "dataplane/state/gateway.h"

/* The keys of a gateway end with its node, and the others with a network. */
enum : char { KEY_GATEWAY = 'G', KEY_ENDPOINT = 'V', KEY_SERVICE = 'W' };

/* ---- objects -------------------------------------------------------------------------------------- */

/* Returns NULL unless the VPN has all that a gateway needs. */
static const struct md_vpn *placed(const struct store *s)
{
	const struct md_vpn *v = vpn_enabled(s);
	return v && v->addr && !ID_EMPTY(v->node) && store_get(s, STORE_NETWORK, v->ingress.s) ? v : NULL;
}

/* p may be NULL. */
static const struct md_grant *grant_on(const struct store *s, const struct md_peer *p, const char *network)
{
	const struct md_network *n = store_get(s, STORE_NETWORK, network);

	for (size_t i = 0; p && i < p->grants.n; i++)
		if (p->grants.v[i].addr && md_grant_fits(&p->grants.v[i], n))
			return &p->grants.v[i];
	return NULL;
}

static bool is_gateway(const struct md_vpn *v, const struct world_ref *ref)
{
	return streq(ref->id, MD_VPN_ID) && streq(ref->network, v->ingress.s);
}

static bool fill_endpoint(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_endpoint *o = ((struct dp_change *)change)->endpoint;
	const struct md_vpn *v = placed(s);
	const struct md_peer *p = store_get(s, STORE_PEER, ref->id);
	const struct md_grant *g = grant_on(s, p, ref->network);
	if (!v || (!g && !is_gateway(v, ref)))
		return false;

	mesh_id_set(o->service.s, ref->id);
	o->node = v->node;
	o->addr = xstrdup(g ? g->addr : v->addr);
	o->state = DP_SERVING;
	o->runs = true;
	if (g)
		strs_addf(&o->names, MD_PEER_PREFIX "%s", p->name);
	else
		strs_add(&o->names, MD_GATEWAY_NAME);
	return true;
}

static bool fill_service(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_service *o = ((struct dp_change *)change)->service;
	const struct md_vpn *v = placed(s);
	const struct md_peer *p = store_get(s, STORE_PEER, ref->id);

	if (v && is_gateway(v, ref)) {
		o->name = xstrdup(MD_GATEWAY_NAME);
		*LIST_ADD(&o->ports) = (struct dp_port){ IPPROTO_UDP, v->port, v->port };
		return true;
	}
	if (!v || !grant_on(s, p, ref->network))
		return false;

	o->name = xasprintf(MD_PEER_PREFIX "%s", p->name);
	if (p->server)
		strs_addf(&o->aliases, "%s" MD_PEER_DOMAIN, p->name);
	policy_put_callers(s, p, store_get(s, STORE_NETWORK, ref->network), o);
	return true;
}

static void put_peer(const struct store *s, const struct md_vpn *v, const struct md_peer *p, struct dp_peer *o)
{
	mesh_id_set(o->id.s, p->meta.id);
	bytes_set(&o->public_key, p->public_key.p, p->public_key.n);
	o->server = p->server;
	o->expires_at = p->expires_at;
	str_set(&o->endpoint, smap_get(&v->endpoints, p->meta.id));

	LIST_EACH(&p->grants, const struct md_grant, g) {
		const struct md_network *n = grant_network(s, g);
		if (!n || !g->addr)
			continue;
		struct dp_grant *granted = LIST_ADD(&o->grants);
		mesh_id_set(granted->network.s, n->meta.id);
		granted->addr = xstrdup(g->addr);
		granted->ipv6 = g->subnet6 && md_grant_fits6(g, n);
	}
}

/* WireGuard gives an address to one peer only, and a network with a chosen subnet may have given it to another. */
static void put_resolvers(const struct store *s, struct dp_gateway *o)
{
	CLEAN_MAP struct map taken = { 0 };

	LIST_EACH(&o->peers, const struct dp_peer, p)
		LIST_EACH(&p->grants, const struct dp_grant, g)
			map_put(&taken, g->addr, o);
	LIST_EACH(&o->peers, struct dp_peer, out) {
		const struct md_peer *p = store_get(s, STORE_PEER, out->id.s);
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (g->addr && !map_put(&taken, g->addr, o))
				smap_set(&out->resolvers, g->addr, g->gateway);
	}
}

static void name_gateway(const struct world_ref *ref, bool del, void *change)
{
	struct dp_change *c = change;

	*c = (struct dp_change){ .kind = DP_GATEWAY, .del = del, .gateway = XNEW(struct dp_gateway) };
	mesh_id_set(c->gateway->id.s, ref->id);
}

static bool fill_gateway(const struct store *s, const struct world_ref *ref, void *change)
{
	struct dp_gateway *o = ((struct dp_change *)change)->gateway;
	const struct md_vpn *v = placed(s);
	if (!v || !streq(v->node.s, ref->network))
		return false;

	o->ingress = v->ingress;
	o->addr = xstrdup(v->addr);
	o->port = v->port;
	bytes_set(&o->public_key, v->public_key.p, v->public_key.n);
	bytes_set(&o->private_key, v->private_key.p, v->private_key.n);
	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		put_peer(s, v, p, LIST_ADD(&o->peers));
	put_resolvers(s, o);
	vpn_put_hosts(s, o);
	return true;
}

const struct world_kind vpn_kinds[] = {
	{ KEY_GATEWAY, STORE_LEVEL_PRIVATE, &world_dataplane, name_gateway, fill_gateway },
	{ KEY_ENDPOINT, 0, &world_dataplane, world_name_endpoint, fill_endpoint },
	{ KEY_SERVICE, 0, &world_dataplane, world_name_service, fill_service },
	{ 0 },
};

/* ---- changes -------------------------------------------------------------------------------------- */

static void mark_place(struct disp *d, const char *id, const char *network)
{
	disp_mark(d, KEY_ENDPOINT, id, network);
	disp_mark(d, KEY_SERVICE, id, network);
}

/* v may be NULL. */
static void mark_gateway(struct disp *d, const struct md_vpn *v)
{
	if (v && !ID_EMPTY(v->node))
		disp_mark(d, KEY_GATEWAY, MD_VPN_ID, v->node.s);
	if (v && !ID_EMPTY(v->ingress))
		mark_place(d, MD_VPN_ID, v->ingress.s);
}

static void mark_peer(struct disp *d, const struct md_peer *p)
{
	LIST_EACH(&p->grants, const struct md_grant, g) {
		const struct md_network *n = store_by_name(disp_store(d), STORE_NETWORK, g->network);
		if (n)
			mark_place(d, p->meta.id, n->meta.id);
	}
}

/* Returns whether the network concerns the VPN. */
static bool mark_network(struct disp *d, const struct md_network *n)
{
	bool granted = false;

	STORE_EACH(disp_store(d), STORE_PEER, struct md_peer, p)
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (streq(g->network, n->spec.name)) {
				mark_place(d, p->meta.id, n->meta.id);
				granted = true;
			}
	return granted || n->spec.ingress;
}

static const char *label_to(const struct md_service *svc)
{
	const char *value = svc ? smap_get(&svc->spec.labels, MD_LABEL_ALLOW_TO) : NULL;
	return value && strstr(value, MD_PEER_PREFIX) ? value : NULL;
}

/* A server's rules come from the labels of its callers. */
static void mark_servers(struct disp *d, const struct store_event *ev)
{
	if (streq(label_to(ev->old), label_to(ev->new)))
		return;
	STORE_EACH(disp_store(d), STORE_PEER, struct md_peer, p)
		if (p->server)
			mark_peer(d, p);
}

static void subscribe(struct disp *d)
{
	const struct store *s = disp_store(d);
	const struct md_vpn *v = placed(s);
	CLEAN_STRS struct str_list networks = { 0 };

	STORE_EACH(s, STORE_PEER, struct md_peer, p)
		LIST_EACH(&p->grants, const struct md_grant, g) {
			const struct md_network *n = grant_network(s, g);
			if (n)
				strs_add_once(&networks, n->meta.id);
		}
	disp_set_gateway(d, v ? v->node.s : "", &networks);
}

void vpn_mark(struct disp *d, const struct store_event *ev)
{
	const struct store *s = disp_store(d);
	const struct md_vpn *v = store_get(s, STORE_VPN, MD_VPN_ID);
	if (!v)
		return;

	if (ev && ev->object == STORE_SERVICE) {
		mark_servers(d, ev);
		if (vpn_hosts_may_change(ev))
			mark_gateway(d, v);
		return;
	}

	if (ev && ev->object == STORE_PEER) {
		mark_peer(d, ev->new ?: ev->old);
	} else if (ev && ev->object == STORE_NETWORK) {
		if (!mark_network(d, ev->new ?: ev->old))
			return;
	} else if (ev && ev->object != STORE_VPN) {
		return;
	}

	/* The peers' endpoints need a gateway, which needs the ingress network. */
	if (!ev || ev->object != STORE_PEER)
		STORE_EACH(s, STORE_PEER, struct md_peer, p)
			mark_peer(d, p);
	if (ev && ev->object == STORE_VPN)
		mark_gateway(d, ev->old);
	mark_gateway(d, v);
	subscribe(d);
}
