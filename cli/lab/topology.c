/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The addresses, routes and translations of a lab's topology, as input for ip and nft. Pure. The switch has
 * 172.31.<i>.0/24 in all of them. A node behind a router has 192.168.K.2, and its router has the node's place on the switch.
 */
#include <stdio.h>

#include "cli/lab/lab.h"

static const char *const names[] = { "flat", "routed", "cloud", "nat", "vpn" };
const struct sch_enum lab_topology_names = { names, LAB_TOPOLOGY_MAX };

bool lab_has_router(const struct lab *l, int node)
{
	return node > 0 && (l->topology == LAB_ROUTED || l->topology == LAB_CLOUD ||
	                    (l->topology == LAB_NAT && node > l->managers));
}

void lab_address(const struct lab *l, int node, char *out)
{
	if (l->topology == LAB_VPN)
		snprintf(out, LAB_STR, "100.64.%d.%d", l->index, 10 + node);
	else if (lab_has_router(l, node) && l->topology != LAB_CLOUD)
		snprintf(out, LAB_STR, "192.168.%d.2", node);
	else
		lab_host_address(l, 10 + node, out);
}

/* The routes to the networks behind routers, but that of node own. */
static void put_routes(const struct lab *l, int own, struct buf *b)
{
	for (int k = 1; l->topology == LAB_ROUTED && k <= l->nodes; k++)
		if (k != own)
			buf_printf(b,
			           "route add 192.168.%d.0/24 via 172.31.%d.%d\nroute add fd31:%x:%x::/64 via "
			           "fd31:%x::%x\n",
			           k, l->index, 10 + k, l->index, k, l->index, 10 + k);
}

void lab_plan_port(const struct lab *l, int node, struct buf *b)
{
	char ns[LAB_STR], port[LAB_STR];

	(lab_has_router(l, node) ? lab_router_netns : lab_netns)(l, node, ns);
	lab_port_name(node, port);
	buf_printf(b, "link add %s", port);
	/* A bridge takes the lowest address of its ports, and neighbours remember that of a removed machine. */
	if (node > l->nodes)
		buf_printf(b, " address fe:ff:ff:ff:ff:%02x type veth peer address 02:31:00:00:00:%02x", node, node);
	else
		buf_puts(b, " type veth peer");
	buf_printf(b, " name eth0 netns %s\nlink set %s master br0 up\n", ns, port);
}

void lab_plan_switch(const struct lab *l, struct buf *b)
{
	char addr[LAB_STR];

	buf_puts(b, "link set lo up\nlink add br0 type bridge forward_delay 0 mcast_snooping 0\nlink set br0 up\n");
	for (int k = 0; k <= l->nodes; k++)
		lab_plan_port(l, k, b);
	lab_resolver_address(l, addr);
	buf_printf(b, "addr add %s/%s dev br0\n", addr, l->ipv6 ? "64 nodad" : "24");
	if (l->topology == LAB_ROUTED)
		buf_printf(b, "addr add fd31:%x::2/64 dev br0 nodad\n", l->index);
	put_routes(l, 0, b);
}

/* eth0 of whatever has the node's port of the switch. The client is the gateway to the outside. */
static void put_on_switch(const struct lab *l, int node, struct buf *b)
{
	buf_puts(b, "link set lo up\nlink set eth0 up\n");
	if (!l->ipv6)
		buf_printf(b, "addr add 172.31.%d.%d/24 brd + dev eth0\n", l->index, 10 + node);
	buf_printf(b, "addr add fd31:%x::%x/64 dev eth0 nodad\n", l->index, 10 + node);
	if (node && !l->ipv6)
		buf_printf(b, "route add default via 172.31.%d.10\n", l->index);
	if (node)
		buf_printf(b, "route add default via fd31:%x::a\n", l->index);
	put_routes(l, node, b);
}

void lab_plan_router(const struct lab *l, int node, struct buf *b)
{
	char ns[LAB_STR];

	lab_netns(l, node, ns);
	put_on_switch(l, node, b);
	buf_printf(b, "link add lan type veth peer name eth0 netns %s\nlink set lan up\n", ns);
	buf_printf(b, "addr add 192.168.%d.1/24 brd + dev lan\n", node);
	if (l->topology == LAB_ROUTED)
		buf_printf(b, "addr add fd31:%x:%x::1/64 dev lan nodad\n", l->index, node);
}

void lab_plan_translation(const struct lab *l, int node, struct buf *b)
{
	if (l->topology == LAB_CLOUD)
		buf_printf(b,
		           "table ip cloud {\n"
		           "chain in { type nat hook prerouting priority dstnat; ip daddr 172.31.%d.%d dnat to "
		           "192.168.%d.2; }\n"
		           "chain out { type nat hook postrouting priority srcnat; ip saddr 192.168.%d.2 snat to "
		           "172.31.%d.%d; }\n"
		           "}\n",
		           l->index, 10 + node, node, node, l->index, 10 + node);
	if (l->topology == LAB_NAT)
		buf_puts(b,
		         "table ip home {\n"
		         "chain out { type nat hook postrouting priority srcnat; oifname eth0 masquerade; }\n"
		         "chain in { type filter hook input priority filter; iifname eth0 ct state new drop; }\n"
		         "chain through { type filter hook forward priority filter; iifname eth0 ct state new drop; }\n"
		         "}\n");
}

void lab_plan_host(const struct lab *l, int node, struct buf *b)
{
	if (!lab_has_router(l, node)) {
		put_on_switch(l, node, b);
		return;
	}
	buf_printf(b, "link set lo up\nlink set eth0 up\naddr add 192.168.%d.2/24 brd + dev eth0\n", node);
	buf_printf(b, "route add default via 192.168.%d.1\n", node);
	if (l->topology == LAB_ROUTED)
		buf_printf(b, "addr add fd31:%x:%x::2/64 dev eth0 nodad\nroute add default via fd31:%x:%x::1\n",
		           l->index, node, l->index, node);
}
