/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: sends the segments of bulk TCP between the nodes' own addresses, without a tunnel, and restores them on arrival
 *       (docs/internals/tcp-shortcut.md). The daemon opens and removes shortcuts; these programs close one that fails.
 * Sums: the TCP checksum is corrected at both nodes and never computed, so it still protects the whole way.
 */
#pragma once

#include "bpf/maps/handover.h"
#include "bpf/packet/tc.h"
#include "bpf/tunnel/tunnel.h"

#define STALL_NS (150 * 1000000ULL) /* Linux waits 200 ms at least before a retransmission timeout */
#define LOSS_WEIGHT 8               /* so many packets of new data make up for one run of retransmissions */
#define LOSSES_MAX 64
#define TCP_URG 32
#define TCP4_OFF (IP_OFF + sizeof(struct iphdr))
#define TCP6_OFF (IP_OFF + sizeof(struct ipv6hdr))

/* The TCP header of a packet without IP options or extensions that is no fragment; else NULL. */
static __always_inline struct tcphdr *plain_tcp(const struct __sk_buff *skb)
{
	void *data = data_of(skb), *end = end_of(skb);
	const struct iphdr *ip = data + IP_OFF;
	const struct ipv6hdr *ip6 = data + IP_OFF;

	if (skb->protocol == bpf_htons(ETH_P_IPV6))
		return data + TCP6_OFF + sizeof(struct tcphdr) <= end && ip6->nexthdr == IPPROTO_TCP ? data + TCP6_OFF
		                                                                                     : 0;
	if (data + TCP4_OFF + sizeof(struct tcphdr) > end || *(const __u8 *)ip != 0x45 || ip->protocol != IPPROTO_TCP ||
	    (ip->frag_off & bpf_htons(0x3fff)))
		return 0;
	return data + TCP4_OFF;
}

static __always_inline __u32 sum_of_ends(const struct abi_stream *s)
{
	__u64 sum = 0;

	for (int i = 0; i < 4; i++)
		sum += (__u64)s->src.w[i] + s->dst.w[i];
	return fold16(sum);
}

/* The fields of a TCP header that differ on a shortcut. */
struct tcp_names {
	__be16 sport, dport, urgent;
};

/* The IP header is that of IPv4. was, is: the sums of both addresses before and after the change. 0 or -1. */
GLOBAL_SUBPROG int rename_tcp(struct __sk_buff *skb, const struct tcp_names *to, __u32 was, __u32 is)
{
	struct tcphdr *tcp = data_of(skb) + TCP4_OFF;

	if (!to || (void *)(tcp + 1) > end_of(skb))
		return -1;
	__u32 names = (__u32)(__u16)~tcp->source + (__u16)~tcp->dest + (__u16)~tcp->urg_ptr + to->sport + to->dport +
	              to->urgent;

	tcp->source = to->sport;
	tcp->dest = to->dport;
	tcp->urg_ptr = to->urgent;
	return sum_by_helper(skb, TCP4_OFF + offsetof(struct tcphdr, check), fold16((__u64)(__u32)~was + is), names, 0);
}

/* Writes the EtherType and the IP header. 0 or an error. */
static __always_inline long put_header(struct __sk_buff *skb, __u16 type, const void *ip, __u32 size)
{
	struct ethhdr *eth = data_of(skb);

	if ((void *)(eth + 1) > end_of(skb))
		return -1;
	eth->h_proto = bpf_htons(type);
	return bpf_skb_store_bytes(skb, IP_OFF, ip, size, BPF_F_RECOMPUTE_CSUM);
}

static __always_inline long put_ip4(struct __sk_buff *skb, struct iphdr *ip)
{
	ip->check = 0;
	ip->check = (__u16)~fold16((__u32)bpf_csum_diff(0, 0, (__be32 *)ip, sizeof(*ip), 0));
	return put_header(skb, ETH_P_IP, ip, sizeof(*ip));
}

/* ---- out ---- */

