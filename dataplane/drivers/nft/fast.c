/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/drivers/nft/fast.h"

#include <inttypes.h>
#include <stdio.h>

#include "dataplane/probe/checksum.h"
#include "dataplane/drivers/nft/rules_int.h"

/* The stack counts resets, and puts fragments together. */
#define WHOLE "@nh,48,16 & 0x3fff == 0"
#define ORDINARY "tcp flags & rst == 0 " WHOLE

struct writer {
	const struct fast_in *in;
	struct fast_table *out;
	char table[48];
};

static struct writer writer_of(const char *mark, const struct fast_in *in, struct fast_table *out)
{
	struct writer w = { in, out };
	snprintf(w.table, sizeof(w.table), "netdev " FAST_TABLE, mark);
	return w;
}

/* Takes both texts. */
static void put(const struct writer *w, char *make, char *delete)
{
	if (!w->out->objects.count) {
		CLEAN_FREE char *table = xasprintf("add table %s\n", w->table);
		map_put(&w->out->objects, table, xasprintf("delete table %s\n", w->table));
	}
	free(map_put(&w->out->objects, make, delete));
	free(make);
}

static void put_set(const struct writer *w, const char *name, const char *type)
{
	put(w,
	    xasprintf("table %s {\n%s %s { type %s; }\n}\n", w->table, strchr(type, ':') ? "map" : "set", name, type),
	    xasprintf("delete set %s %s\n", w->table, name));
}

static void put_element(const struct writer *w, const char *set, const char *key, const char *data)
{
	put(w, xasprintf("add element %s %s { %s%s%s }\n", w->table, set, key, *data ? " : " : "", data),
	    xasprintf("delete element %s %s { %s }\n", w->table, set, key));
}

/* Older kernels delete a chain together with its device, so the deletion adds it first. */
static void put_chain(const struct writer *w, const char *name, const char *body)
{
	put(w, xasprintf("table %s {\nchain %s {\n%s}\n}\n", w->table, name, body),
	    xasprintf("add chain %1$s %2$s\nflush chain %1$s %2$s\ndelete chain %1$s %2$s\n", w->table, name));
}

/* Fills a chain that is empty. */
static void put_rules(const struct writer *w, const char *chain, const char *rules)
{
	put(w, xasprintf("table %s {\nchain %s {\n%s}\n}\n", w->table, chain, rules),
	    xasprintf("flush chain %s %s\n", w->table, chain));
}

/* ---- counters ------------------------------------------------------------------------------------ */

static struct fast_name name_of(const char *kind, const struct ip_addr *task)
{
	struct fast_name name;
	snprintf(name.s, sizeof(name.s), "%s_%08x", kind, rules_v4(task));
	return name;
}

struct fast_name fast_counter(const struct ip_addr *task, bool sent)
{
	return name_of(sent ? "out" : "in", task);
}

/* With only_of, it is put only if that table has it. */
static void put_counter(const struct writer *w, const char *name, const struct fast_table *only_of)
{
	CLEAN_FREE char *make = xasprintf("add counter %s %s\n", w->table, name);
	if (!only_of || map_has(&only_of->objects, make))
		put(w, TAKE(make), xasprintf("delete counter %s %s\n", w->table, name));
}

void fast_reset_text(const char *mark, const struct nft_found *counters, struct fast_table *now, struct buf *out)
{
	const struct writer w = writer_of(mark, NULL, now);
	fast_table_fini(now);
	buf_printf(out, "add table %s\ndelete table %s\n", w.table, w.table);
	MAP_FOREACH(&counters->counters, e) {
		const struct nft_count *c = e->value;
		if (!c->packets || e->key[strspn(e->key, "inout_0123456789abcdef")])
			continue;
		put_counter(&w, e->key, NULL);
		buf_printf(out, "table %s {\ncounter %s { packets %" PRIu64 " bytes %" PRIu64 " }\n}\n", w.table,
		           e->key, c->packets, c->bytes);
	}
}

/* ---- tasks of this node -------------------------------------------------------------------------- */

bool fast_is_neighbour(const struct wire_iface *w, const struct ip_addr *ip)
{
	return ip_addr_same_prefix(&w->ip, ip, 96 + w->prefix);
}

static void match_subnet(struct buf *b, const char *field, const struct wire_iface *f)
{
	struct ip_addr mask = f->ip, net = f->ip;
	for (unsigned i = 0; i < 4; i++) {
		mask.b[12 + i] = (uint8_t)(~(UINT64_C(0xffffffff) >> f->prefix) >> (24 - 8 * i));
		net.b[12 + i] &= mask.b[12 + i];
	}
	buf_printf(b, " ip %s & %s == %s", field, IP(&mask), IP(&net));
}

/*
 * "ports" has the remote ports of translated connections, whose answers have to pass conntrack; a SYN whose port cannot be
 * noted is sent again. "used" has the local ports of direct connections, of which conntrack knows nothing.
 */
