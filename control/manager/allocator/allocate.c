/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Allocates networks' subnets and VNIs, services' ports and virtual IPs, and tasks' addresses. */
#include <stdio.h>

#include "control/manager/allocator/books.h"
#include "control/model/labels/labels.h"
#include "control/model/labels/publish.h"
#include "control/model/objects/network.h"
#include "control/model/objects/service.h"
#include "control/manager/allocator/kept.h"
#include "control/manager/allocator/peers.h"
#include "control/model/labels/stateful.h"
#include "control/model/objects/member.h"

static const char *proto_text(int protocol)
{
	return md_protocol_names.names[protocol ? protocol : MD_PROTO_TCP];
}

bool alloc_network_ours(const struct md_network_spec *spec)
{
	const char *driver = spec->driver.name;
	return !driver || !*driver || !strcmp(driver, "overlay");
}

/* ---- networks ---- */

static const struct anet *net_in_the_way(const struct alloc *a, struct cidr c)
{
	MAP_FOREACH(&a->nets, e) {
		const struct anet *n = e->value;
		if (n->subnet.bits && cidr_overlap(n->subnet, c))
			return n;
	}
	return NULL;
}

/*
 * Does c overlap a range of the node? With in_routes, routes wider than c do not count: the rest of such a route keeps
 * working, and a machine with a route to 10.0.0.0/8 still has room for networks.
 */
static bool covers(const struct anode *n, struct cidr c, bool in_routes, struct cidr *what)
{
	VEC_EACH(&n->taken, const struct ataken, t) {
		if (!cidr_overlap(t->range, c) || (in_routes && !t->link && t->range.bits < c.bits))
			continue;
		*what = t->range;
		return true;
	}
	return false;
}

static const struct anode *node_in_the_way(const struct alloc *a, struct cidr c, bool in_routes, struct cidr *what)
{
	MAP_FOREACH(&a->nodes, e)
		if (covers(e->value, c, in_routes, what))
			return e->value;
	return NULL;
}

bool alloc_node_covered(const struct md_node *n, const char *subnet, struct cidr *what)
{
	struct alloc *a = alloc_new();
	struct cidr c;
	alloc_node_put(a, n);
	bool yes = !cidr_parse(subnet, &c) && node_in_the_way(a, c, true, what);
	alloc_free(a);
	return yes;
}

/* Sets *what to the range in the way. */
static bool is_in_use(const struct alloc *a, struct cidr c, bool in_routes, struct cidr *what)
{
	MAP_FOREACH(&a->routed, e) {
		*what = *(const struct cidr *)e->value;
		if (cidr_overlap(*what, c))
			return true;
	}
	const struct anet *n = net_in_the_way(a, c);
	if (n)
		*what = n->subnet;
	return n || node_in_the_way(a, c, in_routes, what);
}

/* A subnet in a peer's file is left to the network that the peer was granted. */
static bool is_blocked(const struct alloc *a, struct cidr c, bool in_routes, struct cidr *what)
{
	return is_in_use(a, c, in_routes, what) || peers_cover(a, c, what);
}

/* The first free subnet of pool at or after from. */
static bool search_up(const struct alloc *a, struct cidr pool, unsigned bits, uint64_t from, bool in_routes,
                      struct cidr *out)
{
	uint64_t end = pool.base + cidr_size(pool), size = 1ULL << (32 - bits);
	uint64_t at = from > pool.base ? from : pool.base;
	while ((at = (at + size - 1) / size * size) + size <= end) {
		struct cidr what;
		*out = (struct cidr){ (uint32_t)at, bits };
		if (!is_blocked(a, *out, in_routes, &what))
			return true;
		uint64_t next = what.base + cidr_size(what);
		at = next > at ? next : at + size;
	}
	return false;
}

/* The last free subnet of pool. */
static bool search_down(const struct alloc *a, struct cidr pool, unsigned bits, bool in_routes, struct cidr *out)
{
	int64_t size = 1LL << (32 - bits), at = (int64_t)(pool.base + cidr_size(pool)) - size;
	while (at >= (int64_t)pool.base) {
		struct cidr what;
		*out = (struct cidr){ (uint32_t)at, bits };
		if (!is_blocked(a, *out, in_routes, &what))
			return true;
		at = what.base / size * size - size;
	}
	return false;
}

/* Of a wide network: a sixteenth of the pool, but at most a /20 and at least as large as other networks. */
static unsigned wide_bits(const struct alloc *a, struct cidr pool)
{
	unsigned bits = pool.bits + 4 > ALLOC_INGRESS_BITS ? pool.bits + 4 : ALLOC_INGRESS_BITS;
	bits = bits < a->subnet_bits ? bits : a->subnet_bits;
	return bits < pool.bits ? pool.bits : bits;
}

