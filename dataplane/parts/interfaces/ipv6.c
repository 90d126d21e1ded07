/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/interfaces/ipv6.h"

#include <netinet/in.h>

#include "dataplane/node/mtu.h"

/* Published ports do without IPv6 where an interface cannot have it. Both drivers need it on the tunnel device too. */
static bool may_have_ipv6(const struct node *node, const struct wire_iface *w)
{
	return w->mtu >= WIRE_MTU_MIN6 && mtu_of_tunnel(node) >= WIRE_MTU_MIN6 &&
	       access("/proc/sys/net/ipv6", F_OK) == 0;
}

/* net6: none takes the addresses away. */
static void set_prefix(const struct node *node, struct wire_iface *w, const struct ip_addr *net6, unsigned bits)
{
	static const struct ip_addr first = { { [12] = 0, 0, 0, 1 } };
	w->ip6 = ip_addr_in6(net6, &w->ip);
	w->gateway6 = ip_addr_in6(net6, &first);
	w->prefix6 = bits;
	w->routed6 = node->driver->routes && !ip_addr_is_none(net6);
	w->default6 = w->out6 = false;
}

static void of_network(const struct node *node, struct dp_tnet *n)
{
	const struct dp_network *net = map_get(&node->desired.networks, n->network.s);
	struct ip_addr net6;
	unsigned bits = 0;
	if (!net || ip_addr_parse_net6(net->subnet6, &net6, &bits) != 0 ||
	    (n->ingress && !may_have_ipv6(node, &n->wire)))
		net6 = (struct ip_addr){ 0 };
	set_prefix(node, &n->wire, &net6, n->ingress ? IP_ADDR_NET6_BITS : bits);
	/* Answers to clients leave by it, also to what stands for ::1 (bpf/published/client6.h). */
	n->wire.default6 = n->ingress && !ip_addr_is_none(&net6);
}

/*
 * The way out by IPv6, for a task that has one: its first routed network, else the interface where its answers to IPv6
 * clients leave, else the first with IPv6 that leads out.
 */
static void choose_way_out6(struct dp_task *t)
{
	struct dp_tnet *out = NULL, *answers = NULL;
	bool may = false;

	for (size_t i = t->nets.n; i-- > 0;) {
		struct dp_tnet *n = &t->nets.v[i];
		may |= task_net_leads_out(n);
		if (ip_addr_is_none(&n->wire.ip6))
			continue;
		if (task_net_leads_out(n) && (!out || n->routed || !out->routed))
			out = n;
		else if (n->ingress)
			answers = n;
	}

	if (answers && out && out->routed) {
		/* What stands for clients on nodes differs in the prefix's last bit, and is still answered here. */
		answers->wire.prefix6 = IP_ADDR_NET6_BITS - 1;
		answers->wire.default6 = false;
	} else if (answers) {
		out = answers;
	}
	if (may && out)
		out->wire.out6 = out->wire.default6 = true;

	/* A task that is kept inside answers the clients of its host ports as it does over IPv4. */
	struct dp_tnet *way = t->way_out < t->nets.n ? &t->nets.v[t->way_out] : NULL;
	if (way && way->internal && !ip_addr_is_none(&way->wire.ip6))
		way->wire.default6 = true;
}

/* The node's own ports are open on IPv6 if the machine has it, unless the cluster's ports are not. */
static bool publishes_ipv6(const struct node *node)
{
	MAP_FOREACH(&node->desired.networks, e) {
		const struct dp_network *n = e->value;
		if (n->ingress && !n->subnet6)
			return false;
	}
	return dp_has_ipv6(&node->host.addrs);
}

/* Gives the proxy, and the interface behind the node's own ports, a prefix that only this node knows, if its network has none. */
static void for_own_ports(const struct node *node, struct dp_task *t)
{
	struct dp_tnet *n = task_port_net(t);
	bool has_default = false;
	bool needs = ID_EQ(t->id, node->desired.self) ? node->proxies6 : t->publishes && publishes_ipv6(node);
	if (!needs || !n || !ip_addr_is_none(&n->wire.ip6) || !may_have_ipv6(node, &n->wire))
		return;

	struct ip_addr net6 = { { 0xfd, 0x6d, 0x65, 0x73 } };
	const uint32_t vni = htonl(n->vni);
	memcpy(net6.b + 4, &vni, sizeof(vni));
	for (size_t i = 0; i < t->nets.n; i++)
		has_default |= t->nets.v[i].wire.default6;
	set_prefix(node, &n->wire, &net6, IP_ADDR_NET6_BITS);
	n->wire.default6 = !has_default;
}

void ipv6_resolve(const struct node *node, struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		of_network(node, &t->nets.v[i]);
	choose_way_out6(t);
	for_own_ports(node, t);
}
