/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: probes between nodes (bpf/abi.h, struct abi_probe): returns those of others, and shows the daemon its own. */
#pragma once

#include "bpf/encap.h"

/* Also of one that the nft driver has returned: that comes unchanged, as an answer on the ingress network. */
static __always_inline bool is_probe(struct __sk_buff *skb)
{
	__u32 *magic;

	pull(skb, ABI_PROBE_OFF + sizeof(*magic));
	magic = data_of(skb) + ABI_PROBE_OFF;
	return (void *)(magic + 1) <= end_of(skb) && *magic == ABI_PROBE_MAGIC;
}

/* The daemon reads answers at the VXLAN device, before any program sees them there. */
static __always_inline int to_prober(struct __sk_buff *skb)
{
	event_add(EVENT_PROBE);
	if (skb->ifindex == config.vxlan_ifindex)
		return TC_ACT_SHOT;
	skb->mark = 0;
	return bpf_redirect(config.vxlan_ifindex, BPF_F_INGRESS);
}

GLOBAL_SUBPROG int probe(struct __sk_buff *skb, __be32 node)
{
	struct abi_probe p;

	if (bpf_skb_load_bytes(skb, ABI_PROBE_OFF, &p, sizeof(p)) || p.magic != ABI_PROBE_MAGIC)
		return drop(DROP_MALFORMED);
	if (p.answer)
		return to_prober(skb);
	event_add(EVENT_PROBE);
	p.answer = 1;
	if (bpf_skb_store_bytes(skb, ABI_PROBE_OFF, &p, sizeof(p), 0) ||
	    bpf_skb_change_tail(skb, ABI_PROBE_OFF + sizeof(p), 0))
		return drop(DROP_MALFORMED);
	return to_node(skb, node, ABI_PROBE_VNI);
}
