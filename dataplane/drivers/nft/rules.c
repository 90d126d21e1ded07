/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "base/net/underlay.h"
#include "dataplane/drivers/nft/rules_int.h"

#include <netinet/in.h>
#include <stdio.h>

#include "bpf/abi.h"

#include "dataplane/plan/subnets.h"

#define MARK_MASQ 0x80000000u
#define RULES_BUT_SESSIONS "but sessions" /* in only_here: a task elsewhere stops, and keeps its sessions */
#define FAST_ADDRS_MAX 8                  /* each has an element for each port */
#define TUNNEL_VNI_MAX 0xffffffu          /* networks above are the node's own */

static const uint8_t reply_mac[6] = { 0x02, 0x50, 0, 0, 0, 1 }; /* bpf/tunnel/tunnel.h */
enum { MAC_MARK = 0x4c, MAC_MASQ = 2, MAC_VARIANTS = 4 };

static const struct item *network_of(const struct rules_in *in, uint32_t vni)
{
	struct item like = { .kind = ITEM_NETWORK, .network.vni = vni };
	return plan_table_get(in->have, &like);
}

static const struct rules_iface *iface_of(const struct rules_in *in, uint32_t vni, const struct ip_addr *ip)
{
	for (size_t i = 0; i < in->n_ifaces; i++)
		if (in->ifaces[i].vni == vni && memcmp(&in->ifaces[i].ip, ip, sizeof(*ip)) == 0)
			return &in->ifaces[i];
	return NULL;
}

/* Routed over the tunnel device, so that "dup" can send to another node. */
struct ip_addr rules_node_alias(const struct ip_addr *node, bool six)
{
	static const struct ip_addr discard = { { 0x01 } };
	if (six)
		return ip_addr_in6(&discard, node);
	return underlay_alias(node);
}

uint32_t rules_origin_mark(const struct ip_addr *node)
{
	return rules_v4(node) & ~MARK_MASQ;
}

/* ---- elements ------------------------------------------------------------------------------------ */

/* Where packets to a port go once one of the service's tasks here is chosen. */
static void targets(struct rules *r, const struct rules_in *in, const struct ebpf_port *p, const struct item *svc,
                    uint16_t target)
{
	const char *proto = plan_proto_text(p->proto);
	for (size_t i = 0; i < svc->backends.len; i++) {
		const struct ebpf_backend *b = &svc->backends.data[i];
		const struct rules_iface *f = b->local ? iface_of(in, svc->svc.vni, &b->ip) : NULL;
		uint8_t mac[6];
		if (!f)
			continue;
		rules_takes(r, b, &f->answer);
		CLEAN_FREE char *to = xasprintf("%s . %u", IP(&f->answer), target);
		struct ip_addr v4 = rules_as_v4(&b->ip);
		dp_mac_of(&v4, mac);
		rules_elem(r, to, "here\n0x%08x . %s . %u", rules_task_mark(&b->ip), proto, p->published);
		rules_elem(r, to, "tunnelled\n%s . %s . %u", MAC(mac), proto, p->published);
	}
}

struct port_text {
	char s[8];
};

static struct port_text port_text(uint16_t port)
{
	struct port_text t;
	snprintf(t.s, sizeof(t.s), "%u", port);
	return t;
}

/* What is known of a port's services. */
struct port_build {
	const struct ebpf_port *p;
	struct buf rules, lo; /* that choose a service by the address: for "published" and "published_lo" */
	size_t services, direct;
	bool remote; /* one of them has a task on another node */
};

static bool has_remote(const struct item *svc)
{
	VEC_EACH(&svc->backends, const struct ebpf_backend, b)
		if (!b->local)
			return true;
	return false;
}

static bool stops_elsewhere(const struct item *svc)
{
	VEC_EACH(&svc->backends, const struct ebpf_backend, b)
		if (!b->local && b->stops)
			return true;
	return false;
}

/* Makes the chains of a service, once, and what leads this port to its tasks. False: this table has no such service. */
static bool port_service(struct rules *r, const struct rules_in *in, struct port_build *b, uint64_t service,
                         uint16_t target)
{
	const struct item *svc = rules_service(in, service);
	char name[32];
	if (!svc)
		return false;
	snprintf(name, sizeof(name), "p_" SERVICE, (unsigned long long)service);
	if (!map_has(&r->chains, name))
		rules_published(r, in, svc);
	targets(r, in, b->p, svc, target);
	if (b->p->proto == IPPROTO_UDP && rules_serves_only_here(in, svc))
		free(map_put(&r->only_here, port_text(b->p->published).s,
		             xstrdup(stops_elsewhere(svc) ? RULES_BUT_SESSIONS : "")));
	b->services++;
	b->remote |= has_remote(svc);
	b->direct += svc->svc.direct_return;
	return true;
}

