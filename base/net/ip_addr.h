/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: IP addresses as values, parsed from and written as text. Pure. Network byte order. */
#pragma once

#include <stdint.h>
#include <string.h>

#include "base/core/err.h"
#include "base/core/map.h"

/* An IPv6 address; IPv4 as ::ffff:a.b.c.d. All zero: none. */
struct ip_addr {
	uint8_t b[16];
};

struct ip_addrs VEC(struct ip_addr);
static inline bool ip_addrs_have(const struct ip_addrs *all, const struct ip_addr *ip)
{
	for (size_t i = 0; i < all->len; i++)
		if (memcmp(&all->data[i], ip, sizeof(*ip)) == 0)
			return true;
	return false;
}

/* MESH_E_INVALID. "10.0.1.5/24" sets *prefix (nullable; 32/128 without one). */
[[nodiscard]] int ip_addr_parse(const char *text, struct ip_addr *out, unsigned *prefix);
#define IP_ADDR_TEXT_MAX 46
const char *ip_addr_format(const struct ip_addr *ip, char out[IP_ADDR_TEXT_MAX]);
static inline bool ip_addr_is_v4(const struct ip_addr *ip)
{
	static const uint8_t prefix[12] = { 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff };
	return memcmp(ip->b, prefix, 12) == 0;
}

static inline bool ip_addr_is_loopback(const struct ip_addr *ip)
{
	static const struct ip_addr one = { .b = { [15] = 1 } };
	return ip_addr_is_v4(ip) ? ip->b[12] == 127 : memcmp(ip, &one, sizeof(one)) == 0;
}
/* False also for a text that is no address. */
static inline bool ip_text_is_loopback(const char *text)
{
	struct ip_addr ip;
	return !ip_addr_parse(text, &ip, NULL) && ip_addr_is_loopback(&ip);
}
/*
 * Networks with IPv6 have a prefix of at most IP_ADDR_NET6_BITS bits. The IPv6 address of a task or service there is the
 * prefix and then its IPv4 address; the gateway's is PREFIX::1. The prefix is held as an address, all zero: no IPv6.
 */
#define IP_ADDR_NET6_BITS 96
/* "fd00::/64"; NULL or "": none. bits is nullable. MESH_E_INVALID. */
[[nodiscard]] int ip_addr_parse_net6(const char *subnet6, struct ip_addr *net6, unsigned *bits);
/* Are the first bits of both the same? */
bool ip_addr_same_prefix(const struct ip_addr *a, const struct ip_addr *b, unsigned bits);
/* subnet: "10.0.0.0/8". False also for a text that is none. */
bool ip_addr_in_subnet(const struct ip_addr *ip, const char *subnet);
/* Does the Internet not route it? That includes the addresses of carriers' NAT and of links. */
bool ip_addr_is_private(const struct ip_addr *ip);
static inline bool ip_addr_is_none(const struct ip_addr *ip)
{
	static const struct ip_addr none;
	return memcmp(ip, &none, sizeof(none)) == 0;
}
/* The IPv6 address of v4 on that network; none if it has no IPv6. */
static inline struct ip_addr ip_addr_in6(const struct ip_addr *net6, const struct ip_addr *v4)
{
	struct ip_addr out = *net6;
	if (!ip_addr_is_none(net6))
		memcpy(out.b + 12, v4->b + 12, 4);
	return out;
}
/* The IPv4 address of v6; false if that is no address of the network. */
static inline bool ip_addr_from6(const struct ip_addr *net6, const struct ip_addr *v6, struct ip_addr *v4)
{
	if (ip_addr_is_none(net6) || memcmp(net6->b, v6->b, 12) != 0)
		return false;
	*v4 = (struct ip_addr){ .b = { [10] = 0xff, [11] = 0xff } };
	memcpy(v4->b + 12, v6->b + 12, 4);
	return true;
}
