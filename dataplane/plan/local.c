/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/plan/local.h"

#include <arpa/inet.h>

#include "base/core/mem.h"

/*
 * Firewalls know containers by their private addresses, so such subnets come first. They are small, because they hide
 * machines with the same addresses from tasks. dockerd never takes the first by itself, and the second last of all.
 * The rest is from the address spaces of carriers (RFC 6598) and of benchmarks (RFC 2544).
 */
static const struct {
	const char *subnet;
	bool private;
} others[] = {
	{ "172.16.240.0/20", true }, { "192.168.248.0/21", true }, { "100.126.0.0/16" },
	{ "100.125.0.0/16" },        { "198.18.0.0/16" },
};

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

/* What the routes say about a subnet. */
struct use {
	bool foreign; /* another program has a route there */
	bool tasks;   /* a task from before a restart has an address in it */
	bool claimed; /* it has our route to its own address (parts/subnets) */
};

static struct use use_of(const struct kern_routes *routes, uint8_t own, const struct ebpf_network *n)
{
	struct use u = { 0 };
	for (size_t i = 0; i < routes->len; i++) {
		const struct kern_route *r = &routes->data[i];
		if (!overlap(n, r))
			continue;
		if (r->protocol != own)
			u.foreign = true;
		else if (r->prefix == 32 && v4(&r->dst) == v4(&n->subnet))
			u.claimed = true;
		else if (r->prefix == 32)
			u.tasks = true;
	}
	return u;
}

void local_choose(const struct kern_routes *routes, uint8_t own, struct ebpf_network *n)
{
	struct ebpf_network best = *n, x = *n;
	struct use u = use_of(routes, own, n);
	bool found = !u.foreign, running = u.tasks;
	for (size_t i = 0; i < ARRAY_SIZE(others) && !running; i++) {
		if (local_parse(others[i].subnet, &x, NULL))
			continue;
		u = use_of(routes, own, &x);
		/* Tasks in a private subnet without the claim belong to a network of the user. */
		if (others[i].private && u.tasks && !u.claimed)
			continue;
		running = u.tasks;
		if (running || (!u.foreign && !found))
			best = x;
		found |= !u.foreign;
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
