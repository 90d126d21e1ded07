// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: XDP, published ports over IPv6. from_xdp hands over to these by "xdp6", which is empty until the ingress network
 *       has IPv6. They forward what from_xdp forwards of IPv4. Packets with extension headers pass unchanged.
 */
#define MESH_XDP
#define MESH_IPV6
#include "bpf/published/xdp.h"

/* Parses a TCP or UDP packet whose checksum is finished. 0 or -1. */
static __always_inline int parse(ctx_t *ctx, struct packet *p)
{
	struct ipv6hdr *ip = parse_ip6(ctx, p);
	struct abi_runtime *rt = runtime_of();

	if (!ip || !has_ports(p) || parse_ports(ctx, p))
		return -1;
	__u16 *check = (void *)(ip + 1) + CHECK_OFF(p->proto);
	if ((void *)(check + 1) > end_of(ctx) || is_unfinished6(ip, *check))
		return -1;
	p->df = 1;
	p->src = ip->saddr;
	p->dst = ip->daddr;
	p->saddr = name_of6(rt, &p->src);
	p->daddr = name_of6(rt, &p->dst);
	return 0;
}

static __always_inline bool is_link_local(const struct in6_addr *a)
{
	return (a->in6_u.u6_addr32[0] & bpf_htonl(0xffc00000)) == bpf_htonl(0xfe800000);
}

/* A client's packet to a task of another node. */
SEC("xdp")
int xdp_client6(ctx_t *ctx)
{
	struct abi_runtime *rt = runtime_of();
	struct abi_published port;
	struct packet p;

	trace_in(ctx, HOOK_UPLINK);
	if (parse(ctx, &p))
		return CTX_PASS;
	port = port_dialled(&p);
	if (!is_published(port) || port.kind != PORT_MESH || !is_host_addr6(&p.dst) || is_link_local(&p.src) ||
	    !is_for_us(ctx, rt, p.dmac))
		return CTX_PASS;
	return forward(ctx, rt, &p, port);
}

static __always_inline bool route_to6(ctx_t *ctx, struct abi_runtime *rt, const struct ipv6hdr *ip,
                                      struct out_link *out)
{
	/* As to_client6() in bpf/packet/route.h. */
	const __be16 *ports = (const void *)(ip + 1);
	struct bpf_fib_lookup fib = { .family = AF_INET6,
		                      .l4_protocol = ip->nexthdr,
		                      .sport = ports[0],
		                      .dport = ports[1],
		                      .tot_len = bpf_ntohs(ip->payload_len) + sizeof(*ip),
		                      .ifindex = config.vxlan_ifindex };

	__builtin_memcpy(fib.ipv6_src, &ip->saddr, 16);
	__builtin_memcpy(fib.ipv6_dst, &ip->daddr, 16);
	return look_up(ctx, rt, &fib, out);
}

/* Is it a TCP or UDP answer from one of this node's addresses, which may come in clear? */
static __always_inline bool is_answer(const struct ethhdr *eth, const struct ipv6hdr *ip)
{
	const void *l4 = ip + 1, *check = l4 + CHECK_OFF(ip->nexthdr);

	return is_answer_mac(eth->h_dest) && ip->version == 6 &&
	       (ip->nexthdr == IPPROTO_TCP || ip->nexthdr == IPPROTO_UDP) &&
	       !is_unfinished6(ip, *(const __u16 *)check) && is_host_addr6(&ip->saddr) &&
	       !must_be_secret(port_of(ip->nexthdr, *(const __be16 *)l4));
}

/* A task's answer to a client of ours, in a tunnel. */
SEC("xdp")
int xdp_answer6(ctx_t *ctx)
{
	void *data = data_of(ctx), *end = end_of(ctx);
	struct iphdr *outer = data + IP_OFF;
	struct ethhdr *eth = data + OUTER_LEN;
	struct ipv6hdr *ip = (void *)(eth + 1);
	struct vxlan_head *vx = data + OUTER_VXLAN;
	struct abi_runtime *rt = runtime_of();
	struct out_link out;

	if ((void *)(ip + 1) + sizeof(struct tcphdr) > end || by_device(rt) || is_shared(ctx) || !rt->ingress_vni ||
	    !is_outer(ctx, outer, data + OUTER_UDP, vx) || vx->vni != bpf_htonl(rt->ingress_vni << 8))
		return CTX_PASS;
	__be32 node = outer->saddr;
	bool udp = ip->nexthdr == IPPROTO_UDP;
	if (!is_answer(eth, ip) || !is_node_in_clear(node) || !is_for_us(ctx, rt, data) ||
	    !route_to6(ctx, rt, ip, &out) || bpf_xdp_adjust_head(ctx, OUTER_LEN))
		return CTX_PASS;
	if (udp)
		note_listener(ctx);
	struct abi_events *ev = events_of();
	if (ev) {
		ev->n[EVENT_DECAP]++;
		ev->n[EVENT_XDP]++;
	}
	trace_arrival(ctx, node, rt->ingress_vni);
	trace_out(ctx, VERDICT_OUT, out.ifindex);
	return send_out(ctx, out.action, out.ifindex, out.macs, ETH_P_IPV6);
}

char LICENSE[] SEC("license") = "GPL";
