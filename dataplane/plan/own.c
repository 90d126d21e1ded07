/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/own.h"

#define PREFIX_MIN 8

bool own_is_for_clients(const struct ip_addr *ip)
{
	return !ip_addr_is_loopback(ip) && !(ip->b[0] == 0xfe && ip->b[1] >> 6 == 2);
}

/* Counted in the 16 bytes of an address. */
static unsigned bits_of(const struct own_range *r)
{
	return !r->prefix ? 128 : r->prefix + (ip_addr_is_v4(&r->ip) ? 96 : 0);
}

static bool covers(const struct own_range *a, const struct own_range *b)
{
	return ip_addr_is_v4(&a->ip) == ip_addr_is_v4(&b->ip) && bits_of(a) <= bits_of(b) &&
	       ip_addr_same_prefix(&a->ip, &b->ip, bits_of(a));
}

void own_add(struct own_ranges *all, const struct ip_addr *ip, unsigned prefix)
{
	struct own_range r = { *ip, prefix == (ip_addr_is_v4(ip) ? 32 : 128) ? 0 : prefix };
	if (!own_is_for_clients(ip) || prefix < PREFIX_MIN)
		return;
	for (size_t i = all->len; i-- > 0;) {
		if (covers(&all->data[i], &r))
			return;
		if (covers(&r, &all->data[i]))
			vec_remove(all, i);
	}
	vec_push(all, r);
}
