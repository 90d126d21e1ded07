/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/exposure/inside.h"

#include "control/model/network/address.h"
#include "control/model/objects/network.h"
#include "control/model/objects/node.h"

static void add_address(struct str_list *out, const char *addr)
{
	if (addr && *addr)
		strs_addf(out, "%.*s", (int)strcspn(addr, "/"), addr);
}

static void add_node(const struct md_node *n, struct str_list *out)
{
	add_address(out, n->status.addr);
	add_address(out, n->description.data_path_addr);
	for (size_t i = 0; i < n->description.host_addrs.n; i++)
		add_address(out, n->description.host_addrs.v[i]);
}

/* A macvlan or ipvlan network has no VNI, and other machines share its subnet. */
static void add_network(const struct md_network *n, struct str_list *out)
{
	for (size_t i = 0; n->vni && i < n->ipam.configs.n; i++)
		if (n->ipam.configs.v[i].subnet)
			strs_add(out, n->ipam.configs.v[i].subnet);
}

void cluster_inside(const struct store *s, struct str_list *out)
{
	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		add_network(n, out);
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		add_node(n, out);
	STORE_EACH(s, STORE_ADDRESS, struct md_address, a)
		add_address(out, a->addr);
}

struct dp_inside cluster_inside_ranges(const struct store *s)
{
	CLEAN_STRS struct str_list cluster = { 0 };
	cluster_inside(s, &cluster);
	return dp_inside_of(&cluster);
}

bool cluster_inside_changes(const struct store_event *ev)
{
	if (ev->object != STORE_NODE)
		return ev->object == STORE_NETWORK || ev->object == STORE_ADDRESS;

	CLEAN_STRS struct str_list before = { 0 }, now = { 0 };
	if (ev->old)
		add_node(ev->old, &before);
	if (ev->new)
		add_node(ev->new, &now);
	return !strs_same_set(&before, &now);
}