/* Fills the rest of s from a packet for which plain_tcp() holds. Returns its length from the TCP header on. */
GLOBAL_SUBPROG int read_stream(struct __sk_buff *skb, struct abi_stream *s)
{
	const struct ethhdr *eth = data_of(skb);
	const struct ipv6hdr *ip6 = (const void *)(eth + 1);
	const struct iphdr *ip = (const void *)ip6;

	if (!s || (const void *)(ip6 + 1) > end_of(skb))
		return 0;
	copy_mac(s->dmac, eth->h_dest);
	copy_mac(s->smac, eth->h_source);
	s->v6 = skb->protocol == bpf_htons(ETH_P_IPV6);
	if (!s->v6) {
		s->src.w[3] = ip->saddr;
		s->dst.w[3] = ip->daddr;
		s->ttl = ip->ttl;
		s->dscp = ip->tos & ~ECN_MASK;
		return bpf_ntohs(ip->tot_len) - (int)sizeof(*ip);
	}
	for (int i = 0; i < 4; i++) {
		s->src.w[i] = ip6->saddr.in6_u.u6_addr32[i];
		s->dst.w[i] = ip6->daddr.in6_u.u6_addr32[i];
	}
	s->ttl = ip6->hop_limit;
	s->dscp = traffic_class(ip6) & ~ECN_MASK;
	return bpf_ntohs(ip6->payload_len);
}

/*
 * Does this segment take the shortcut? len: as read_stream() returns it. Only new data does: its sender notices a loss,
 * and the retransmission goes through the tunnel.
 */
GLOBAL_SUBPROG int takes_shortcut(struct __sk_buff *skb, struct abi_shortcut *c, int len)
{
	const struct tcphdr *tcp = plain_tcp(skb);

	if (!c || !tcp || c->state != SHORTCUT_OPEN || len <= tcp->doff * 4 || tcp->urg_ptr ||
	    (((const __u8 *)tcp)[13] & (TCP_SYN | TCP_RST | TCP_URG)))
		return false;
	__u32 seq = bpf_ntohl(tcp->seq);
	__u64 now = bpf_ktime_get_coarse_ns();

	if (!c->sent_ns || (__s32)(seq - c->next) >= 0) {
		c->next = seq + len - tcp->doff * 4;
		c->sent_ns = now;
		c->losses -= c->losses > 0;
		c->repeats = false;
		return true;
	}
	c->losses += c->repeats ? 0 : LOSS_WEIGHT;
	c->repeats = true;
	if (c->losses > LOSSES_MAX || now - c->sent_ns > STALL_NS)
		c->state = SHORTCUT_FAILED;
	return false;
}

/* Gives the packet the IPv4 header of a shortcut. 0 or -1. */
GLOBAL_SUBPROG int put_nodes(struct __sk_buff *skb, struct abi_shortcut *c, __be32 node)
{
	const struct ipv6hdr *ip6 = data_of(skb) + IP_OFF;
	struct iphdr ip;

	if (!c || (const void *)(ip6 + 1) > end_of(skb))
		return -1;
	if (skb->protocol == bpf_htons(ETH_P_IP)) {
		ip = *(const struct iphdr *)ip6;
	} else {
		ip = (struct iphdr){ .version = 4,
			             .ihl = 5,
			             .tos = traffic_class(ip6),
			             .protocol = IPPROTO_TCP,
			             .tot_len = bpf_htons((__u16)(bpf_ntohs(ip6->payload_len) + sizeof(ip))),
			             .id = bpf_htons(c->id),
			             .frag_off = bpf_htons(0x4000) };
		c->id += packets_of(skb);
		if (bpf_skb_change_proto(skb, bpf_htons(ETH_P_IP), 0))
			return -1;
	}
	ip.ttl = 64;
	ip.saddr = config.source.w[3];
	ip.daddr = node;
	return put_ip4(skb, &ip) ? -1 : 0;
}