static void put_learning(const struct writer *w, const struct wire_iface *f)
{
	const struct fast_name ports = name_of("ports", &f->ip), used = name_of("used", &f->ip),
			       send = name_of("send", &f->ip), learn = name_of("learn", &f->ip);
	CLEAN_BUF struct buf direct = { 0 };
	match_subnet(&direct, "daddr", f);
	CLEAN_FREE char *note =
		xasprintf("%3$s ip daddr != @translated tcp dport != @%1$s update @%2$s { tcp sport } return\n"
	                  " ip daddr != @translated accept\n"
	                  " tcp sport @%2$s meta mark set " RULES_MARK_NEW_PORT "\n"
	                  " update @%1$s { tcp dport } accept\n drop\n",
	                  ports.s, used.s, buf_str(&direct));
	CLEAN_FREE char *name = xasprintf("from_%d", f->ifindex);
	/* The match of an address leaves IPv6 out. */
	CLEAN_FREE char *hook = xasprintf(" type filter hook ingress device \"%s\" priority 0; policy accept;\n"
	                                  " tcp flags & (syn | ack) == syn ip daddr != 0.0.0.0 jump %s\n goto %s\n",
	                                  f->host_name, learn.s, send.s);
	put_set(w, ports.s, "inet_service; flags dynamic");
	put_set(w, used.s, "inet_service; flags dynamic");
	put_chain(w, learn.s, "");
	put_rules(w, learn.s, note);
	put_chain(w, send.s, "");
	put_chain(w, name, hook);
}

static void put_sending(const struct writer *w, const struct wire_iface *f)
{
	CLEAN_BUF struct buf rule = { 0 };
	match_subnet(&rule, "daddr", f);
	buf_printf(&rule,
	           " tcp dport != @%s " ORDINARY " ip saddr %s ether saddr %s ether daddr set ip daddr map @peers"
	           " counter name \"%s\" fwd to \"%s\"\n",
	           name_of("ports", &f->ip).s, IP(&f->ip), MAC(f->mac), fast_counter(&f->ip, true).s,
	           w->in->wire->fast_name);
	put_rules(w, name_of("send", &f->ip).s, buf_str(&rule));
}

/*
 * A veth subtracts the Ethernet header from the sum that a network card has computed, and "fwd" does not add it before.
 * With this source, the header's sum is zero.
 */
static struct rules_ip_text neutral_source(const uint8_t to[6])
{
	uint8_t header[14] = { [6] = 0x02, 0x46, [12] = 0x08 };
	memcpy(header, to, 6);
	uint16_t rest = (uint16_t)~checksum_fold(checksum_add(header, sizeof(header)));
	header[10] = (uint8_t)(rest >> 8);
	header[11] = (uint8_t)rest;
	return rules_mac_text(header + 6);
}

static void put_receiving(const struct writer *w, const struct wire_iface *f)
{
	CLEAN_BUF struct buf rules = { 0 };
	CLEAN_FREE char *name = xasprintf("to_%d", f->ifindex);
	CLEAN_FREE char *verdict = xasprintf("goto %s", name);
	uint8_t mac[6];
	dp_mac_of(&f->ip, mac);

	/* The stack tells older connections that the MTU has shrunk. Larger packets are merged ones. */
	if (f->widest_mtu > f->mtu)
		buf_printf(&rules, " @nh,16,16 > %u @nh,16,16 < %u accept\n", f->mtu, f->widest_mtu + 1);
	match_subnet(&rules, "saddr", f);
	buf_printf(&rules, " tcp sport != @%s " ORDINARY " ip daddr %s", name_of("ports", &f->ip).s, IP(&f->ip));
	if (memcmp(mac, f->mac, 6) != 0)
		buf_printf(&rules, " ether daddr set %s", MAC(f->mac));
	buf_printf(&rules, " ether saddr set %s counter name \"%s\" fwd to \"%s\"\n", neutral_source(f->mac).s,
	           fast_counter(&f->ip, false).s, f->host_name);
	put_chain(w, name, "");
	put_rules(w, name, buf_str(&rules));
	put_element(w, "arrivals", MAC(mac), verdict);
}

void fast_note_text(const char *mark, const struct ct_flow *f, bool translated, struct map *commands)
{
	CLEAN_FREE char *line =
		xasprintf("add element netdev " FAST_TABLE " %s { %u }\n", mark,
	                  name_of(translated ? "ports" : "used", &f->src).s, translated ? f->dport : f->sport);
	map_put(commands, line, commands);
}

/* ---- answers to clients --------------------------------------------------------------------------- */

static struct rules_ip_text number_text(uint32_t n)
{
	return rules_ip_text(&(struct ip_addr){
		{ [10] = 0xff, 0xff, (uint8_t)(n >> 24), (uint8_t)(n >> 16), (uint8_t)(n >> 8), (uint8_t)n } });
}

