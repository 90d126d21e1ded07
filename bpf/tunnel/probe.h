/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: probes between nodes (bpf/abi.h, struct abi_probe): returns those of others, and shows the daemon its own. */
#pragma once

#include "bpf/tunnel/encap.h"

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

/* Returns the kind of the answer. A packet that an nft node has routed has another MAC address than a daemon's. */
static __always_inline __u32 take_offer(struct __sk_buff *skb, __be32 node)
{
	const __u8 prober[ETH_ALEN] MAC = ABI_PROBER_MAC;
	const struct ethhdr *eth = data_of(skb);
	struct abi_offer offer;

	if ((const void *)(eth + 1) > end_of(skb) || !same_mac(eth->h_source, prober))
		return PROBE_OFFER;
	if (!accepts_shortcuts() ||
	    bpf_skb_load_bytes(skb, ABI_PROBE_OFF + sizeof(struct abi_probe), &offer, sizeof(offer)))
		return PROBE_REFUSED;
	struct abi_label_key k = { node, offer.label };

	return (int)bpf_map_update_elem(&labels, &k, &offer.stream, BPF_ANY) ? PROBE_REFUSED : PROBE_ACCEPTED;
}

/* Makes a probe of a segment that tests a shortcut. Nobody reads its other headers. 0 or an error. */
static __always_inline long read_test_segment(struct __sk_buff *skb, struct abi_probe *p)
{
	const __u8 udp = IPPROTO_UDP;

	*p = (struct abi_probe){ .magic = ABI_PROBE_MAGIC, .size = skb->len, .kind = PROBE_PASSED };
	return bpf_skb_load_bytes(skb, TCP4_OFF + offsetof(struct tcphdr, seq), &p->token, sizeof(p->token)) ||
	       bpf_skb_store_bytes(skb, IP_OFF + offsetof(struct iphdr, protocol), &udp, sizeof(udp), 0);
}

/* Makes the packet its own answer and returns DIALLED, or returns a verdict. */
GLOBAL_SUBPROG int answer_probe(struct __sk_buff *skb, __be32 node)
{
	struct abi_probe p;
	long rc = skb->cb[CB_SHORTCUT] ? read_test_segment(skb, &p)
	                               : bpf_skb_load_bytes(skb, ABI_PROBE_OFF, &p, sizeof(p));

	if (rc || p.magic != ABI_PROBE_MAGIC)
		return drop(DROP_MALFORMED);
	if (p.answer)
		return to_prober(skb);
	event_add(EVENT_PROBE);
	p.answer = ANSWER_RETURNED;
	if (skb->cb[CB_SECRET])
		p.answer |= ANSWER_CAME_ENCRYPTED;
	if (sends_encrypted(node))
		p.answer |= ANSWER_SENDS_ENCRYPTED;
	if (p.kind == PROBE_OFFER)
		p.kind = take_offer(skb, node);
	if (bpf_skb_store_bytes(skb, ABI_PROBE_OFF, &p, sizeof(p), 0) ||
	    bpf_skb_change_tail(skb, ABI_PROBE_OFF + sizeof(p), 0))
		return drop(DROP_MALFORMED);
	return DIALLED;
}

/* The answer goes the way that the probe has come, so each way can be tested while the other is broken. */
static __always_inline int probe(struct __sk_buff *skb, const struct arrival *a)
{
	__u32 vni = a->secret ? ABI_PROBE_VNI | ABI_BY_WIREGUARD : ABI_PROBE_VNI;
	int rc = answer_probe(skb, a->node);

	return rc == DIALLED ? send_to_node(skb, a->node, vni) : rc;
}
