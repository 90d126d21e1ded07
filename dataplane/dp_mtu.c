/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The MTU of the tunnel and of tasks follows the narrowest route to another node. */
#include "base/log.h"
#include "bpf/abi.h"
#include "dataplane/dp_int.h"
#include "dataplane/netlink/netns.h"

#define MTU_MIN 626  /* leaves 576 bytes in the tunnel, the least for IPv4 */
#define MTU_MAX 9216 /* for an underlay on lo, which has 65536 */

uint32_t dp_clamp_mtu(uint32_t link_mtu)
{
	return link_mtu > MTU_MAX ? MTU_MAX : link_mtu < MTU_MIN ? MTU_MIN : link_mtu;
}

uint32_t dp_tunnel_mtu(const struct dp *d)
{
	return d->underlay_mtu - OVERLAY_OVERHEAD - (dp_is_underlay6(d) ? IPV6_OVERHEAD : 0);
}

static bool has_ipv6(const struct dp_network *n)
{
	return n && n->subnet6 && *n->subnet6;
}

/* The nft driver tells IPv4 senders the device's MTU, so there it exceeds the tunnel's only for IPv6's sake. */
uint32_t dp_device_mtu(const struct dp *d)
{
	bool ipv6 = !d->drv->routes || !d->desired.whole;
	MAP_FOREACH(&d->desired.networks, e)
		ipv6 |= has_ipv6(e->value) && !dp_is_underlay6(d);
	return ipv6 && dp_tunnel_mtu(d) < WIRE_MTU_MIN6 ? WIRE_MTU_MIN6 : dp_tunnel_mtu(d);
}

/* Is one of its networks encrypted? Then its published ports are, too. */
static bool is_secret(const struct dp *d, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *n = map_get(&d->desired.networks, t->nets.v[i].network.s);
		if (n && dp_is_encrypted(n->vni))
			return true;
	}
	return false;
}

/* Do its packets of 1280 bytes arrive, if need be in fragments? The VXLAN device makes those over IPv4 only. */
static bool carries_ipv6(const struct dp *d, const struct dp_network *net)
{
	return net->vni > VNI_MAX || dp_is_encrypted(net->vni) || !dp_is_underlay6(d) ||
	       dp_tunnel_mtu(d) >= WIRE_MTU_MIN6;
}

uint32_t dp_task_mtu(const struct dp *d, const struct dp_task *t, const struct dp_network *net)
{
	uint32_t most = net && net->vni > VNI_MAX ? d->underlay_mtu : dp_tunnel_mtu(d);
	if (is_secret(d, t))
		most -= ABI_SECRET_OVERHEAD;
	if (has_ipv6(net) && most < WIRE_MTU_MIN6 && carries_ipv6(d, net))
		most = WIRE_MTU_MIN6;
	return net && net->mtu && net->mtu < most ? net->mtu : most;
}

int dp_check_mtu(const struct dp *d, const struct dp_network *net, struct mesh_err *err)
{
	const char *name = net->name ? net->name : "";
	if (!has_ipv6(net) || net->ingress) /* published ports do without it */
		return 0;
	if (net->mtu && net->mtu < WIRE_MTU_MIN6)
		return mesh_fail(err, MESH_E_INVALID, "network '%s' has an MTU of %u, and IPv6 needs %u", name,
		                 net->mtu, WIRE_MTU_MIN6);
	if (carries_ipv6(d, net))
		return 0;
	return mesh_fail(err, MESH_E_UNSUPPORTED,
	                 "network '%s' has IPv6, which needs an MTU of %u between the nodes, and it is %u: "
	                 "raise it, or give the nodes IPv4 data path addresses",
	                 name, WIRE_MTU_MIN6 + OVERLAY_OVERHEAD + IPV6_OVERHEAD, d->underlay_mtu);
}

static void follow_task(struct dp *d, struct dp_task *t)
{
	struct mesh_err err = { 0 };
	CLEAN_CLOSE int ns = netns_open(t->pid, &err);
	for (size_t i = 0; i < t->nets.n; i++) {
		struct wire_iface *w = &t->nets.v[i].wire;
		uint32_t mtu = dp_task_mtu(d, t, map_get(&d->desired.networks, t->nets.v[i].network.s));
		if (ns < 0 || mtu == w->mtu)
			continue;
		w->mtu = mtu;
		int rc = wire_set_mtu(&d->wire, ns, w, &err);
		if (rc)
			log_warn("a task's interface keeps its old MTU task=%s interface=%s error=%s", t->id.s, w->name,
			         mesh_err_text(&err, rc));
	}
}

/* Keeps the present MTU while no other node has a route. */
static uint32_t narrowest_route(const struct dp *d)
{
	struct fib *fib;
	struct ip_addr addr;
	uint32_t least = 0;
	bool alone = true;
	if (fib_open(&fib, NULL))
		return d->underlay_mtu;
	MAP_FOREACH(&d->desired.nodes, e) {
		const struct dp_node *n = e->value;
		if (ID_EQ(n->id, d->desired.self) || ip_addr_parse(n->addr, &addr, NULL) != 0 ||
		    ip_addr_is_v4(&addr) != ip_addr_is_v4(&d->underlay))
			continue;
		uint32_t mtu = fib_mtu_to(fib, &addr, &d->underlay);
		alone = false;
		if (mtu && (!least || mtu < least))
			least = mtu;
	}
	fib_close(fib);
	return alone ? d->link_mtu : least ? least : d->underlay_mtu;
}

static void follow_device(struct dp *d)
{
	if (d->device_mtu == dp_device_mtu(d))
		return;
	d->device_mtu = dp_device_mtu(d);
	int rc = kern_link_up(d->wire.k, d->vxlan_ifindex, d->device_mtu);
	if (rc)
		log_warn("the vxlan device keeps its old MTU error=%s", mesh_code_text(rc));
}

void dp_follow_mtu(struct dp *d)
{
	uint32_t was = d->underlay_mtu;
	d->underlay_mtu = dp_clamp_mtu(narrowest_route(d));
	follow_device(d);
	if (was == d->underlay_mtu)
		return;
	log_info("the underlay has another MTU, networks follow was=%u now=%u overlay=%u", was, d->underlay_mtu,
	         dp_tunnel_mtu(d));
	if (d->drv->tunnel_mtu)
		d->drv->tunnel_mtu(d, dp_tunnel_mtu(d));
	MAP_FOREACH(&d->tasks, e)
		follow_task(d, e->value);
	d->dirty = d->desired.all_dirty = true; /* IPv6 of published ports depends on it */
}
