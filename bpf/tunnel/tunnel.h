/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  writes and recognises outer Ethernet, IPv4, UDP and VXLAN headers. Making room for them and sending differ:
 *        bpf/tunnel/encap.h for tc, bpf/published/xdp.h for XDP.
 * Route: device and next hop are in the node's entry in "nodes", which userspace keeps current. What exceeds the
 *        route's MTU goes through the VXLAN device, which can fragment; its frames look the same on the wire.
 */
#pragma once

#include "bpf/packet/packet.h"

struct vxlan_head {
	__be32 flags, vni;
};
#define VXLAN_HAS_VNI bpf_htonl(0x08000000)

enum {
	OUTER_UDP = IP_OFF + sizeof(struct iphdr),
	OUTER_VXLAN = OUTER_UDP + sizeof(struct udphdr),
	OUTER_LEN = OUTER_VXLAN + sizeof(struct vxlan_head), /* the inner frame begins here */
};
static_assert(OUTER_LEN == 50, "outer headers");

/* Inner MAC addresses between ingress and task node, see "Wire" in bpf/published/dial.h. */
enum { MAC_MARK = 0x4c, MAC_HOP = 1, MAC_MASQ = 2 };
static const __u8 reply_mac[ETH_ALEN] MAC = { 0x02, 0x50, 0, 0, 0, 1 };

static __always_inline bool is_answer_mac(const __u8 *mac)
{
	return mac[0] == reply_mac[0] && mac[1] == reply_mac[1];
}

enum { ECN_MASK = 3, ECN_CE = 3 };

static __always_inline __u32 ingress_vni(void)
{
	return runtime_of()->ingress_vni;
}

/* Of published ports' packets between nodes. The tables know the ingress network by its own VNI alone. */
static __always_inline __u32 published_vni(bool secret)
{
	return ingress_vni() | (secret ? ABI_VNI_ENCRYPTED : 0);
}

static __always_inline struct abi_node *node_of(__be32 a)
{
	__u32 i = ABI_NODE_CACHE_SLOT(a);
	struct abi_node *n = bpf_map_lookup_elem(&node_cache, &i);

	if (n && n->addr == a && a)
		return n;
	struct abi_addr key = addr4(a);
	return bpf_map_lookup_elem(&nodes, &key);
}

static __always_inline bool is_node(__be32 a)
{
	return node_of(a) != 0;
}

/* Returns the enum abi_node_flags of another node. One that is not known yet may need encryption. */
GLOBAL_SUBPROG int flags_of_node(__be32 a)
{
	const struct abi_node *n = node_of(a);

	return n ? n->flags : NODE_ENCRYPTS;
}

static __always_inline bool sends_encrypted(__be32 node)
{
	return runtime_of()->encrypts && (flags_of_node(node) & NODE_SEND_ENCRYPTED);
}

static __always_inline bool refuses_clear(__be32 node)
{
	return runtime_of()->encrypts && (flags_of_node(node) & NODE_REFUSE_CLEAR);
}

/* The same as is_node() && !refuses_clear(), with one lookup. */
static __always_inline bool is_node_in_clear(__be32 a)
{
	const struct abi_node *n = node_of(a);

	return n && !(n->flags & NODE_REFUSE_CLEAR);
}

/* ---- out ---- */

static __always_inline bool goes_encrypted(__u32 vni)
{
	return vni & (ABI_VNI_ENCRYPTED | ABI_BY_WIREGUARD);
}

/* What the outer headers take from the inner packet. */
struct inner {
	__u32 tos; /* DSCP and ECN */
	__u32 hash;
};

static __always_inline __u8 traffic_class(const struct ipv6hdr *ip)
{
	return (__u8)(bpf_ntohl(*(const __be32 *)ip) >> 20);
}

static __always_inline __u32 hash_of_ports(__u8 proto, const void *l4, const void *end)
{
	if ((proto != IPPROTO_TCP && proto != IPPROTO_UDP) || l4 + 13 > end)
		return 0;
	return *(const __u32 *)l4 * 0xc2b2ae3dU;
}