/*
 * Wide are the ingress network, which all services that publish share, and those without IPv4, whose users cannot ask
 * for more. They get the last subnets of a pool. The first part of a pool, of the same size, is used last: users
 * who choose a subnet themselves mostly choose one there ("--subnet 10.0.9.0/24").
 */
static bool pick_in_pools(const struct alloc *a, bool wide, bool in_routes, struct cidr *out)
{
	enum { BEHIND_THE_LAST, BEHIND_THE_FIRST_PART, ANYWHERE, ROUNDS };
	for (int round = wide ? ANYWHERE : 0; round < ROUNDS; round++)
		for (size_t i = 0; i < a->pools.len; i++) {
			struct cidr pool = a->pools.data[i];
			unsigned bits = a->subnet_bits < pool.bits ? pool.bits : a->subnet_bits,
				 part = wide_bits(a, pool);
			uint64_t from = round == BEHIND_THE_LAST ? a->subnet_cursor
			                : round == ANYWHERE      ? 0
			                                         : pool.base + (1ULL << (32 - part));
			if (round == BEHIND_THE_LAST && (from < pool.base || from >= pool.base + cidr_size(pool)))
				continue;
			if (wide ? search_down(a, pool, part, in_routes, out)
			         : search_up(a, pool, bits, from, in_routes, out))
				return true;
		}
	return false;
}

static int pick_subnet(struct alloc *a, bool wide, struct cidr *out, struct mesh_err *err)
{
	if (!pick_in_pools(a, wide, false, out) && !pick_in_pools(a, wide, true, out))
		return mesh_fail(err, MESH_E_EXHAUSTED, "no free /%u subnet in the default address pool",
		                 a->subnet_bits);
	if (!wide)
		a->subnet_cursor = out->base + cidr_size(*out);
	return 0;
}

/* A subnet outside the pools was asked for, and is not any more. kept may be NULL. */
static bool take_kept_subnet(const struct alloc *a, const struct akept *kept, struct cidr *out)
{
	struct cidr what;
	if (!kept || kept->subnet.bits != a->subnet_bits || is_blocked(a, kept->subnet, false, &what))
		return false;

	VEC_EACH(&a->pools, const struct cidr, pool)
		if (cidr_has(*pool, kept->subnet.base)) {
			*out = kept->subnet;
			return true;
		}
	return false;
}

/* g may be NULL. */
static bool take_granted_subnet(const struct alloc *a, const struct md_grant *g, const struct md_network_spec *spec,
                                struct cidr *out)
{
	struct cidr what;
	if (!g || spec->ingress || g->ipv6_only != spec->ipv4_disabled)
		return false;
	return !cidr_parse(g->subnet, out) && !is_in_use(a, *out, true, &what);
}

static bool vni_used(const struct alloc *a, uint32_t vni, const char *self)
{
	MAP_FOREACH(&a->nets, e) {
		const struct anet *n = e->value;
		if (n->vni % DP_VNI_ENCRYPTED == vni && strcmp(n->id, self))
			return true;
	}
	return false;
}

static int pick_vni(struct alloc *a, const struct md_network *n, uint32_t *out, struct mesh_err *err)
{
	if (n->spec.ingress && !vni_used(a, ALLOC_VNI_FIRST, n->meta.id)) {
		*out = ALLOC_VNI_FIRST;
		return 0;
	}
	for (uint32_t step = 0; step < ALLOC_VNI_LAST - ALLOC_VNI_FIRST; step++) {
		if (a->vni_cursor > ALLOC_VNI_LAST)
			a->vni_cursor = ALLOC_VNI_FIRST + 1;
		uint32_t vni = a->vni_cursor++;
		if (!vni_used(a, vni, n->meta.id)) {
			*out = vni;
			return 0;
		}
	}
	return mesh_fail(err, MESH_E_EXHAUSTED, "no free VNI");
}

static int check_config(const struct alloc *a, const struct md_ipam_config *c, const char *name, const char *self,
                        struct cidr *subnet, struct mesh_err *err)
{
	char text[CIDR_TEXT_MAX], other[CIDR_TEXT_MAX];
	int rc = cidr_parse(c->subnet, subnet);
	if (rc || !strchr(c->subnet, '/') || subnet->bits < 8 || subnet->bits > 29)
		return mesh_fail(err, MESH_E_INVALID,
		                 "network '%s': invalid subnet '%s': want an IPv4 subnet from /8 to /29", name,
		                 c->subnet);
	uint32_t gateway;
	if (c->gateway && *c->gateway && (cidr_parse_addr(c->gateway, &gateway) || !cidr_has(*subnet, gateway)))
		return mesh_fail(err, MESH_E_INVALID, "network '%s': gateway '%s' is not in subnet %s", name,
		                 c->gateway, c->subnet);
	struct cidr range;
	if (c->ip_range && *c->ip_range &&
	    (cidr_parse(c->ip_range, &range) || !cidr_has(*subnet, range.base) || range.bits < subnet->bits))
		return mesh_fail(err, MESH_E_INVALID, "network '%s': address range '%s' is not in subnet %s", name,
		                 c->ip_range, c->subnet);
	for (size_t i = 0; i < c->reserved.n; i++) {
		uint32_t addr;
		if (cidr_parse_addr(c->reserved.v[i].value, &addr) || !cidr_has(*subnet, addr))
			return mesh_fail(err, MESH_E_INVALID,
			                 "network '%s': auxiliary address '%s' is not in subnet %s", name,
			                 c->reserved.v[i].value, c->subnet);
	}
	const struct anet *n = net_in_the_way(a, *subnet);
	if (n && strcmp(n->id, self))
		return mesh_fail(err, MESH_E_CONFLICT, "network '%s': subnet %s overlaps %s of network '%s'", name,
		                 cidr_format(*subnet, text), cidr_format(n->subnet, other), n->name);
	struct cidr what;
	const struct anode *node = node_in_the_way(a, *subnet, true, &what);
	if (node)
		return mesh_fail(err, MESH_E_CONFLICT, "network '%s': subnet %s overlaps %s of node '%s'", name,
		                 cidr_format(*subnet, text), cidr_format(what, other), node->hostname);
	return 0;
}