/* Returns none while no port is published. */
static void find_clients(const struct fast_in *in, struct hops *out)
{
	CLEAN_VEC struct hops routes = { 0 };
	bool published = false;
	VEC_EACH(in->routes, const struct hop, r)
		vec_push(&routes, *r);
	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		published |= i->kind == ITEM_PORT;
		if (i->kind == ITEM_NETWORK)
			hops_reserve(&routes, &i->network.subnet, i->network.prefix);
		else if (i->kind == ITEM_HOST_ADDR && i->of_cluster)
			hops_reserve(&routes, &i->addr, 32);
	}
	if (published)
		hops_resolve(&routes, out);
}

/*
 * The stack keeps no state of these packets, so it can take any of them: those that are too large, or miss a new map. It gets
 * each FIN and reset, because its rules note the end of a connection.
 */
static void put_answers(const struct writer *w, const struct hops *clients)
{
	CLEAN_BUF struct buf rule = { 0 };
	buf_puts(&rule, " ip ttl > 2 tcp flags & (fin | rst) == 0 " WHOLE " ip daddr vmap {");
	VEC_EACH(clients, const struct hop, h) {
		CLEAN_FREE char *name = xasprintf("hop_%d_%x", h->ifindex, h->via);
		CLEAN_FREE char *send = xasprintf(" @nh,16,16 < %u fwd ip to %s device \"%s\"\n",
		                                  h->mtu < UINT16_MAX ? h->mtu + 1 : UINT16_MAX,
		                                  h->via ? number_text(h->via).s : "ip daddr", h->link);
		put_chain(w, name, "");
		put_rules(w, name, send);
		buf_printf(&rule, "%s %s-%s : goto %s", h == clients->data ? "" : ",", number_text(h->first).s,
		           number_text(h->last).s, name);
	}
	buf_puts(&rule, " }\n");
	put_chain(w, "answer", "");
	put_rules(w, "answer", buf_str(&rule));
	put_element(w, "arrivals", RULES_ANSWER_MAC, "goto answer");
}

/* ---- the table ----------------------------------------------------------------------------------- */

static void put_translated(const struct writer *w, const struct item *i)
{
	if ((i->kind == ITEM_VIP || i->kind == ITEM_FORMER) && ip_addr_is_v4(&i->addr))
		put_element(w, "translated", IP(&i->addr), "");
}

static void put_peer(const struct writer *w, const struct ebpf_endpoint *e)
{
	const struct fast_peer peer = { { e->node, e->vni, w->in->vxlan_port }, e->ip };
	uint8_t mac[6];
	VEC_EACH(&w->in->ifaces, const struct fast_iface, f) {
		if (f->vni != e->vni)
			continue;
		dp_mac_of(&e->ip, mac);
		put_element(w, "peers", IP(&e->ip), MAC(mac));
		free(map_put(&w->out->peers, IP(&e->ip), xmemdup(&peer, sizeof(peer))));
		return;
	}
}

static void put_shared(const struct writer *w)
{
	const struct fast_in *in = w->in;
	CLEAN_FREE char *hook = xasprintf(" type filter hook ingress device \"%s\" priority -1; policy accept;\n"
	                                  " ether daddr vmap @arrivals\n",
	                                  in->wire->vxlan_name);
	put_set(w, "translated", "ipv4_addr");
	put_set(w, "peers", "ipv4_addr : ether_addr");
	put_set(w, "arrivals", "ether_addr : verdict");
	put_chain(w, "from_tunnel", hook);

	MAP_FOREACH(&in->have->items, e) {
		const struct item *i = e->value;
		put_translated(w, i);
		if (i->kind == ITEM_ENDPOINT && !i->endpoint.local)
			put_peer(w, &i->endpoint);
	}
	for (size_t i = 0; in->coming && i < in->coming->len; i++)
		put_translated(w, in->coming->data[i].item);
}

void fast_build(const struct fast_in *in, const struct fast_table *now, struct fast_table *out)
{
	const struct writer w = writer_of(in->wire->mark, in, out);
	CLEAN_VEC struct hops clients = { 0 };
	out->ifaces = in->ifaces.len;
	if (in->level == FAST_ON && in->routes)
		find_clients(in, &clients);
	if (in->level != FAST_OFF && (in->ifaces.len || clients.len))
		put_shared(&w);
	if (clients.len)
		put_answers(&w, &clients);

	VEC_EACH(&in->ifaces, const struct fast_iface, f) {
		for (int sent = 0; sent < 2; sent++)
			put_counter(&w, fast_counter(&f->wire->ip, sent).s, in->level == FAST_OFF ? now : NULL);
		if (in->level != FAST_OFF)
			put_learning(&w, f->wire);
		if (in->level == FAST_ON) {
			put_sending(&w, f->wire);
			put_receiving(&w, f->wire);
		}
	}
}

void fast_table_fini(struct fast_table *t)
{
	map_free_values(&t->objects);
	map_free_values(&t->peers);
}

void fast_change_text(const struct fast_table *a, const struct fast_table *b, struct buf *out)
{
	for (size_t i = a->objects.len; i--;)
		if (!map_has(&b->objects, a->objects.entries[i].key))
			buf_puts(out, a->objects.entries[i].value);
	MAP_FOREACH(&b->objects, e)
		if (!map_has(&a->objects, e->key))
			buf_puts(out, e->key);
}
