// SPDX-License-Identifier: GPL-2.0-or-later
/* Copies of tables, in arrays that the programs read for every packet instead of a lookup: docs/internals/bpf-tables.md. */
#include <netinet/in.h>
#include <string.h>
#include <sys/param.h>

#include <bpf/bpf.h>

#include "dataplane/drivers/ebpf/internal.h"

/* ---- published ports ---- */

static uint32_t place_of(const struct abi_port_key *k)
{
	return (uint32_t)ABI_PUBLISHED_AT(k->proto, __builtin_bswap16(k->port));
}

static uint64_t word_of(const struct abi_port *v)
{
	struct abi_published p = { .service = v->service, .target = v->target, .kind = v->kind, .flags = v->flags };
	uint64_t word;

	static_assert(sizeof(p) == sizeof(word), "a word");
	memcpy(&word, &p, sizeof(word));
	return word;
}

/* False: there is no memory for it. 0 needs none. */
static bool publish(struct ebpf *e, uint32_t place, uint64_t word)
{
	uint64_t now = view_has(&e->published_view, place * sizeof(word)) ? e->published[place] : 0;

	if (now == word)
		return true;
	if (!view_use(&e->published_view, place * sizeof(word)))
		return false;
	__atomic_store_n(&e->published[place], word, __ATOMIC_RELEASE);
	return true;
}

static struct abi_port_key port_key(uint8_t proto, uint16_t port)
{
	return (struct abi_port_key){ .proto = proto, .port = __builtin_bswap16(port) };
}
static_assert(__BYTE_ORDER__ == __ORDER_LITTLE_ENDIAN__, "port_key swaps");

static bool is_bound(const struct abi_port_key *k)
{
	return k->at.w[0] | k->at.w[1] | k->at.w[2] | k->at.w[3];
}

static bool had_bound(const struct ebpf *e, const struct abi_port_key *port)
{
	const struct abi_port *v = table_get(&e->ports, port);

	return v && (v->flags & PORT_BOUND);
}

struct port_keys VEC(struct abi_port_key);

/* Deletes the port's entries for single addresses and services, but for those to keep. */
static void drop_bound(struct ebpf *e, const struct abi_port_key *port, const struct port_keys *keep)
{
	struct port_keys stale = { 0 };
	struct abi_port_key k;

	HSET_FOREACH(&e->ports.entries, struct table_entry, en) {
		memcpy(&k, table_key(&e->ports, en), sizeof(k));
		bool goes = place_of(&k) == place_of(port) && is_bound(&k);
		for (size_t i = 0; i < keep->len && goes; i++)
			goes = memcmp(&keep->data[i], &k, sizeof(k)) != 0;
		if (goes)
			vec_push(&stale, k);
	}
	for (size_t i = 0; i < stale.len; i++)
		table_del(&e->ports, &stale.data[i]);
	vec_fini(&stale);
}

static int mesh_entry(struct ebpf *e, const struct ebpf_port *p, uint64_t service, uint16_t target,
                      struct abi_port *out, struct mesh_err *err)
{
	*out = (struct abi_port){ .service = lb_service_index(e, service),
		                  .target = __builtin_bswap16(target),
		                  .kind = PORT_MESH,
		                  .flags = p->closed_here ? PORT_CLOSED_HERE : 0 };
	return out->service ? 0 : mesh_fail(err, MESH_E_NOT_FOUND, "service of published port %u", p->published);
}

/* Appends the keys that it sets to made. */
static int set_bound(struct ebpf *e, const struct ebpf_port *p, const struct ebpf_bound *b, struct port_keys *made,
                     struct mesh_err *err)
{
	struct abi_port_key k = port_key(p->proto, p->published);
	struct abi_port v;
	int rc = mesh_entry(e, p, b->service, b->target, &v, err);
	const struct abi_addr at[] = { ebpf_addr(&b->at), { { ABI_PORT_OF_SERVICE, 0, 0, v.service } } };

	for (size_t i = 0; i < ARRAY_SIZE(at) && !rc; i++) {
		k.at = at[i];
		vec_push(made, k);
		rc = table_set(&e->ports, &k, &v, e->pass, "ports", err);
	}
	return rc;
}

