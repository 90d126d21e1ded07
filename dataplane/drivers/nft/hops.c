/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/hops.h"

#include "dataplane/drivers/nft/rules_int.h"

#define UNICAST_FIRST 0x01000000u
#define UNICAST_LAST 0xdfffffffu

static void add(struct hops *routes, const struct ip_addr *net, unsigned prefix, struct hop h)
{
	if (!ip_addr_is_v4(net) || prefix > 32 || routes->len > HOPS_MAX)
		return;
	uint32_t hosts = (uint32_t)(UINT64_C(0xffffffff) >> prefix);
	h.first = rules_v4(net) & ~hosts;
	h.last = h.first | hosts;
	vec_push(routes, h);
}

/* Tunnels need a packet's route, and "fwd" gives it none. */
static bool is_ethernet(const struct kern_link *l)
{
	static const char *const kinds[] = { "", "veth", "vlan", "bond", "bridge", "macvlan" };
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++)
		if (streq(l->kind, kinds[i]))
			return memcmp(l->mac, (uint8_t[6]){ 0 }, 6) != 0;
	return false;
}

void hops_add_route(struct hops *routes, const struct kern_route *r, const struct kern_link *link)
{
	struct hop h = { .reserved = r->local };
	if (r->plain && link && link->carrier && is_ethernet(link)) {
		h = (struct hop){ .via = rules_v4(&r->via), .ifindex = link->ifindex, .mtu = link->mtu };
		memcpy(h.link, link->name, sizeof(h.link));
	}
	add(routes, &r->dst, r->prefix, h);
}

void hops_reserve(struct hops *routes, const struct ip_addr *net, unsigned prefix)
{
	add(routes, net, prefix, (struct hop){ .reserved = true });
}

/* The range from at to the next border of a route. Between routes of one prefix, the stack chooses. */
static struct hop range_at(const struct hops *routes, uint32_t at)
{
	const struct hop *best = NULL;
	uint32_t last = UNICAST_LAST;
	bool reserved = false, tie = false;

	VEC_EACH(routes, const struct hop, r) {
		if (r->last < at)
			continue;
		uint32_t border = r->first > at ? r->first - 1 : r->last;
		last = border < last ? border : last;
		if (r->first > at)
			continue;
		reserved |= r->reserved;
		if (!best || r->last - r->first <= best->last - best->first) {
			tie = best && r->first == best->first && r->last == best->last;
			best = r;
		}
	}
	struct hop h = best && !reserved && !tie ? *best : (struct hop){ 0 };
	h.first = at;
	h.last = last;
	return h;
}

void hops_resolve(const struct hops *routes, struct hops *out)
{
	for (uint32_t at = UNICAST_FIRST; at <= UNICAST_LAST && routes->len <= HOPS_MAX;) {
		struct hop h = range_at(routes, at);
		if (h.ifindex)
			vec_push(out, h);
		at = h.last + 1;
	}
}

bool hops_equal(const struct hops *a, const struct hops *b)
{
	for (size_t i = 0; i < a->len && i < b->len; i++) {
		const struct hop *x = &a->data[i], *y = &b->data[i];
		if (x->first != y->first || x->last != y->last || x->via != y->via || x->ifindex != y->ifindex ||
		    x->mtu != y->mtu || x->reserved != y->reserved || !streq(x->link, y->link))
			return false;
	}
	return a->len == b->len;
}