/* A connection to a loopback address whose task is elsewhere comes again through lo, addressed to this node. */
static void bound_rules(struct rules *r, const struct rules_in *in, struct port_build *b, bool loopback)
{
	for (size_t i = 0; i < b->p->n_bound; i++) {
		const struct ebpf_bound *x = &b->p->bound[i];
		unsigned long long service = x->service;
		if (!rules_has(in, &x->at) || ip_addr_is_loopback(&x->at) != loopback ||
		    !port_service(r, in, b, x->service, x->target))
			continue;
		buf_printf(&b->rules, "%sip daddr %s goto p_" SERVICE "\n",
		           loopback ? "iifname \"lo\" ct original " : "", IP(&x->at), service);
		if (loopback)
			buf_printf(&b->lo, "ip daddr %s goto o_" SERVICE "\n", IP(&x->at), service);
	}
}

/*
 * Leads a port of a map to the chain "KIND_" of the service that has all other addresses (0: none), by way of the rules
 * for single ones. Takes those.
 */
static void open_port(struct rules *r, const struct ebpf_port *p, const char *map, char kind, struct buf *bound,
                      uint64_t service)
{
	char verdict[48] = "return", name[32];
	if (service)
		snprintf(verdict, sizeof(verdict), "goto %c_" SERVICE, kind, (unsigned long long)service);
	if (bound->len) {
		snprintf(name, sizeof(name), "a%c_%s_%u", kind, plan_proto_text(p->proto), p->published);
		buf_puts(bound, verdict);
		rules_switch(r, name, bound);
		snprintf(verdict, sizeof(verdict), "goto %s", name);
	}
	if (!streq(verdict, "return"))
		rules_elem(r, verdict, "%s\n%s . %u", map, plan_proto_text(p->proto), p->published);
}

static void search_port(struct rules *r, const struct rules_in *in, const struct ebpf_port *p,
                        const struct ip_addrs *of_cluster)
{
	char name[32];
	for (size_t i = 0; i < of_cluster->len && p->proto == IPPROTO_TCP; i++) {
		const struct ip_addr *at = &of_cluster->data[i];
		const struct item *svc = rules_has(in, at) ? rules_service(in, plan_port_service(p, at)) : NULL;
		if (!svc && p->host_mode && rules_has(in, at))
			rules_elem(r, "", "moving_hostports\n%s . %u", IP(at), p->published);
		if (!svc || !rules_search(r, svc, name))
			continue;
		CLEAN_FREE char *verdict = xasprintf("goto %s", name);
		rules_elem(r, verdict, "searched\n%s . %u", IP(at), p->published);
	}
}

static bool passes_fast(const struct rules_in *in)
{
	return in->fast && !in->bans;
}

/* Bans and ranges apply to each packet, and connections to an address of the cluster may be searched. */
static void fast_port(struct rules *r, const struct rules_in *in, const struct ebpf_port *p, const struct ip_addrs *own)
{
	const struct item *svc = rules_service(in, p->service);
	if (!passes_fast(in) || !svc || svc->ranges.len || p->proto != IPPROTO_TCP || p->host_mode || p->closed_here ||
	    p->n_bound || !has_remote(svc))
		return;
	for (size_t i = 0; i < own->len; i++)
		rules_elem(r, "", "fast_ports\n%s . %u", IP(&own->data[i]), p->published);
}

static void port(struct rules *r, const struct rules_in *in, const struct ebpf_port *p)
{
	struct port_build b = { p };
	const char *proto = plan_proto_text(p->proto);
	bound_rules(r, in, &b, true);
	bound_rules(r, in, &b, false);
	uint64_t rest = !p->host_mode && port_service(r, in, &b, p->service, p->target) ? p->service : 0;
	if ((b.services || p->host_mode) && !p->closed_here)
		rules_elem(r, "", "open\n%s . %u", proto, p->published);
	if (in->ruled && b.remote && p->proto == IPPROTO_TCP && !p->closed_here)
		rules_elem(r, "", "passed_ports\n%u", p->published);
	if (b.services && b.direct == b.services)
		rules_elem(r, "", "direct\n%s . %u", proto, p->published);
	if (b.services && !p->closed_here) {
		CLEAN_FREE char *self = xasprintf("%s . %u", IP(rules_own(in)), p->published);
		rules_elem(r, self, "here\n0x%08x . %s . %u", MARK_SELF, proto, p->published);
		open_port(r, p, "published", 'p', &b.rules, rest);
		open_port(r, p, "published_lo", 'o', &b.lo, rest);
	}
	if (p->host_mode && !p->closed_here) {
		const struct rules_iface *f = iface_of(in, p->vni, &p->ip);
		CLEAN_FREE char *to = xasprintf("%s . %u", IP(f ? &f->answer : &p->ip), p->target);
		rules_elem(r, to, "hostports\n%s . %u", proto, p->published);
	}
	buf_fini(&b.rules);
	buf_fini(&b.lo);
}

