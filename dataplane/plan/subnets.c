/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/subnets.h"

void subnets_of(const struct ebpf_network *n, struct subnets *out)
{
	if (!network_is_bridge(n) || !ip_addr_is_v4(&n->subnet)) {
		vec_push(out, ((struct subnet){ n->subnet, n->prefix }));
		return;
	}
	/* Each has the addresses whose first bit that differs from the gateway's is its last one. */
	struct ip_addr ip = n->gateway;
	for (unsigned bit = 128; bit-- > 96 + n->prefix;) {
		uint8_t mask = (uint8_t)(0x80 >> bit % 8);
		ip.b[bit / 8] ^= mask;
		vec_push(out, ((struct subnet){ ip, bit + 1 - 96 }));
		ip.b[bit / 8] &= (uint8_t)~mask;
	}
}
