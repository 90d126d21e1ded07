/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/wire/neighbour.h"

#include <linux/if_ether.h>
#include <netinet/icmp6.h>
#include <netinet/in.h>

#include "dataplane/probe/checksum.h"

#define ARP_LEN 28
#define ND_LEN 24 /* without options */
#define ND_OPTION 8
#define ND_HOPS 255
#define OVERRIDE 0x20
#define SOLICITED 0x40
#define ARP_REPLY 2

/* Ethernet and IPv4, with the lengths of their addresses. */
static const uint8_t arp_head[] = { 0, 1, 8, 0, ETH_ALEN, 4 };
static const uint8_t no_mac[ETH_ALEN];
static const struct ip_addr nobody;

static void put_be16(struct buf *out, unsigned v)
{
	buf_put_u8(out, (uint8_t)(v >> 8));
	buf_put_u8(out, (uint8_t)v);
}

static void put_ethernet(struct buf *out, const uint8_t *to, const uint8_t *from, unsigned type)
{
	buf_put(out, to, ETH_ALEN);
	buf_put(out, from, ETH_ALEN);
	put_be16(out, type);
}

static void put_arp_request(struct buf *out, const struct ip_addr *sender, const struct ip_addr *target,
                            const uint8_t *mac)
{
	static const uint8_t all[ETH_ALEN] = { 0xff, 0xff, 0xff, 0xff, 0xff, 0xff };
	put_ethernet(out, all, mac, ETH_P_ARP);
	buf_put(out, arp_head, sizeof(arp_head));
	put_be16(out, 1);
	buf_put(out, mac, ETH_ALEN);
	buf_put(out, sender->b + 12, 4);
	buf_put(out, no_mac, ETH_ALEN);
	buf_put(out, target->b + 12, 4);
}

/* to: a multicast address. Writes the checksum into message. */
static void put_icmp6(struct buf *out, const struct ip_addr *from, const struct ip_addr *to, const uint8_t *mac,
                      uint8_t *message, size_t n)
{
	const uint8_t group[ETH_ALEN] = { 0x33, 0x33, to->b[12], to->b[13], to->b[14], to->b[15] };
	const uint8_t head[] = { 0x60, 0, 0, 0, 0, (uint8_t)n, IPPROTO_ICMPV6, ND_HOPS };
	uint16_t sum = checksum_fold(checksum_add(from->b, 16) + checksum_add(to->b, 16) + n + IPPROTO_ICMPV6 +
	                             checksum_add(message, n));
	message[2] = (uint8_t)(~sum >> 8);
	message[3] = (uint8_t)~sum;
	put_ethernet(out, group, mac, ETH_P_IPV6);
	buf_put(out, head, sizeof(head));
	buf_put(out, from, sizeof(*from));
	buf_put(out, to, sizeof(*to));
	buf_put(out, message, n);
}

void neighbour_put_question(struct buf *out, const struct ip_addr *ip, const struct ip_addr *own, const uint8_t mac[6])
{
	const struct ip_addr solicited = { { 0xff, 0x02, [11] = 1, 0xff, ip->b[13], ip->b[14], ip->b[15] } };
	uint8_t message[ND_LEN + ND_OPTION] = { ND_NEIGHBOR_SOLICIT, [ND_LEN] = ND_OPT_SOURCE_LINKADDR, 1 };
	memcpy(message + 8, ip, sizeof(*ip));
	memcpy(message + ND_LEN + 2, mac, ETH_ALEN);
	if (ip_addr_is_v4(ip))
		put_arp_request(out, &nobody, ip, mac);
	else
		put_icmp6(out, own, &solicited, mac, message, ip_addr_is_none(own) ? ND_LEN : sizeof(message));
}

void neighbour_put_lookup(struct buf *out, const struct ip_addr *ip, const uint8_t *to, const struct ip_addr *own,
                          const uint8_t mac[6])
{
	size_t start = out->len;
	if (ip_addr_is_v4(ip))
		put_arp_request(out, own, ip, mac);
	else
		neighbour_put_question(out, ip, own, mac);
	if (to && memcmp(to, no_mac, ETH_ALEN) != 0) /* RFC 6085 allows that for a multicast packet */
		memcpy(out->data + start, to, ETH_ALEN);
}

void neighbour_put_announcement(struct buf *out, const struct ip_addr *ip, const uint8_t mac[6])
{
	static const struct ip_addr all_nodes = { { 0xff, 0x02, [15] = 1 } };
	uint8_t message[ND_LEN + ND_OPTION] = { ND_NEIGHBOR_ADVERT, [4] = OVERRIDE, [ND_LEN] = ND_OPT_TARGET_LINKADDR,
		                                1 };
	memcpy(message + 8, ip, sizeof(*ip));
	memcpy(message + ND_LEN + 2, mac, ETH_ALEN);
	if (ip_addr_is_v4(ip))
		put_arp_request(out, ip, ip, mac);
	else
		put_icmp6(out, ip, &all_nodes, mac, message, sizeof(message));
}

bool neighbour_parse_arp(const uint8_t *p, size_t n, struct neighbour_claim *out)
{
	if (n < ARP_LEN || memcmp(p, arp_head, sizeof(arp_head)) != 0)
		return false;
	*out = (struct neighbour_claim){ .ip.b = { [10] = 0xff, 0xff }, .answers = p[7] == ARP_REPLY };
	memcpy(out->mac, p + 8, ETH_ALEN);
	memcpy(out->ip.b + 12, p + 14, 4);
	return memcmp(p + 14, nobody.b, 4) != 0;
}

bool neighbour_parse_advert(const uint8_t *p, size_t n, struct neighbour_claim *out)
{
	if (n < ND_LEN || p[0] != ND_NEIGHBOR_ADVERT || p[1])
		return false;
	*out = (struct neighbour_claim){ .answers = p[4] & SOLICITED };
	memcpy(&out->ip, p + 8, sizeof(out->ip));
	if (n >= ND_LEN + ND_OPTION && p[ND_LEN] == ND_OPT_TARGET_LINKADDR && p[ND_LEN + 1] == 1)
		memcpy(out->mac, p + ND_LEN + 2, ETH_ALEN);
	return !ip_addr_is_v4(&out->ip);
}