/* While a prefix replaces addresses, the items have both, but the set takes no intervals that overlap. */
static void host_ranges(struct rules *r, const struct rules_in *in)
{
	struct own_ranges all = { 0 };
	unsigned whole = in->six ? 128 : 32;
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_HOST_ADDR && rules_has(in, &i->addr))
			own_add(&all, &i->addr, i->prefix ? i->prefix : whole);
	}
	/* The host's loopback connections that leave the node pass through lo once more, addressed to this. */
	if (in->six || !ip_addr_is_none(&in->underlay6) || underlay_is_behind_nat(&in->self))
		own_add(&all, &in->self, whole);
	for (size_t i = 0; i < all.len; i++)
		rules_elem(r, "", "addrs\n%s/%u", IP(&all.data[i].ip), all.data[i].prefix ? all.data[i].prefix : whole);
	vec_fini(&all);
}

static void network(struct rules *r, const struct ebpf_network *n)
{
	CLEAN_FREE char *subnet = xasprintf("%s/%u", IP(&n->subnet), n->prefix);
	struct subnets inside = { 0 };
	subnets_of(n, &inside);
	for (size_t i = 0; i < inside.len; i++)
		rules_elem(r, "", "overlay\n%s/%u", IP(&inside.data[i].ip), inside.data[i].prefix);
	vec_fini(&inside);
	rules_elem(r, "", "samenet\n%s . %s", subnet, subnet);
	rules_elem(r, "", "pings\n%s", IP(&n->gateway));
}

static void public_ports(struct rules *r, const struct rules_in *in, const struct ebpf_endpoint *e)
{
	const struct item *svc = rules_service(in, e->who);
	for (size_t i = 0; svc && i < ARRAY_SIZE(svc->svc.public_ports) && svc->svc.public_ports[i]; i++)
		rules_elem(r, "", "public_ports\n%s . %u", IP(&e->ip), svc->svc.public_ports[i]);
}

/* The proxies and tasks on the ingress network (bpf/overlay/proxy.h). */
static void endpoint(struct rules *r, const struct rules_in *in, const struct ebpf_endpoint *e)
{
	if (!rules_has(in, &e->ip))
		return;
	if (e->proxy)
		rules_elem(r, "", "proxies\n%s", IP(&e->ip));
	if (e->proxy_only)
		rules_elem(r, "", "proxy_only\n%s", IP(&e->ip));
	/* The called task's node knows the public ports. Over IPv6 it would take a task's packet for a client's. */
	if (e->proxy_only || (e->apart && (e->local || in->six)))
		rules_elem(r, "", "apart\n%s", IP(&e->ip));
	if (e->apart && e->local && !e->proxy_only && !in->six)
		public_ports(r, in, e);
}

/* Where tunnels to the node with this address or name end. */
static struct ip_addr tunnel_end(const struct rules_in *in, const struct ip_addr *node)
{
	struct item like = { .kind = ITEM_NODE, .addr = in->six ? rules_node_alias(node, true) : *node };
	const struct item *n = ip_addr_is_none(&in->underlay6) ? NULL : plan_table_get(in->have, &like);
	return n && !ip_addr_is_none(&n->addr6) ? n->addr6 : rules_as_v4(node);
}

