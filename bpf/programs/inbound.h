/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the program for packets from other nodes, and for those that may be for a published port. The programs at the
 *       devices end in a tail call of it, so the verifier checks this code once for all of them.
 */
#pragma once

#include "bpf/tunnel/arrival.h"
#include "bpf/outside/egress.h"

static __always_inline struct origin origin_at(enum abi_entry entry, const struct packet *p)
{
	if (entry == ENTRY_LO)
		return (struct origin){ .egress = 1, .mac_flags = is_loopback(p->saddr) ? MAC_MASQ : 0 };
	return (struct origin){ .hops = 1, .mac_flags = entry == ENTRY_TASK ? MAC_MASQ : 0 };
}

GLOBAL_SUBPROG int to_port(struct __sk_buff *skb)
{
	struct packet p;

	if (skb->protocol != bpf_htons(ETH_P_IP) || parse4(skb, &p) || !has_ports(&p))
		return TC_ACT_UNSPEC;
	struct abi_published port = port_dialled(&p);

	if (!is_published(port))
		return TC_ACT_UNSPEC;
	struct origin o = origin_at(skb->cb[CB_ENTRY], &p);

	if (!is_host_addr(p.daddr) && !(o.egress && is_loopback(p.daddr)))
		return TC_ACT_UNSPEC;
	if (port.kind == PORT_HOST && is_outside(&o) && is_for_former_holder(&p, port.target))
		return TC_ACT_UNSPEC;
	return take_in(skb, &p, port, &o);
}

static __always_inline int from_client(struct __sk_buff *skb)
{
	enum abi_entry entry = skb->cb[CB_ENTRY];

	if (is_traced() && entry != ENTRY_TASK)
		report_in(skb, entry == ENTRY_LO ? HOOK_LO : HOOK_UPLINK);
	switch (special(skb)) {
	case SPECIAL_ICMP:
		return icmp_take_in(skb);
	case SPECIAL_IPV6:
		bpf_tail_call(skb, &clients6, 0);
		return TC_ACT_UNSPEC;
	case SPECIAL_FRAGMENT: /* an unknown one passes, because -1 is TC_ACT_UNSPEC */
		return fragment_follow(skb, skb->ifindex, entry == ENTRY_LO);
	default:
		return to_port(skb);
	}
}

static __always_inline int inbound_path(struct __sk_buff *skb)
{
	if (skb->cb[CB_VNI] == NO_TUNNEL)
		return trace_pass(skb, from_client(skb));
	struct arrival a = { .node = skb->cb[CB_NODE], .vni = skb->cb[CB_VNI], .secret = skb->cb[CB_SECRET] };

	trace_arrival(skb, a.node, a.secret ? a.vni | ABI_BY_WIREGUARD : a.vni);
	if (is_traced() && skb->cb[CB_SHORTCUT])
		trace_note(EVENT_SHORTCUT_IN);
	if (a.secret && (a.vni & ~ABI_VNI_ENCRYPTED) == ingress_vni())
		a.vni = ingress_vni();
	return a.vni == ABI_EGRESS_VNI && skb->cb[CB_ENTRY] != ENTRY_UPLINK ? egress_arrived(skb, &a)
	                                                                    : arrived(skb, &a);
}

SEC("tc")
int inbound(struct __sk_buff *skb)
{
	return inbound_path(skb);
}

SEC("tc")
int inbound_handover(struct __sk_buff *skb)
{
	int rc = inbound_path(skb);

	return or_before(skb, rc, skb->cb[CB_ENTRY]);
}

/* It returns only after the maps were unpinned. */
static __always_inline int to_inbound(struct __sk_buff *skb, enum abi_entry entry, const struct arrival *a)
{
	note_way_in(skb, entry, a);
	/* inbound() would only trace these, and pass them on. */
	if (skb->protocol == bpf_htons(ETH_P_IPV6) && !is_traced() && (!a || is_of_ingress(a)))
		bpf_tail_call_static(skb, &clients6, 0);
	bpf_tail_call_static(skb, &inbound_prog, 0);
	return a ? TC_ACT_SHOT : TC_ACT_UNSPEC;
}
