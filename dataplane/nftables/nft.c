/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/nft.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nf_nat.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <libnftnl/chain.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/set.h>
#include <libnftnl/table.h>

#include "base/mem.h"
#include "bpf/abi.h"
#include "dataplane/dp.h"
#include "dataplane/nftables/batch.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/sources.h"

enum set { TASKS = 1, SOURCES, ROUTED, SNATS }; /* their ids within a transaction */
static const char *const set_names[] = {
	[TASKS] = "tasks", [SOURCES] = "sources", [ROUTED] = "routed", [SNATS] = "snats"
};

#define TYPE_IPV4 7 /* how nft(8) prints the set */
#define TYPE_IPV6 8
#define TYPE_PORT 13
#define TYPE_TWO_PORTS (TYPE_PORT << 6 | TYPE_PORT)
#define ELEMS_PER_MESSAGE 500
#define PRIO_SRCNAT 100
#define PRIO_BEFORE_FILTER (-1)
#define PRIO_BEFORE_DEFRAG (-450)
#define LO_IFINDEX 1

_Static_assert(ABI_STACK_MARK == DP_FORWARD_MARK, "rules of others accept it");

/* One transaction being written. */
struct writer {
	struct batch batch;
	const char *mark;
	bool six; /* for table ip6 */
};

static struct nlmsghdr *message(struct writer *b, int type, int flags)
{
	return batch_add(&b->batch, b->six ? NFPROTO_IPV6 : NFPROTO_IPV4, type, flags);
}

static void put_table(struct writer *b, int type)
{
	struct nftnl_table *t = nftnl_table_alloc();
	if (!t)
		abort();
	nftnl_table_set_str(t, NFTNL_TABLE_NAME, b->mark);
	nftnl_table_nlmsg_build_payload(message(b, type, type == NFT_MSG_NEWTABLE ? NLM_F_CREATE : 0), t);
	nftnl_table_free(t);
}

static void put_chain(struct writer *b, const char *name, const char *type, uint32_t hook, int32_t prio)
{
	struct nftnl_chain *c = nftnl_chain_alloc();
	if (!c)
		abort();
	nftnl_chain_set_str(c, NFTNL_CHAIN_TABLE, b->mark);
	nftnl_chain_set_str(c, NFTNL_CHAIN_NAME, name);
	nftnl_chain_set_str(c, NFTNL_CHAIN_TYPE, type);
	nftnl_chain_set_u32(c, NFTNL_CHAIN_HOOKNUM, hook);
	nftnl_chain_set_s32(c, NFTNL_CHAIN_PRIO, prio);
	nftnl_chain_set_u32(c, NFTNL_CHAIN_POLICY, NF_ACCEPT);
	nftnl_chain_nlmsg_build_payload(message(b, NFT_MSG_NEWCHAIN, NLM_F_CREATE), c);
	nftnl_chain_free(c);
}

static struct nftnl_set *set_alloc(struct writer *b, enum set id)
{
	struct nftnl_set *s = nftnl_set_alloc();
	if (!s)
		abort();
	nftnl_set_set_str(s, NFTNL_SET_TABLE, b->mark);
	nftnl_set_set_str(s, NFTNL_SET_NAME, set_names[id]);
	nftnl_set_set_u32(s, NFTNL_SET_ID, id);
	return s;
}

static void put_set(struct writer *b, enum set set)
{
	struct nftnl_set *s = set_alloc(b, set);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_TYPE, b->six ? TYPE_IPV6 : TYPE_IPV4);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_LEN, b->six ? 16 : 4);
	nftnl_set_nlmsg_build_payload(message(b, NFT_MSG_NEWSET, NLM_F_CREATE), s);
	nftnl_set_free(s);
}

static void put_some_elems(struct writer *b, int type, enum set set, const struct ip_addr *ips, size_t n)
{
	struct nftnl_set *s = set_alloc(b, set);
	size_t added = 0;
	for (size_t i = 0; i < n; i++) {
		struct nftnl_set_elem *e = ip_addr_is_v4(&ips[i]) != b->six ? nftnl_set_elem_alloc() : NULL;
		if (!e)
			continue;
		nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY, ips[i].b + (b->six ? 0 : 12), b->six ? 16 : 4);
		nftnl_set_elem_add(s, e);
		added++;
	}
	if (added)
		nftnl_set_elems_nlmsg_build_payload(message(b, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0), s);
	nftnl_set_free(s);
}

