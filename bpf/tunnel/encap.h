/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:    encapsulation and decapsulation in tc programs, by themselves or through the VXLAN device.
 * Offload: a GSO packet stays one. Received as one, it keeps skb->encapsulation and SKB_GSO_UDP_TUNNEL, which no
 *          program can clear: see may_open().
 */
#pragma once

#include "bpf/published/dial.h"
#include "bpf/packet/next_hop.h"
#include "bpf/tunnel/shortcut.h"

#define ENCAP_FLAGS                                                                                                    \
	(BPF_F_ADJ_ROOM_ENCAP_L3_IPV4 | BPF_F_ADJ_ROOM_ENCAP_L4_UDP | BPF_F_ADJ_ROOM_ENCAP_L2(ETH_HLEN) |              \
	 BPF_F_ADJ_ROOM_ENCAP_L2_ETH | BPF_F_ADJ_ROOM_FIXED_GSO)
#define DECAP_FLAGS (BPF_F_ADJ_ROOM_FIXED_GSO | BPF_F_ADJ_ROOM_NO_CSUM_RESET)
#define DECAP_TO_IPV6 (1ULL << 8) /* BPF_F_ADJ_ROOM_DECAP_L3_IPV6, which older headers lack */

/* The length of the headers that GSO repeats in every segment. */
GLOBAL_SUBPROG __u32 heads_of(struct __sk_buff *skb)
{
	const struct tcphdr *tcp = plain_tcp(skb);
	const struct iphdr *ip = data_of(skb) + IP_OFF;

	if ((const void *)(ip + 1) > end_of(skb))
		return skb->len;
	return IP_OFF + (ip->version == 6 ? sizeof(struct ipv6hdr) : ip->ihl * 4) +
	       (tcp ? tcp->doff * 4 : sizeof(struct udphdr));
}

static __always_inline bool fits(struct __sk_buff *skb, const struct abi_node *route)
{
	return fits_whole(skb, route) || fits_segmented(skb, route, heads_of(skb));
}

/*
 * The kernel adds no headers to merged SCTP packets. This makes one packet with all their chunks, of 16 kB at most; Linux
 * merges four packets (net.sctp.max_burst). Tasks whose packets are encrypted merge none (dataplane/wire/wire.h), because a
 * client's link would not take the result. 0 or an error.
 */
static __always_inline long join_sctp(struct __sk_buff *skb)
{
	return skb->gso_size == GSO_BY_FRAGS ? bpf_skb_change_tail(skb, skb->len, 0) : 0;
}

/*
 * Writes the outer headers and sends the packet to a node. Returns a verdict, -1 after an error, or FOR_DEVICE: the
 * packet is unchanged, and the VXLAN device has to send it. Not inlined: Linux 6.1 would run out of stack.
 * If it goes encrypted: into the WireGuard device, which knows the node by its address. Too large packets are
 * fragmented after their encryption. Congestion marks stay inside: on the outside they would have to be merged into
 * headers that from_wireguard removes.
 */
#define SECRET_MAX (0xffff - OUTER_LEN + ETH_HLEN)
GLOBAL_SUBPROG int encapsulate(struct __sk_buff *skb, __be32 node, __u32 vni)
{
	struct bpf_redir_neigh nh = { .nh_family = AF_INET };
	struct abi_runtime *rt = runtime_of();
	struct abi_node *route = node_of(node);
	bool secret = goes_encrypted(vni);
	__u32 ifindex;

	if (!route || (!secret && rt->via_device))
		return FOR_DEVICE;
	ifindex = secret ? rt->wireguard_ifindex : route->ifindex;
	if (!ifindex || (secret ? skb->len > SECRET_MAX : !fits(skb, route)))
		return FOR_DEVICE;
	__u32 packets = packets_of(skb); /* the helper clears gso_segs */

	nh.ipv4_nh = route->next_hop;
	if (secret && join_sctp(skb))
		return -1;
	if (bpf_skb_adjust_room(skb, OUTER_LEN, BPF_ADJ_ROOM_MAC, config.test_room ? DECAP_FLAGS : ENCAP_FLAGS))
		return FOR_DEVICE;
	if (write_outer(skb, node, vni, next_id(events_of(), packets)))
		return -1;
	if (!secret)
		return bpf_redirect_neigh(ifindex, &nh, sizeof(nh), 0);
	skb->mark = ABI_MARK_ENCRYPT;
	return bpf_redirect(ifindex, 0);
}

