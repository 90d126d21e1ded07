/* SPDX-License-Identifier: GPL-2.0-or-later */
/* The interfaces of tasks: their names, addresses and MTUs, the default route, and which exist. */
#include <stdio.h>

#include "dataplane/dp_int.h"
#include "dataplane/netlink/source.h"

#define NAMES_MAX 64 /* interfaces in one namespace */

static bool in_local(const struct dp *d, const struct ip_addr *ip)
{
	if (!ip_addr_is_v4(ip))
		return false;
	uint32_t mask = d->local.prefix ? ~0u << (32 - d->local.prefix) : 0;
	const uint8_t *a = ip->b + 12, *b = d->local.subnet.b + 12;
	uint32_t x = (uint32_t)a[0] << 24 | a[1] << 16 | a[2] << 8 | a[3];
	uint32_t y = (uint32_t)b[0] << 24 | b[1] << 16 | b[2] << 8 | b[3];
	return ((x ^ y) & mask) == 0;
}

int dp_read_reserved(struct dp *d)
{
	struct kern_routes routes = { 0 };
	int rc = kern_routes(d->wire.k, &routes);
	d->reserved.len = 0;
	for (size_t i = 0; i < routes.len && !rc; i++)
		if (routes.data[i].protocol == WIRE_PROTOCOL && in_local(d, &routes.data[i].dst))
			vec_push(&d->reserved, routes.data[i].dst);
	vec_fini(&routes);
	return rc;
}

static bool local_used(const struct dp *d, const struct ip_addr *ip)
{
	for (size_t i = 0; i < d->reserved.len; i++)
		if (memcmp(&d->reserved.data[i], ip, sizeof(*ip)) == 0)
			return true;
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (!t->nets.v[i].vni && memcmp(&t->nets.v[i].wire.ip, ip, sizeof(*ip)) == 0)
				return true;
	}
	return memcmp(&d->local.gateway, ip, sizeof(*ip)) == 0;
}

/* The next free address after the last one given out, so that none is used again at once. */
static int local_addr(struct dp *d, struct ip_addr *out, struct mesh_err *err)
{
	uint32_t hosts = d->local.prefix >= 31 ? 0 : (1u << (32 - d->local.prefix)) - 2, base, at;
	memcpy(&base, d->local.subnet.b + 12, 4);
	memcpy(&at, d->last_local.b + 12, 4);
	base = __builtin_bswap32(base) & (d->local.prefix ? ~0u << (32 - d->local.prefix) : 0);
	at = __builtin_bswap32(at);
	uint32_t next = at > base && at - base < hosts ? at - base : 0; /* 0-based number of a host address */
	for (uint32_t i = 0; i < hosts; i++) {
		uint32_t ip = __builtin_bswap32(base + 1 + (next + i) % hosts);
		*out = d->local.subnet;
		memcpy(out->b + 12, &ip, 4);
		if (!local_used(d, out)) {
			d->last_local = *out;
			return 0;
		}
	}
	return mesh_fail(err, MESH_E_EXHAUSTED, "no free address in the local network");
}

/* Is it limited with whom the task may connect there? */
static bool has_policy(const struct dp *d, const task_id *task, const struct dp_network *net)
{
	char key[2 * (MESH_ID_LEN + 1)];
	snprintf(key, sizeof(key), "%s/%s", task->s, net->id.s);
	const struct dp_endpoint *e = map_get(&d->desired.endpoints, key);
	snprintf(key, sizeof(key), "%s/%s", e ? e->service.s : "", net->id.s);
	const struct dp_service *s = map_get(&d->desired.services, key);
	return net->closed || (s && s->policy);
}

/* A policy, a LAN or a fixed address for the way out would decide about a probe before the machine's firewall does. */
static bool leaves_plainly(const struct dp *d, const struct dp_task *t)
{
	if (t->way_out >= t->nets.n || t->nets.v[t->way_out].ingress || t->router || t->shared || t->lans.n ||
	    !ip_addr_is_none(&t->egress.by[0]) || !ip_addr_is_none(&t->egress.by[1]))
		return false;
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_network *net = map_get(&d->desired.networks, t->nets.v[i].network.s);
		if (net && has_policy(d, &t->id, net))
			return false;
	}
	return true;
}

void dp_find_leaving(struct dp *d)
{
	pid_t found[2] = { 0 };
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		if ((found[0] && found[1]) || !leaves_plainly(d, t))
			continue;
		for (size_t i = 0; i < t->nets.n; i++) {
			if (t->nets.v[i].wire.default_route)
				found[0] = t->pid;
			if (t->nets.v[i].wire.default6 && t->nets.v[i].wire.out6)
				found[1] = t->pid;
		}
	}
	d->leaves[0] = found[0];
	d->leaves[1] = found[1];
}