static void node(struct rules *r, const struct rules_in *in, const struct ip_addr *addr)
{
	struct ip_addr alias = rules_node_alias(addr, in->six), end = tunnel_end(in, addr);
	if (rules_has(in, &end))
		rules_elem(r, "", "nodes\n%s", IP(&end));
	for (unsigned v = 0; v < MAC_VARIANTS; v++) {
		uint8_t mac[6] = { 0x02, (uint8_t)(MAC_MARK | v) };
		memcpy(mac + 2, addr->b + 12, 4);
		/* A packet that another node sends back may be of a flow that came in at a former holder of its address. */
		if (memcmp(addr, &in->self, sizeof(*addr)) == 0) {
			rules_elem(r, "0x00000000", "origins\n%s", MAC(mac));
			continue;
		}
		uint32_t mark = rules_origin_mark(addr) | (v & MAC_MASQ ? MARK_MASQ : 0);
		char text[16];
		snprintf(text, sizeof(text), "0x%08x", mark);
		rules_elem(r, text, "origins\n%s", MAC(mac));
		rules_elem(r, "", "by_node\n%s", text);
		rules_elem(r, IP(&alias), "ways_back\n%s", text);
		if (mark & MARK_MASQ)
			rules_elem(r, IP(addr), "masq_as\n%s", text);
		else if (in->fast)
			rules_elem(r, "", "fast_origins\n%s", text);
	}
}

static void addresses(struct rules *r, const struct rules_in *in, const char *set, const struct ip_addrs *ips)
{
	for (size_t i = 0; i < ips->len; i++)
		if (rules_has(in, &ips->data[i]))
			rules_elem(r, "", "%s\n%s", set, IP(&ips->data[i]));
}

static void ifaces(struct rules *r, const struct rules_in *in)
{
	for (size_t i = 0; i < in->n_ifaces; i++) {
		const struct rules_iface *f = &in->ifaces[i];
		const struct item *net = network_of(in, f->vni);
		uint8_t mac[6];
		struct ip_addr v4 = rules_as_v4(&f->ip);
		dp_mac_given(f->mac, &v4, mac);
		rules_elem(r, "", "ifaddrs\n\"%s\" . %s . %s", f->host_name, IP(&f->ip), MAC(mac));
		if (f->confined)
			rules_elem(r, "", "confined\n%s", IP(&f->ip));
		for (size_t k = 0; k < COUNT_VIP_CONNS; k++)
			rules_elem(r, "", "%s\n%s", rules_counting[k], IP(&f->ip));
		if (net)
			rules_elem(r, IP(&net->network.gateway), "hairpins\n%s . %s", IP(&f->ip), IP(&f->ip));
	}
	addresses(r, in, "tasks", &in->leaving.all);
	addresses(r, in, "routed", &in->leaving.routed);
	for (size_t i = 0; i < in->leaving.snats.len && !in->six; i++) {
		const struct nft_snat *x = &in->leaving.snats.data[i];
		rules_elem(r, IP(&x->as), "snats\n%s", IP(&x->task));
	}
}

static void refuse_if_busy(struct rules *r, const struct rules_in *in, const struct ip_addr *ip)
{
	VEC_EACH(&in->refused, const struct ip_addr, busy)
		if (rules_has(in, ip) && rules_v4(ip) == rules_v4(busy))
			rules_elem(r, "", "busy_addrs\n%s", IP(ip));
}

static void busy_tasks(struct rules *r, const struct rules_in *in)
{
	VEC_EACH(&in->busy, const struct ip_addr, ip)
		rules_elem(r, "", "busy\n0x%08x", rules_task_mark(ip));
	if (!in->refused.len)
		return;
	for (size_t i = 0; i < in->n_ifaces; i++)
		refuse_if_busy(r, in, &in->ifaces[i].ip);
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_ENDPOINT)
			refuse_if_busy(r, in, &i->endpoint.ip);
	}
}

/* ---- routes -------------------------------------------------------------------------------------- */

struct route_key {
	char s[64];
};
static struct route_key route_key(const struct ip_addr *dst, unsigned prefix)
{
	struct route_key key;
	snprintf(key.s, sizeof(key.s), "%s/%u", IP(dst), prefix);
	return key;
}

static void route(struct rules *r, const struct rules_route *x)
{
	free(map_put(&r->routes, route_key(&x->dst, x->prefix).s, xmemdup(x, sizeof(*x))));
}

/* Has the IPv4 address a route to a task or service, here or elsewhere? */
static bool is_routed(const struct rules *r, const struct rules_in *in, const struct ip_addr *ip)
{
	for (size_t i = 0; i < in->n_ifaces; i++)
		if (memcmp(&in->ifaces[i].ip, ip, sizeof(*ip)) == 0)
			return true;
	return map_has(&r->routes, route_key(ip, 32).s);
}