static void put_elems(struct writer *b, int type, enum set set, const struct ip_addrs *ips)
{
	for (size_t i = 0, n = ips->len; i < n; i += ELEMS_PER_MESSAGE)
		put_some_elems(b, type, set, ips->data + i, n - i < ELEMS_PER_MESSAGE ? n - i : ELEMS_PER_MESSAGE);
}

/* A task's address and that of the host which takes its place. */
static void put_snats_map(struct writer *b)
{
	struct nftnl_set *s = set_alloc(b, SNATS);
	nftnl_set_set_u32(s, NFTNL_SET_FLAGS, NFT_SET_MAP);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_TYPE, TYPE_IPV4);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_LEN, 4);
	nftnl_set_set_u32(s, NFTNL_SET_DATA_TYPE, TYPE_IPV4);
	nftnl_set_set_u32(s, NFTNL_SET_DATA_LEN, 4);
	nftnl_set_nlmsg_build_payload(message(b, NFT_MSG_NEWSET, NLM_F_CREATE), s);
	nftnl_set_free(s);
}

static void put_snat_elem(struct writer *b, int type, const struct nft_snat *x)
{
	struct nftnl_set *s = set_alloc(b, SNATS);
	struct nftnl_set_elem *e = nftnl_set_elem_alloc();
	if (!e)
		abort();
	nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY, x->task.b + 12, 4);
	if (type == NFT_MSG_NEWSETELEM)
		nftnl_set_elem_set(e, NFTNL_SET_ELEM_DATA, x->as.b + 12, 4);
	nftnl_set_elem_add(s, e);
	nftnl_set_elems_nlmsg_build_payload(message(b, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0), s);
	nftnl_set_free(s);
}

static void put_tasks(struct writer *b, int type, const struct nft_tasks *t)
{
	put_elems(b, type, TASKS, &t->all);
	put_elems(b, type, ROUTED, &t->routed);
	for (size_t i = 0; i < t->snats.len && !b->six; i++)
		put_snat_elem(b, type, &t->snats.data[i]);
}

/* A source port and the range that takes its place. */
static void put_sources_map(struct writer *b)
{
	struct nftnl_set *s = set_alloc(b, SOURCES);
	nftnl_set_set_u32(s, NFTNL_SET_FLAGS, NFT_SET_MAP | NFT_SET_INTERVAL);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_TYPE, TYPE_PORT);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_LEN, 2);
	nftnl_set_set_u32(s, NFTNL_SET_DATA_TYPE, TYPE_TWO_PORTS);
	nftnl_set_set_u32(s, NFTNL_SET_DATA_LEN, 8);
	nftnl_set_nlmsg_build_payload(message(b, NFT_MSG_NEWSET, NLM_F_CREATE), s);
	nftnl_set_free(s);
}

static void add_source(struct nftnl_set *s, unsigned port, const struct source_range *r)
{
	struct nftnl_set_elem *e = nftnl_set_elem_alloc();
	uint16_t key = htons((uint16_t)port);
	if (!e)
		abort();
	nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY, &key, sizeof(key));
	if (r) {
		uint16_t data[4] = { htons(r->low), 0, htons(r->high), 0 };
		nftnl_set_elem_set(e, NFTNL_SET_ELEM_DATA, data, sizeof(data));
	} else {
		nftnl_set_elem_set_u32(e, NFTNL_SET_ELEM_FLAGS, NFT_SET_ELEM_INTERVAL_END);
	}
	nftnl_set_elem_add(s, e);
}

static void put_sources(struct writer *b, const struct source_ranges *ranges)
{
	for (size_t i = 0; i < ranges->len;) {
		struct nftnl_set *s = set_alloc(b, SOURCES);
		for (size_t n = 0; n < ELEMS_PER_MESSAGE / 2 && i < ranges->len; n++, i++) {
			const struct source_range *r = &ranges->data[i];
			add_source(s, r->first, r);
			if (r->last < 65535) /* the last interval has no end */
				add_source(s, r->last + 1u, NULL);
		}
		nftnl_set_elems_nlmsg_build_payload(message(b, NFT_MSG_NEWSETELEM, NLM_F_CREATE), s);
		nftnl_set_free(s);
	}
}

/* Deletes all of its elements. */
static void flush_sources(struct writer *b)
{
	struct nftnl_set *s = set_alloc(b, SOURCES);
	nftnl_set_elems_nlmsg_build_payload(message(b, NFT_MSG_DELSETELEM, 0), s);
	nftnl_set_free(s);
}

/* ---- expressions --------------------------------------------------------------------------------- */

