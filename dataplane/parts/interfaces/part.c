/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/interfaces/part.h"

#include <stdio.h>

#include "base/os/log.h"
#include "dataplane/netlink/netns.h"
#include "dataplane/netlink/source.h"
#include "dataplane/node/mtu.h"
#include "dataplane/node/peer.h"
#include "dataplane/node/way_out.h"
#include "dataplane/parts/interfaces/ipv6.h"
#include "dataplane/parts/listeners/part.h"

struct interfaces_part {
	struct node *node;
	struct ip_addrs reserved; /* local addresses of tasks from before a restart */
	struct ip_addr last_local;
};

#define NAMES_MAX 64 /* interfaces in one namespace */

static int read_reserved(struct interfaces_part *self)
{
	struct node *node = self->node;
	struct kern_routes routes = { 0 };
	int rc = kern_routes(node->wire.k, &routes);
	for (size_t i = 0; i < routes.len && !rc; i++)
		if (routes.data[i].protocol == WIRE_PROTOCOL &&
		    ip_addr_same_prefix(&node->local.subnet, &routes.data[i].dst, 96 + node->local.prefix))
			vec_push(&self->reserved, routes.data[i].dst);
	vec_fini(&routes);
	return rc;
}

static bool local_used(const struct interfaces_part *self, const struct ip_addr *ip)
{
	for (size_t i = 0; i < self->reserved.len; i++)
		if (memcmp(&self->reserved.data[i], ip, sizeof(*ip)) == 0)
			return true;
	MAP_FOREACH(&self->node->tasks, e) {
		const struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++)
			if (!t->nets.v[i].vni && memcmp(&t->nets.v[i].wire.ip, ip, sizeof(*ip)) == 0)
				return true;
	}
	return memcmp(&self->node->local.gateway, ip, sizeof(*ip)) == 0;
}

/* The next free address after the last one given out, so that none is used again at once. */
static int local_addr(struct interfaces_part *self, struct ip_addr *out, struct mesh_err *err)
{
	struct node *node = self->node;
	uint32_t hosts = node->local.prefix >= 31 ? 0 : (1u << (32 - node->local.prefix)) - 2, base, at;

	memcpy(&base, node->local.subnet.b + 12, 4);
	memcpy(&at, self->last_local.b + 12, 4);
	base = __builtin_bswap32(base) & (node->local.prefix ? ~0u << (32 - node->local.prefix) : 0);
	at = __builtin_bswap32(at);
	uint32_t next = at > base && at - base < hosts ? at - base : 0; /* 0-based number of a host address */
	for (uint32_t i = 0; i < hosts; i++) {
		uint32_t ip = __builtin_bswap32(base + 1 + (next + i) % hosts);
		*out = node->local.subnet;
		memcpy(out->b + 12, &ip, 4);
		if (!local_used(self, out)) {
			self->last_local = *out;
			return 0;
		}
	}
	return mesh_fail(err, MESH_E_EXHAUSTED, "no free address in the local network");
}

void interfaces_unreserve(struct interfaces_part *self, const struct dp_task *t)
{
	if (!t)
		self->reserved.len = 0;
	for (size_t i = 0; t && i < t->nets.n; i++)
		for (size_t r = self->reserved.len; r-- > 0;)
			if (memcmp(&self->reserved.data[r], &t->nets.v[i].wire.ip, sizeof(struct ip_addr)) == 0)
				vec_remove(&self->reserved, r);
}

/* ---- deciding ------------------------------------------------------------------------------------- */

static int resolve_overlay(struct node *node, const struct dp_task *t, const struct dp_attach_net *n,
                           struct dp_tnet *out, struct mesh_err *err)
{
	const struct dp_network *net = map_get(&node->desired.networks, n->network.s);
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
	if (dp_is_encrypted(net->vni) && !node->encrypts)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "network '%s' is encrypted, which this node cannot do: %s",
		                 net->name ? net->name : "", node->host.clear_why);
	if (!node->driver->policy && peer_has_policy(node, &t->id, net))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network '%s': the %s driver of this node does not hold tasks to the rules of "
		                 "mesh.allow.* and mesh.default",
		                 net->name ? net->name : "", node->driver->name);

	out->vni = net->vni;
	out->internal = net->internal;
	out->ingress = net->ingress;
	out->routed = net->routed;
	out->wire.has_clients = net->ingress;
	out->wire.mtu = mtu_of_task(node, t, net);
	out->wire.stays_wide = node->pairs.count;
	out->wire.next_hop = node->driver->routes && ID_EQ(t->id, node->desired.self); /* nft/rules_proxied.c */
	out->wire.single_sctp = node->pairs.count || task_is_secret(node, t);
	return mtu_check(node, net, err);
}

