/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Hook: egress of the VXLAN device. What the stack routes there for a node that needs it, as for mesh.egress, is encrypted. */
#pragma once

#include "bpf/tunnel/encap.h"

/* Reads the receiver and the VNI. On the way out the kernel calls the receiver "local". 0 or -1. */
static __always_inline int read_receiver(struct __sk_buff *skb, __be32 *node, __u32 *vni)
{
	struct bpf_tunnel_key key = {};

	if (config.test_tunnel) {
		*node = bpf_htonl(skb->priority);
		*vni = skb->mark;
		return 0;
	}
	if (bpf_skb_get_tunnel_key(skb, &key, sizeof(key), is_underlay6() ? BPF_F_TUNINFO_IPV6 : 0))
		return -1;
	*node = bpf_htonl(key.local_ipv4);
	*vni = key.tunnel_id;
	if (is_underlay6()) {
		const struct abi_addr *name = bpf_map_lookup_elem(&underlay6, key.local_ipv6);
		*node = name ? name->w[3] : 0;
	}
	return 0;
}

SEC("tc")
int to_vxlan(struct __sk_buff *skb)
{
	__be32 node;
	__u32 vni;

	if (!runtime_of()->encrypts)
		return TC_ACT_UNSPEC;
	if (read_receiver(skb, &node, &vni))
		return TC_ACT_SHOT;
	if (vni == ABI_PROBE_VNI || !sends_encrypted(node))
		return TC_ACT_UNSPEC;

	int rc = encapsulate(skb, node, vni | ABI_BY_WIREGUARD);
	return rc == TC_ACT_REDIRECT ? rc : drop(DROP_CLEAR);
}
