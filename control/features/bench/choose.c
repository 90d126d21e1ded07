/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/bench/choose.h"

#include "base/core/mem.h"
#include "base/net/ip_addr.h"
#include "control/features/bench/messages.h"
#include "control/model/objects/network.h"

static bool is_ready(const struct md_node *n)
{
	const char *addr = md_node_data_path(n);
	return n->status.state == MD_NODE_READY && addr && *addr;
}

static int find_ready(const struct store *s, const char *ref, const struct md_node **out, struct mesh_err *err)
{
	const void *found;
	int rc = store_find(s, STORE_NODE, ref, &found, err);
	if (rc)
		return rc;

	*out = found;
	if (!is_ready(*out))
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "node %s is not ready: name two that \"meshctl node ls\" shows as Ready",
		                 md_node_name(*out));
	return 0;
}

static int find_other(const struct store *s, struct bench_pair *pair, struct mesh_err *err)
{
	STORE_EACH(s, STORE_NODE, struct md_node, n)
		if (n != pair->from && is_ready(n) &&
		    (!pair->to || strcmp(md_node_name(n), md_node_name(pair->to)) < 0))
			pair->to = n;
	if (!pair->to)
		return mesh_fail(err, MESH_E_CONFLICT,
		                 "a measurement needs two nodes, and only %s is ready: join or start another",
		                 md_node_name(pair->from));
	return 0;
}

int bench_choose_nodes(const struct store *s, const char *self, const char *from, const char *to,
                       struct bench_pair *out, struct mesh_err *err)
{
	*out = (struct bench_pair){ 0 };
	if (!*from != !*to)
		return mesh_fail(err, MESH_E_INVALID, "name two nodes, or none");

	int rc = find_ready(s, *from ? from : self, &out->from, err);
	if (rc)
		return rc;
	rc = *to ? find_ready(s, to, &out->to, err) : find_other(s, out, err);
	if (rc)
		return rc;
	if (out->from == out->to)
		return mesh_fail(err, MESH_E_INVALID, "both names mean node %s: name two different nodes",
		                 md_node_name(out->to));
	return 0;
}

static bool overlaps(const struct ip_addr *ours, const char *subnet)
{
	struct ip_addr theirs;
	unsigned prefix;
	if (!subnet || ip_addr_parse(subnet, &theirs, &prefix) || !ip_addr_is_v4(&theirs))
		return false;
	/* The halves of the default route, which a VPN sets, say nothing about the addresses in use. */
	return prefix > 1 && ip_addr_same_prefix(ours, &theirs, 96 + (prefix < BENCH_PREFIX ? prefix : BENCH_PREFIX));
}

static bool has_route(const struct md_node *n, const struct ip_addr *ours)
{
	for (size_t i = 0; i < n->description.underlay.n; i++)
		if (overlaps(ours, n->description.underlay.v[i]))
			return true;
	return false;
}

static bool is_free(const struct store *s, const struct bench_pair *pair, const char *subnet)
{
	struct ip_addr ours;
	if (ip_addr_parse(subnet, &ours, NULL))
		return false;

	STORE_EACH(s, STORE_NETWORK, struct md_network, n)
		for (size_t i = 0; i < n->ipam.configs.n; i++)
			if (overlaps(&ours, n->ipam.configs.v[i].subnet))
				return false;
	return !has_route(pair->from, &ours) && !has_route(pair->to, &ours);
}

const char *bench_choose_subnet(const struct store *s, const struct bench_pair *pair)
{
	/* RFC 2544 reserves the first for benchmarks, and RFC 5737 the next three for examples. */
	static const char *const subnets[] = { "198.19.255.248", "198.51.100.248", "203.0.113.248", "192.0.2.248" };

	for (size_t i = 0; i < ARRAY_SIZE(subnets); i++)
		if (is_free(s, pair, subnets[i]))
			return subnets[i];
	return NULL;
}