/* Writes both ends of the tunnel to a node. Of several IPv6 addresses of a link, others know this node by one. */
static __always_inline int ends_of_tunnel6(struct bpf_tunnel_key *key, __be32 node)
{
	struct abi_addr name = addr4(node), *a = bpf_map_lookup_elem(&underlay6, &name);

	if (!a)
		return -1;
	__builtin_memcpy(key->remote_ipv6, a, sizeof(*a));
	/* A memcpy would lose the volatile, and the compiler would write the zeros of config's initializer. */
	for (int i = 0; i < 4; i++)
		key->local_ipv6[i] = config.underlay6.w[i];
	return 0;
}

/*
 * The DSCP of an IPv4 or IPv6 packet, in the upper bits of a byte; the device adds ECN. The function is global, so the
 * verifier follows its branches only once.
 */
GLOBAL_SUBPROG int dscp_of(struct __sk_buff *skb)
{
	const __u8 *ip = data_of(skb) + IP_OFF;

	if ((const void *)(ip + 2) > end_of(skb))
		return 0;
	return (ip[0] >> 4 == 6 ? ip[0] << 4 | ip[1] >> 4 : ip[1]) & 0xfc;
}

/*
 * Never a packet that goes encrypted: the device sends in clear. Over IPv6 the outer UDP header has a checksum, as
 * receivers ask for one.
 */
GLOBAL_SUBPROG int to_device(struct __sk_buff *skb, __be32 node, __u32 vni, __u8 tos)
{
	struct bpf_tunnel_key key = { .tunnel_id = vni, .tunnel_tos = tos, .tunnel_ttl = 64 };
	__u64 flags = config.zero_csum ? BPF_F_ZERO_CSUM_TX : 0;

	if (goes_encrypted(vni))
		return -1;
	if (!is_underlay6()) {
		key.remote_ipv4 = bpf_ntohl(node);
		key.local_ipv4 = bpf_ntohl(config.source.w[3]);
	} else if (ends_of_tunnel6(&key, node)) {
		return -1;
	} else {
		flags = BPF_F_TUNINFO_IPV6;
	}
	if (bpf_skb_set_tunnel_key(skb, &key, sizeof(key), flags))
		return -1;
	return bpf_redirect(config.vxlan_ifindex, 0);
}

static __always_inline int no_way(__u32 vni)
{
	return drop(goes_encrypted(vni) ? DROP_CLEAR : DROP_TUNNEL);
}

/*
 * Sends a packet to a node by its shortcut, or through the tunnel. The functions are called one after the other: if
 * one called the next, their frames would not fit BPF's stack.
 */
static __always_inline int send_to_node(struct __sk_buff *skb, __be32 node, __u32 vni)
{
	int rc;

	trace_node(skb, node, vni);
	rc = runtime_of()->shortcuts_out ? to_shortcut(skb, node, vni) : FOR_TUNNEL;
	if (rc == FOR_TUNNEL)
		rc = encapsulate(skb, node, vni);
	if (rc == FOR_DEVICE)
		rc = to_device(skb, node, vni, (__u8)dscp_of(skb));
	return rc < 0 ? no_way(vni) : rc;
}

static __always_inline int to_node(struct __sk_buff *skb, __be32 node, __u32 vni)
{
	return send_to_node(skb, node, sends_encrypted(node) ? vni | ABI_BY_WIREGUARD : vni);
}

