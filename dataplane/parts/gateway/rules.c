/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/gateway/rules.h"

#include <inttypes.h>

#include "dataplane/parts/gateway/proxy_link.h"
#include "dataplane/state/gateway.h"

struct writer {
	const struct rules_in *in;
	bool ipv6;
	const char *ip; /* "ip" or "ip6" */
	struct buf *text;
};

static void put_sets(const struct writer *w)
{
	const char *type = w->ipv6 ? "ipv6_addr" : "ipv4_addr";

	buf_printf(w->text, "set peers { type %s; flags dynamic,timeout; }\n", type);
	buf_printf(w->text, "set servers { type %s; }\n", type);
	buf_printf(w->text, "set barred { type %s; }\n", type);
	buf_printf(w->text, "set links { type ifname . %s; }\n", type);
	if (w->ipv6)
		return;
	buf_puts(w->text, "map proxy { type ipv4_addr . ipv4_addr : ipv4_addr; }\n");
	buf_puts(w->text, "map dns_udp { type ipv4_addr . ipv4_addr : ipv4_addr . inet_service; }\n");
	buf_puts(w->text, "map dns_tcp { type ipv4_addr . ipv4_addr : ipv4_addr . inet_service; }\n");
}

static void begin_chain(const struct writer *w, const char *name, const char *type, const char *hook, int priority)
{
	buf_printf(w->text, "chain %s {\n type %s hook %s priority %d; policy accept;\n", name, type, hook, priority);
}

/* Anybody can send to the gateway's port, which must not fill the table of connections. */
static void put_untracked(const struct writer *w)
{
	begin_chain(w, "from_clients", "filter", "prerouting", -300);
	buf_printf(w->text, " iifname \"%s\" notrack\n}\n", w->in->ingress);
	begin_chain(w, "to_clients", "filter", "output", -300);
	buf_printf(w->text, " oifname \"%s\" notrack\n}\n", w->in->ingress);
}

static void put_resolver(const struct writer *w)
{
	static const char *const protocols[] = { "udp", "tcp" };

	begin_chain(w, "resolver", "nat", "prerouting", -100);
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++)
		buf_printf(w->text, " iifname \"%s\" %s dport 53 dnat ip to ip saddr . ip daddr map @dns_%s\n",
		           w->in->tunnel, protocols[i], protocols[i]);
	buf_puts(w->text, "}\n");
}

static void put_proxy(const struct writer *w)
{
	static const int ports[] = { 80, 443 };

	begin_chain(w, "to_proxy", "nat", "prerouting", -99);
	for (size_t i = 0; i < ARRAY_SIZE(ports); i++)
		buf_printf(w->text, " iifname \"%s\" tcp dport %d dnat ip to ip saddr . ip daddr map @proxy\n",
		           w->in->tunnel, ports[i]);
	buf_puts(w->text, "}\n");
}

static void put_proxy_forward(const struct writer *w)
{
	buf_printf(w->text, " iifname \"%s\" oifname \"" PROXY_LINK "\" ip saddr @peers ct status dnat accept\n",
	           w->in->tunnel);
	buf_puts(w->text, " iifname \"" PROXY_LINK "\" ip daddr @peers ct status dnat accept\n");
}

static void put_input(const struct writer *w)
{
	begin_chain(w, "input", "filter", "input", 0);
	if (w->ipv6) {
		buf_printf(w->text, " iifname \"%s\" accept\n drop\n}\n", w->in->ingress);
		return;
	}
	buf_printf(w->text, " iifname \"%s\" ip daddr != %s accept\n", w->in->ingress, w->in->resolver);
	buf_printf(w->text, " iifname \"%s\" ip saddr @peers ct status dnat accept\n", w->in->tunnel);
	buf_puts(w->text, " drop\n}\n");
}

static void put_forward(const struct writer *w)
{
	const char *ip = w->ip;

	begin_chain(w, "forward", "filter", "forward", 0);
	if (!w->ipv6)
		put_proxy_forward(w);
	buf_printf(w->text, " iifname \"%s\" %s saddr @peers %s daddr != @barred oifname . %s saddr @links accept\n",
	           w->in->tunnel, ip, ip, ip);
	/* A host name may lead a peer to a network's gateway, at whose other ports it should not wait. */
	buf_printf(w->text, " iifname \"%s\" %s saddr @peers %s daddr @barred meta l4proto tcp reject with tcp reset\n",
	           w->in->tunnel, ip, ip);
	buf_printf(w->text, " iifname . %s daddr != @links drop\n", ip);
	buf_printf(w->text, " %s daddr != @peers drop\n", ip);
	buf_puts(w->text, " ct state established,related accept\n");
	buf_printf(w->text, " %s daddr @servers accept\n drop\n}\n", ip);
}

MESH_PRINTF(3, 4) static void add_element(const struct writer *w, const char *set, const char *fmt, ...)
{
	CLEAN_FREE char *element = FORMATTED(fmt);
	buf_printf(w->text, "add element %s %s %s { %s }\n", w->ip, w->in->table, set, element);
}

static struct ip_addr broadcast_of(const struct rules_address *a)
{
	struct ip_addr all = a->addr;
	for (unsigned bit = 96 + a->prefix; bit < 128; bit++)
		all.b[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
	return all;
}

static void add_peer(const struct writer *w, const char *addr, int64_t left_ms)
{
	if (!left_ms)
		add_element(w, "peers", "%s", addr);
	else if (left_ms <= UINT32_MAX)
		add_element(w, "peers", "%s timeout %" PRId64 "ms", addr, left_ms);
	else
		add_element(w, "peers", "%s timeout %" PRId64 "s", addr, left_ms / 1000);
}

static void add_address(const struct writer *w, const struct rules_address *a)
{
	char addr[IP_ADDR_TEXT_MAX], gateway[IP_ADDR_TEXT_MAX], broadcast[IP_ADDR_TEXT_MAX];

	add_peer(w, ip_addr_format(&a->addr, addr), a->left_ms);
	ip_addr_format(&a->gateway, gateway);
	if (a->device)
		add_element(w, "barred", "%s, %s", addr, gateway);
	if (!a->names_only)
		add_element(w, "links", "\"%s\" . %s", a->device, addr);
	if (a->server)
		add_element(w, "servers", "%s", addr);
	if (w->ipv6)
		return;

	const struct ip_addr all = broadcast_of(a);
	if (a->device)
		add_element(w, "barred", "%s", ip_addr_format(&all, broadcast));
	add_element(w, "dns_udp", "%s . %s : %s . %u", addr, gateway, w->in->resolver, a->dns_udp_port);
	add_element(w, "dns_tcp", "%s . %s : %s . %u", addr, gateway, w->in->resolver, a->dns_tcp_port);
	if (a->has_hosts)
		add_element(w, "proxy", "%s . %s : " DP_PEERS_PROXY, addr, gateway);
}

void rules_write(const struct rules_in *in, bool ipv6, struct buf *out)
{
	const struct writer w = { in, ipv6, ipv6 ? "ip6" : "ip", out };

	buf_printf(out, "add table %s %s\ndelete table %s %s\n", w.ip, in->table, w.ip, in->table);
	buf_printf(out, "table %s %s {\n", w.ip, in->table);
	put_sets(&w);
	put_untracked(&w);
	if (!ipv6) {
		put_resolver(&w);
		put_proxy(&w);
	}
	put_input(&w);
	put_forward(&w);
	buf_puts(out, "}\n");

	for (size_t i = 0; i < in->n; i++)
		if (ip_addr_is_v4(&in->addresses[i].addr) != ipv6)
			add_address(&w, &in->addresses[i]);
}
