// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: egress of lo: the host's own connections to its addresses and to 127.0.0.0/8. A task cannot answer a loopback
 *       address, so such clients get this node's address as source. The stack's ICMP errors about answers pass here, too.
 */
#include "bpf/icmp.h"

static __noinline int on_packet(struct __sk_buff *skb)
{
	struct origin o = { .egress = 1 };
	struct packet p;
	struct abi_published port;

	if (skb->protocol != bpf_htons(ETH_P_IP) || parse4(skb, &p) || !has_ports(&p) || p.fragment)
		return TC_ACT_UNSPEC;
	port = port_dialled(&p);
	if (!is_published(port) || (!is_loopback(p.daddr) && !is_host_addr(p.daddr)))
		return TC_ACT_UNSPEC;
	if (is_loopback(p.saddr))
		o.mac_flags = MAC_MASQ;
	return take_in(skb, &p, port, &o);
}

static __always_inline int from_lo_path(struct __sk_buff *skb)
{
	int rc = -1;

	trace_in(skb, HOOK_LO);
	enum special what = special(skb);
	if (what == SPECIAL_FRAGMENT)
		rc = fragment_follow(skb, skb->ifindex, true);
	else if (what == SPECIAL_ICMP)
		return trace_pass(skb, icmp_take_in(skb));
	else if (what == SPECIAL_IPV6)
		bpf_tail_call(skb, &clients6, CLIENTS6_UPLINK);
	return trace_pass(skb, rc == -1 ? on_packet(skb) : rc);
}

MESH_PROGRAM(from_lo, from_lo_path)

char LICENSE[] SEC("license") = "GPL";