/* The entry for all other addresses. If the port is on none of them, it names a service only to count as published. */
static int main_entry(struct ebpf *e, const struct ebpf_port *p, struct abi_port *v, struct mesh_err *err)
{
	bool only_bound = p->n_bound && !p->host_mode && !p->service;
	int rc = 0;

	if (p->host_mode)
		*v = (struct abi_port){ .vni = p->vni,
			                .ip = ebpf_addr(&p->ip),
			                .target = __builtin_bswap16(p->target),
			                .kind = PORT_HOST,
			                .flags = p->closed_here ? PORT_CLOSED_HERE : 0 };
	else
		rc = mesh_entry(e, p, only_bound ? p->bound->service : p->service, p->target, v, err);
	v->flags |= (p->n_bound ? PORT_BOUND : 0) | (only_bound ? PORT_ONLY_BOUND : 0) | (p->only4 ? PORT_ONLY4 : 0);
	return rc;
}

int ebpf_set_port(struct ebpf *e, const struct ebpf_port *p, struct mesh_err *err)
{
	struct abi_port_key k = port_key(p->proto, p->published);
	struct port_keys made = { 0 };
	struct abi_port v;
	bool was_bound = had_bound(e, &k);
	int rc = main_entry(e, p, &v, err);

	if (p->proto == IPPROTO_UDP) {
		growth_prepare(e, TABLE_UDP_FLOWS);
		growth_prepare(e, TABLE_UDP_CHOICES);
	}
	endpoints_flush_early(e);
	for (size_t i = 0; i < p->n_bound && !rc; i++)
		rc = set_bound(e, p, &p->bound[i], &made, err);
	rc = rc ? rc : table_set(&e->ports, &k, &v, e->pass, "ports", err);
	if (!rc && !publish(e, place_of(&k), word_of(&v)))
		rc = mesh_fail(err, MESH_E_EXHAUSTED, "no memory for published port %u", p->published);
	if (!rc && was_bound)
		drop_bound(e, &k, &made);
	vec_fini(&made);
	return rc;
}

void ebpf_del_port(struct ebpf *e, uint8_t proto, uint16_t published)
{
	struct abi_port_key k = port_key(proto, published);

	(void)publish(e, place_of(&k), 0);
	if (had_bound(e, &k))
		drop_bound(e, &k, &(struct port_keys){ 0 });
	table_del(&e->ports, &k);
}

static void on_port_gone(void *arg, const void *key, const void *)
{
	struct abi_port_key k;

	memcpy(&k, key, sizeof(k));
	if (!is_bound(&k))
		(void)publish(arg, place_of(&k), 0);
}

void ports_sweep(struct ebpf *e)
{
	table_sweep(&e->ports, e->pass, on_port_gone, e);
}

static void fill_ports(struct ebpf *e)
{
	CLEAN_FREE uint64_t *want = xcalloc(ABI_PUBLISHED, sizeof(*want));
	struct abi_port_key key, next;
	struct abi_port v;
	bool first = true;

	for (; bpf_map_get_next_key(e->ports.fd, first ? NULL : &key, &next) == 0; key = next, first = false)
		if (!is_bound(&next) && bpf_map_lookup_elem(e->ports.fd, &next, &v) == 0)
			want[place_of(&next)] = word_of(&v);
	for (uint32_t i = 0; i < ABI_PUBLISHED; i++)
		(void)publish(e, i, want[i]); /* without memory the port is set again with the next change */
}

/* ---- addresses of the host ---- */

static __be32 *own_of(struct ebpf *e, __be32 a)
{
	for (size_t i = 0; i < ABI_OWN; i++)
		if (e->runtime->own[i] == a)
			return &e->runtime->own[i];
	return NULL;
}

static bool is_v4(const struct abi_addr *a)
{
	struct ip_addr ip = ebpf_ip(a);

	return ip_addr_is_v4(&ip);
}

/* IPv4 only. False: there is no room, the programs have to look in the table. */
static bool know_addr(struct ebpf *e, const struct abi_addr *a)
{
	__be32 *at = own_of(e, a->w[3]);

	if (at || !is_v4(a))
		return true;
	at = own_of(e, 0);
	if (at)
		__atomic_store_n(at, a->w[3], __ATOMIC_RELEASE);
	else
		e->runtime->own_more = 1;
	return at != NULL;
}

static void forget_addr(struct ebpf *e, const struct abi_addr *a)
{
	__be32 *at = is_v4(a) ? own_of(e, a->w[3]) : NULL;

	if (at)
		__atomic_store_n(at, 0, __ATOMIC_RELEASE);
}