static struct nftnl_expr *expr(struct nftnl_rule *r, const char *name)
{
	struct nftnl_expr *e = nftnl_expr_alloc(name);
	if (!e)
		abort();
	nftnl_rule_add_expr(r, e);
	return e;
}

enum side { SADDR, DADDR };

/* ip saddr/daddr (not) @set. Returns the lookup. */
static struct nftnl_expr *match_set(const struct writer *b, struct nftnl_rule *r, enum set set, enum side side,
                                    bool negate)
{
	static const uint32_t offsets[2][2] = { { offsetof(struct iphdr, saddr), offsetof(struct iphdr, daddr) },
		                                { offsetof(struct ip6_hdr, ip6_src),
		                                  offsetof(struct ip6_hdr, ip6_dst) } };
	struct nftnl_expr *e = expr(r, "payload");
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, NFT_PAYLOAD_NETWORK_HEADER);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, offsets[b->six][side]);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, b->six ? 16 : 4);
	e = expr(r, "lookup");
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set_names[set]);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SET_ID, set);
	if (negate)
		nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_FLAGS, NFT_LOOKUP_F_INV);
	return e;
}

static void match_oif_not_lo(struct nftnl_rule *r)
{
	char name[16] = "lo";
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_OIFNAME);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
	e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_NEQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, name, sizeof(name));
}

/* ct state neither established nor related */
static void match_ct_new(struct nftnl_rule *r)
{
	uint32_t mask = NF_CT_STATE_BIT(IP_CT_ESTABLISHED) | NF_CT_STATE_BIT(IP_CT_RELATED), zero = 0;
	struct nftnl_expr *e = expr(r, "ct");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CT_KEY, NFT_CT_STATE);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CT_DREG, NFT_REG_1);
	e = expr(r, "bitwise");
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_LEN, 4);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, &mask, 4);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, &zero, 4);
	e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, &zero, 4);
}

/* meta l4proto PROTOCOL, and the range for its source port in register 2 */
static void match_source(struct nftnl_rule *r, uint8_t protocol)
{
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_L4PROTO);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
	e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, &protocol, 1);
	e = expr(r, "payload");
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, NFT_PAYLOAD_TRANSPORT_HEADER);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, 0);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, 2);
	e = expr(r, "lookup");
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_DREG, NFT_REG_2);
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set_names[SOURCES]);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SET_ID, SOURCES);
}

/* Register 1 = (the packet's mark & mask) ^ set */
static void load_mark(struct nftnl_rule *r, uint32_t mask, uint32_t set)
{
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_MARK);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
	e = expr(r, "bitwise");
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_LEN, 4);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, &mask, 4);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, &set, 4);
}

static void verdict(struct nftnl_rule *r, uint32_t code)
{
	struct nftnl_expr *e = expr(r, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, code);
}

static struct nftnl_rule *rule_new(const struct writer *b, const char *chain)
{
	struct nftnl_rule *r = nftnl_rule_alloc();
	if (!r)
		abort();
	nftnl_rule_set_str(r, NFTNL_RULE_TABLE, b->mark);
	nftnl_rule_set_str(r, NFTNL_RULE_CHAIN, chain);
	return r;
}

static void put_rule(struct writer *b, struct nftnl_rule *r)
{
	struct nlmsghdr *h = message(b, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND);
	nftnl_rule_nlmsg_build_payload(h, r);
	nft_stamp(h, 1); /* each daemon writes these rules anew, and never changes them */
	nftnl_rule_free(r);
}

/* The set, and ip6 saddr @routed accept */
static void put_routed(struct writer *b)
{
	struct nftnl_rule *r = rule_new(b, "postrouting");
	put_set(b, ROUTED);
	match_set(b, r, ROUTED, SADDR, false);
	verdict(r, NF_ACCEPT);
	put_rule(b, r);
}

/* ip daddr != @tasks oifname != "lo" [meta l4proto PROTOCOL] snat to ip saddr map @snats [: th sport map @sources] */
static void put_snat(struct writer *b, uint8_t protocol)
{
	struct nftnl_rule *r = rule_new(b, "postrouting");
	match_set(b, r, TASKS, DADDR, true);
	match_oif_not_lo(r);
	if (protocol)
		match_source(r, protocol);
	nftnl_expr_set_u32(match_set(b, r, SNATS, SADDR, false), NFTNL_EXPR_LOOKUP_DREG, NFT_REG_1);
	struct nftnl_expr *e = expr(r, "nat");
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_TYPE, NFT_NAT_SNAT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_FAMILY, NFPROTO_IPV4);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_ADDR_MIN, NFT_REG_1);
	if (protocol) {
		nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_PROTO_MIN, NFT_REG_2);
		nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_PROTO_MAX, NFT_REG32_05); /* the second word of register 2 */
	}
	put_rule(b, r);
}

