/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: IPv6 extension headers. */
#pragma once

#include "bpf/packet/packet.h"

struct extension {
	__u8 next, words; /* length beyond the first 8 bytes, in units of 8 */
	__be16 at;        /* fragments: offset and flags */
	__be32 id;
};
#define EXTENSIONS_MAX 4

/* Finds the transport header behind extension headers. 0; -1: there is none that we know, or not this near. */
SUBPROG int skip_extensions(struct __sk_buff *skb, struct packet *p)
{
	struct extension h;

	for (int i = 0; i < EXTENSIONS_MAX && !has_ports(p) && !p->fragment; i++) {
		if (p->l4 > 0x7f || bpf_skb_load_bytes(skb, L4_OFF(p), &h, sizeof(h)))
			return -1;
		if (p->proto == IPPROTO_FRAGMENT) {
			p->fragment = (h.at & bpf_htons(0xfff8)) != 0;
			p->first = !p->fragment && (h.at & bpf_htons(1));
			p->id = (__be16)(h.id ^ h.id >> 16);
			h.words = 0;
		} else if (p->proto != IPPROTO_HOPOPTS && p->proto != IPPROTO_DSTOPTS && p->proto != IPPROTO_ROUTING) {
			return -1;
		}
		p->proto = h.next;
		p->l4 += 8 + h.words * 8;
	}
	if (p->l4 > 0x7f - sizeof(struct tcphdr))
		return -1;
	pull(skb, L4_OFF(p) + sizeof(struct tcphdr));
	return 0;
}