static int set_addr(struct ebpf *e, const struct ip_addr *addr, uint32_t kind, struct mesh_err *err)
{
	int rc = table_set(&e->host_addrs, addr->b, &kind, e->pass, "host_addrs", err);
	struct abi_addr a = ebpf_addr(addr);

	if (!rc)
		(void)know_addr(e, &a);
	return rc;
}

int ebpf_set_host_addr(struct ebpf *e, const struct ip_addr *addr, struct mesh_err *err)
{
	return set_addr(e, addr, HOST_ADDR_OWN, err);
}

int ebpf_set_cluster_addr(struct ebpf *e, const struct ip_addr *addr, struct mesh_err *err)
{
	return set_addr(e, addr, HOST_ADDR_OF_CLUSTER, err);
}

void ebpf_del_host_addr(struct ebpf *e, const struct ip_addr *addr)
{
	struct abi_addr a = ebpf_addr(addr);

	forget_addr(e, &a);
	table_del(&e->host_addrs, addr->b);
}

static struct abi_subnet_key host_net_key(const struct ip_addr *net, unsigned prefix)
{
	return (struct abi_subnet_key){ .prefix = addr_prefix(net, prefix), .net = ebpf_addr(net) };
}

int ebpf_set_host_net(struct ebpf *e, const struct ip_addr *net, unsigned prefix, struct mesh_err *err)
{
	struct abi_subnet_key k = host_net_key(net, prefix);
	uint32_t one = 1;

	e->runtime->own_more = 1;
	return table_set(&e->host_nets, &k, &one, e->pass, "host_nets", err);
}

void ebpf_del_host_net(struct ebpf *e, const struct ip_addr *net, unsigned prefix)
{
	struct abi_subnet_key k = host_net_key(net, prefix);

	table_del(&e->host_nets, &k);
}

static void on_addr_gone(void *arg, const void *key, const void *)
{
	forget_addr(arg, key);
}

/* The programs read it meanwhile: own_more stays until all addresses are in. */
static void fill_addrs(struct ebpf *e)
{
	struct abi_addr key, next;
	bool first = true, all = true;

	for (size_t i = 0; i < ABI_OWN; i++) {
		struct abi_addr a = { .w = { 0, 0, __builtin_bswap32(0xffff), e->runtime->own[i] } };
		uint32_t one;
		if (bpf_map_lookup_elem(e->host_addrs.fd, &a, &one))
			forget_addr(e, &a);
	}
	for (; bpf_map_get_next_key(e->host_addrs.fd, first ? NULL : &key, &next) == 0; key = next, first = false)
		all &= know_addr(e, &next);
	all &= bpf_map_get_next_key(e->host_nets.fd, NULL, &(struct abi_subnet_key){ 0 }) != 0;
	__atomic_store_n(&e->runtime->own_more, !all, __ATOMIC_RELEASE);
}

/* ---- nodes and links ---- */

static void forget_xdp_routes(struct ebpf *e)
{
	__atomic_add_fetch(&e->runtime->route_generation, 1, __ATOMIC_RELEASE);
}

/* The entry is free while it is written, so that no program reads half of it. */
static void write_near(struct abi_node *at, const struct abi_node *v)
{
	__atomic_store_n(&at->addr, 0, __ATOMIC_SEQ_CST);
	at->ifindex = v->ifindex;
	at->next_hop = v->next_hop;
	at->mtu = v->mtu;
	at->flags = v->flags;
	__atomic_store_n(&at->addr, v->addr, __ATOMIC_SEQ_CST);
}

static void know_node(struct ebpf *e, __be32 addr, const struct abi_node *v)
{
	struct abi_node *at = &e->node_cache[ABI_NODE_CACHE_SLOT(addr)];

	if (!v && at->addr == addr)
		__atomic_store_n(&at->addr, 0, __ATOMIC_SEQ_CST);
	if (v && (!at->addr || at->addr == addr) && memcmp(at, v, sizeof(*v)) != 0)
		write_near(at, v);
	forget_xdp_routes(e);
}