/* The first subnet asked for, of IPv4 or of IPv6. */
static const struct md_ipam_config *asked_config(const struct md_network_spec *spec, bool v6)
{
	for (size_t i = 0; spec->ipam && i < spec->ipam->configs.n; i++) {
		const char *subnet = spec->ipam->configs.v[i].subnet;
		if (subnet && *subnet && (strchr(subnet, ':') != NULL) == v6)
			return &spec->ipam->configs.v[i];
	}
	return NULL;
}

/* ---- IPv6 ---- */

static const struct anet *net6_in_the_way(const struct alloc *a, const struct ip_addr *net6, unsigned bits,
                                          const char *self)
{
	MAP_FOREACH(&a->nets, e) {
		const struct anet *n = e->value;
		unsigned both = n->bits6 < bits ? n->bits6 : bits;
		if (!ip_addr_is_none(&n->net6) && strcmp(n->id, self) && ip_addr_same_prefix(&n->net6, net6, both))
			return n;
	}
	return NULL;
}

/* fd00::/8 to tell them apart from others' (RFC 4193), and a hash of the network's id. */
static void pick_net6(const struct alloc *a, const char *id, struct ip_addr *net6)
{
	uint64_t h = hash64(id, strlen(id));
	*net6 = (struct ip_addr){ .b = { 0xfd } };
	do {
		memcpy(net6->b + 1, &h, 7);
		h = hash64(&h, sizeof(h));
	} while (net6_in_the_way(a, net6, 64, id));
}

static int check_config6(const struct alloc *a, const struct md_ipam_config *c, const char *name, const char *self,
                         struct ip_addr *net6, unsigned *bits, struct mesh_err *err)
{
	struct ip_addr gateway, first;
	if (ip_addr_parse_net6(c->subnet, net6, bits))
		return mesh_fail(err, MESH_E_INVALID,
		                 "network '%s': invalid subnet '%s': want an IPv6 subnet of at most %d bits, as "
		                 "fd00:1::/64",
		                 name, c->subnet, IP_ADDR_NET6_BITS);
	if (net6->b[0] == 0 || net6->b[0] >= 0xfe)
		return mesh_fail(err, MESH_E_INVALID,
		                 "network '%s': invalid subnet '%s': these addresses have another meaning (link-local, "
		                 "multicast or reserved): want a subnet as fd00:1::/64",
		                 name, c->subnet);
	first = *net6;
	first.b[15] = 1;
	if (c->gateway && *c->gateway &&
	    (ip_addr_parse(c->gateway, &gateway, NULL) || memcmp(&gateway, &first, sizeof(first)) != 0))
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network '%s': gateway '%s': the gateway is the subnet's first address", name,
		                 c->gateway);
	if ((c->ip_range && *c->ip_range) || c->reserved.n)
		return mesh_fail(err, MESH_E_UNSUPPORTED,
		                 "network '%s': subnet %s: an IPv6 address follows from the task's IPv4 address, so "
		                 "only IPv4 has address ranges and auxiliary addresses",
		                 name, c->subnet);
	const struct anet *n = net6_in_the_way(a, net6, *bits, self);
	if (n)
		return mesh_fail(err, MESH_E_CONFLICT, "network '%s': subnet %s overlaps that of network '%s'", name,
		                 c->subnet, n->name);
	return 0;
}

static int check_ipv6(const struct alloc *a, const struct md_network_spec *spec, const char *name, const char *self,
                      struct ip_addr *net6, unsigned *bits, struct mesh_err *err)
{
	const struct md_ipam_config *c = asked_config(spec, true);
	if (!spec->ipv6_enabled)
		return c ? mesh_fail(err, MESH_E_INVALID,
		                     "network '%s': subnet %s is IPv6, which the network does not have (--ipv6)", name,
		                     c->subnet)
		         : 0;
	return c ? check_config6(a, c, name, self, net6, bits, err) : 0;
}

