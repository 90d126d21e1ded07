/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/netlink/kept.h"

#include <stdio.h>

struct key {
	char s[IP_ADDR_TEXT_MAX + 48];
};

static struct key key_of(enum kept_kind kind, const struct ip_addr *ip, unsigned prefix, uint32_t number)
{
	struct key key;
	char text[IP_ADDR_TEXT_MAX];
	const char *sort = kind >= KEPT_ROUTE ? "route" : kind == KEPT_NEIGH ? "neighbour" : "address";
	snprintf(key.s, sizeof(key.s), "%s %s/%u %u", sort, ip_addr_format(ip, text), prefix, number);
	return key;
}

void kept_note(struct map *all, const struct kept *what, bool set)
{
	const struct kern_route *at = &what->at;
	if (!all)
		return;
	/* A route replaces the one with its metric, whichever link that has. */
	struct key key =
		key_of(what->kind, &at->dst, at->prefix, what->kind >= KEPT_ROUTE ? at->metric : (uint32_t)at->ifindex);
	const struct kept *was = map_get(all, key.s);
	if (set)
		*MAP_ENSURE(all, key.s, struct kept) = *what;
	else if (was && was->at.ifindex == at->ifindex)
		free(map_del(all, key.s));
}

static int read_present(struct kern *k, struct map *out)
{
	struct kern_routes routes = { 0 };
	struct kern_neighs neighs = { 0 };
	struct kern_addrs addrs = { 0 };
	int rc = kern_routes(k, &routes);
	if (!rc)
		rc = kern_neighs(k, &neighs);
	if (!rc)
		rc = kern_addrs(k, &addrs);
	VEC_EACH(&routes, const struct kern_route, r)
		map_put(out, key_of(KEPT_ROUTE, &r->dst, r->prefix, (uint32_t)r->ifindex).s, out);
	VEC_EACH(&neighs, const struct kern_neigh, n)
		map_put(out, key_of(KEPT_NEIGH, &n->ip, 0, (uint32_t)n->ifindex).s, out);
	VEC_EACH(&addrs, const struct kern_addr, a)
		map_put(out, key_of(KEPT_ADDR, &a->ip, a->prefix, (uint32_t)a->ifindex).s, out);
	vec_fini(&routes);
	vec_fini(&neighs);
	vec_fini(&addrs);
	return rc;
}

static int set_again(struct kern *k, const struct kept *x)
{
	struct kern_neigh n = { x->at.ifindex, x->at.dst };
	switch (x->kind) {
	case KEPT_ADDR:
		return kern_addr_set(k, n.ifindex, &n.ip, x->at.prefix);
	case KEPT_LAST_ADDR:
		return kern_addr_set_last(k, n.ifindex, &n.ip);
	case KEPT_HOST_ADDR:
		return kern_host_addr(k, n.ifindex, &n.ip, true);
	case KEPT_NEIGH:
		memcpy(n.mac, x->mac, sizeof(n.mac));
		return kern_neigh_set(k, &n);
	case KEPT_TUNNEL:
		return kern_route_tunnel_set(k, &x->at, x->vni, &x->from, &x->to);
	default:
		return kern_route_set(k, &x->at);
	}
}

static bool is_marked(const struct kern_links *links, int ifindex, const char *mark)
{
	VEC_EACH(links, const struct kern_link, l)
		if (l->ifindex == ifindex)
			return starts_with(l->name, mark);
	return false;
}

int kept_restore(struct map *all, struct kern *k, const struct kern_links *links, const char *mark)
{
	CLEAN_MAP struct map present = { 0 };
	struct VEC(struct kept) lost = { 0 };
	int restored = 0, rc = all->count ? read_present(k, &present) : 0;
	if (rc)
		return rc;
	MAP_FOREACH(all, e) {
		const struct kept *x = e->value;
		if (map_has(&present, key_of(x->kind, &x->at.dst, x->at.prefix, (uint32_t)x->at.ifindex).s))
			continue;
		if (is_marked(links, x->at.ifindex, mark))
			vec_push(&lost, *x);
		else
			free(map_del(all, e->key));
	}
	VEC_EACH(&lost, const struct kept, x)
		restored += set_again(k, x) == 0;
	vec_fini(&lost);
	return restored;
}
