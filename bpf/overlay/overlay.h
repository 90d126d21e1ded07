/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: delivers packets to tasks on their networks, with service addresses translated back. */
#pragma once

#include "bpf/published/ingress.h"
#include "bpf/balance/vip_error.h"

/* Gives a backend's answer the VIP as source that the task connected to. 0, -1 or NOT_KNOWN. */
GLOBAL_SUBPROG int undo_vip(struct __sk_buff *skb, struct packet *p)
{
	if (!p)
		return -1;
	struct abi_flow_key k = {
		.task = p->daddr,
		.peer = p->saddr,
		.tport = p->dport,
		.pport = p->sport,
		.proto = p->proto,
	};
	struct abi_flow *f = proto_get(vip_flows, k.proto == IPPROTO_UDP, &k);
	struct rewrite r = rewrite_of(p);

	if (!f)
		return may_be_older(p) ? NOT_KNOWN : 0;
	if (k.proto == IPPROTO_UDP)
		note_datagram_of_task(f);
	r.saddr = f->dst;
	return rewrite(skb, p, &r);
}

/* Delivers to a task of this node, from a task of who. */
static __always_inline int to_endpoint(struct __sk_buff *skb, struct packet *p, struct abi_endpoint *ep,
                                       const struct abi_who *who)
{
	__u32 ifindex = ep->ifindex;
	__u8 mac[ETH_ALEN] MAC;

	if (!ifindex)
		return drop(DROP_NOT_LOCAL);
	if (ep->ruled) {
		int why = policy_check(skb, p, &ep->who, who, ep->ruled);
		if (why)
			return drop(why);
	}
	copy_mac(mac, ep->mac);
	if (((ep->flags & ENDPOINT_VIP_FLOWS) || phase() == PHASE_COPYING) && has_ports(p) && !p->fragment) {
		int rc = undo_vip(skb, p);
		if (rc)
			return rc == NOT_KNOWN ? rc : drop(DROP_NAT);
		if (p->first) {
			(void)set_macs(skb, mac, 0);
			fragment_note(skb, p, ifindex, 0, 0);
		}
	} else if (p->proto == IPPROTO_ICMP && (ep->flags & ENDPOINT_VIP_FLOWS)) {
		(void)error_from_backend(skb, p); /* other ICMP passes as it is */
	}
	add_net_stats(skb, p, ep->backend, false);
	return to_task(skb, ifindex, mac, false);
}
