// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: ingress of the node's own links. Handles published ports and packets tunnelled from other nodes; anything else
 *       passes after one lookup. VLAN frames pass as well: the VLAN's own device runs this program again, without the
 *       tag.
 */
#include "bpf/arrival.h"
#include "bpf/bare.h"

static __noinline int on_packet(struct __sk_buff *skb)
{
	struct origin o = { .hops = 1 };
	struct packet p;
	struct abi_published port;

	if (skb->protocol != bpf_htons(ETH_P_IP) || parse4(skb, &p))
		return TC_ACT_UNSPEC;
	if (!has_ports(&p))
		return TC_ACT_UNSPEC;
	port = port_dialled(&p);
	if (!is_published(port) || !is_host_addr(p.daddr))
		return TC_ACT_UNSPEC;
	if (port.kind == PORT_HOST && is_for_former_holder(&p, port.target))
		return TC_ACT_UNSPEC;
	return take_in(skb, &p, port, &o);
}

static __always_inline int from_uplink_path(struct __sk_buff *skb)
{
	struct arrival a = {};
	int rc;

	if (skb->vlan_present && is_of_vlan(skb))
		return TC_ACT_UNSPEC;
	if (is_bare(skb) && !add_ethernet(skb))
		return TC_ACT_UNSPEC;
	if (is_tunnelled(skb) && decapsulate(skb, &a)) {
		trace_arrival(skb, a.node, a.vni);
		return arrived(skb, &a);
	}
	/* A switch floods frames for a machine that it has not seen lately, and every node has the cluster's addresses. */
	if (skb->pkt_type == PACKET_OTHERHOST)
		return TC_ACT_UNSPEC;
	trace_in(skb, HOOK_UPLINK);
	switch (special(skb)) {
	case SPECIAL_ICMP:
		rc = icmp_take_in(skb);
		break;
	case SPECIAL_IPV6:
		skb->cb[CB_TASK] = 0;
		bpf_tail_call(skb, &clients6, CLIENTS6_UPLINK);
		rc = TC_ACT_UNSPEC;
		break;
	case SPECIAL_FRAGMENT:
		rc = fragment_follow(skb, skb->ifindex, false);
		rc = rc == -1 ? TC_ACT_UNSPEC : rc;
		break;
	default:
		rc = on_packet(skb);
	}
	return trace_pass(skb, rc);
}

MESH_PROGRAM(from_uplink, from_uplink_path)

char LICENSE[] SEC("license") = "GPL";