static void routes(struct rules *r, const struct rules_in *in)
{
	uint32_t ingress = 0;
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		if (i->kind != ITEM_NETWORK || !i->network.vni || !rules_has(in, &i->network.subnet))
			continue;
		if (i->network.ingress)
			ingress = i->network.vni;
		/* The subnet of a cluster's network gets no route: clients may have addresses of it. */
		if (i->network.vni > TUNNEL_VNI_MAX)
			route(r, &(struct rules_route){ .dst = i->network.subnet, .prefix = i->network.prefix });
	}
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		struct rules_route x = { .prefix = in->six ? 128 : 32 };
		if (i->kind == ITEM_ENDPOINT && !i->endpoint.local && rules_has(in, &i->endpoint.ip)) {
			x.dst = i->endpoint.ip;
			x.node = tunnel_end(in, &i->endpoint.node);
			x.vni = i->endpoint.vni;
			struct ip_addr v4 = rules_as_v4(&x.dst);
			dp_mac_of(&v4, x.mac);
			route(r, &x);
		} else if (i->kind == ITEM_VIP && !in->six && rules_has(in, &i->addr)) {
			x.dst = i->addr;
			route(r, &x);
		} else if (i->kind == ITEM_NODE && (ingress || !in->six) &&
		           memcmp(&i->addr, &in->self, sizeof(i->addr)) != 0) {
			x.dst = rules_node_alias(&i->addr, in->six);
			x.node = tunnel_end(in, &i->addr);
			x.vni = ingress ? ingress : ABI_PROBE_VNI; /* probes return by this route, too */
			memcpy(x.mac, reply_mac, 6);
			route(r, &x);
		}
	}
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_FORMER && !in->six && !is_routed(r, in, &i->addr))
			route(r, &(struct rules_route){ .dst = i->addr, .prefix = 32 });
	}
	for (size_t i = 0; i < in->gone.len && !in->six; i++)
		if (rules_has(in, &in->gone.data[i]) && !is_routed(r, in, &in->gone.data[i]))
			route(r, &(struct rules_route){ .dst = in->gone.data[i], .prefix = 32 });
}

bool rules_route_equal(const struct rules_route *a, const struct rules_route *b)
{
	return memcmp(&a->dst, &b->dst, sizeof(a->dst)) == 0 && memcmp(&a->node, &b->node, sizeof(a->node)) == 0 &&
	       a->prefix == b->prefix && a->vni == b->vni && memcmp(a->mac, b->mac, 6) == 0;
}

/* ---- all of it ----------------------------------------------------------------------------------- */

/* All packets pass these two chains before conntrack, so they have only the rules that are needed now. */
static void raw_chains(struct rules *r, const struct rules_in *in)
{
	/* With a source, tunnel packets for nodes behind NAT are translated (parts/nat/filter.c). */
	bool untracked = in->fast && ip_addr_is_none(&in->source);
	struct buf body = { 0 };

	/* An inner IPv4 packet without DSCP needs nothing. */
	buf_printf(&body, "ip protocol udp udp dport %u %s@nh,400,16 & 0xf0fc != 0x4000 goto to_tunnel\n",
	           in->vxlan_port, untracked ? "notrack " : "");
	rules_chain(r, RULES_FROM_HOST, &body);

	if (untracked)
		buf_printf(&body, "ip protocol udp udp dport %u ip saddr @nodes notrack accept\n", in->vxlan_port);
	buf_printf(&body, "iifname \"%s\" goto from_tunnel\n", in->vxlan);
	if (passes_fast(in))
		buf_printf(&body,
		           "iifname != \"%s*\" tcp flags & syn == 0 ip daddr . th dport @fast_ports ip hdrlength 5"
		           " ip ttl > 2 goto pass_fast\n",
		           in->mark);
	if (in->ruled)
		buf_puts(&body, "ip protocol tcp tcp dport @passed_ports ip daddr @addrs goto untrack_passed\n");
	rules_chain(r, RULES_UNTRACK, &body);
}