static int resolve_local(struct interfaces_part *self, const struct dp_task *t, int ns, struct dp_tnet *out,
                         struct mesh_err *err)
{
	struct node *node = self->node;
	out->wire.gateway = node->local.gateway;
	out->wire.prefix = node->local.prefix;
	out->wire.mtu = mtu_of_task(node, t, NULL);
	out->wire.stays_wide = node->pairs.count;
	if (wire_adopt_addr(&node->wire, ns, out->wire.host_name, out->wire.name, &out->wire.ip))
		return 0;
	return local_addr(self, &out->wire.ip, err);
}

/* eth0, eth1 ...: existing interfaces keep their names, new ones get the free names in order. */
static void name_nets(struct node *node, int ns, bool shared, const struct dp_task *t, struct dp_tnet *nets, size_t n)
{
	bool used[NAMES_MAX] = { 0 };
	unsigned at;

	if (shared)
		source_names(ns, used, NAMES_MAX);
	for (size_t i = 0; i < n; i++) {
		wire_host_name(&node->wire, t->id.s, nets[i].network.s, nets[i].wire.host_name);
		if (wire_adopt_name(&node->wire, ns, nets[i].wire.host_name, nets[i].wire.name) &&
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

/* All peers have their interfaces in one namespace, so both ends get the name of the host's end. */
static void name_peer_nets(const struct node *node, struct dp_task *t)
{
	LIST_EACH(&t->nets, struct dp_tnet, n) {
		wire_host_name(&node->wire, t->id.s, n->network.s, n->wire.host_name);
		memcpy(n->wire.name, n->wire.host_name, sizeof(n->wire.name));
		n->wire.forwarded = true;
	}
}

int interfaces_resolve(struct interfaces_part *self, int ns, const struct dp_attach *a, struct dp_task *t,
                       struct mesh_err *err)
{
	struct node *node = self->node;
	if (a->nets.n > NETS_MAX)
		return mesh_fail(err, MESH_E_INVALID, "more than %d networks", NETS_MAX);

	for (size_t i = 0; i < a->nets.n; i++)
		LIST_ADD(&t->nets)->network = a->nets.v[i].network;
	if (a->kind == DP_ATTACH_PEER)
		name_peer_nets(node, t);
	else
		name_nets(node, ns, a->shared || t->lans.n, t, t->nets.v, t->nets.n);
	for (size_t i = 0; i < a->nets.n; i++) {
		const struct dp_attach_net *n = &a->nets.v[i];
		struct dp_tnet *out = &t->nets.v[i];
		int rc = ID_EMPTY(n->network) ? resolve_local(self, t, ns, out, err)
		                              : resolve_overlay(node, t, n, out, err);
		if (rc)
			return rc;
		dp_mac_given(n->mac, &out->wire.ip, out->wire.mac);
		out->wire.shared = a->shared;
		if (a->internal)
			out->internal = true;
	}

	/*
	 * The default route goes through the first network that has a way out; else through the ingress network, for
	 * answers to clients only. A task that is kept inside also answers those of its host ports.
	 */
	t->way_out = t->nets.n;
	for (size_t i = t->nets.n; a->internal && i-- > 0;)
		if (!t->nets.v[i].wire.ipv6_only)
			t->way_out = i;
	for (size_t i = t->nets.n; i-- > 0;)
		if (t->nets.v[i].ingress)
			t->way_out = i;
	for (size_t i = t->nets.n; i-- > 0;)
		if (task_net_leads_out(&t->nets.v[i]) && !t->nets.v[i].wire.ipv6_only)
			t->way_out = i;
	if (t->way_out < t->nets.n && !a->shared && !task_lans_lead_out(&t->lans)) /* else source.h sets it */
		t->nets.v[t->way_out].wire.default_route = true;
	t->publishes = a->publishes;
	t->shared = a->shared;
	t->member = a->member;
	ipv6_resolve(node, t);
	return 0;
}

/* ---- making --------------------------------------------------------------------------------------- */

/* Attaches the driver to the interfaces, whose devices exist. */
static int attach_driver(struct node *node, struct dp_task *t, struct mesh_err *err)
{
	for (size_t i = 0; i < t->nets.n; i++) {
		const struct dp_tnet *n = &t->nets.v[i];
		int rc = node->driver->attach_task(node, t, n, err);
		if (rc)
			return mesh_wrap(err, rc, "%s", n->wire.name);
	}
	return 0;
}

/* Without an address of its own, even a loose rp_filter drops a source whose route leads to another device. */
static int admit_other_source(struct node *node, const struct dp_task *t, struct mesh_err *err)
{
	static const struct ip_addr unused = { { [10] = 0xff, 0xff, 127, WIRE_PROTOCOL, 0, 1 } };
	LIST_EACH(&t->nets, const struct dp_tnet, n) {
		if (!way_out_from_ingress(node, t, n))
			continue;
		const struct wire_iface *way = &t->nets.v[t->way_out].wire;
		int rc = kern_host_addr(node->wire.k, way->ifindex, &unused, true);
		return rc ? mesh_fail(err, rc, "address of %s", way->host_name) : 0;
	}
	return 0;
}

/* Of several members in one pod, always the same one has precedence. */
static uint32_t precedence_of(const struct dp_task *t, const struct dp_tnet *n)
{
	if (!t->shared || !t->member || n->ingress)
		return 0;
	return 1 + hash32(t->service.s, strlen(t->service.s)) / 2;
}

int interfaces_wire(struct node *node, int ns, struct dp_task *t, struct mesh_err *err)
{
	struct wire_iface ifaces[NETS_MAX];
	for (size_t i = 0; i < t->nets.n; i++)
		ifaces[i] = t->nets.v[i].wire;
	int rc = wire_task(&node->wire, ns, ifaces, t->nets.n, err);
	for (size_t i = 0; i < t->nets.n && !rc; i++)
		t->nets.v[i].wire = ifaces[i];
	for (size_t i = 0; i < t->nets.n && !rc && (t->shared || t->lans.n); i++) {
		const struct wire_iface *w = &t->nets.v[i].wire;
		/* Answers to clients must take neither another task's default route nor the LAN's routes. */
		bool routed6 = w->routed6 || w->default6 || t->lans.n;
		const struct source from = { .device = w->name,
			                     .ip = w->ipv6_only ? (struct ip_addr){ 0 } : w->ip,
			                     .gateway = w->gateway,
			                     .ip6 = w->ip6,
			                     .gateway6 = routed6 ? w->gateway6 : (struct ip_addr){ 0 },
			                     .prefix = w->prefix,
			                     .prefix6 = w->prefix6,
			                     .on_link6 = !w->routed6,
			                     .precedence = precedence_of(t, &t->nets.v[i]),
			                     .way_out = i == t->way_out && !task_lans_lead_out(&t->lans) };
		rc = source_routes(ns, &from, err);
	}
	rc = rc ?: admit_other_source(node, t, err);
	return rc ?: attach_driver(node, t, err);
}

static bool same_ipv6(const struct wire_iface *a, const struct wire_iface *b)
{
	return memcmp(&a->ip6, &b->ip6, sizeof(a->ip6)) == 0 && a->default6 == b->default6 && a->out6 == b->out6;
}

/* A task that cannot be changed keeps its record, so that the next pass tries again. */
static int follow_ipv6(struct node *node, struct dp_task *t, struct mesh_err *err)
{
	if (!t->nets.n)
		return 0;
	CLEAN_FREE struct dp_tnet *before = xmemdup(t->nets.v, t->nets.n * sizeof(*before));
	bool same = true;
	ipv6_resolve(node, t);
	for (size_t i = 0; i < t->nets.n; i++)
		same &= same_ipv6(&before[i].wire, &t->nets.v[i].wire);
	if (same)
		return 0;

	CLEAN_CLOSE int ns = netns_open(t->pid, err);
	int rc = ns < 0 ? ns : interfaces_wire(node, ns, t, err);
	if (rc)
		memcpy(t->nets.v, before, t->nets.n * sizeof(*before));
	listeners_rewired(t);
	return rc;
}

static bool route_stands(const struct dump *l, const struct wire_iface *i)
{
	for (size_t r = 0; r < l->routes.len; r++) {
		const struct kern_route *k = &l->routes.data[r];
		if (k->ifindex == i->ifindex && k->prefix == 32 && memcmp(&k->dst, &i->ip, sizeof(i->ip)) == 0)
			return true;
	}
	return false;
}

/* ---- the part ------------------------------------------------------------------------------------- */

static int on_open(void *arg, const struct parts *, struct mesh_err *)
{
	return read_reserved(arg);
}

static void on_observe(void *arg, struct dump *l)
{
	struct interfaces_part *self = arg;
	struct node *node = self->node;

	MAP_FOREACH(&node->tasks, e) {
		struct dp_task *t = e->value;
		for (size_t i = 0; i < t->nets.n; i++) {
			struct wire_iface *w = &t->nets.v[i].wire;
			if (!dump_link(l, w->ifindex) || route_stands(l, w))
				continue;
			int rc = wire_route(&node->wire, w);
			log_warn("a task's route was gone, set again task=%s code=%d", t->id.s, rc);
		}
	}
}

static void on_apply(void *arg, struct pass *pass)
{
	struct interfaces_part *self = arg;
	struct node *node = self->node;
	bool told = false;
	if (!node->desired.all_dirty)
		return;

	MAP_FOREACH(&node->tasks, e) {
		struct mesh_err err = { 0 };
		int rc = follow_ipv6(node, e->value, &err);
		if (!rc || told)
			continue;
		strs_addf(&pass->problems, "IPv6 of task %s: %s", e->key, mesh_err_text(&err, rc));
		pass->code = pass->code ?: rc;
		pass->replan = told = true;
	}
}

static void on_close(void *arg)
{
	struct interfaces_part *self = arg;
	vec_fini(&self->reserved);
}

const struct part interfaces_part = {
	.size = sizeof(struct interfaces_part),
	.open = on_open,
	.observe = on_observe,
	.apply[BEFORE_PLAN] = on_apply,
	.close = on_close,
};
