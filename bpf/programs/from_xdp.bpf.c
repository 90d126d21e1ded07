// SPDX-License-Identifier: GPL-2.0-or-later
/*
 * Hook: XDP of the node's own links, in front of from_uplink. Forwards packets of clients to tasks of other nodes, and
 *       those tasks' answers to clients. Everything else passes unchanged.
 */
#define MESH_XDP
#include "bpf/published/xdp.h"

/* Published ports over IPv6, by enum abi_xdp6. */
PROGRAMS(xdp6, XDP6_MAX);

/* ---- to a task of another node ---- */

static __always_inline int on_packet(ctx_t *ctx)
{
	struct packet p;
	struct abi_published port;
	struct abi_runtime *rt;

	if (parse4(ctx, &p) || p.fragment || p.first || !has_ports(&p))
		return CTX_PASS;
	port = port_dialled(&p);
	if (!is_published(port) || port.kind != PORT_MESH)
		return CTX_PASS;
	rt = runtime_of();
	if (!is_own_addr(rt, p.daddr) || !is_for_us(ctx, rt, p.dmac))
		return CTX_PASS;
	struct iphdr *ip = data_of(ctx) + IP_OFF;
	__u16 *check = data_of(ctx) + L4_OFF(&p) + CHECK_OFF(p.proto);
	if ((void *)(ip + 1) > end_of(ctx) || (void *)(check + 1) > end_of(ctx) || is_unfinished(ip, *check))
		return CTX_PASS;
	trace_in(ctx, HOOK_UPLINK);
	return forward(ctx, rt, &p, port);
}

/* ---- a task's answer to a client of ours ---- */

/* Is it an unfragmented TCP or UDP answer from one of this node's addresses, which may come in clear? */
static __always_inline bool is_answer(struct abi_runtime *rt, const struct ethhdr *eth, const struct iphdr *ip)
{
	const void *l4 = ip + 1, *check = l4 + CHECK_OFF(ip->protocol);

	return eth->h_proto == bpf_htons(ETH_P_IP) && is_answer_mac(eth->h_dest) && *(const __u8 *)ip == 0x45 &&
	       !(ip->frag_off & bpf_htons(0x3fff)) && (ip->protocol == IPPROTO_TCP || ip->protocol == IPPROTO_UDP) &&
	       !is_unfinished(ip, *(const __u16 *)check) && is_own_addr(rt, ip->saddr) &&
	       !must_be_secret(port_of(ip->protocol, *(const __be16 *)l4));
}

static __noinline int on_tunnelled(ctx_t *ctx)
{
	void *data = data_of(ctx), *end = end_of(ctx);
	struct iphdr *outer = data + IP_OFF, *ip = data + OUTER_LEN + ETH_HLEN;
	struct ethhdr *eth = data + OUTER_LEN;
	struct vxlan_head *vx = data + OUTER_VXLAN;
	struct abi_runtime *rt = runtime_of();
	struct out_link out;

	if ((void *)(ip + 1) + sizeof(struct tcphdr) > end || by_device(rt) || is_shared(ctx) || !rt->ingress_vni ||
	    !is_outer(ctx, outer, data + OUTER_UDP, vx) || vx->vni != bpf_htonl(rt->ingress_vni << 8))
		return CTX_PASS;
	__be32 node = outer->saddr;
	if (eth->h_proto == bpf_htons(ETH_P_IPV6))
		return TUNNELLED_IPV6;
	if (!is_answer(rt, eth, ip) || !is_node_in_clear(node) || !is_for_us(ctx, rt, data) ||
	    !route_to_client(ctx, rt, ip, &out))
		return CTX_PASS;
	bool udp = ip->protocol == IPPROTO_UDP;
	if (bpf_xdp_adjust_head(ctx, OUTER_LEN))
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
	return send_out(ctx, out.action, out.ifindex, out.macs, ETH_P_IP);
}

SEC("xdp")
int from_xdp(ctx_t *ctx)
{
	__be16 protocol = protocol_of(ctx);

	if (protocol != bpf_htons(ETH_P_IP)) {
		if (protocol == bpf_htons(ETH_P_IPV6))
			bpf_tail_call(ctx, &xdp6, XDP6_CLIENT);
		return CTX_PASS;
	}
	if (!is_tunnelled(ctx))
		return on_packet(ctx);
	int rc = on_tunnelled(ctx);

	if (rc != TUNNELLED_IPV6)
		return rc;
	bpf_tail_call(ctx, &xdp6, XDP6_ANSWER);
	return CTX_PASS;
}

/* During a hand-over only the tc programs can find out which maps know a flow. */
SEC("xdp")
int from_xdp_handover(ctx_t *)
{
	return CTX_PASS;
}

char LICENSE[] SEC("license") = "GPL";