static int resolve_overlay(struct dp *d, const struct dp_task *t, const struct dp_attach_net *n, struct dp_tnet *out,
                           struct mesh_err *err)
{
	const struct dp_network *net = map_get(&d->desired.networks, n->network.s);
	unsigned prefix;
	struct ip_addr subnet, net6;
	if (!net)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network '%s': not known on this node", n->network.s);
	if (ip_addr_parse(n->addr, &out->wire.ip, &out->wire.prefix) != 0 || !ip_addr_is_v4(&out->wire.ip))
		return mesh_fail(err, MESH_E_INVALID, "network '%s': bad address '%s'", net->name ? net->name : "",
		                 n->addr ? n->addr : "");
	if (ip_addr_parse(net->gateway, &out->wire.gateway, NULL) != 0 ||
	    ip_addr_parse(net->subnet, &subnet, &prefix) != 0)
		return mesh_fail(err, MESH_E_INVALID, "network '%s': bad subnet or gateway",
		                 net->name ? net->name : "");
	if (!strchr(n->addr, '/'))
		out->wire.prefix = prefix;
	if (ip_addr_parse_net6(net->subnet6, &net6, &out->wire.prefix6) != 0)
		return mesh_fail(err, MESH_E_INVALID, "network '%s': bad IPv6 subnet", net->name ? net->name : "");
	out->wire.ipv6_only = net->ipv6_only;
	if (dp_is_encrypted(net->vni) && !d->wireguard.link[0].ifindex)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "network '%s' is encrypted, which this node cannot do: %s",
		                 net->name ? net->name : "", d->host.clear_why);
	if (!d->drv->policy && has_policy(d, &t->id, net))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network '%s': the %s driver of this node does not hold tasks to the rules of "
		                 "mesh.allow.* and mesh.default",
		                 net->name ? net->name : "", d->drv->name);
	out->vni = net->vni;
	out->internal = net->internal;
	out->ingress = net->ingress;
	out->routed = net->routed;
	out->wire.mtu = dp_task_mtu(d, t, net);
	return dp_check_mtu(d, net, err);
}

static int resolve_local(struct dp *d, const struct dp_task *t, int ns, struct dp_tnet *out, struct mesh_err *err)
{
	out->wire.gateway = d->local.gateway;
	out->wire.prefix = d->local.prefix;
	out->wire.mtu = dp_task_mtu(d, t, NULL);
	if (wire_adopt_addr(&d->wire, ns, out->wire.host_name, out->wire.name, &out->wire.ip))
		return 0;
	return local_addr(d, &out->wire.ip, err);
}

/* eth0, eth1 ...: existing interfaces keep their names, new ones get the free names in order. */
static void name_nets(struct dp *d, int ns, bool shared, const struct dp_task *t, struct dp_tnet *nets, size_t n)
{
	bool used[NAMES_MAX] = { 0 };
	unsigned at;
	if (shared)
		source_names(ns, used, NAMES_MAX);
	for (size_t i = 0; i < n; i++) {
		wire_host_name(&d->wire, t->id.s, nets[i].network.s, nets[i].wire.host_name);
		if (wire_adopt_name(&d->wire, ns, nets[i].wire.host_name, nets[i].wire.name) &&
		    sscanf(nets[i].wire.name, "eth%u", &at) == 1 && at < NAMES_MAX)
			used[at] = true;
	}
	for (size_t i = 0; i < n; i++) {
		for (at = 0; !nets[i].wire.name[0] && at < NAMES_MAX; at++) {
			if (used[at])
				continue;
			snprintf(nets[i].wire.name, sizeof(nets[i].wire.name), "eth%u", at);
			used[at] = true;
		}
	}
}

int dp_resolve_nets(struct dp *d, int ns, const struct dp_attach *a, struct dp_task *t, struct mesh_err *err)
{
	if (a->nets.n > NETS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "more than %d networks", NETS_MAX);
	for (size_t i = 0; i < a->nets.n; i++)
		LIST_ADD(&t->nets)->network = a->nets.v[i].network;
	name_nets(d, ns, a->shared || t->lans.n, t, t->nets.v, t->nets.n);
	for (size_t i = 0; i < a->nets.n; i++) {
		const struct dp_attach_net *n = &a->nets.v[i];
		struct dp_tnet *out = &t->nets.v[i];
		int rc = ID_EMPTY(n->network) ? resolve_local(d, t, ns, out, err) : resolve_overlay(d, t, n, out, err);
		if (rc)
			return rc;
		dp_mac_given(n->mac, &out->wire.ip, out->wire.mac);
	}
	/*
	 * The default route goes through the first network that has a way out; else through the ingress network, for
	 * answers to clients only.
	 */
	t->way_out = t->nets.n;
	for (size_t i = t->nets.n; i-- > 0;)
		if (t->nets.v[i].ingress)
			t->way_out = i;
	for (size_t i = t->nets.n; i-- > 0;)
		if (dp_leads_out(&t->nets.v[i]) && !t->nets.v[i].wire.ipv6_only)
			t->way_out = i;
	if (t->way_out < t->nets.n && !a->shared && !dp_lans_lead_out(&t->lans)) /* else source.h sets it */
		t->nets.v[t->way_out].wire.default_route = true;
	t->publishes = a->publishes;
	t->shared = a->shared;
	dp_ipv6_resolve(d, t);
	return 0;
}

bool dp_is_wired(const struct dp *d, int ifindex)
{
	MAP_FOREACH(&d->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (t->nets.v[i].wire.ifindex == ifindex)
				return true;
	}
	return false;
}

bool dp_tasks_missing(struct dp *d)
{
	struct kern_links links = { 0 };
	bool missing = false;
	if (d->attach_done || kern_links(d->wire.k, &links))
		return false;
	for (size_t i = 0; i < links.len; i++)
		missing |= wire_is_veth(&d->wire, &links.data[i]) && !dp_is_wired(d, links.data[i].ifindex);
	vec_fini(&links);
	return missing;
}

void dp_unreserve(struct dp *d, const struct dp_task *t)
{
	for (size_t i = 0; i < t->nets.n; i++)
		for (size_t r = d->reserved.len; r-- > 0;)
			if (memcmp(&d->reserved.data[r], &t->nets.v[i].wire.ip, sizeof(struct ip_addr)) == 0)
				vec_remove(&d->reserved, r);
}
