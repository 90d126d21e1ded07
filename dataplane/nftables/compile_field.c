/* SPDX-License-Identifier: GPL-2.0-or-later */
/* What rules read of a packet and its connection, by the names that nft(8) has for it. */
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stddef.h>
#include <stdio.h>

#include "dataplane/nftables/compile_int.h"

#define LINK FIELD_PAYLOAD, NFT_PAYLOAD_LL_HEADER
#define NETWORK FIELD_PAYLOAD, NFT_PAYLOAD_NETWORK_HEADER
#define TRANSPORT FIELD_PAYLOAD, NFT_PAYLOAD_TRANSPORT_HEADER

static const struct field fields[] = {
	{ "ether daddr", LINK, { VALUE_MAC, 6 }, 0 },
	{ "ether saddr", LINK, { VALUE_MAC, 6 }, 6 },
	{ "ip hdrlength", NETWORK, { VALUE_INTEGER, 1 }, 0, .mask = 0x0f },
	{ "ip ttl", NETWORK, { VALUE_INTEGER, 1 }, offsetof(struct iphdr, ttl) },
	{ "ip protocol", NETWORK, { VALUE_PROTOCOL, 1 }, offsetof(struct iphdr, protocol) },
	{ "ip saddr", NETWORK, { VALUE_IPV4, 4 }, offsetof(struct iphdr, saddr) },
	{ "ip daddr", NETWORK, { VALUE_IPV4, 4 }, offsetof(struct iphdr, daddr) },
	{ "ip6 nexthdr", NETWORK, { VALUE_PROTOCOL, 1 }, offsetof(struct ip6_hdr, ip6_nxt) },
	{ "ip6 hoplimit", NETWORK, { VALUE_INTEGER, 1 }, offsetof(struct ip6_hdr, ip6_hlim) },
	{ "ip6 saddr", NETWORK, { VALUE_IPV6, 16 }, offsetof(struct ip6_hdr, ip6_src) },
	{ "ip6 daddr", NETWORK, { VALUE_IPV6, 16 }, offsetof(struct ip6_hdr, ip6_dst) },
	{ "th sport", TRANSPORT, { VALUE_PORT, 2 }, 0 },
	{ "th dport", TRANSPORT, { VALUE_PORT, 2 }, 2 },
	{ "udp sport", TRANSPORT, { VALUE_PORT, 2 }, 0, IPPROTO_UDP },
	{ "udp dport", TRANSPORT, { VALUE_PORT, 2 }, 2, IPPROTO_UDP },
	{ "tcp sport", TRANSPORT, { VALUE_PORT, 2 }, 0, IPPROTO_TCP },
	{ "tcp dport", TRANSPORT, { VALUE_PORT, 2 }, 2, IPPROTO_TCP },
	{ "tcp flags", TRANSPORT, { VALUE_TCP_FLAGS, 1 }, 13, IPPROTO_TCP },
	{ "icmp type", TRANSPORT, { VALUE_ICMP, 1 }, 0, IPPROTO_ICMP },
	{ "icmpv6 type", TRANSPORT, { VALUE_ICMP6, 1 }, 0, IPPROTO_ICMPV6 },
	{ "iifname", FIELD_META, NFT_META_IIFNAME, { VALUE_IFNAME, 16, true } },
	{ "oifname", FIELD_META, NFT_META_OIFNAME, { VALUE_IFNAME, 16, true } },
	{ "meta iifkind", FIELD_META, NFT_META_IIFKIND, { VALUE_IFNAME, 16, true } },
	{ "meta iif", FIELD_META, NFT_META_IIF, { VALUE_INTEGER, 4, true } },
	{ "meta mark", FIELD_META, NFT_META_MARK, { VALUE_MARK, 4, true } },
	{ "meta priority", FIELD_META, NFT_META_PRIORITY, { VALUE_CLASS, 4, true } },
	{ "meta l4proto", FIELD_META, NFT_META_L4PROTO, { VALUE_PROTOCOL, 1 } },
	{ "meta nftrace", FIELD_META, NFT_META_NFTRACE, { VALUE_INTEGER, 1 } },
	{ "meta pkttype", FIELD_META, NFT_META_PKTTYPE, { VALUE_PACKET_TYPE, 1 } },
	{ "ct state", FIELD_CT, NFT_CT_STATE, { VALUE_CT_STATE, 4, true } },
	{ "ct status", FIELD_CT, NFT_CT_STATUS, { VALUE_CT_STATUS, 4, true } },
	{ "ct direction", FIELD_CT, NFT_CT_DIRECTION, { VALUE_CT_DIRECTION, 1 } },
	{ "ct mark", FIELD_CT, NFT_CT_MARK, { VALUE_MARK, 4, true } },
	{ "ct original zone", FIELD_CT_ORIGINAL, NFT_CT_ZONE, { VALUE_INTEGER, 2, true } },
	{ "ct original ip saddr", FIELD_CT_ORIGINAL, NFT_CT_SRC_IP, { VALUE_IPV4, 4 } },
	{ "ct original ip daddr", FIELD_CT_ORIGINAL, NFT_CT_DST_IP, { VALUE_IPV4, 4 } },
	{ "ct original ip6 saddr", FIELD_CT_ORIGINAL, NFT_CT_SRC_IP6, { VALUE_IPV6, 16 } },
	{ "ct original ip6 daddr", FIELD_CT_ORIGINAL, NFT_CT_DST_IP6, { VALUE_IPV6, 16 } },
	{ "ct original proto-src", FIELD_CT_ORIGINAL, NFT_CT_PROTO_SRC, { VALUE_PORT, 2 } },
	{ "ct original proto-dst", FIELD_CT_ORIGINAL, NFT_CT_PROTO_DST, { VALUE_PORT, 2 } },
	{ "ct reply ip saddr", FIELD_CT_REPLY, NFT_CT_SRC_IP, { VALUE_IPV4, 4 } },
	{ "ct reply ip6 saddr", FIELD_CT_REPLY, NFT_CT_SRC_IP6, { VALUE_IPV6, 16 } },
	{ "ct reply ip6 daddr", FIELD_CT_REPLY, NFT_CT_DST_IP6, { VALUE_IPV6, 16 } },
	{ "fib daddr type", FIELD_ROUTE_TYPE, NFTA_FIB_F_DADDR, { VALUE_ROUTE_TYPE, 4, true } },
	{ "fib saddr type", FIELD_ROUTE_TYPE, NFTA_FIB_F_SADDR, { VALUE_ROUTE_TYPE, 4, true } },
};

/* "@nh,OFFSET,BITS": whole bytes of the network header, four at most, or the upper half of one. */
static bool scan_raw(struct parser *p, struct field *out)
{
	unsigned offset, bits;
	int end = 0;
	if (strncmp(p->word.s, "@nh,", 4) != 0 || sscanf(p->word.s, "@nh,%4u,%2u%n", &offset, &bits, &end) != 2 ||
	    p->word.s[end] || offset % 8 || !bits || bits > 32 || (bits % 8 && bits != 4))
		return false;
	*out = (struct field){
		NULL, NETWORK, { VALUE_INTEGER, (uint8_t)((bits + 7) / 8) }, offset / 8, .mask = bits == 4 ? 0xf0 : 0
	};
	(void)scan_word(p);
	return true;
}

bool scan_field(struct parser *p, struct field *out)
{
	for (size_t i = 0; i < ARRAY_SIZE(fields); i++)
		if (scan_take(p, fields[i].name)) {
			*out = fields[i];
			return true;
		}
	return scan_raw(p, out);
}
