// SPDX-License-Identifier: GPL-2.0-or-later
#include "dataplane/drivers/ebpf/internal.h"

uint32_t addr_prefix(const struct ip_addr *ip, unsigned prefix)
{
	return ip_addr_is_v4(ip) ? prefix + 96 : prefix;
}

struct abi_addr addr_mask(uint32_t prefix)
{
	struct ip_addr m = {};

	for (uint32_t i = 0; i < prefix && i < 128; i++)
		m.b[i / 8] |= (uint8_t)(0x80 >> (i % 8));
	return ebpf_addr(&m);
}

struct abi_addr addr_masked(const struct abi_addr *a, uint32_t prefix)
{
	struct abi_addr mask = addr_mask(prefix), r;

	for (int i = 0; i < 4; i++)
		r.w[i] = a->w[i] & mask.w[i];
	return r;
}