/* The rest of read_inner() for an IPv6 packet. */
static __always_inline int read_inner6(const struct ipv6hdr *ip, const void *end, struct inner *in)
{
	const __u32 *w = (const void *)&ip->saddr;

	if ((const void *)(ip + 1) > end)
		return -1;
	in->tos = traffic_class(ip);
	in->hash = (w[0] ^ w[1] ^ w[2] ^ w[3]) * 0x9e3779b1U ^ (w[4] ^ w[5] ^ w[6] ^ w[7]) * 0x85ebca77U ^
	           hash_of_ports(ip->nexthdr, ip + 1, end);
	return 0;
}

/* 0 or -1. Of the programs for IPv4, only those of tc send both protocols. */
static __always_inline int read_inner(const struct iphdr *ip, const void *end, struct inner *in)
{
	if ((const void *)(ip + 1) > end)
		return -1;
	if (IS_IPV6 || (!IS_XDP && ip->version == 6))
		return read_inner6((const void *)ip, end, in);
	in->tos = ip->tos;
	in->hash = ip->saddr * 0x9e3779b1U ^ ip->daddr * 0x85ebca77U;
	if (ip->ihl == 5 && !(ip->frag_off & bpf_htons(0x3fff)))
		in->hash ^= hash_of_ports(ip->protocol, ip + 1, end);
	return 0;
}

/* Does the packet fit the route with outer headers, without being segmented? */
static __always_inline bool fits_whole(const ctx_t *ctx, const struct abi_node *route)
{
	__u32 len = len_of(ctx) + OUTER_LEN - ETH_HLEN;

	return len <= route->mtu && len <= 0xffff;
}

/* The same for each segment of a GSO packet. heads: the length of the headers that every segment repeats. */
static __always_inline bool fits_segmented(const ctx_t *ctx, const struct abi_node *route, __u32 heads)
{
	return segment_of(ctx) && len_of(ctx) + OUTER_LEN - ETH_HLEN <= 0xffff &&
	       segment_of(ctx) + heads + OUTER_LEN - ETH_HLEN <= route->mtu;
}

/*
 * Counts so many packets, and derives the first one's outer IP id from the counter; GSO gives the next ids to the others.
 * An id matters only when a router fragments.
 */
static __always_inline __u16 next_id(struct abi_events *ev, __u32 packets)
{
	if (!ev)
		return 0;
	__u64 first = ev->n[EVENT_ENCAP];

	ev->n[EVENT_ENCAP] = first + packets;
	return (__u16)(first + bpf_get_smp_processor_id() * 0x3d09);
}

/*
 * Fills the room that was made for the outer headers. They are put together in registers, and each word is written
 * once. 0 or -1.
 */
static __always_inline int write_outer(ctx_t *ctx, __be32 node, __u32 vni, __u16 id)
{
	void *data = data_of(ctx);
	__be32 *ip = data + IP_OFF, *udp = data + OUTER_UDP;
	struct vxlan_head *vx = data + OUTER_VXLAN;
	const __be32 ttl_and_protocol = bpf_htonl(64U << 24 | IPPROTO_UDP << 16);
	struct inner in;

	if (read_inner(data + OUTER_LEN + IP_OFF, end_of(ctx), &in))
		return -1;
	/* A congestion mark stays inside, as with the VXLAN device (RFC 3168, 9.1.1): CE becomes ECT(0). */
	__u32 tos = in.tos & ~(in.tos >> 1 & 1);
	__u16 len = (__u16)(len_of(ctx) - ETH_HLEN);
	__be32 source = config.source.w[3];

	/* Inside the encryption no router translates the source. */
	if (!IS_XDP && goes_encrypted(vni)) {
		source = config.self.w[3];
		tos = 0;
	}
	ip[0] = bpf_htonl(0x45000000U | tos << 16 | len);
	ip[1] = bpf_htonl((__u32)id << 16);
	__be16 check = (__u16)~fold16((__u64)ip[0] + ip[1] + ttl_and_protocol + source + node);
	ip[2] = ttl_and_protocol | bpf_htonl(bpf_ntohs(check));
	ip[3] = source;
	ip[4] = node;
	udp[0] = bpf_htonl((0x8000 | in.hash * 0x9e3779b1U >> 17) << 16 | bpf_ntohs(config.tunnel_port));
	udp[1] = bpf_htonl((__u32)(len - sizeof(struct iphdr)) << 16);
	vx->flags = VXLAN_HAS_VNI;
	vx->vni = bpf_htonl(vni << 8);
	/* XDP makes the room before the frame. tc makes it behind the Ethernet header, which is copied. */
	if (IS_XDP)
		return 0;
	const struct eth_words *eth = data;
	/* CHECKSUM_COMPLETE covers the added bytes, too. The IP header is left out: it sums to zero. */
	__u64 sum =
		(__u64)udp[0] + udp[1] + vx->flags + vx->vni + eth->macs[0] + eth->macs[1] + eth->macs[2] + eth->type;

	copy_eth(data + OUTER_LEN, eth);
	grown(ctx, fold16(sum));
	return 0;
}