static int check_without_ipv4(const struct md_network_spec *spec, const char *name, struct mesh_err *err)
{
	const struct md_ipam_config *c = asked_config(spec, false);
	if (!spec->ipv4_disabled)
		return 0;
	if (!spec->ipv6_enabled)
		return mesh_fail(err, MESH_E_INVALID, "network '%s': without IPv4 it needs IPv6 (--ipv6)", name);
	if (spec->ingress)
		return mesh_fail(err, MESH_E_UNSUPPORTED, "network '%s': the ingress network needs IPv4", name);
	return c ? mesh_fail(err, MESH_E_INVALID,
	                     "network '%s': subnet %s is IPv4, which the network does not have (--ipv4=false)", name,
	                     c->subnet)
	         : 0;
}

int alloc_check_network(const struct alloc *a, const struct md_network_spec *spec, struct mesh_err *err)
{
	const struct md_ipam_config *c = asked_config(spec, false);
	const char *name = spec->name ? spec->name : "";
	struct cidr subnet;
	struct ip_addr net6;
	unsigned bits6;
	if (!alloc_network_ours(spec))
		return mesh_fail(err, MESH_E_UNSUPPORTED, "network '%s': driver '%s' is not supported, use overlay",
		                 name, spec->driver.name);
	if (spec->ingress && a->ingress)
		return mesh_fail(err, MESH_E_CONFLICT, "ingress network (%s) is already present", a->ingress->name);
	int rc = check_without_ipv4(spec, name, err);
	if (!rc && c)
		rc = check_config(a, c, name, "", &subnet, err);
	return rc ? rc : check_ipv6(a, spec, name, "", &net6, &bits6, err);
}

static void put_config6(struct md_network *n, const struct ip_addr *net6, unsigned bits)
{
	char text[IP_ADDR_TEXT_MAX];
	struct ip_addr gateway = *net6;
	while (n->ipam.configs.n < 2)
		(void)sch_list_add(&n->ipam.configs, sizeof(struct md_ipam_config));
	struct md_ipam_config *c = &n->ipam.configs.v[1];
	free(c->subnet);
	c->subnet = xasprintf("%s/%u", ip_addr_format(net6, text), bits);
	gateway.b[15] = 1;
	str_set(&c->gateway, ip_addr_format(&gateway, text));
}

void alloc_network_ipv6(const struct alloc *a, struct md_network *n, bool on)
{
	struct ip_addr net6;
	n->spec.ipv6_enabled = on;
	while (!on && n->ipam.configs.n > 1)
		sch_clear(&md_ipam_config_schema, &n->ipam.configs.v[--n->ipam.configs.n]);
	if (!on)
		return;
	pick_net6(a, n->meta.id, &net6);
	put_config6(n, &net6, 64);
}

/* Leaves net6 and bits as they are unless g, which may be NULL, has a prefix that is free. */
static void take_granted_net6(const struct alloc *a, const struct md_grant *g, const char *id, struct ip_addr *net6,
                              unsigned *bits)
{
	struct ip_addr granted;
	unsigned granted_bits;
	if (!g || !g->subnet6 || ip_addr_parse_net6(g->subnet6, &granted, &granted_bits))
		return;
	if (net6_in_the_way(a, &granted, granted_bits, id))
		return;

	*net6 = granted;
	*bits = granted_bits;
}

