/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hook: egress of the WireGuard device. Other nodes trust what comes out of theirs, and any user can bind a socket to a
 *       device. So only the packets of our programs and the probes of our daemon pass.
 */
#pragma once

#include "bpf/tunnel/encap.h"

static __always_inline bool is_for_encrypted_node(struct __sk_buff *skb)
{
	__be32 node;

	return !bpf_skb_load_bytes_relative(skb, offsetof(struct iphdr, daddr), &node, sizeof(node),
	                                    BPF_HDR_START_NET) &&
	       sends_encrypted(node);
}

SEC("tc")
int to_wireguard(struct __sk_buff *skb)
{
	__u32 in_use = runtime_of()->wireguard_ifindex;

	/* After a redirect the sender sees success, also if a queue is full. So an error tells it only of a refusal. */
	if (skb->mark == ABI_MARK_IF_ENCRYPTED && is_for_encrypted_node(skb)) {
		skb->mark = ABI_MARK_ENCRYPT;
		return bpf_redirect(in_use, 0);
	}
	if (skb->mark != ABI_MARK_ENCRYPT)
		return TC_ACT_SHOT;
	/* Probers know only the first device, and the second one sends while keys are renewed. */
	if (in_use != skb->ifindex)
		return bpf_redirect(in_use, 0);

	skb->mark = 0;
	return TC_ACT_OK;
}
