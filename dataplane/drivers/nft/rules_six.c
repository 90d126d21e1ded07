/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Table ip6: the items as IPv6 has them, and the words in which the rules differ. An IPv6 address ends with the IPv4
 * address of the same task or service, so marks, MAC addresses and the choice of a task are the same.
 */
#include "dataplane/drivers/nft/rules_int.h"

/* ---- items --------------------------------------------------------------------------------------- */

/* Prefix of the network's IPv6 addresses, or of those that tasks here have for the node's own ports; else none. */
static struct ip_addr net6_of(const struct rules_in *in, uint32_t vni)
{
	struct item like = { .kind = ITEM_NETWORK, .network.vni = vni };
	const struct item *net = plan_table_get(in->have, &like);
	struct ip_addr net6 = net ? net->network.net6 : (struct ip_addr){ 0 };
	for (size_t i = 0; net && i < in->n_ifaces && ip_addr_is_none(&net6); i++)
		if (in->ifaces[i].vni == vni)
			memcpy(net6.b, in->ifaces[i].ip.b, IP_ADDR_NET6_BITS / 8);
	return net6;
}

static void six_network(struct ebpf_network *n)
{
	static const struct ip_addr first = { { [12] = 0, 0, 0, 1 } };
	n->subnet = n->net6;
	n->prefix = IP_ADDR_NET6_BITS;
	n->gateway = ip_addr_in6(&n->net6, &first);
}

/* Gives i its IPv6 addresses. False: it has none. */
static bool six_item(const struct rules_in *in, struct item *i)
{
	struct ip_addr net6;
	switch (i->kind) {
	case ITEM_NETWORK:
		i->network.net6 = net6_of(in, i->network.vni);
		six_network(&i->network);
		return !ip_addr_is_none(&i->network.net6);
	case ITEM_ENDPOINT:
		net6 = net6_of(in, i->endpoint.vni);
		i->endpoint.ip = ip_addr_in6(&net6, &i->endpoint.ip);
		return !ip_addr_is_none(&net6);
	case ITEM_SERVICE:
		net6 = net6_of(in, i->svc.vni);
		for (size_t b = 0; b < i->backends.len; b++)
			i->backends.data[b].ip = ip_addr_in6(&net6, &i->backends.data[b].ip);
		return !ip_addr_is_none(&net6);
	case ITEM_HOST_ADDR:
		return !ip_addr_is_v4(&i->addr);
	case ITEM_PORT:
		net6 = net6_of(in, i->port.vni);
		i->port.ip = ip_addr_in6(&net6, &i->port.ip);
		i->port.host_mode &= !i->port.only4 && !ip_addr_is_none(&net6);
		i->port.service = i->port.only4 ? 0 : i->port.service;
		return true;
	case ITEM_NODE:
		i->addr = rules_node_alias(&i->addr, true);
		return true;
	case ITEM_VIP:
	case ITEM_FORMER:
		i->addr = i->addr6;
		return !ip_addr_is_none(&i->addr);
	default:
		return false;
	}
}

void rules_six_items(const struct rules_in *in, struct plan_table *out)
{
	MAP_FOREACH(&in->have->items, e) {
		struct item *i = item_dup(e->value);
		if (six_item(in, i))
			plan_table_add(out, i);
		else
			item_free(i);
	}
}

/* ---- text ---------------------------------------------------------------------------------------- */

/*
 * The first that fits counts. nft 1.0.6 takes keys of 16 bytes in a map that rules add to: of a client's address they
 * have 64 bits, of the address it dialled nothing.
 */
static const struct {
	const char *four, *six;
} words[] = {
	{ RULES_FLOW_QUOTED, "@nh,608,32 . @nh,720,16 . @nh,672,32 . @nh,704,16" },
	{ RULES_FLOW_ANSWERED, "@nh,224,32 . @nh,336,16 . @nh,288,32 . @nh,320,16" },
	{ RULES_FLOW, "@nh,96,32 . @nh,320,16 . @nh,160,32 . @nh,336,16" },
	{ "typeof ip saddr . meta mark", "typeof @nh,96,32 . @nh,160,32 . meta mark" },
	{ "{ ip saddr . 0x", "{ @nh,96,32 . @nh,160,32 . 0x" },
	{ "ip saddr . meta mark map @affine", "@nh,96,32 . @nh,160,32 . meta mark map @affine" },
	{ "@nh,224,8 != 0x45", "@nh,384,4 != 6" },
	{ "@nh,296,8", "@nh,432,8" },
	{ "icmp type { 3, 11, 12 } ip hdrlength 5", "icmpv6 type { 1, 2, 3, 4 } ip6 nexthdr 58" },
	{ "icmp type", "icmpv6 type" },
	{ "ip hdrlength != 5", "ip6 nexthdr != { 6, 17, 132 }" },
	{ "ip hdrlength 5", "ip6 nexthdr { 6, 17, 132 }" },
	{ RULES_SCTP_INIT, "@nh,352,32 0" },
	{ "@nh,400,", "@nh,560," },
	{ "ip dscp", "ip6 dscp" },
	{ "ip protocol", "meta l4proto" }, /* extension headers may come between */
	{ "ip ttl", "ip6 hoplimit" },
	{ "ip saddr", "ip6 saddr" },
	{ "ip daddr", "ip6 daddr" },
	{ "dnat ip to", "dnat ip6 to" },
	{ "ipv4_addr", "ipv6_addr" },
	{ "127.0.0.0/8", "::1" },
};

void rules_six_text(const char *text, struct buf *out)
{
	while (*text) {
		size_t i = 0;
		while (i < ARRAY_SIZE(words) &&
		       (*text != *words[i].four || strncmp(text, words[i].four, strlen(words[i].four)) != 0))
			i++;
		if (i < ARRAY_SIZE(words)) {
			buf_puts(out, words[i].six);
			text += strlen(words[i].four);
		} else {
			buf_put(out, text++, 1);
		}
	}
}