int ebpf_set_node(struct ebpf *e, const struct ip_addr *addr, const struct ebpf_route *route, struct mesh_err *err)
{
	struct abi_node n = { .ifindex = route->ifindex,
		              .mtu = (uint16_t)MIN(route->mtu, UINT16_MAX),
		              .addr = ebpf_addr(addr).w[3] };

	if (route->send_encrypted)
		n.flags |= NODE_SEND_ENCRYPTED;
	if (route->refuse_clear)
		n.flags |= NODE_REFUSE_CLEAR;
	if (route->other_tables)
		n.flags |= NODE_OTHER_TABLES;
	if (n.flags & NODE_ENCRYPTS)
		__atomic_store_n(&e->runtime->encrypts, 1, __ATOMIC_SEQ_CST);
	memcpy(&n.next_hop, route->next_hop.b + 12, sizeof(n.next_hop));
	int rc = table_set(&e->nodes, addr->b, &n, e->pass, "nodes", err);
	if (!rc)
		know_node(e, n.addr, &n);
	if (!rc && !ip_addr_is_none(&route->underlay6))
		rc = table_set(&e->underlay6, addr->b, &route->underlay6, e->pass, "underlay6", err);
	if (!rc && !ip_addr_is_none(&route->underlay6))
		rc = table_set(&e->underlay6, route->underlay6.b, addr, e->pass, "underlay6", err);
	return rc;
}

void ebpf_del_node(struct ebpf *e, const struct ip_addr *addr)
{
	const struct ip_addr *six = table_get(&e->underlay6, addr->b);

	if (six) {
		struct ip_addr key = *six;
		table_del(&e->underlay6, key.b);
		table_del(&e->underlay6, addr->b);
	}
	table_del(&e->nodes, addr->b);
	know_node(e, ebpf_addr(addr).w[3], NULL);
}

void ebpf_check_encryption(struct ebpf *e)
{
	if (!e->runtime->encrypts)
		return;
	HSET_FOREACH(&e->nodes.entries, struct table_entry, en) {
		struct abi_node n;
		memcpy(&n, en->value, sizeof(n));
		if (n.flags & NODE_ENCRYPTS)
			return;
	}
	e->runtime->encrypts = 0;
}

static void on_node_gone(void *arg, const void *key, const void *)
{
	const struct abi_addr *a = key;

	know_node(arg, a->w[3], NULL);
}

static void fill_nodes(struct ebpf *e)
{
	struct abi_addr key, next;
	struct abi_node v;
	bool first = true;

	for (size_t i = 0; i < ABI_NODE_CACHE; i++) {
		struct abi_addr a = { .w = { 0, 0, __builtin_bswap32(0xffff), e->node_cache[i].addr } };
		if (bpf_map_lookup_elem(e->nodes.fd, &a, &v))
			e->node_cache[i].addr = 0;
	}
	for (; bpf_map_get_next_key(e->nodes.fd, first ? NULL : &key, &next) == 0; key = next, first = false) {
		if (bpf_map_lookup_elem(e->nodes.fd, &next, &v))
			continue;
		know_node(e, next.w[3], &v);
	}
}

void arrays_set_link(struct ebpf *e, uint32_t ifindex, const struct abi_link *l)
{
	struct abi_runtime *rt = e->runtime;

	if (!l && rt->link_ifindex == ifindex)
		__atomic_store_n(&rt->link_ifindex, 0, __ATOMIC_RELEASE);
	if (l && (!rt->link_ifindex || rt->link_ifindex == ifindex)) {
		uint64_t word;
		memcpy(&word, l, sizeof(word));
		__atomic_store_n((uint64_t *)(void *)&rt->link, word, __ATOMIC_RELEASE);
		__atomic_store_n(&rt->link_ifindex, ifindex, __ATOMIC_RELEASE);
	}
	forget_xdp_routes(e);
}

static void fill_link(struct ebpf *e)
{
	uint32_t ifindex = e->runtime->link_ifindex;
	struct abi_link l;

	if (ifindex)
		arrays_set_link(e, ifindex, bpf_map_lookup_elem(e->links.fd, &ifindex, &l) ? NULL : &l);
}

static void on_link_gone(void *arg, const void *key, const void *)
{
	uint32_t ifindex;

	memcpy(&ifindex, key, sizeof(ifindex));
	arrays_set_link(arg, ifindex, NULL);
}

void places_sweep(struct ebpf *e)
{
	table_sweep(&e->nodes, e->pass, on_node_gone, e);
	table_sweep(&e->underlay6, e->pass, NULL, NULL);
	table_sweep(&e->links, e->pass, on_link_gone, e);
	forget_xdp_routes(e);
	table_sweep(&e->host_addrs, e->pass, on_addr_gone, e);
	table_sweep(&e->host_nets, e->pass, NULL, NULL);
	table_sweep(&e->bare_links, e->pass, NULL, NULL);
	bare_fill(e);
}

void arrays_fill(struct ebpf *e)
{
	fill_ports(e);
	fill_addrs(e);
	fill_nodes(e);
	fill_link(e);
	bare_fill(e);
}
