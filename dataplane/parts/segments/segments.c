/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/segments/segments.h"

static int by_address(const void *a, const void *b)
{
	return memcmp(&((const struct segment_member *)a)->ip, &((const struct segment_member *)b)->ip,
	              sizeof(struct ip_addr));
}

void segment_sort(struct segment *s)
{
	if (s->members.len)
		qsort(s->members.data, s->members.len, sizeof(*s->members.data), by_address);
}

bool segment_has_router(const struct segment *s)
{
	for (size_t i = 0; i < s->members.len; i++)
		if (s->members.data[i].router)
			return true;
	return false;
}

size_t segment_listeners(const struct segment *s)
{
	return !s->multicast ? 0 : s->members.len < SEGMENT_LISTENERS ? s->members.len : SEGMENT_LISTENERS;
}

struct ip_addr segment_broadcast(const struct segment *s)
{
	struct ip_addr ip = s->network.subnet;
	for (unsigned bit = 96 + s->network.prefix; bit < 128; bit++)
		ip.b[bit / 8] |= (uint8_t)(0x80 >> bit % 8);
	return ip;
}

void segment_list_fini(struct segment_list *all)
{
	for (size_t i = 0; i < all->len; i++)
		vec_fini(&all->data[i].members);
	vec_fini(all);
}

/* ---- the nft driver's tables --------------------------------------------------------------------- */

/* What the rules say of a member. */
struct words {
	char ip[IP_ADDR_TEXT_MAX];
	char name[18]; /* the MAC address in frames to it */
	char mac[18];  /* and in its own */
};

static struct words words_of(const struct segment_member *m)
{
	struct words w = { 0 };
	uint8_t name[6];
	ip_addr_format(&m->ip, w.ip);
	dp_mac_of(&m->ip, name);
	dp_mac_format(name, w.name);
	dp_mac_format(m->mac, w.mac);
	return w;
}

/* For a multicast or broadcast: a copy for each member but the sender. */
static void put_copies(const struct segment *s, struct buf *out)
{
	buf_printf(out, "chain all_%x {\n meta l4proto 2 drop\n", s->network.vni);
	for (size_t i = 0; i < segment_listeners(s); i++) {
		struct words w = words_of(&s->members.data[i]);
		buf_printf(out, " ip saddr != %s dup to %s\n", w.ip, w.ip);
	}
	buf_puts(out, " drop\n}\n");
}

/* For what a member sends from its own address. Answers of published ports leave as they came. */
static void put_own(const struct segment *s, struct buf *out)
{
	buf_printf(out, "chain own_%x {\n", s->network.vni);
	if (s->multicast)
		buf_printf(out, " ip daddr @groups goto all_%x\n", s->network.vni);
	buf_puts(out, " ct direction reply return\n ip daddr @inside return\n");
	for (size_t i = 0; i < s->members.len; i++) {
		struct words w = words_of(&s->members.data[i]);
		if (s->members.data[i].router)
			buf_printf(out, " ether daddr %s dup to %s drop\n", w.name, w.ip);
	}
	/* What is meant for a router that has ended must not leave through the host, whose MAC is the gateway's. */
	buf_printf(out, " ether daddr != %s drop\n}\n",
	           words_of(&(struct segment_member){ .ip = s->network.gateway }).name);
}

/* For what a router sends from other addresses. */
static void put_forwarded(const struct segment *s, struct buf *out)
{
	char subnet[IP_ADDR_TEXT_MAX], gateway[IP_ADDR_TEXT_MAX];
	buf_printf(out,
	           "chain forwarded_%x {\n"
	           " ip saddr != @inside ip daddr { %s/%u } ip daddr != %s ip daddr != @groups dup to ip daddr drop\n"
	           "}\n",
	           s->network.vni, ip_addr_format(&s->network.subnet, subnet), s->network.prefix,
	           ip_addr_format(&s->network.gateway, gateway));
}