int alloc_network(struct alloc *a, struct md_network *n, struct mesh_err *err)
{
	const struct md_ipam_config *asked = asked_config(&n->spec, false);
	struct cidr subnet;
	struct ip_addr net6 = { 0 };
	unsigned bits6 = 64;
	char text[CIDR_TEXT_MAX];
	uint32_t vni = n->vni;
	int rc = 0;
	if (!a->pools.len)
		alloc_cluster_put(a, NULL);
	const char *name = n->spec.name ? n->spec.name : n->meta.id;
	if (asked)
		rc = check_config(a, asked, name, n->meta.id, &subnet, err);
	if (!rc)
		rc = check_ipv6(a, &n->spec, name, n->meta.id, &net6, &bits6, err);
	if (rc)
		return rc;
	if (!vni)
		rc = pick_vni(a, n, &vni, err);
	if (!n->vni && md_network_encrypted(&n->spec))
		vni |= DP_VNI_ENCRYPTED;
	const struct akept *kept = kept_find(&a->kept, name, NULL);
	const struct md_grant *granted = peers_grant(a, name);
	if (!rc && !asked && !take_granted_subnet(a, granted, &n->spec, &subnet) && !take_kept_subnet(a, kept, &subnet))
		rc = pick_subnet(a, n->spec.ingress || n->spec.ipv4_disabled, &subnet, err);
	if (rc)
		return mesh_wrap(err, rc, "network '%s'", name);
	n->vni = vni;
	if (!n->ipam.driver.name)
		str_set(&n->ipam.driver.name, "default");
	if (!n->ipam.configs.n)
		(void)sch_list_add(&n->ipam.configs, sizeof(struct md_ipam_config));
	struct md_ipam_config *c = &n->ipam.configs.v[0];
	str_set(&c->subnet, cidr_format(subnet, text));
	str_set(&c->ip_range, asked ? asked->ip_range : NULL);
	for (size_t i = 0; asked && i < asked->reserved.n; i++)
		smap_set(&c->reserved, asked->reserved.v[i].key, asked->reserved.v[i].value);
	if (asked && asked->gateway && *asked->gateway)
		str_set(&c->gateway, asked->gateway);
	else
		str_set(&c->gateway, cidr_format_addr(subnet.base + 1, text));
	if (n->spec.ipv6_enabled && ip_addr_is_none(&net6))
		take_granted_net6(a, granted, n->meta.id, &net6, &bits6);
	if (n->spec.ipv6_enabled && ip_addr_is_none(&net6) && kept && !net6_in_the_way(a, &kept->net6, 64, n->meta.id))
		net6 = kept->net6;
	if (n->spec.ipv6_enabled && ip_addr_is_none(&net6))
		pick_net6(a, n->meta.id, &net6);
	if (n->spec.ipv6_enabled)
		put_config6(n, &net6, bits6);
	alloc_network_put(a, n);
	return 0;
}

/* ---- services ---- */

/* The networks of a spec: of its task template, else the deprecated list of the service. */
static const struct md_network_config *nets_of(const struct md_service_spec *s, size_t *n)
{
	*n = s->task.networks.n ? s->task.networks.n : s->networks.n;
	return s->task.networks.n ? s->task.networks.v : s->networks.v;
}

static bool local_network(const char *target)
{
	return !strcmp(target, "host") || !strcmp(target, "bridge") || !strcmp(target, "none");
}

static int find_net(const struct alloc *a, const char *target, struct anet **out, struct mesh_err *err)
{
	*out = anet_of(a, target);
	if (!*out)
		return mesh_fail(err, MESH_E_NOT_FOUND, "network '%s': not found", target);
	if (!(*out)->subnet.bits && !(*out)->lan)
		return mesh_fail(err, MESH_E_EXHAUSTED, "network '%s': has no subnet yet", (*out)->name);
	return 0;
}

/* The networks a service needs a VIP on, ingress first; at most max. */
static int vip_nets(const struct alloc *a, const struct md_service *s, struct anet **out, size_t max, size_t *n_out,
                    struct mesh_err *err)
{
	size_t n, have = 0;
	const struct md_network_config *nets = nets_of(&s->spec, &n);
	*n_out = 0;
	if (s->spec.endpoint && s->spec.endpoint->mode == MD_ENDPOINT_DNSRR)
		return 0;
	if (md_service_on_ingress(&s->spec)) {
		if (!a->ingress || !a->ingress->subnet.bits)
			return mesh_fail(err, MESH_E_NOT_FOUND, "no ingress network");
		out[have++] = a->ingress;
	}
	for (size_t i = 0; i < n && have < max; i++) {
		struct anet *net;
		if (!nets[i].target || local_network(nets[i].target))
			continue;
		int rc = find_net(a, nets[i].target, &net, err);
		if (rc)
			return rc;
		if (!net->lan && (net != a->ingress || !have))
			out[have++] = net;
	}
	*n_out = have;
	return 0;
}

#define MAX_NETS 64

static const struct md_vip *vip_on(const struct md_endpoint *e, const char *net)
{
	for (size_t i = 0; i < e->vips.n; i++)
		if (!strcmp(e->vips.v[i].network.s, net))
			return &e->vips.v[i];
	return NULL;
}

static bool same_port(const struct md_port *a, const struct md_port *b)
{
	return md_port_key(a->protocol, a->target) == md_port_key(b->protocol, b->target) &&
	       (a->mode == MD_PUBLISH_HOST) == (b->mode == MD_PUBLISH_HOST);
}

/* The port allocated before for this entry of the spec. Entries for the same target keep their order. */
static const struct md_port *given_port(const struct md_endpoint *e, const struct md_endpoint_spec *spec, size_t which)
{
	size_t nth = 0;
	for (size_t i = 0; i < which; i++)
		nth += same_port(&spec->ports.v[i], &spec->ports.v[which]) && !spec->ports.v[i].published;
	for (size_t i = 0; i < e->ports.n; i++)
		if (i < e->spec.ports.n && same_port(&e->ports.v[i], &spec->ports.v[which]) &&
		    !e->spec.ports.v[i].published && nth-- == 0)
			return &e->ports.v[i];
	return NULL;
}

