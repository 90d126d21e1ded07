/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hook: ingress of the node's own links. Handles published ports and packets tunnelled from other nodes; anything else
 *       passes after one lookup. VLAN frames pass as well: the VLAN's own device runs this program again, without the
 *       tag.
 */
#pragma once

#include "bpf/published/bare.h"
#include "bpf/programs/inbound.h"

static __always_inline int from_uplink_path(struct __sk_buff *skb)
{
	struct arrival a = {};

	if (skb->vlan_present && is_of_vlan(skb))
		return TC_ACT_UNSPEC;
	if (is_bare(skb) && !add_ethernet(skb))
		return TC_ACT_UNSPEC;
	if (is_shared(skb) && is_for_program(skb))
		return to_others(skb);
	if (is_tunnelled(skb) && decapsulate(skb, &a))
		return to_inbound(skb, ENTRY_UPLINK, &a);
	/* A switch floods frames for a machine that it has not seen lately, and every node has the cluster's addresses. */
	if (skb->pkt_type == PACKET_OTHERHOST)
		return TC_ACT_UNSPEC;
	switch (is_tcp_to_tunnel_port(skb) ? from_shortcut(skb, &a) : NOT_A_SHORTCUT) {
	case RESTORED:
		return to_inbound(skb, ENTRY_UPLINK, &a);
	case NOT_RESTORED:
		trace_in(skb, HOOK_UPLINK);
		return phase() != PHASE_OWN ? NOT_KNOWN : drop(DROP_SHORTCUT);
	}
	return to_inbound(skb, ENTRY_UPLINK, NULL);
}

MESH_PROGRAM(from_uplink, ENTRY_UPLINK, from_uplink_path)