static void build(const struct rules_in *in, struct rules *out)
{
	struct ip_addrs of_cluster = { 0 }, own = { 0 };
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		if (i->kind == ITEM_HOST_ADDR && i->of_cluster)
			vec_push(&of_cluster, i->addr);
		else if (i->kind == ITEM_HOST_ADDR && !i->prefix && rules_has(in, &i->addr) && own.len < FAST_ADDRS_MAX)
			vec_push(&own, i->addr);
	}
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		switch (i->kind) {
		case ITEM_NODE:
			if (rules_has(in, &i->addr))
				node(out, in, &i->addr);
			break;
		case ITEM_HOST_ADDR:
			if (i->of_cluster && rules_has(in, &i->addr))
				rules_elem(out, "", "moving\n%s", IP(&i->addr));
			break;
		case ITEM_NETWORK:
			if (rules_has(in, &i->network.subnet))
				network(out, &i->network);
			break;
		case ITEM_VIP:
			if (rules_has(in, &i->addr))
				rules_vip(out, in, i);
			break;
		case ITEM_FORMER:
			if (rules_has(in, &i->addr))
				rules_former(out, in, i);
			break;
		case ITEM_ENDPOINT:
			endpoint(out, in, &i->endpoint);
			break;
		case ITEM_PORT:
			port(out, in, &i->port);
			search_port(out, in, &i->port, &of_cluster);
			fast_port(out, in, &i->port, &own);
			break;
		default:
			break;
		}
	}
	vec_fini(&of_cluster);
	vec_fini(&own);
	rules_keep_proxied(out, in);
	host_ranges(out, in);
	raw_chains(out, in);
	if (in->hold)
		rules_asleep(out, in);
	if (in->ruled) {
		rules_elem(out, "", "ruled\ntcp");
		rules_elem(out, "", "ruled\nudp");
		rules_elem(out, "", "ruled\nsctp");
	}
	for (size_t i = 0; i < in->gone.len; i++)
		if (rules_has(in, &in->gone.data[i]))
			rules_elem(out, "goto gone", "vips\n%s", IP(&in->gone.data[i]));
	ifaces(out, in);
	busy_tasks(out, in);
	routes(out, in);
	rules_standing(out, in);
}

void rules_build(const struct rules_in *in, struct rules *out)
{
	struct plan_table have = { 0 };
	struct rules_in six = *in;
	out->six = in->six;
	if (!in->six) {
		build(in, out);
		return;
	}
	rules_six_items(in, &have);
	six.have = &have;
	six.self = rules_node_alias(&in->self, true);
	build(&six, out);
	plan_table_fini(&have);
}

/* A flow that is idle for so long has its answer. */
#define RESTS_S 2

bool rules_is_vip(const struct rules *r, const struct ip_addr *ip)
{
	CLEAN_FREE char *key = xasprintf("vips\n%s", IP(ip));
	return map_has(&r->elems, key);
}

/* The key has no protocol. Each of its four parts takes four bytes, and the last is the published port. */
bool rules_is_orphan(const struct rules *r, const struct nft_entry *e)
{
	static const uint8_t protocols[] = { IPPROTO_TCP, IPPROTO_UDP, IPPROTO_SCTP };
	unsigned published = (unsigned)e->key[12] << 8 | e->key[13];
	char key[32];

	snprintf(key, sizeof(key), "live\n0x%08x", e->mark);
	if (!map_has(&r->elems, key))
		return true;
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
		snprintf(key, sizeof(key), "open\n%s . %u", plan_proto_text(protocols[i]), published);
		if (map_has(&r->elems, key))
			return false;
	}
	return true;
}

static bool keeps(const struct rules *r, const struct ct_flow *f)
{
	return map_has(&r->takes, IP(&f->answers)) || (f->stream && map_has(&r->stopping, IP(&f->answers)));
}

bool rules_moves(const struct rules *a, const struct rules *b, const struct ct_flow *f, uint32_t quiet_s)
{
	if (f->protocol != IPPROTO_UDP || !keeps(a, f) || keeps(b, f))
		return false;
	return (f->answered && quiet_s >= RESTS_S) || rules_is_vip(b, &f->dst);
}

bool rules_comes_home(const struct rules *a, const struct rules *b, const struct ct_flow *f)
{
	const struct port_text port = port_text(f->dport);
	const char *was = map_get(&a->only_here, port.s), *is = map_get(&b->only_here, port.s);

	if (!is || (was && streq(was, is)) || (f->stream && streq(is, RULES_BUT_SESSIONS)))
		return false;
	if (f->translated)
		return ip_addr_is_loopback(&f->dst) && !keeps(b, f);
	return !ip_addr_is_loopback(&f->dst) && memcmp(&f->src, &f->dst, sizeof(f->src)) == 0;
}

void rules_fini(struct rules *r)
{
	struct map *maps[] = { &r->elems,    &r->chains,    &r->counters,     &r->routes,        &r->takes,
		               &r->stopping, &r->only_here, &r->stale_chains, &r->stale_counters };
	for (size_t i = 0; i < ARRAY_SIZE(maps); i++) {
		MAP_FOREACH(maps[i], e)
			free(e->value);
		map_fini(maps[i]);
	}
}