bool alloc_service_done(const struct alloc *a, const struct md_service *s)
{
	struct anet *nets[MAX_NETS];
	size_t n;
	if (vip_nets(a, s, nets, MAX_NETS, &n, NULL))
		return false;
	if (n != s->endpoint.vips.n)
		return false;
	for (size_t i = 0; i < n; i++)
		if (!vip_on(&s->endpoint, nets[i]->id))
			return false;
	const struct md_endpoint_spec *e = s->spec.endpoint;
	bool needs = n || (e && e->ports.n);
	if (!needs)
		return sch_empty(&md_endpoint_schema, &s->endpoint);
	if (!md_endpoint_equal(e, &s->endpoint.spec) || s->endpoint.ports.n != s->endpoint.spec.ports.n)
		return false;
	for (size_t i = 0; i < s->endpoint.ports.n; i++)
		if (!s->endpoint.ports.v[i].published && s->endpoint.ports.v[i].mode != MD_PUBLISH_HOST)
			return false;
	return true;
}

static bool host_listens(const struct alloc *a, uint32_t key)
{
	MAP_FOREACH(&a->nodes, e) {
		const struct anode *n = e->value;
		for (size_t i = 0; i < n->listening.len; i++)
			if (n->listening.data[i] == key)
				return true;
	}
	return false;
}

static int pick_port(struct alloc *a, int protocol, uint32_t *out, struct mesh_err *err)
{
	for (uint32_t step = 0; step <= ALLOC_PORT_LAST - ALLOC_PORT_FIRST; step++) {
		uint32_t port = a->port_cursor++;
		if (a->port_cursor > ALLOC_PORT_LAST)
			a->port_cursor = ALLOC_PORT_FIRST;
		uint32_t key = md_port_key(protocol, port);
		if (!port_owner(a, key) && !host_listens(a, key)) {
			*out = port;
			return 0;
		}
	}
	return mesh_fail(err, MESH_E_EXHAUSTED, "no free %s port from %u to %u", proto_text(protocol), ALLOC_PORT_FIRST,
	                 ALLOC_PORT_LAST);
}

/* Such ports may have the same number. Admission has compared their addresses. */
static bool has_addresses(const struct md_service *s, const struct md_port *p)
{
	CLEAN_STRS struct str_list addresses = { 0 };
	md_port_addresses(&s->spec.labels, p, &addresses);
	return addresses.n;
}

static int give_ports(struct alloc *a, const struct md_service *s, struct aholder *h, struct md_endpoint *e,
                      struct mesh_err *err)
{
	const struct md_endpoint_spec *spec = s->spec.endpoint;
	/* Ports with a given number first, so that no automatic one takes them. */
	for (size_t i = 0; spec && i < spec->ports.n; i++) {
		const struct md_port *p = &spec->ports.v[i];
		if (p->mode == MD_PUBLISH_HOST || !p->published)
			continue;
		uint32_t key = md_port_key(p->protocol, p->published);
		const char *owner = port_owner(a, key);
		if (owner && strcmp(owner, s->meta.id) && !has_addresses(s, p)) {
			const struct aholder *o = map_get(&a->services, owner);
			return mesh_fail(err, MESH_E_CONFLICT, "port %u/%s is already published by service '%s'",
			                 p->published, proto_text(p->protocol), o && o->name ? o->name : owner);
		}
		port_take(a, h, s->meta.id, key);
	}
	for (size_t i = 0; spec && i < spec->ports.n; i++) {
		struct md_port *got = LIST_ADD(&e->ports);
		sch_copy(&md_port_schema, got, &spec->ports.v[i]);
		if (got->mode == MD_PUBLISH_HOST || got->published)
			continue;
		const struct md_port *before = given_port(&s->endpoint, spec, i);
		uint32_t key = before ? md_port_key(before->protocol, before->published) : 0;
		if (before && before->published && !port_owner(a, key)) {
			got->published = before->published;
		} else {
			int rc = pick_port(a, got->protocol, &got->published, err);
			if (rc)
				return rc;
			key = md_port_key(got->protocol, got->published);
		}
		port_take(a, h, s->meta.id, key);
	}
	return 0;
}

/* The IPv6 address that follows from an IPv4 address. */
static void text_of6(const struct anet *n, uint32_t addr, char text[IP_ADDR_TEXT_MAX + 4])
{
	struct ip_addr ip = n->net6;
	char plain[IP_ADDR_TEXT_MAX];
	for (int i = 0; i < 4; i++)
		ip.b[12 + i] = (uint8_t)(addr >> (24 - 8 * i));
	snprintf(text, IP_ADDR_TEXT_MAX + 4, "%s/%u", ip_addr_format(&ip, plain), n->bits6);
}

