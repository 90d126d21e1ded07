/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/node/mtu.h"

#include "bpf/abi.h"

#define OVERLAY_OVERHEAD 50 /* outer Ethernet, IPv4, UDP and VXLAN headers */
#define IPV6_OVERHEAD 20    /* by which an IPv6 header is longer */
#define MTU_MIN 626         /* leaves 576 bytes in the tunnel, the least for IPv4 */
#define MTU_MAX 9216        /* for an underlay on lo, which has 65536 */

uint32_t mtu_clamp(uint32_t link_mtu)
{
	return link_mtu > MTU_MAX ? MTU_MAX : link_mtu < MTU_MIN ? MTU_MIN : link_mtu;
}

uint32_t mtu_of_tunnel(const struct node *node)
{
	return node->underlay_mtu - OVERLAY_OVERHEAD - (node_is_underlay6(node) ? IPV6_OVERHEAD : 0);
}

static bool has_ipv6(const struct dp_network *n)
{
	return n && n->subnet6 && *n->subnet6;
}

/* The nft driver tells IPv4 senders the device's MTU, so there it exceeds the tunnel's only for IPv6's sake. */
uint32_t mtu_of_device(const struct node *node)
{
	bool ipv6 = !node->driver->routes || !node->desired.whole;
	MAP_FOREACH(&node->desired.networks, e)
		ipv6 |= has_ipv6(e->value) && !node_is_underlay6(node);
	return ipv6 && mtu_of_tunnel(node) < WIRE_MTU_MIN6 ? WIRE_MTU_MIN6 : mtu_of_tunnel(node);
}

bool task_is_secret(const struct node *node, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *n = map_get(&node->desired.networks, t->nets.v[i].network.s);
		if (n && dp_is_encrypted(n->vni))
			return true;
	}
	return false;
}

/* Do its packets of 1280 bytes arrive, if need be in fragments? The VXLAN device makes those over IPv4 only. */
static bool carries_ipv6(const struct node *node, const struct dp_network *net)
{
	return net->vni > VNI_MAX || dp_is_encrypted(net->vni) || !node_is_underlay6(node) ||
	       mtu_of_tunnel(node) >= WIRE_MTU_MIN6;
}

/* An interface of a running task would lose its IPv6 addresses below 1280 bytes. WireGuard's packets can be fragmented. */
static uint32_t less_encryption(uint32_t mtu)
{
	uint32_t less = mtu - ABI_SECRET_OVERHEAD;
	return mtu >= WIRE_MTU_MIN6 && less < WIRE_MTU_MIN6 ? WIRE_MTU_MIN6 : less;
}

uint32_t mtu_of_task(const struct node *node, const struct dp_task *t, const struct dp_network *net)
{
	uint32_t most = net && net->vni > VNI_MAX ? node->underlay_mtu : mtu_of_tunnel(node);
	if (task_is_secret(node, t))
		most -= ABI_SECRET_OVERHEAD;
	else if (node->pairs.count)
		most = less_encryption(most);
	if (has_ipv6(net) && most < WIRE_MTU_MIN6 && carries_ipv6(node, net))
		most = WIRE_MTU_MIN6;
	return net && net->mtu && net->mtu < most ? net->mtu : most;
}

int mtu_check(const struct node *node, const struct dp_network *net, struct mesh_err *err)
{
	const char *name = net->name ? net->name : "";
	if (!has_ipv6(net) || net->ingress) /* published ports do without it */
		return 0;
	if (net->mtu && net->mtu < WIRE_MTU_MIN6)
		return mesh_fail(err, MESH_E_INVALID, "network '%s' has an MTU of %u, and IPv6 needs %u", name,
		                 net->mtu, WIRE_MTU_MIN6);
	if (carries_ipv6(node, net))
		return 0;

	return mesh_fail(err, MESH_E_UNSUPPORTED,
	                 "network '%s' has IPv6, which needs an MTU of %u between the nodes, and it is %u: "
	                 "raise it, or give the nodes IPv4 data path addresses",
	                 name, WIRE_MTU_MIN6 + OVERLAY_OVERHEAD + IPV6_OVERHEAD, node->underlay_mtu);
}
