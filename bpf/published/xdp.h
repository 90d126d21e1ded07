/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: sends frames from an XDP program. Everything that can fail is checked before a frame is changed: one that
 *       cannot be sent passes up unchanged, and the tc program behind handles it.
 * Sums: a frame from a socket of this machine (through a veth pair) may have an unfinished transport checksum, and no
 *       device here finishes it: is_unfinished().
 */
#pragma once

#include "bpf/published/listeners.h"

/*
 * Jiffies for which a CPU caches the route to a node: looking up route and neighbour takes half of a packet's time.
 * When a neighbour's MAC changes, packets are lost for so long; changes by userspace take effect at once.
 */
#define ROUTE_JIFFIES 64

struct out_link {
	__u32 ifindex;
	__u32 mtu;                                           /* of the route; set by route_to() */
	int action;                                          /* of action_for() */
	__u8 macs[2 * ETH_ALEN] __attribute__((aligned(4))); /* destination and source */
};

/* One link is cached in runtime and needs no lookup. */
static __always_inline struct abi_link *link_of(struct abi_runtime *rt, __u32 ifindex)
{
	return rt->link_ifindex == ifindex ? &rt->link : bpf_map_lookup_elem(&links, &ifindex);
}

/* Is the frame addressed to its device? A promiscuous one receives others, too. */
static __always_inline bool is_for_us(const ctx_t *ctx, struct abi_runtime *rt, const void *dmac)
{
	struct abi_link *l = link_of(rt, device_of(ctx));

	return l && same_mac(l->mac, dmac);
}

/* How XDP sends by a device: XDP_TX or XDP_REDIRECT. XDP_PASS: it cannot. */
static __always_inline int action_for(const ctx_t *ctx, struct abi_runtime *rt, __u32 ifindex)
{
	const struct abi_link *l = link_of(rt, ifindex);

	if (!l)
		return XDP_PASS;
	if ((l->flags & LINK_TX) && ifindex == device_of(ctx))
		return XDP_TX;
	return l->flags & LINK_REDIRECT ? XDP_REDIRECT : XDP_PASS;
}

/* Looks up a route. False: none, no known neighbour, or XDP cannot send there. */
static __always_inline bool look_up(ctx_t *ctx, struct abi_runtime *rt, struct bpf_fib_lookup *fib,
                                    struct out_link *out)
{
	if (bpf_fib_lookup(ctx, fib, sizeof(*fib), 0) != BPF_FIB_LKUP_RET_SUCCESS)
		return false;
	out->ifindex = fib->ifindex;
	out->mtu = fib->mtu_result;
	copy_mac(out->macs, fib->dmac);
	copy_mac(out->macs + ETH_ALEN, fib->smac);
	out->action = action_for(ctx, rt, out->ifindex);
	return out->action != XDP_PASS;
}

/* For IPv4 packets of len bytes, as if this host sent them. */
static __always_inline bool route_to(ctx_t *ctx, struct abi_runtime *rt, __be32 src, __be32 dst, __u16 len,
                                     struct out_link *out)
{
	struct bpf_fib_lookup fib = {
		.family = AF_INET,
		.tot_len = len,
		.ipv4_src = src,
		.ipv4_dst = dst,
		.ifindex = config.lo_ifindex,
	};

	return look_up(ctx, rt, &fib, out);
}

/* For an answer with ports and without IP options: the route that to_client() in bpf/packet/route.h finds. */
static __always_inline bool route_to_client(ctx_t *ctx, struct abi_runtime *rt, const struct iphdr *ip,
                                            struct out_link *out)
{
	const __be16 *ports = (const void *)(ip + 1);
	struct bpf_fib_lookup fib = {
		.family = AF_INET,
		.l4_protocol = ip->protocol,
		.sport = ports[0],
		.dport = ports[1],
		.tot_len = bpf_ntohs(ip->tot_len),
		.tos = ip->tos,
		.ipv4_src = ip->saddr,
		.ipv4_dst = ip->daddr,
		.ifindex = config.lo_ifindex,
	};

	return look_up(ctx, rt, &fib, out);
}