/* kept may be NULL. */
static int give_addr(struct anet *n, const struct akept *kept, struct aholder *h, char text[IP_ADDR_TEXT_MAX + 4],
                     struct mesh_err *err)
{
	uint32_t addr;
	char subnet[CIDR_TEXT_MAX], a[CIDR_TEXT_MAX];
	if (kept && !anet_held(n, kept->addr))
		addr = kept->addr;
	else if (!anet_next(n, &addr))
		return mesh_fail(err, MESH_E_EXHAUSTED, "network '%s': no free address%s%s (%zu in use)", n->name,
		                 n->no4 ? "" : " in ", n->no4 ? "" : cidr_format(n->range, subnet), n->used);
	holder_take(h, n, addr);
	if (n->no4)
		text_of6(n, addr, text);
	else
		snprintf(text, IP_ADDR_TEXT_MAX + 4, "%s/%u", cidr_format_addr(addr, a), n->subnet.bits);
	return 0;
}

static int give_vips(struct alloc *a, const struct md_service *s, struct aholder *h, struct md_endpoint *e,
                     struct mesh_err *err)
{
	struct anet *nets[MAX_NETS];
	size_t n;
	int rc = vip_nets(a, s, nets, MAX_NETS, &n, err);
	for (size_t i = 0; i < n && !rc; i++) {
		const struct md_vip *before = vip_on(&s->endpoint, nets[i]->id);
		uint32_t addr;
		char text[IP_ADDR_TEXT_MAX + 4];
		CLEAN_FREE char *was = before && before->addr ? md_addr4(before->addr) : NULL;
		if (was && !cidr_parse_addr(was, &addr) && !anet_held(nets[i], addr)) {
			holder_take(h, nets[i], addr);
			snprintf(text, sizeof(text), "%s", before->addr);
		} else {
			rc = give_addr(nets[i], NULL, h, text, err);
			if (rc)
				break;
		}
		struct md_vip *v = LIST_ADD(&e->vips);
		mesh_id_set(v->network.s, nets[i]->id);
		v->addr = xstrdup(text);
	}
	return rc;
}

int alloc_service(struct alloc *a, struct md_service *s, struct mesh_err *err)
{
	struct md_endpoint e = { 0 };
	alloc_service_put(a, s);
	struct aholder *h = map_get(&a->services, s->meta.id);
	holder_release(a, h);
	int rc = give_ports(a, s, h, &e, err);
	if (!rc)
		rc = give_vips(a, s, h, &e, err);
	if (!rc && (e.vips.n || e.ports.n) && s->spec.endpoint)
		sch_copy(&md_endpoint_spec_schema, &e.spec, s->spec.endpoint);
	if (rc) {
		sch_clear(&md_endpoint_schema, &e);
	} else {
		sch_clear(&md_endpoint_schema, &s->endpoint);
		s->endpoint = e;
	}
	alloc_service_put(a, s);
	return rc;
}

/* ---- tasks ---- */

/* The IPv6 address that follows from the IPv4 address in list. */
static void add_ipv6(struct str_list *list, const struct anet *n)
{
	uint32_t addr;
	char text[IP_ADDR_TEXT_MAX + 4];
	if (ip_addr_is_none(&n->net6) || n->no4 || cidr_parse_addr(list->v[0], &addr))
		return;
	text_of6(n, addr, text);
	strs_add(list, text);
}

/* The address that was asked for. */
static int give_this(struct anet *n, const char *want, struct aholder *h, char text[IP_ADDR_TEXT_MAX + 4],
                     struct mesh_err *err)
{
	uint32_t addr;
	char range[CIDR_TEXT_MAX], a[CIDR_TEXT_MAX];
	if (n->no4)
		return mesh_fail(err, MESH_E_INVALID, "network '%s' has no IPv4 addresses", n->name);
	if (cidr_parse_addr(want, &addr) || !cidr_has(n->range, addr))
		return mesh_fail(err, MESH_E_INVALID, "invalid address %.60s: network '%s' has %s", want, n->name,
		                 cidr_format(n->range, range));
	if (anet_held(n, addr))
		return mesh_fail(err, MESH_E_CONFLICT, "Address already in use");
	holder_take(h, n, addr);
	snprintf(text, IP_ADDR_TEXT_MAX + 4, "%s/%u", cidr_format_addr(addr, a), n->subnet.bits);
	return 0;
}

static int give_members(struct anet *n, const struct md_attachment *member, struct aholder *h,
                        char text[IP_ADDR_TEXT_MAX + 4], struct mesh_err *err)
{
	CLEAN_FREE char *ipv4 = md_addr4(member->addresses.v[0]);
	uint32_t addr;
	if (cidr_parse_addr(ipv4, &addr))
		return mesh_fail(err, MESH_E_INVALID, "network '%s': the member's address %.60s is invalid", n->name,
		                 member->addresses.v[0]);

	holder_take(h, n, addr);
	snprintf(text, IP_ADDR_TEXT_MAX + 4, "%s", member->addresses.v[0]);
	return 0;
}

