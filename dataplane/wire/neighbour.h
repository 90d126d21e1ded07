/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the packets of ARP and of IPv6's neighbour discovery that the daemon writes and reads itself: questions whether
 *       anybody has an address (RFC 5227, RFC 4861), announcements, and what others say. The holder's kernel writes all
 *       answers. Pure.
 */
#pragma once

#include "base/core/buf.h"
#include "base/net/ip_addr.h"

/*
 * Append a whole Ethernet frame from mac. own: this machine's address on the link. If that is none, an answer of IPv6
 * goes to all machines, and changes their neighbour tables.
 */
void neighbour_put_question(struct buf *out, const struct ip_addr *ip, const struct ip_addr *own, const uint8_t mac[6]);
/* Asks for a neighbour's own address as the kernel would. to: its MAC address; NULL or all zero: not known. */
void neighbour_put_lookup(struct buf *out, const struct ip_addr *ip, const uint8_t *to, const struct ip_addr *own,
                          const uint8_t mac[6]);
void neighbour_put_announcement(struct buf *out, const struct ip_addr *ip, const uint8_t mac[6]);

/* A machine says that it has an address. */
struct neighbour_claim {
	struct ip_addr ip;
	uint8_t mac[6]; /* all zero: it does not say */
	bool answers;   /* it replies to a question */
	bool solicits;  /* the address is only the source of a solicitation, which a node may send without holding it */
};
/*
 * Foreign bytes: an ARP packet without its Ethernet header, and an ICMPv6 message. False: it claims nothing. Both read
 * only fields at fixed places, so an advertisement has a MAC address only if that is its first option.
 */
bool neighbour_parse_arp(const uint8_t *p, size_t n, struct neighbour_claim *out);
bool neighbour_parse_advert(const uint8_t *p, size_t n, struct neighbour_claim *out);
