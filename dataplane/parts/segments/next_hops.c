/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/segments/next_hops.h"

#include <errno.h>

#include "dataplane/netlink/netns.h"

static void list_free(struct ip_addrs *list)
{
	if (list)
		vec_fini(list);
	free(list);
}

void next_hops_fini(struct map *next_hops)
{
	MAP_FOREACH(next_hops, e)
		list_free(e->value);
	map_fini(next_hops);
}

static void routers_for(const struct dp_tnet *n, const struct segment_list *segments, struct ip_addrs *out)
{
	for (size_t i = 0; i < segments->len; i++) {
		const struct segment *s = &segments->data[i];
		for (size_t k = 0; s->network.vni == n->vni && k < s->members.len; k++) {
			const struct segment_member *m = &s->members.data[k];
			if (m->router && memcmp(&m->ip, &n->wire.ip, sizeof(m->ip)) != 0)
				vec_push(out, m->ip);
		}
	}
}

static bool are_same(const struct ip_addrs *a, const struct ip_addrs *b)
{
	bool same = a->len == b->len;
	for (size_t i = 0; i < a->len && same; i++)
		same = ip_addrs_have(b, &a->data[i]);
	return same;
}

static bool is_neighbour(const struct wire_iface *w, const struct ip_addr *ip)
{
	return ip_addr_same_prefix(&w->ip, ip, 96 + w->prefix) && memcmp(&w->gateway, ip, sizeof(*ip)) != 0;
}

/* k is of the task's namespace. Entries with another MAC address than the task's are not ours. */
static int set_entries(struct kern *k, const struct wire_iface *w, const struct ip_addrs *want)
{
	struct kern_neighs have = { 0 };
	struct kern_link link;
	uint8_t mac[6];

	int rc = kern_link_get(k, w->name, &link);
	if (rc) /* the task may have renamed it */
		return rc == -ENODEV ? 0 : rc;

	rc = kern_neighs(k, &have);
	for (size_t i = 0; i < have.len && !rc; i++) {
		const struct kern_neigh *n = &have.data[i];
		dp_mac_of(&n->ip, mac);
		if (n->ifindex == link.ifindex && is_neighbour(w, &n->ip) && !memcmp(mac, n->mac, sizeof(mac)) &&
		    !ip_addrs_have(want, &n->ip))
			rc = kern_neigh_del(k, n);
	}

	for (size_t i = 0; i < want->len && !rc; i++) {
		struct kern_neigh n = { .ifindex = link.ifindex, .ip = want->data[i] };
		dp_mac_of(&n.ip, n.mac);
		rc = is_neighbour(w, &n.ip) ? kern_neigh_set(k, &n) : 0;
	}
	vec_fini(&have);
	return rc;
}

static int set_inside(const struct dp_task *t, const struct ip_addrs *want, struct mesh_err *err)
{
	struct kern *k;
	CLEAN_CLOSE int ns = netns_open(t->pid, NULL);
	if (ns < 0 || netns_is_current(ns)) /* the task has just ended */
		return 0;

	int prev = netns_enter(ns, err);
	if (prev < 0)
		return prev;

	int rc = kern_open(&k, err);
	netns_leave(prev);
	if (rc)
		return rc;

	for (size_t i = 0; i < t->nets.n && !rc; i++)
		rc = set_entries(k, &t->nets.v[i].wire, want);
	kern_close(k);
	return rc ? mesh_fail(err, rc, "task %s: neighbour entries for the routers of its networks", t->id.s) : 0;
}

static int apply_task(struct map *next_hops, const struct gone *gone, const struct dp_task *t,
                      const struct segment_list *segments, bool all, struct mesh_err *err)
{
	static const struct ip_addrs none;
	const struct ip_addrs *had = map_get(next_hops, t->id.s);
	struct ip_addrs want = { 0 };

	for (size_t i = 0; i < t->nets.n; i++)
		routers_for(&t->nets.v[i], segments, &want);
	for (size_t i = 0; had && had->len && i < gone->len; i++)
		if (ip_addrs_have(had, &gone->data[i].ip))
			vec_push(&want, gone->data[i].ip);
	bool due = all || !are_same(had ? had : &none, &want);
	int rc = due ? set_inside(t, &want, err) : 0;
	if (due && !rc)
		list_free(map_put(next_hops, t->id.s, xmemdup(&want, sizeof(want))));
	else
		vec_fini(&want);
	return rc;
}

int next_hops_apply(struct map *next_hops, const struct node *node, const struct segment_list *segments, bool all,
                    struct mesh_err *err)
{
	int first = 0;
	MAP_FOREACH(next_hops, e)
		if (!map_has(&node->tasks, e->key))
			list_free(map_del(next_hops, e->key));
	MAP_FOREACH(&node->tasks, e) {
		int rc = apply_task(next_hops, &node->gone, e->value, segments, all, first ? NULL : err);
		first = first ? first : rc;
	}
	return first;
}
