/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/nat/filter.h"

#include <stdio.h>

#include "dataplane/dp.h"

static const char *text_of(uint32_t addr, char out[IP_ADDR_TEXT_MAX])
{
	struct ip_addr ip = nat_addr(addr);
	return ip_addr_format(&ip, out);
}

static void add_node(struct map *out, uint32_t node)
{
	char key[96], ip[IP_ADDR_TEXT_MAX];
	snprintf(key, sizeof(key), "nodes { %s }", text_of(node, ip));
	map_put(out, key, out);
}

static void add_source(struct map *out, struct nat_path source)
{
	char key[96], ip[IP_ADDR_TEXT_MAX];
	snprintf(key, sizeof(key), "sources { %s . %u }", text_of(source.addr, ip), source.port);
	if (source.port)
		map_put(out, key, out);
}

void filter_elements(const struct paths *p, struct map *out)
{
	add_node(out, p->self);
	MAP_FOREACH(&p->peers, e) {
		const struct nat_route *r = &((const struct nat_peer *)e->value)->route;
		add_node(out, r->node);
		add_source(out, r->path);
		for (size_t i = 0; i < NAT_SOURCES; i++)
			add_source(out, r->sources[i]);
	}
}

void filter_remove_text(const char *table, struct buf *out)
{
	buf_printf(out, "add table ip %s\ndelete table ip %s\n", table, table);
}

static void put_hook(struct buf *out, const char *chain, const char *type, const char *hook, const char *priority)
{
	buf_printf(out, "chain %s {\n type %s hook %s priority %s; policy accept;\n", chain, type, hook, priority);
}

static void put_arrival(const struct filter *f, struct buf *out)
{
	put_hook(out, "arrive", "filter", "prerouting", "raw");
	buf_printf(out, " iifname \"%s\" ip saddr != @nodes drop\n", f->device);
	buf_printf(out, " iifname \"%s\" ip daddr != @nodes drop\n}\n", f->device);
}

/* A router's mapping is for one source port, and the device uses two (nat_link.h). */
static void put_output(const struct filter *f, struct buf *out)
{
	put_hook(out, "output", "filter", "output", "raw");
	buf_printf(out, " udp sport %u @nh,224,32 0x8000000 udp sport set %u\n}\n", f->port - 1, f->port);
}

/* Hellos may come from anywhere: the device drops them, and the daemon checks a copy. */
static void put_input(const struct filter *f, struct buf *out)
{
	put_hook(out, "input", "filter", "input", "-1");
	buf_printf(out, " udp dport %u ip hdrlength 5 @nh,224,32 0x%x accept\n", f->port, HELLO_MAGIC);
	buf_printf(out, " udp dport %u ip saddr . th sport != @sources drop\n", f->port);
	buf_printf(out, " iifname != \"%s\" accept\n", f->device);
	buf_printf(out, " udp dport { %u, %u, %u } accept\n", f->vxlan_port, f->vxlan_port + 1, f->vxlan_port + 4);
	buf_printf(out, " meta l4proto tcp th dport %u accept\n", f->node_port);
	buf_puts(out, " icmp type { 0, 3, 8, 11 } accept\n ct state established,related accept\n drop\n}\n");
}

static void put_forward(const struct filter *f, struct buf *out)
{
	put_hook(out, "forward", "filter", "forward", "-1");
	buf_printf(out, " iifname \"%s\" oifname \"%s\" meta mark set meta mark & 0x%08x | 0x%08x accept\n", f->device,
	           f->device, ~DP_FORWARD_MASK, DP_FORWARD_MARK);
	buf_printf(out, " iifname \"%s\" drop\n", f->device);
	/* The nft driver routes a task's answer to a node's name, and takes it into its tunnel afterwards. */
	buf_printf(out, " oifname \"%s\" ct direction reply accept\n oifname \"%s\" drop\n", f->device, f->device);
	/* Masquerading would give a task's datagram the node's address, and may give it the device's port. */
	buf_printf(out, " udp dport %u iifname \"%s*\" oifname != \"%s*\" drop\n}\n", f->port, f->mark, f->mark);
}

/* The router that translates this node's address does not see the packets inside. */
static void put_translation(const struct filter *f, struct buf *out)
{
	char self[IP_ADDR_TEXT_MAX], source[IP_ADDR_TEXT_MAX];
	text_of(f->self, self);
	text_of(f->source, source);
	put_hook(out, "to_source", "nat", "prerouting", "-101");
	buf_printf(out, " iifname \"%s\" ip daddr %s dnat to %s\n}\n", f->device, self, source);
	put_hook(out, "from_source", "nat", "postrouting", "99");
	buf_printf(out, " oifname \"%s\" ip saddr %s snat to %s\n}\n", f->device, source, self);
}

void filter_table_text(const struct filter *f, struct buf *out)
{
	filter_remove_text(f->table, out);
	buf_printf(out, "table ip %s {\n", f->table);
	buf_puts(out, "set nodes { type ipv4_addr; }\nset sources { type ipv4_addr . inet_service; }\n");
	put_arrival(f, out);
	put_output(f, out);
	put_input(f, out);
	put_forward(f, out);
	if (f->self != f->source)
		put_translation(f, out);
	buf_puts(out, "}\n");
}

void filter_change_text(const char *table, const struct map *have, const struct map *want, struct buf *out)
{
	MAP_FOREACH(want, e)
		if (!map_has(have, e->key))
			buf_printf(out, "add element ip %s %s\n", table, e->key);
	MAP_FOREACH(have, e)
		if (!map_has(want, e->key))
			buf_printf(out, "delete element ip %s %s\n", table, e->key);
}