/* Who sent a packet that came out of the VXLAN device. */
static __always_inline int tunnel_key(struct __sk_buff *skb, struct arrival *a)
{
	struct bpf_tunnel_key key = {};

	if (config.test_tunnel) {
		a->node = bpf_htonl(skb->priority);
		a->vni = skb->mark;
		return 0;
	}
	if (bpf_skb_get_tunnel_key(skb, &key, sizeof(key), is_underlay6() ? BPF_F_TUNINFO_IPV6 : 0))
		return -1;
	a->node = bpf_htonl(key.remote_ipv4);
	a->vni = key.tunnel_id;
	if (is_underlay6()) {
		struct abi_addr *name = bpf_map_lookup_elem(&underlay6, key.remote_ipv6);
		a->node = name ? name->w[3] : 0; /* 0: no node of the cluster */
	}
	return 0;
}

/*
 * Stands for the device that a packet came in by. The two differ, so that no fragment in clear follows one that was
 * encrypted.
 */
static __always_inline __u32 tunnel_device(const struct __sk_buff *skb, const struct arrival *a)
{
	return a->secret ? skb->ifindex : config.vxlan_ifindex;
}

/* In skb->cb, for a tail call. */
enum {
	CB_NODE,   /* which node sent the packet; 0: none */
	CB_SECRET, /* it came encrypted */
	CB_SHORTCUT,
	CB_VNI,   /* of its tunnel, or NO_TUNNEL */
	CB_ENTRY, /* enum abi_entry */
};
#define NO_TUNNEL 0xffffffffU

/* a: NULL for a packet that came through no tunnel. */
static __always_inline void note_way_in(struct __sk_buff *skb, enum abi_entry entry, const struct arrival *a)
{
	skb->cb[CB_ENTRY] = entry;
	skb->cb[CB_VNI] = a ? a->vni : NO_TUNNEL;
	if (a) {
		skb->cb[CB_NODE] = a->node;
		skb->cb[CB_SECRET] = a->secret;
		skb->cb[CB_SHORTCUT] = a->shortcut;
	}
}

static __always_inline bool is_router(const struct abi_endpoint *ep)
{
	__u32 ifindex = ep->ifindex;
	const struct abi_iface *i = bpf_map_lookup_elem(&ifaces, &ifindex);

	return i && (i->flags & IFACE_ROUTER);
}

GLOBAL_SUBPROG int is_router_at(__u32 vni, __be32 ip)
{
	const struct abi_segment *s = bpf_map_lookup_elem(&lans, &vni);
	const struct abi_endpoint *ep = s && (s->flags & SEGMENT_ROUTERS) ? endpoint_of(vni, ip) : 0;

	return ep && is_router(ep);
}

/*
 * May a program decapsulate this packet? A GSO packet keeps SKB_GSO_UDP_TUNNEL. A task's stack ignores that for TCP,
 * but not for UDP, and a device that segments an answer to a client would not ignore it either. Nor would one that
 * gets it from a task that is a router: those go through the VXLAN device. So do fragments: a full one may have been cut again for the tunnel, which only the stack puts together, and
 * the short one behind it would overtake it here.
 */
static __always_inline bool may_open(const struct __sk_buff *skb, const struct ethhdr *eth, const struct iphdr *ip,
                                     __u32 vni, bool secret)
{
	__u8 proto = ip->protocol;

	if (vni == ABI_EGRESS_VNI && !secret) /* the stack expects these from the VXLAN device */
		return false;
	if (eth->h_proto == bpf_htons(ETH_P_IPV6))
		proto = ((const struct ipv6hdr *)ip)->nexthdr;
	else if (eth->h_proto != bpf_htons(ETH_P_IP))
		return false;
	if (eth->h_proto == bpf_htons(ETH_P_IP) ? ip->frag_off & bpf_htons(0x3fff) : proto == IPPROTO_FRAGMENT)
		return secret;
	if (!skb->gso_size)
		return true;
	return proto == IPPROTO_TCP && !is_answer_mac(eth->h_dest) &&
	       (secret || !is_router_at(vni, address_of_mac(eth->h_dest)));
}

