/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/traced.h"

#include <endian.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stdio.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

#include "dataplane/netlink/nfnl.h"
#include "dataplane/parts/firewall/ruleset.h"

#define REMEMBERED_MAX 16384

void traced_fini(struct traced *t)
{
	map_free_values(&t->packets);
	map_free_values(&t->syns);
	map_free_values(&t->forwarded);
	vec_fini(&t->drops);
}

static void remember(struct map *m, const char *key, const struct traced_packet *p)
{
	if (m->count >= REMEMBERED_MAX)
		map_free_values(m);
	*MAP_ENSURE(m, key, struct traced_packet) = *p;
}

static char *sender_key(const struct traced_packet *p, uint32_t seq)
{
	char ip[IP_ADDR_TEXT_MAX];
	return xasprintf("%s %u %u %u", ip_addr_format(&p->from, ip), p->protocol, p->from_port, seq);
}

static bool copy_head(const struct nlattr *a, void *out, size_t n)
{
	if (!a || mnl_attr_get_payload_len(a) < n)
		return false;
	memcpy(out, mnl_attr_get_payload(a), n);
	return true;
}

static bool decode_addresses(const struct nlattr *header, struct traced_packet *out)
{
	struct iphdr four;
	struct ip6_hdr six;
	if (copy_head(header, &four, sizeof(four)) && four.version == 4) {
		out->from = out->to = (struct ip_addr){ { [10] = 0xff, 0xff } };
		memcpy(out->from.b + 12, &four.saddr, 4);
		memcpy(out->to.b + 12, &four.daddr, 4);
		out->protocol = four.protocol;
		return true;
	}
	if (!copy_head(header, &six, sizeof(six)))
		return false;
	memcpy(out->from.b, &six.ip6_src, 16);
	memcpy(out->to.b, &six.ip6_dst, 16);
	out->protocol = six.ip6_nxt;
	return true;
}

/* Only the first event in each chain with a hook has the headers. */
static void take_headers(struct traced *t, const char *id, const void *p, size_t n)
{
	struct traced_packet packet = { 0 };
	uint32_t words[2]; /* the ports, and TCP's sequence number */
	if (!decode_addresses(nfnl_find(p, n, NFTA_TRACE_NETWORK_HEADER), &packet))
		return;
	if (!copy_head(nfnl_find(p, n, NFTA_TRACE_TRANSPORT_HEADER), words, sizeof(words))) {
		free(map_del(&t->packets, id));
		return;
	}
	packet.from_port = (uint16_t)(ntohl(words[0]) >> 16);
	packet.port = (uint16_t)ntohl(words[0]);
	CLEAN_FREE char *key = sender_key(&packet, words[1]);
	const struct traced_packet *first = map_get(&t->syns, key);
	if (!first && packet.protocol == IPPROTO_TCP)
		remember(&t->syns, key, &packet);
	remember(&t->packets, id, first ? first : &packet);
}

static void add_drop(struct traced *t, const struct traced_drop *d)
{
	VEC_EACH(&t->drops, const struct traced_drop, x)
		if (memcmp(&x->packet, &d->packet, sizeof(d->packet)) == 0)
			return;
	if (t->drops.len < TRACED_DROPS_MAX)
		vec_push(&t->drops, *d);
}

static const char *family_name(int family)
{
	static const char *const names[NFPROTO_NUMPROTO] = { [NFPROTO_INET] = "inet",
		                                             [NFPROTO_IPV4] = "ip",
		                                             [NFPROTO_IPV6] = "ip6",
		                                             [NFPROTO_NETDEV] = "netdev",
		                                             [NFPROTO_BRIDGE] = "bridge" };
	return family < NFPROTO_NUMPROTO && names[family] ? names[family] : "unknown";
}

static void take_event(struct traced *t, int family, const void *p, size_t n)
{
	CLEAN_FREE char *id = xasprintf("%x", nfnl_number(nfnl_find(p, n, NFTA_TRACE_ID)));
	take_headers(t, id, p, n);
	const struct traced_packet *packet = map_get(&t->packets, id);
	const char *table = nfnl_text(nfnl_find(p, n, NFTA_TRACE_TABLE)),
		   *chain = nfnl_text(nfnl_find(p, n, NFTA_TRACE_CHAIN));
	if (!packet || !table || !chain)
		return;
	CLEAN_FREE char *sender = sender_key(packet, 0);
	const struct nlattr *policy = nfnl_find(p, n, NFTA_TRACE_POLICY);
	const struct nlattr *verdict =
		policy ? policy : nfnl_in(nfnl_find(p, n, NFTA_TRACE_VERDICT), NFTA_VERDICT_CODE);
	bool own = fw_is_own_table(table, t->mark);
	if (own && streq(chain, TRACED_FORWARD) && verdict && !policy && nfnl_number(verdict) == NF_ACCEPT)
		remember(&t->forwarded, sender, packet);
	if (!verdict || (nfnl_number(verdict) & NF_VERDICT_MASK) != NF_DROP)
		return;
	free(map_del(&t->forwarded, sender));
	struct traced_drop d = { *packet };
	if (!policy && nfnl_value(nfnl_find(p, n, NFTA_TRACE_RULE_HANDLE), &d.handle, sizeof(d.handle)))
		d.handle = be64toh(d.handle);
	snprintf(d.table, sizeof(d.table), "%s %.100s", family_name(family), table);
	snprintf(d.chain, sizeof(d.chain), "%.100s", chain);
	if (!own)
		add_drop(t, &d);
}

void traced_take(struct traced *t, const void *p, size_t n)
{
	int left = (int)n;
	for (const struct nlmsghdr *h = p; nfnl_ok(h, left); h = mnl_nlmsg_next(h, &left)) {
		const struct nfgenmsg *head = mnl_nlmsg_get_payload(h);
		size_t len = mnl_nlmsg_get_payload_len(h);
		if (NFNL_MSG_TYPE(h->nlmsg_type) == NFT_MSG_TRACE && len >= sizeof(*head))
			take_event(t, head->nfgen_family, head + 1, len - sizeof(*head));
	}
}

void traced_end(struct traced *t)
{
	MAP_FOREACH(&t->forwarded, e)
		add_drop(t, &(struct traced_drop){ *(const struct traced_packet *)e->value });
}
