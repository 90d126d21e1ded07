// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: ingress of the collect-metadata VXLAN device: packets from other nodes that from_uplink did not decapsulate,
 *       and large datagrams of the host to a task here, see to_task_whole().
 */
#include "bpf/arrival.h"
#include "bpf/egress.h"

static __always_inline int from_vxlan_path(struct __sk_buff *skb)
{
	struct arrival a = {};
	int rc = tunnel_key(skb, &a);
	__u32 task = skb->mark;

	if (rc && task) {
		skb->mark = 0;
		bpf_skb_change_type(skb, PACKET_HOST);
		return bpf_redirect_peer(task, 0);
	}
	if (rc && is_probe(skb)) /* from to_prober() */
		return TC_ACT_SHOT;
	trace_arrival(skb, a.node, a.vni);
	if (!rc && a.vni == ABI_EGRESS_VNI)
		return egress_arrived(skb, a.node);
	return rc ? drop(DROP_TUNNEL) : arrived(skb, &a);
}

MESH_PROGRAM(from_vxlan, from_vxlan_path)

/* Never attached: run once on a test packet, to find out whether this kernel takes these flags. */
SEC("tc")
int probe_tunnel(struct __sk_buff *skb)
{
	if (bpf_skb_adjust_room(skb, OUTER_LEN, BPF_ADJ_ROOM_MAC, ENCAP_FLAGS) ||
	    bpf_skb_adjust_room(skb, -OUTER_LEN, BPF_ADJ_ROOM_MAC, DECAP_FLAGS))
		return TC_ACT_SHOT;
	return TC_ACT_OK;
}

char LICENSE[] SEC("license") = "GPL";
