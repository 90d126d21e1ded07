/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hook: ingress of the WireGuard device: encrypted packets of other nodes. They have no Ethernet header.
 *       The device lets each node speak for its own address alone, so the source is proven. to_wireguard guards the
 *       other end, and the device merges no packets: what decapsulate() does not take is nothing of ours.
 */
#pragma once

#include "bpf/programs/inbound.h"

static __always_inline int from_wireguard_path(struct __sk_buff *skb)
{
	struct arrival a = { .secret = true };

	/* Test frames have one. */
	if (!config.test_tunnel && bpf_skb_change_head(skb, ETH_HLEN, 0))
		return drop(DROP_MALFORMED);
	if (!is_tunnelled(skb) || !decapsulate(skb, &a))
		return drop(DROP_MALFORMED);
	return to_inbound(skb, ENTRY_WIREGUARD, &a);
}

SEC("tc")
int from_wireguard(struct __sk_buff *skb)
{
	return from_wireguard_path(skb);
}

/* In a hand-over this hook changes over last: the old program needs packets as they came. */
SEC("tc")
int from_wireguard_handover(struct __sk_buff *skb)
{
	if (phase() != PHASE_OWN)
		bpf_tail_call(skb, &before, ENTRY_WIREGUARD);
	return from_wireguard_path(skb);
}