static void put_elements(const struct segment *s, const char *mark, struct buf *out)
{
	struct ip_addr all = segment_broadcast(s);
	char text[IP_ADDR_TEXT_MAX];
	bool routed = segment_has_router(s);
	buf_printf(out, "add element ip %s_seg groups { %s/32 }\n", mark, ip_addr_format(&all, text));
	for (size_t i = 0; i < s->members.len; i++) {
		const struct segment_member *m = &s->members.data[i];
		struct words w = words_of(m);
		if (!*m->device)
			continue;
		buf_printf(out, "add element ip %s_seg own { \"%s\" . %s . %s : goto own_%x }\n", mark, m->device, w.ip,
		           w.mac, s->network.vni);
		if (s->multicast)
			buf_printf(out, "add element ip %s_seg listeners { %s : %s }\n", mark, w.name, w.ip);
		if (routed)
			buf_printf(out, "add element ip %s_seg routed { %s : %s }\n", mark, w.name, w.ip);
		if (!m->router)
			continue;
		buf_printf(out, "add element ip %s_seg routers { %s : %s }\n", mark, w.name, w.ip);
		buf_printf(out, "add element ip %s_seg forwards { \"%s\" . %s : goto forwarded_%x }\n", mark, m->device,
		           w.mac, s->network.vni);
	}
}

static const char sets[] = "set inside { type ipv4_addr; flags interval; }\n"
			   "set groups { type ipv4_addr; flags interval; }\n"
			   "map own { type ifname . ipv4_addr . ether_addr : verdict; }\n"
			   "map forwards { type ifname . ether_addr : verdict; }\n"
			   "map listeners { type ether_addr : ipv4_addr; }\n"
			   "map routers { type ether_addr : ipv4_addr; }\n"
			   "map routed { type ether_addr : ipv4_addr; }\n";

/*
 * The sending node has checked these packets. The hook comes before fragments are put together, which would make one
 * datagram of the copies for several tasks.
 */
static void put_arrived(const char *vxlan, struct buf *out)
{
	buf_printf(out,
	           "chain arrived {\n"
	           " type filter hook prerouting priority -450; policy accept;\n"
	           " iifname != \"%s\" return\n"
	           " ip daddr @groups dup to ether daddr map @listeners drop\n"
	           " ip daddr != @inside dup to ether daddr map @routers drop\n"
	           " ip saddr != @inside dup to ether daddr map @routed drop\n"
	           "}\n",
	           vxlan);
}

void segments_text(const struct segment_list *all, const struct subnets *inside, const char *mark, const char *vxlan,
                   struct buf *out)
{
	char text[IP_ADDR_TEXT_MAX];
	if (!all->len)
		return;
	/* The hook comes after connection tracking, and before the chain "choose" drops foreign sources. */
	buf_printf(out,
	           "table ip %s_seg {\n%s"
	           "chain sent {\n"
	           " type filter hook prerouting priority -160; policy accept;\n"
	           " iifname . ip saddr . ether saddr vmap @own\n"
	           " iifname . ether saddr vmap @forwards\n"
	           "}\n",
	           mark, sets);
	put_arrived(vxlan, out);
	for (size_t i = 0; i < all->len; i++) {
		put_copies(&all->data[i], out);
		put_own(&all->data[i], out);
		put_forwarded(&all->data[i], out);
	}
	buf_printf(out, "}\nadd element ip %s_seg groups { 224.0.0.0/4, 255.255.255.255/32 }\n", mark);
	for (size_t i = 0; i < inside->len; i++)
		buf_printf(out, "add element ip %s_seg inside { %s/%u }\n", mark,
		           ip_addr_format(&inside->data[i].ip, text), inside->data[i].prefix);
	for (size_t i = 0; i < all->len; i++)
		put_elements(&all->data[i], mark, out);
}

/* Packet type 3 is that of a frame for another host. */
void segments_frames_text(const struct segment_list *all, const char *mark, struct buf *out)
{
	struct buf chains = { 0 };
	for (size_t i = 0; i < all->len; i++) {
		const struct segment *s = &all->data[i];
		for (size_t k = segment_has_router(s) ? 0 : s->members.len; k < s->members.len; k++)
			if (*s->members.data[k].device)
				buf_printf(&chains,
				           "chain from_%s {\n"
				           " type filter hook ingress device \"%s\" priority 0; policy accept;\n"
				           " meta pkttype 3 meta pkttype set host\n"
				           "}\n",
				           s->members.data[k].device, s->members.data[k].device);
	}
	if (chains.len)
		buf_printf(out, "table netdev %s_seg {\n%s}\n", mark, buf_str(&chains));
	buf_fini(&chains);
}
