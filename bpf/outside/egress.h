/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: packets of mesh.egress that another node has sent. The stack forwards them (dataplane/parts/egress/plan.h). */
#pragma once

#include "bpf/tunnel/encap.h"

static __always_inline bool has_cluster_addr_at(struct __sk_buff *skb, __u32 offset4, __u32 offset6)
{
	struct abi_addr a = addr4(0);
	long rc = -1;

	if (skb->protocol == bpf_htons(ETH_P_IP))
		rc = bpf_skb_load_bytes(skb, IP_OFF + offset4, &a.w[3], sizeof(a.w[3]));
	else if (skb->protocol == bpf_htons(ETH_P_IPV6))
		rc = bpf_skb_load_bytes(skb, IP_OFF + offset6, &a, sizeof(a));
	const __u32 *kind = rc ? 0 : bpf_map_lookup_elem(&host_addrs, &a);

	return kind && *kind == HOST_ADDR_OF_CLUSTER;
}

GLOBAL_SUBPROG int egress_arrived(struct __sk_buff *skb, const struct arrival *a)
{
	if (!a || !is_node(a->node))
		return drop(DROP_UNKNOWN_NODE);
	if (in_clear(a))
		return drop(DROP_CLEAR);
	if (!has_cluster_addr_at(skb, offsetof(struct iphdr, saddr), offsetof(struct ipv6hdr, saddr)) &&
	    !has_cluster_addr_at(skb, offsetof(struct iphdr, daddr), offsetof(struct ipv6hdr, daddr)))
		return drop(DROP_UNKNOWN_SRC);
	bpf_skb_change_type(skb, PACKET_HOST);
	if (!a->secret)
		return trace_pass(skb, TC_ACT_OK);

	/* The rules and routes know only the VXLAN device, where from_vxlan passes packets with this mark. */
	(void)trace_pass(skb, TC_ACT_OK);
	skb->mark = ABI_MARK_ENCRYPT;
	return bpf_redirect(config.vxlan_ifindex, BPF_F_INGRESS);
}
