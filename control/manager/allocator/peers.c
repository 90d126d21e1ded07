/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/allocator/peers.h"

#include "control/model/objects/endpoint.h"

static void take_addresses(struct alloc *a, const struct md_peer *p)
{
	struct aholder *h = holder_of(a, &a->granted, p->meta.id);

	LIST_EACH(&p->grants, const struct md_grant, g) {
		struct anet *n = map_get(&a->by_name, g->network);
		uint32_t addr;
		if (n && n->subnet.bits && g->addr && !cidr_parse_addr(g->addr, &addr) && cidr_has(n->subnet, addr))
			holder_take(h, n, addr);
	}
}

void alloc_peer_put(struct alloc *a, const struct md_peer *p)
{
	sch_free(&md_peer_schema, map_put(&a->peers, p->meta.id, sch_dup(&md_peer_schema, p)));
	take_addresses(a, p);
}

void alloc_peer_del(struct alloc *a, const char *id)
{
	sch_free(&md_peer_schema, map_del(&a->peers, id));
	holder_del(a, &a->granted, id);
}

static const struct md_grant *grant_of(const struct md_peer *p, const char *network)
{
	LIST_EACH(&p->grants, const struct md_grant, g)
		if (streq(g->network, network))
			return g;
	return NULL;
}

void peers_take_again(struct alloc *a, const char *network)
{
	MAP_FOREACH(&a->peers, e)
		if (grant_of(e->value, network))
			take_addresses(a, e->value);
}

const struct md_grant *peers_grant(const struct alloc *a, const char *network)
{
	const struct md_peer *newest = NULL;

	MAP_FOREACH(&a->peers, e) {
		const struct md_peer *p = e->value;
		if (grant_of(p, network) && (!newest || p->meta.created_at >= newest->meta.created_at))
			newest = p;
	}
	return newest ? grant_of(newest, network) : NULL;
}

bool peers_cover(const struct alloc *a, struct cidr c, struct cidr *what)
{
	MAP_FOREACH(&a->peers, e) {
		const struct md_peer *p = e->value;
		LIST_EACH(&p->grants, const struct md_grant, g)
			if (!cidr_parse(g->subnet, what) && cidr_overlap(*what, c))
				return true;
	}
	return false;
}

void peers_fini(struct alloc *a)
{
	MAP_FOREACH(&a->peers, e)
		sch_free(&md_peer_schema, e->value);
	map_fini(&a->peers);
}

/* The gateway holds what a service with one published port and one address would. */
void alloc_vpn_put(struct alloc *a, const struct md_vpn *v)
{
	if (!v || !v->enabled) {
		holder_del(a, &a->services, MD_VPN_ID);
		return;
	}

	struct aholder *h = holder_of(a, &a->services, MD_VPN_ID);
	struct anet *n = map_get(&a->nets, v->ingress.s);
	uint32_t addr;

	str_set(&h->name, MD_VPN_NAME);
	port_take(a, h, MD_VPN_ID, md_port_key(MD_PROTO_UDP, v->port));
	if (n && n->subnet.bits && v->addr && !cidr_parse_addr(v->addr, &addr))
		holder_take(h, n, addr);
}

bool alloc_free_address(struct alloc *a, const char *network, uint32_t *addr)
{
	struct anet *n = map_get(&a->nets, network);
	return n && n->subnet.bits && anet_next(n, addr);
}