/* Fills a cache entry from the kernel's routes and neighbours. */
static __noinline bool learn_route(ctx_t *ctx, struct abi_xdp_route *r, __be32 node, __u32 generation)
{
	struct abi_runtime *rt = runtime_of();
	struct abi_node *n = node_of(node);
	struct out_link out;

	r->node = 0;
	if (!n || !n->ifindex || (n->flags & NODE_SEND_ENCRYPTED) ||
	    !route_to(ctx, rt, config.source.w[3], n->next_hop, 1, &out) || out.ifindex != n->ifindex)
		return false;
	r->in = device_of(ctx);
	r->generation = generation;
	r->ifindex = out.ifindex;
	r->mtu = out.mtu < n->mtu ? out.mtu : n->mtu;
	r->until = bpf_jiffies64() + ROUTE_JIFFIES;
	copy_macs(r->dmac, out.macs);
	r->node = node;
	return true;
}

/* Finds the route to a node. NULL: the stack has to send the frame. */
static __always_inline const struct abi_xdp_route *route_to_node(ctx_t *ctx, struct abi_runtime *rt, __be32 node)
{
	__u32 i = node * 0x9e3779b1U >> 24, generation = *(volatile __u32 *)&rt->route_generation;
	struct abi_xdp_route *r = bpf_map_lookup_elem(&xdp_routes, &i);

	if (!r)
		return 0;
	if ((r->node != node || r->in != device_of(ctx) || r->generation != generation ||
	     bpf_jiffies64() >= r->until) &&
	    !learn_route(ctx, r, node, generation))
		return 0;
	return len_of(ctx) + OUTER_LEN - ETH_HLEN <= r->mtu ? r : 0;
}

/* action: as action_for() returns it. macs: destination and source. */
static __always_inline int send_out(ctx_t *ctx, int action, __u32 ifindex, const void *macs, __u16 ethertype)
{
	struct ethhdr *eth = data_of(ctx);

	if ((void *)(eth + 1) > end_of(ctx))
		return drop(DROP_MALFORMED);
	copy_macs(eth, macs);
	eth->h_proto = bpf_htons(ethertype);
	return action == XDP_TX ? XDP_TX : (int)bpf_redirect(ifindex, 0);
}

/* ---- to a task of another node ---- */

/* Are tunnels left to a device: to VXLAN's, or to WireGuard's? */
static __always_inline bool by_device(const struct abi_runtime *rt)
{
	return rt->via_device || (rt->ingress_vni & ABI_VNI_ENCRYPTED);
}

static __always_inline int to_node(ctx_t *ctx, struct abi_runtime *rt, const struct abi_xdp_route *r, int action)
{
	struct abi_events *ev = events_of();

	if (ev) {
		ev->n[EVENT_INGRESS]++;
		ev->n[EVENT_XDP]++;
	}
	trace_node(ctx, r->node, rt->ingress_vni);
	if (bpf_xdp_adjust_head(ctx, -OUTER_LEN) ||
	    write_outer(ctx, r->node, rt->ingress_vni, next_id(ev, packets_of(ctx))))
		return drop(DROP_TUNNEL);
	return send_out(ctx, action, r->ifindex, r->dmac, ETH_P_IP);
}

/* Sends a client's packet to a published port on to a task of another node. What tc has to do passes. */
static __always_inline int forward(ctx_t *ctx, struct abi_runtime *rt, struct packet *p, struct abi_published port)
{
	struct origin o = { .hops = 1 };
	struct choice c = {};
	struct dialled d = { .c = &c };
	int rc = dial(ctx, p, port, &o, &d);

	if (rc != DIALLED)
		return rc;
	if (!d.t.node || (d.s && (d.s->flags & SERVICE_ENCRYPTED)) || by_device(rt) || too_big(ctx, p, rt->tunnel_mtu))
		return CTX_PASS;
	const struct abi_xdp_route *r = route_to_node(ctx, rt, d.t.node);
	int action = r ? action_for(ctx, rt, r->ifindex) : XDP_PASS;

	if (action == XDP_PASS)
		return CTX_PASS;
	if (d.s)
		take_choice(d.s, p, &c);
	rc = address_to(ctx, &d.t, &o);
	return rc == DIALLED ? to_node(ctx, rt, r, action) : rc;
}