/* The map, and its rules. */
static void put_snats(struct writer *b)
{
	put_snats_map(b);
	put_snat(b, IPPROTO_TCP);
	put_snat(b, IPPROTO_UDP);
	put_snat(b, 0);
}

/* ip saddr @tasks ip daddr != @tasks oifname != "lo" [meta l4proto PROTOCOL] masquerade [to : th sport map @sources] */
static void put_masquerade(struct writer *b, uint8_t protocol)
{
	struct nftnl_rule *r = rule_new(b, "postrouting");
	match_set(b, r, TASKS, SADDR, false);
	match_set(b, r, TASKS, DADDR, true);
	match_oif_not_lo(r);
	if (protocol)
		match_source(r, protocol);
	struct nftnl_expr *e = expr(r, "masq");
	if (protocol) {
		nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_FLAGS, NF_NAT_RANGE_PROTO_SPECIFIED);
		nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_REG_PROTO_MIN, NFT_REG_2);
		nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_REG_PROTO_MAX, NFT_REG32_05); /* the second word of register 2 */
	}
	put_rule(b, r);
}

/* ip saddr (or daddr) @tasks meta mark set meta mark & ~DP_FORWARD_MASK | DP_FORWARD_MARK */
static void put_mark(struct writer *b, enum side side)
{
	struct nftnl_rule *r = rule_new(b, "forward");
	match_set(b, r, TASKS, side, false);
	load_mark(r, ~DP_FORWARD_MASK, DP_FORWARD_MARK);
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, NFT_META_MARK);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_SREG, NFT_REG_1);
	put_rule(b, r);
}

/* meta KEY VALUE, of a key with 32 bits */
static void match_meta(struct nftnl_rule *r, uint32_t key, uint32_t value)
{
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, key);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
	e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, &value, 4);
}

/* meta mark ABI_STACK_MARK iif lo: an answer to a client that the programs left to the stack (bpf/packet/route.h) */
static struct nftnl_rule *rule_for_answers(struct writer *b, const char *chain)
{
	struct nftnl_rule *r = rule_new(b, chain);
	match_meta(r, NFT_META_MARK, ABI_STACK_MARK);
	match_meta(r, NFT_META_IIF, LO_IFINDEX);
	return r;
}

/* Conntrack would take such an answer for invalid, or for a new connection to masquerade. Its client may be a task. */
static void put_answers(struct writer *b)
{
	put_chain(b, "answers", "filter", NF_INET_PRE_ROUTING, PRIO_BEFORE_DEFRAG);
	struct nftnl_rule *r = rule_for_answers(b, "answers");
	(void)expr(r, "notrack");
	put_rule(b, r);
	r = rule_for_answers(b, "forward");
	verdict(r, NF_ACCEPT);
	put_rule(b, r);
}

/* ip daddr @tasks ip saddr != @tasks ct state != established,related counter drop */
static void put_shield(struct writer *b)
{
	struct nftnl_rule *r = rule_new(b, "forward");
	match_set(b, r, TASKS, DADDR, false);
	match_set(b, r, TASKS, SADDR, true);
	match_ct_new(r);
	(void)expr(r, "counter");
	verdict(r, NF_DROP);
	put_rule(b, r);
}

/* ---- the transaction ----------------------------------------------------------------------------- */

struct nft {
	char *mark;
	struct nfnl *nl;
	bool six; /* table ip6 stands */
};

int nft_open(const char *mark, struct nft **out, struct mesh_err *err)
{
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;
	*out = XNEW(struct nft);
	(*out)->mark = xstrdup(mark);
	(*out)->nl = nl;
	return 0;
}

void nft_close(struct nft *n)
{
	if (!n)
		return;
	nfnl_close(n->nl);
	free(n->mark);
	free(n);
}

/* What a transaction is about. */
struct change {
	struct nft_tasks add, del; /* borrowed */
	const struct source_ranges *sources;
};
typedef void (*fill_fn)(struct writer *b, const struct change *c);

static size_t addresses(const struct change *c)
{
	return c->add.all.len + c->add.routed.len + c->del.all.len + c->del.routed.len + c->add.snats.len +
	       c->del.snats.len;
}