/*
 * Removes the outer headers. Linux before 6.3 refuses DECAP_TO_IPV6. There another helper makes an IPv6 packet of
 * the outer one, whose header it makes longer. 0 or an error.
 */
static __always_inline long open_up(struct __sk_buff *skb, bool six)
{
	const int longer = sizeof(struct ipv6hdr) - sizeof(struct iphdr);

	if (!six)
		return bpf_skb_adjust_room(skb, -OUTER_LEN, BPF_ADJ_ROOM_MAC, DECAP_FLAGS);
	if (!bpf_skb_adjust_room(skb, -OUTER_LEN, BPF_ADJ_ROOM_MAC, DECAP_FLAGS | DECAP_TO_IPV6))
		return 0;
	return bpf_skb_change_proto(skb, bpf_htons(ETH_P_IPV6), 0) ||
	       bpf_skb_adjust_room(skb, -OUTER_LEN - longer, BPF_ADJ_ROOM_MAC, DECAP_FLAGS);
}

/* Would from_uplink take this packet of another node itself, and not leave it to the VXLAN device? */
GLOBAL_SUBPROG int is_for_program(struct __sk_buff *skb)
{
	struct abi_label_key label;
	struct iphdr ip;

	if (runtime_of()->via_device || skb->pkt_type == PACKET_OTHERHOST)
		return false;
	if (!is_tunnelled(skb))
		return is_tcp_to_tunnel_port(skb) && read_label(skb, &label, &ip);

	pull(skb, OUTER_LEN + ETH_HLEN + sizeof(struct iphdr) + sizeof(struct tcphdr));
	void *data = data_of(skb);
	struct vxlan_head *vx = data + OUTER_VXLAN;
	struct ethhdr *eth = data + OUTER_LEN;
	struct iphdr *inner = (void *)(eth + 1);

	return (void *)(inner + 1) <= end_of(skb) && is_outer(skb, data + IP_OFF, data + OUTER_UDP, vx) &&
	       may_open(skb, eth, inner, bpf_ntohl(vx->vni) >> 8, false);
}

/* True: skb was tunnelled to this node and is now the inner frame. False: it is unchanged. */
static __always_inline bool decapsulate(struct __sk_buff *skb, struct arrival *a)
{
	struct eth_words mac;

	pull(skb, OUTER_LEN + ETH_HLEN + sizeof(struct iphdr) + sizeof(struct tcphdr));
	void *data = data_of(skb), *end = end_of(skb);
	struct iphdr *ip = data + IP_OFF;
	struct vxlan_head *vx = data + OUTER_VXLAN;
	struct ethhdr *eth = data + OUTER_LEN;
	struct iphdr *inner = (void *)(eth + 1);
	struct abi_runtime *rt = runtime_of();

	if ((void *)(inner + 1) > end || !is_outer(skb, ip, data + OUTER_UDP, vx) ||
	    !may_open(skb, eth, inner, bpf_ntohl(vx->vni) >> 8, a->secret))
		return false;
	/* During a hand-over the old program must get unknown packets unchanged. */
	if (!a->secret && (config.handover || rt->via_device || skb->pkt_type == PACKET_OTHERHOST))
		return false;
	a->node = ip->saddr;
	a->vni = bpf_ntohl(vx->vni) >> 8;
	copy_eth(&mac, eth);
	if (open_up(skb, eth->h_proto == bpf_htons(ETH_P_IPV6)))
		return false;
	/* The outer checksum, which the device verified, does not cover the inner one. */
	bpf_csum_level(skb, BPF_CSUM_LEVEL_DEC);
	event_add(EVENT_DECAP);
	data = data_of(skb);
	if (data + ETH_HLEN <= end_of(skb))
		copy_eth(data, &mac);
	return true;
}
