/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/local.h"

#include <arpa/inet.h>

#include "base/mem.h"

/*
 * From the address space of carriers (RFC 6598) and that for benchmarks (RFC 2544): dockerd and home networks use
 * neither.
 */
static const char *const others[] = { "100.126.0.0/16", "100.125.0.0/16", "198.18.0.0/16" };

static uint32_t v4(const struct ip_addr *ip)
{
	uint32_t x;
	memcpy(&x, ip->b + 12, 4);
	return ntohl(x);
}

static void put_v4(struct ip_addr *ip, uint32_t x)
{
	x = htonl(x);
	memcpy(ip->b + 12, &x, 4);
}

int local_parse(const char *subnet, struct ebpf_network *n, struct mesh_err *err)
{
	if (ip_addr_parse(subnet, &n->subnet, &n->prefix) != 0 || !ip_addr_is_v4(&n->subnet) || n->prefix < 8 ||
	    n->prefix > 29)
		return mesh_fail(err, MESH_E_INVALID, "local subnet '%s': an IPv4 subnet of /8 to /29 is needed",
		                 subnet);
	put_v4(&n->subnet, v4(&n->subnet) & ~0u << (32 - n->prefix));
	n->gateway = n->subnet;
	put_v4(&n->gateway, v4(&n->subnet) + 1);
	return 0;
}

static bool overlap(const struct ebpf_network *n, const struct kern_route *r)
{
	unsigned bits = r->prefix < n->prefix ? r->prefix : n->prefix;
	return ip_addr_is_v4(&r->dst) && r->prefix && ((v4(&n->subnet) ^ v4(&r->dst)) & ~0u << (32 - bits)) == 0;
}

/* Does n overlap no route of others? *used: a task from before a restart has an address in it. */
static bool is_free(const struct kern_routes *routes, uint8_t own, const struct ebpf_network *n, bool *used)
{
	bool ok = true;
	*used = false;
	for (size_t i = 0; i < routes->len; i++) {
		const struct kern_route *r = &routes->data[i];
		if (!overlap(n, r))
			continue;
		/* The subnet's own address is the stand-in of dp_firewall.c. */
		*used |= r->protocol == own && r->prefix == 32 && v4(&r->dst) != v4(&n->subnet);
		ok &= r->protocol == own;
	}
	return ok;
}

void local_choose(const struct kern_routes *routes, uint8_t own, struct ebpf_network *n)
{
	struct ebpf_network best = *n, x = *n;
	bool used, found = is_free(routes, own, n, &used);
	for (size_t i = 0; i < ARRAY_SIZE(others) && !used; i++) {
		if (local_parse(others[i], &x, NULL))
			continue;
		bool ok = is_free(routes, own, &x, &used);
		if (used || (ok && !found))
			best = x;
		found |= ok;
	}
	*n = best;
}

bool local_is_taken(const struct kern_routes *routes, uint8_t own, const struct ebpf_network *n)
{
	VEC_EACH(routes, const struct kern_route, r)
		if (r->protocol != own && r->prefix >= n->prefix && overlap(n, r))
			return true;
	return false;
}
