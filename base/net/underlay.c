/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/underlay.h"

#include "base/core/map.h"

/* Nodes of different releases work together: the names of addresses may never change. */
#define NAME_BITS 27
#define NAME_MASK ((1u << NAME_BITS) - 1)

struct ip_addr underlay_name(const struct ip_addr *addr)
{
	struct ip_addr name = { .b = { [10] = 0xff, [11] = 0xff } }, prefix = *addr;
	if (ip_addr_is_v4(addr))
		return *addr;
	uint32_t low =
		(uint32_t)addr->b[12] << 24 | (uint32_t)addr->b[13] << 16 | (uint32_t)addr->b[14] << 8 | addr->b[15];
	prefix.b[12] &= 0xff & ~(NAME_MASK >> 24);
	prefix.b[13] = prefix.b[14] = prefix.b[15] = 0;
	uint32_t v = 0xf0000000u | ((low ^ (uint32_t)hash64(prefix.b, sizeof(prefix.b))) & NAME_MASK);
	for (int i = 0; i < 4; i++)
		name.b[12 + i] = (uint8_t)(v >> (24 - 8 * i));
	return name;
}

struct ip_addr underlay_nat_name(const char *node_id)
{
	uint64_t h = hash64(node_id, strlen(node_id));
	uint32_t v = UNDERLAY_NAT_RANGE | (uint32_t)(h ^ h >> 32) >> UNDERLAY_NAT_PREFIX;
	return (struct ip_addr){ { [10] = 0xff, 0xff, 0, (uint8_t)(v >> 16), (uint8_t)(v >> 8), (uint8_t)v } };
}

bool underlay_text_is_behind_nat(const char *text)
{
	struct ip_addr ip;
	return text && ip_addr_parse(text, &ip, NULL) == 0 && underlay_is_behind_nat(&ip);
}

int underlay_parse(const char *text, struct ip_addr *name, struct ip_addr *addr)
{
	struct ip_addr ip;
	int rc = ip_addr_parse(text, &ip, NULL);
	if (rc)
		return rc;
	*name = underlay_name(&ip);
	if (addr)
		*addr = ip;
	return 0;
}