static __always_inline __u32 tunnel_mtu(void)
{
	return runtime_of()->tunnel_mtu;
}

/* Do nodes reach each other by IPv6? Known when the program is loaded, so the other way costs nothing. */
static __always_inline bool is_underlay6(void)
{
	return config.underlay6.w[0];
}

/* The kernel fragments tunnelled packets over IPv4 only. */
static __always_inline bool must_fit(const struct packet *p)
{
	return p->df || is_underlay6();
}

/* Of a GSO packet the size of each segment counts. */
static __always_inline bool too_big(ctx_t *ctx, const struct packet *p, __u32 mtu)
{
	__u32 size = segment_of(ctx);

	/* The segments of SCTP differ in size, so the VXLAN device gets them. */
	if (!must_fit(p) || len_of(ctx) <= mtu + ETH_HLEN || (size && is_sctp(p)))
		return false;
	size = size ? size + L4_OFF(p) + (p->proto == IPPROTO_TCP ? 20 : 8) : len_of(ctx);
	return mtu && size > mtu + ETH_HLEN;
}

/* ---- in ---- */

static __always_inline bool is_outer(const ctx_t *ctx, const struct iphdr *ip, const struct udphdr *udp,
                                     const struct vxlan_head *vx)
{
	const __be32 *w = (const void *)ip;
	__u16 len = bpf_ntohs(ip->tot_len);

	/* 0x45: no IP options. Fragments and ECN congestion marks are left to the stack. */
	if (*(const __u8 *)ip != 0x45 || ip->protocol != IPPROTO_UDP || udp->dest != config.tunnel_port ||
	    (ip->daddr != config.source.w[3] && ip->daddr != config.self.w[3]))
		return false;
	if ((ip->frag_off & bpf_htons(0x3fff)) || (ip->tos & ECN_MASK) == ECN_CE || udp->check ||
	    len + ETH_HLEN != len_of(ctx) || bpf_ntohs(udp->len) + sizeof(*ip) != len)
		return false;
	if (vx->flags != VXLAN_HAS_VNI || (vx->vni & bpf_htonl(0xff)))
		return false;
	return fold16((__u64)w[0] + w[1] + w[2] + w[3] + w[4]) == 0xffff;
}

struct arrival {
	__be32 node;
	__u32 vni;
	bool secret;   /* it came out of the WireGuard device */
	bool shortcut; /* it came by a TCP shortcut */
};

/* Should the packet have come encrypted, for its network or for its node? */
static __always_inline bool in_clear(const struct arrival *a)
{
	return !a->secret && ((a->vni & ABI_VNI_ENCRYPTED) || refuses_clear(a->node));
}

/* A cheap test for every incoming packet; is_outer() checks the rest. */
static __always_inline bool is_tunnelled(ctx_t *ctx)
{
	pull(ctx, OUTER_VXLAN);
	void *data = data_of(ctx), *end = end_of(ctx);
	struct iphdr *ip = data + IP_OFF;
	struct udphdr *udp = data + OUTER_UDP;

	return (void *)(udp + 1) <= end && ip->protocol == IPPROTO_UDP && udp->dest == config.tunnel_port &&
	       protocol_of(ctx) == bpf_htons(ETH_P_IP);
}