static int transact(struct nft *n, bool six, fill_fn fill, const struct change *c)
{
	struct writer w = { .mark = n->mark, .six = six };
	fill(&w, c);
	int rc = batch_commit(&w.batch, n->nl, NULL);
	batch_fini(&w.batch);
	return rc;
}

static void fill_table(struct writer *b, const struct change *c)
{
	/* Deleting what may not exist fails, so it is made to exist first. */
	put_table(b, NFT_MSG_NEWTABLE);
	put_table(b, NFT_MSG_DELTABLE);
	put_table(b, NFT_MSG_NEWTABLE);
	put_set(b, TASKS);
	put_sources_map(b);
	put_chain(b, "postrouting", "nat", NF_INET_POST_ROUTING, PRIO_SRCNAT);
	put_chain(b, "forward", "filter", NF_INET_FORWARD, PRIO_BEFORE_FILTER);
	if (b->six)
		put_routed(b);
	else
		put_snats(b);
	put_tasks(b, NFT_MSG_NEWSETELEM, &c->add);
	put_sources(b, c->sources);
	put_masquerade(b, IPPROTO_TCP);
	put_masquerade(b, IPPROTO_UDP);
	put_masquerade(b, 0);
	put_answers(b);
	put_shield(b);
	put_mark(b, SADDR);
	put_mark(b, DADDR);
}

static void fill_sources(struct writer *b, const struct change *c)
{
	flush_sources(b);
	put_sources(b, c->sources);
}

static void fill_update(struct writer *b, const struct change *c)
{
	put_tasks(b, NFT_MSG_DELSETELEM, &c->del);
	put_tasks(b, NFT_MSG_NEWSETELEM, &c->add);
}

static void fill_remove(struct writer *b, const struct change *c)
{
	(void)c;
	put_table(b, NFT_MSG_NEWTABLE);
	put_table(b, NFT_MSG_DELTABLE);
}

static int run(struct nft *n, fill_fn fill, const struct change *c, struct mesh_err *err)
{
	int rc = transact(n, false, fill, c);
	return rc ? mesh_fail(err, rc, "nftables table ip %s", n->mark) : 0;
}

/* The same for table ip6. */
static int run6(struct nft *n, fill_fn fill, const struct change *c, struct mesh_err *err)
{
	int rc = transact(n, true, fill, c);
	return rc ? mesh_fail(err, rc, "nftables table ip6 %s", n->mark) : 0;
}

static bool has_ipv6(const struct nft_tasks *t)
{
	for (size_t i = 0; i < t->all.len; i++)
		if (!ip_addr_is_v4(&t->all.data[i]))
			return true;
	return false;
}

int nft_apply(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources, struct mesh_err *err)
{
	struct change c = { .add = *tasks, .sources = sources };
	int rc = run(n, fill_table, &c, err);
	if (rc || !(n->six || has_ipv6(tasks)))
		return rc;
	rc = run6(n, fill_table, &c, err);
	n->six = !rc;
	return rc;
}

int nft_set_sources(struct nft *n, const struct source_ranges *sources, struct mesh_err *err)
{
	struct change c = { .sources = sources };
	int rc = run(n, fill_sources, &c, err);
	return rc || !n->six ? rc : run6(n, fill_sources, &c, err);
}

bool nft_stands(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources)
{
	const struct change c = { .add = *tasks, .sources = sources };
	struct writer w = { .mark = n->mark };
	fill_table(&w, &c);
	w.six = true;
	if (n->six)
		fill_table(&w, &c);
	else
		(void)nft_discard(n->nl, "ip6", n->mark);
	bool same = nft_compare(n->nl, &w.batch, NULL) == NFT_SAME;
	batch_fini(&w.batch);
	return same;
}

int nft_update(struct nft *n, const struct nft_tasks *add, const struct nft_tasks *del, struct mesh_err *err)
{
	struct change c = { .add = *add, .del = *del };
	if (!addresses(&c))
		return 0;
	if (!n->six && has_ipv6(add)) /* needs a table that nft_apply makes */
		return mesh_fail(err, -ENOENT, "nftables table ip6 %s", n->mark);
	int rc = run(n, fill_update, &c, err);
	return rc || !n->six ? rc : run6(n, fill_update, &c, err);
}

int nft_remove(struct nft *n, struct mesh_err *err)
{
	/* A kernel without IPv6 has no such table. */
	if (transact(n, true, fill_remove, &(struct change){ 0 }) == 0)
		n->six = false;
	return run(n, fill_remove, &(struct change){ 0 }, err);
}