/* Has the stream with this hash sent another ABI_BULK_BYTES? */
static __always_inline bool count_bulk(const struct __sk_buff *skb, struct abi_bulk *b, __u32 hash)
{
	if (!skb->gso_size)
		return false;
	__u32 bytes = skb->len + (b->hash == hash ? b->bytes : 0);

	b->hash = hash;
	b->bytes = bytes < ABI_BULK_BYTES ? bytes : 0;
	return bytes >= ABI_BULK_BYTES;
}

/* Has the node a route that programs can use for this packet? A shortcut takes what the tunnel would take whole. */
GLOBAL_SUBPROG int has_route(struct __sk_buff *skb, __be32 node)
{
	const struct abi_node *route = node_of(node);

	return route && route->ifindex && !runtime_of()->via_device &&
	       (fits_whole(skb, route) || fits_segmented(skb, route, TCP4_OFF + sizeof(struct tcphdr)));
}

GLOBAL_SUBPROG int redirect_to_node(__be32 node)
{
	const struct abi_node *route = node_of(node);

	if (!route)
		return -1;
	struct bpf_redir_neigh nh = { .nh_family = AF_INET, .ipv4_nh = route->next_hop };

	event_add(EVENT_SHORTCUT_OUT);
	return (int)bpf_redirect_neigh(route->ifindex, &nh, sizeof(nh), 0);
}

/* Where links segment tunnels, only answers to clients gain: may_open() leaves merged ones to the VXLAN device. */
static __always_inline bool gains_by_shortcut(const struct __sk_buff *skb)
{
	const struct ethhdr *eth = data_of(skb);

	return runtime_of()->shortcuts_out != SHORTCUTS_FOR_ANSWERS ||
	       ((const void *)(eth + 1) <= end_of(skb) && is_answer_mac(eth->h_dest));
}

/* Sends a packet that is ready for the tunnel by its shortcut. Returns a verdict, FOR_TUNNEL, or -1 after an error. */
GLOBAL_SUBPROG int to_shortcut(struct __sk_buff *skb, __be32 node, __u32 vni)
{
	if (!gains_by_shortcut(skb))
		return FOR_TUNNEL;
	const struct tcphdr *tcp = plain_tcp(skb);

	if (!tcp || goes_encrypted(vni))
		return FOR_TUNNEL;
	__u32 hash = ABI_BULK_HASH(node, tcp->source, tcp->dest), slot = ABI_BULK_SLOT(hash);
	struct abi_bulk *b = bpf_map_lookup_elem(&bulk, &slot);

	if (!b || (!b->shortcuts && !skb->gso_size))
		return FOR_TUNNEL;
	struct abi_stream s = { .node = node, .vni = vni, .sport = tcp->source, .dport = tcp->dest };
	int len = read_stream(skb, &s);
	struct abi_shortcut *c = b->shortcuts ? bpf_map_lookup_elem(&shortcuts, &s) : 0;

	if (!c && count_bulk(skb, b, hash))
		bpf_ringbuf_output(&bulk_ring, &s, sizeof(s), 0);
	if (!c || !has_route(skb, s.node) || !takes_shortcut(skb, c, len))
		return FOR_TUNNEL;
	struct tcp_names names = { c->label.port, config.tunnel_port, c->label.tag };

	if (put_nodes(skb, c, s.node) ||
	    rename_tcp(skb, &names, sum_of_ends(&s), fold16((__u64)config.source.w[3] + s.node)))
		return -1;
	return redirect_to_node(s.node);
}

/* Could another node take a task's segment to the outside for one of a shortcut, once it is masqueraded? */
static __always_inline bool poses_as_shortcut(const struct __sk_buff *skb, const struct packet *p)
{
	return p->proto == IPPROTO_TCP && (p->first || half_at(skb, L4_OFF(p) + offsetof(struct tcphdr, urg_ptr)));
}

/* ---- in ---- */

