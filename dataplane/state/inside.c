/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/inside.h"

/* The first of each protocol has the unspecified address, and that of IPv6 has its loopback too. */
static const char *const special[] = { "0.0.0.0/8", "127.0.0.0/8", "169.254.0.0/16", "224.0.0.0/3",
	                               "::/32",     "fe80::/10",   "ff00::/8" };

static void add(struct dp_inside *all, const char *text)
{
	struct dp_inside_range r;
	if (ip_addr_parse(text, &r.net, &r.bits))
		return;
	r.bits += ip_addr_is_v4(&r.net) ? 96 : 0;
	vec_push(all, r);
}

struct dp_inside dp_inside_of(const struct str_list *cluster)
{
	struct dp_inside all = { 0 };
	for (size_t i = 0; i < ARRAY_SIZE(special); i++)
		add(&all, special[i]);
	for (size_t i = 0; i < cluster->n; i++)
		add(&all, cluster->v[i]);
	return all;
}

bool dp_inside_has(const struct dp_inside *all, const struct ip_addr *addr)
{
	VEC_EACH(all, const struct dp_inside_range, r)
		if (ip_addr_is_v4(&r->net) == ip_addr_is_v4(addr) && ip_addr_same_prefix(&r->net, addr, r->bits))
			return true;
	return false;
}