static int attach(const struct alloc *a, struct md_task *t, struct anet *n, const struct md_network_config *c,
                  struct aholder *h, struct mesh_err *err)
{
	char text[IP_ADDR_TEXT_MAX + 4];
	const struct str_list *aliases = c ? &c->aliases : NULL;
	const struct md_attachment *member = anet_member(a, n, t);
	int rc;

	if (member)
		rc = give_members(n, member, h, text, err);
	else if (c && c->ipv4)
		rc = give_this(n, c->ipv4, h, text, err);
	else
		rc = give_addr(n, md_is_stateful(&t->service_labels) ? kept_find(&a->kept, n->name, t) : NULL, h, text,
		               err);
	if (rc)
		return rc;

	struct md_attachment *at = LIST_ADD(&t->attachments);
	mesh_id_set(at->network.s, n->id);
	strs_add(&at->addresses, text);
	add_ipv6(&at->addresses, n);
	for (size_t i = 0; aliases && i < aliases->n; i++)
		strs_add(&at->aliases, aliases->v[i]);
	return 0;
}

static void detach_all(struct md_task *t)
{
	sch_list_clear(&md_attachment_schema, &t->attachments);
}

/* Returns how many older networks the task's member has, or had before its service was removed. A new one is the last. */
static size_t rank_of(const struct alloc *a, const struct md_task *t, const struct md_attachment *at)
{
	char id[MESH_ID_LEN + 1];
	const struct md_member *m = map_get(&a->members, md_member_id_of(t, id));
	if (m && m->attachments.n) {
		const struct md_attachment *had = md_member_attachment(m, at->network.s);
		return had ? (size_t)(had - m->attachments.v) : SIZE_MAX;
	}

	const struct anet *n = map_get(&a->nets, at->network.s);
	const struct akept *kept = n ? kept_find(&a->kept, n->name, t) : NULL;
	return kept ? kept->rank : SIZE_MAX;
}

/* A member's first address is that of its oldest network, wherever the spec lists a new one. */
static void order_as_member(const struct alloc *a, struct md_task *t)
{
	struct md_attachment *v = t->attachments.v;
	if (!md_is_stateful(&t->service_labels))
		return;

	for (size_t i = 1; i < t->attachments.n; i++)
		for (size_t k = i; k && rank_of(a, t, &v[k]) < rank_of(a, t, &v[k - 1]); k--) {
			const struct md_attachment older = v[k];
			v[k] = v[k - 1];
			v[k - 1] = older;
		}
}

/* The ingress network comes last: programs expect their peers on the first interface. */
static int attach_all(struct alloc *a, struct md_task *t, struct aholder *h, struct mesh_err *err)
{
	int rc = 0;
	struct anet *n;
	bool entered = md_task_on_ingress(t);
	for (size_t i = 0; i < t->spec.networks.n && !rc; i++) {
		const struct md_network_config *c = &t->spec.networks.v[i];
		if (!c->target || local_network(c->target))
			continue;
		rc = find_net(a, c->target, &n, err);
		if (!rc && !n->lan && !(n == a->ingress && entered))
			rc = attach(a, t, n, c, h, err);
	}
	order_as_member(a, t);
	if (rc || !entered)
		return rc;
	if (!a->ingress || !a->ingress->subnet.bits)
		return mesh_fail(err, MESH_E_NOT_FOUND, "no ingress network");
	return attach(a, t, a->ingress, NULL, h, err);
}

int alloc_task(struct alloc *a, struct md_task *t, struct mesh_err *err)
{
	if (t->attachments.n) {
		alloc_task_put(a, t);
		return 0;
	}
	struct aholder *h = XNEW(struct aholder);
	struct aholder *old = map_put(&a->tasks, t->meta.id, h);
	if (old) {
		holder_release(a, old);
		free(old->places.data);
		free(old->ports.data);
		free(old->name);
		free(old);
	}
	int rc = attach_all(a, t, h, err);
	if (rc)
		detach_all(t);
	if (rc || !t->attachments.n)
		alloc_task_del(a, t->meta.id);
	return rc;
}

/* ---- free addresses ---- */

static bool net_room(const struct anet *n)
{
	return !n || !n->subnet.bits || n->used < anet_total(n);
}

bool alloc_service_room(const struct alloc *a, const struct md_service *s)
{
	struct anet *nets[MAX_NETS];
	size_t n;
	if (vip_nets(a, s, nets, MAX_NETS, &n, NULL))
		return true;
	for (size_t i = 0; i < n; i++)
		if (!vip_on(&s->endpoint, nets[i]->id) && !net_room(nets[i]))
			return false;
	return true;
}

bool alloc_task_room(const struct alloc *a, const struct md_task *t)
{
	if (md_task_on_ingress(t) && !net_room(a->ingress))
		return false;
	LIST_EACH(&t->spec.networks, const struct md_network_config, c) {
		const struct anet *n = c->target ? anet_of(a, c->target) : NULL;
		if (n && !net_room(n) && !anet_member(a, n, t))
			return false;
	}
	return true;
}
