/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/site.h"

#include "dataplane/parts/nat/hello.h"

struct subnet {
	int ifindex; /* 0: none */
	struct ip_addr ip;
	unsigned prefix;
};

static bool contains(const struct subnet *s, const struct ip_addr *ip)
{
	bool four = ip_addr_is_v4(ip);
	return s->prefix && ip_addr_is_v4(&s->ip) == four &&
	       ip_addr_same_prefix(&s->ip, ip, s->prefix + (four ? 96 : 0));
}

static const struct kern_link *uplink(const struct site_in *in, int ifindex)
{
	for (size_t u = 0; u < in->n_uplinks; u++)
		for (size_t i = 0; in->uplinks[u] == ifindex && i < in->links->len; i++)
			if (in->links->data[i].ifindex == ifindex)
				return &in->links->data[i];
	return NULL;
}

static void consider(const struct site_in *in, struct subnet s, const struct ip_addr *ip, struct subnet *best)
{
	const struct kern_link *l = contains(&s, ip) ? uplink(in, s.ifindex) : NULL;
	if (l && (s.prefix > best->prefix ||
	          (s.prefix == best->prefix && l->carrier && !uplink(in, best->ifindex)->carrier)))
		*best = s;
}

/* Routes count too, because DHCPv6 and some clouds give a machine an address without a prefix. */
static struct subnet subnet_of(const struct site_in *in, const struct ip_addr *ip)
{
	struct subnet best = { 0 };
	for (size_t i = 0; i < in->addrs->len; i++) {
		const struct kern_addr *a = &in->addrs->data[i];
		consider(in, (struct subnet){ a->ifindex, a->ip, a->prefix }, ip, &best);
	}
	for (size_t i = 0; i < in->routes->len; i++) {
		const struct kern_route *r = &in->routes->data[i];
		if (!r->has_via)
			consider(in, (struct subnet){ r->ifindex, r->dst, r->prefix }, ip, &best);
	}
	return best;
}

static bool is_edge(const struct subnet *s, const struct ip_addr *ip)
{
	if (!ip_addr_is_v4(ip) || s->prefix > 30)
		return false;
	uint32_t hosts = UINT32_MAX >> s->prefix, host = nat_number(ip) & hosts;
	return !host || host == hosts;
}

static struct ip_addr own_in(const struct site_in *in, const struct subnet *s)
{
	for (size_t i = 0; i < in->addrs->len; i++)
		if (in->addrs->data[i].ifindex == s->ifindex && contains(s, &in->addrs->data[i].ip))
			return in->addrs->data[i].ip;
	return (struct ip_addr){ 0 };
}

/* The router of the widest route over the link. */
static struct ip_addr gateway_of(const struct site_in *in, const struct subnet *s)
{
	const struct kern_route *best = NULL;
	VEC_EACH(in->routes, const struct kern_route, r)
		if (r->has_via && r->ifindex == s->ifindex && ip_addr_is_v4(&r->via) == ip_addr_is_v4(&s->ip) &&
		    (!best || r->prefix < best->prefix))
			best = r;
	return best ? best->via : (struct ip_addr){ 0 };
}

bool site_has_neighbour(const struct site *s, const struct ip_addr *ip)
{
	if (ip_addr_is_none(ip) || memcmp(ip, &s->via, sizeof(*ip)) == 0)
		return false;
	return memcmp(ip, &s->gateway, sizeof(*ip)) == 0 ||
	       contains(&(struct subnet){ s->ifindex, s->via, s->prefix }, ip);
}

struct site site_of(const struct site_in *in, const struct ip_addr *ip)
{
	static const uint8_t no_mac[6];
	struct subnet s = subnet_of(in, ip);
	for (size_t i = 0; s.ifindex && in->outside && i < in->outside->len; i++)
		if (contains(&s, &in->outside->data[i]))
			return (struct site){ SITE_LOOKALIKE };
	for (size_t i = 0; i < in->addrs->len; i++)
		if (memcmp(&in->addrs->data[i].ip, ip, sizeof(*ip)) == 0)
			return (struct site){ SITE_OWN };
	if (!s.ifindex || is_edge(&s, ip))
		return (struct site){ s.ifindex ? SITE_SUBNET : SITE_OFF_LINK };
	const struct kern_link *l = uplink(in, s.ifindex);
	struct site out = { SITE_ON_LINK,
		            s.ifindex,
		            .via = own_in(in, &s),
		            .gateway = gateway_of(in, &s),
		            .prefix = s.prefix,
		            .carrier = l->carrier,
		            .ethernet = memcmp(l->mac, no_mac, sizeof(no_mac)) != 0 };
	memcpy(out.link, l->name, sizeof(out.link));
	memcpy(out.mac, l->mac, sizeof(out.mac));
	return out;
}
