/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Hook: ingress of the collect-metadata VXLAN device: packets from other nodes that from_uplink did not decapsulate,
 *       large datagrams of the host to a task here (to_task_whole()), and decrypted ones of mesh.egress.
 */
#pragma once

#include "bpf/programs/inbound.h"

static __always_inline int from_vxlan_path(struct __sk_buff *skb)
{
	struct arrival a = {};
	__u32 task = skb->mark;

	if (!tunnel_key(skb, &a))
		return to_inbound(skb, ENTRY_VXLAN, &a);
	if (task) {
		skb->mark = 0;
		bpf_skb_change_type(skb, PACKET_HOST);
		return task == ABI_MARK_ENCRYPT ? TC_ACT_OK : bpf_redirect_peer(task, 0);
	}
	if (is_probe(skb)) /* from to_prober() */
		return TC_ACT_SHOT;
	trace_in(skb, HOOK_VXLAN);
	return drop(DROP_TUNNEL);
}

MESH_PROGRAM(from_vxlan, ENTRY_VXLAN, from_vxlan_path)

/* Never attached: run once on a test packet, to find out whether this kernel takes these flags. */
SEC("tc")
int probe_tunnel(struct __sk_buff *skb)
{
	if (bpf_skb_adjust_room(skb, OUTER_LEN, BPF_ADJ_ROOM_MAC, ENCAP_FLAGS) ||
	    bpf_skb_adjust_room(skb, -OUTER_LEN, BPF_ADJ_ROOM_MAC, DECAP_FLAGS))
		return TC_ACT_SHOT;
	return TC_ACT_OK;
}