/* With IPsec policies, only the stack knows what may come in clear. */
static __always_inline bool accepts_shortcuts(void)
{
	return runtime_of()->shortcuts_in && !runtime_of()->via_device;
}

/* A cheap test for every incoming packet, after is_tunnelled(). */
static __always_inline bool is_tcp_to_tunnel_port(const struct __sk_buff *skb)
{
	const struct iphdr *ip = data_of(skb) + IP_OFF;
	const struct udphdr *ports = (const void *)(ip + 1);

	return (const void *)(ports + 1) <= end_of(skb) && ports->dest == config.tunnel_port &&
	       ip->protocol == IPPROTO_TCP && skb->protocol == bpf_htons(ETH_P_IP);
}

/* Reads the sender and the label. False: it is ordinary TCP, as for a program that listens on the tunnels' port. */
static __always_inline bool read_label(struct __sk_buff *skb, struct abi_label_key *k, struct iphdr *ip)
{
	pull(skb, TCP4_OFF + sizeof(struct tcphdr));
	const struct tcphdr *tcp = plain_tcp(skb);

	if (!tcp || !tcp->urg_ptr || tcp->urg || bpf_skb_load_bytes(skb, IP_OFF, ip, sizeof(*ip)))
		return false;
	*k = (struct abi_label_key){ ip->saddr, { tcp->source, tcp->urg_ptr } };
	return (ip->daddr == config.source.w[3] || ip->daddr == config.self.w[3]) && is_node(ip->saddr) &&
	       fold16((__u32)bpf_csum_diff(0, 0, (__be32 *)ip, sizeof(*ip), 0)) == 0xffff;
}

/* Makes the packet with the header *ip the frame that the tunnel would have carried. 0 or an error. */
static __always_inline long restore(struct __sk_buff *skb, const struct abi_stream *s, struct iphdr *ip)
{
	struct tcp_names names = { s->sport, s->dport };

	if (rename_tcp(skb, &names, fold16((__u64)ip->saddr + ip->daddr), sum_of_ends(s)) ||
	    set_macs(skb, s->dmac, s->smac))
		return -1;
	ip->tos = s->dscp | (ip->tos & ECN_MASK);
	if (!s->v6) {
		ip->ttl = s->ttl;
		ip->saddr = s->src.w[3];
		ip->daddr = s->dst.w[3];
		return put_ip4(skb, ip);
	}
	struct ipv6hdr ip6 = { .version = 6,
		               .priority = ip->tos >> 4,
		               .flow_lbl = { (__u8)(ip->tos << 4) },
		               .payload_len = bpf_htons((__u16)(bpf_ntohs(ip->tot_len) - sizeof(*ip))),
		               .nexthdr = IPPROTO_TCP,
		               .hop_limit = s->ttl };

	__builtin_memcpy(&ip6.saddr, &s->src, sizeof(s->src));
	__builtin_memcpy(&ip6.daddr, &s->dst, sizeof(s->dst));
	return bpf_skb_change_proto(skb, bpf_htons(ETH_P_IPV6), 0) || put_header(skb, ETH_P_IPV6, &ip6, sizeof(ip6));
}

enum restored { RESTORED, NOT_A_SHORTCUT, NOT_RESTORED };

/* Sets a for RESTORED. During a hand-over the packet stays as it is, for the old program. */
GLOBAL_SUBPROG int from_shortcut(struct __sk_buff *skb, struct arrival *a)
{
	struct abi_label_key k;
	struct iphdr ip;

	if (!a || !read_label(skb, &k, &ip))
		return NOT_A_SHORTCUT;
	const struct abi_stream *s = bpf_map_lookup_elem(&labels, &k);

	if (!s || phase() != PHASE_OWN || !accepts_shortcuts() || restore(skb, s, &ip))
		return NOT_RESTORED;
	*a = (struct arrival){ .node = k.node, .vni = s->vni, .shortcut = true };
	event_add(EVENT_SHORTCUT_IN);
	return RESTORED;
}
