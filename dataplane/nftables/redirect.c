/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/redirect.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/tcp.h>
#include <netinet/udp.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>

#include <libnftnl/chain.h>
#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/table.h>

#include "base/mem.h"
#include "dataplane/nftables/batch.h"

#define CHAIN "lo"
#define CHAIN_DIVERT "divert"

/* One transaction being written. */
struct writer {
	struct batch batch;
	int family;
	char table[32];
};

static struct nlmsghdr *message(struct writer *w, int type, int flags)
{
	return batch_add(&w->batch, w->family, type, flags);
}

static void put_table(struct writer *w, int type, int flags)
{
	struct nftnl_table *t = nftnl_table_alloc();
	if (!t)
		abort();
	nftnl_table_set_str(t, NFTNL_TABLE_NAME, w->table);
	nftnl_table_nlmsg_build_payload(message(w, type, flags), t);
	nftnl_table_free(t);
}

/* device: NULL in a table that is not of family netdev. */
static void put_chain(struct writer *w, const char *name, uint32_t hook, const char *device)
{
	struct nftnl_chain *c = nftnl_chain_alloc();
	if (!c)
		abort();
	nftnl_chain_set_str(c, NFTNL_CHAIN_TABLE, w->table);
	nftnl_chain_set_str(c, NFTNL_CHAIN_NAME, name);
	nftnl_chain_set_str(c, NFTNL_CHAIN_TYPE, "filter");
	nftnl_chain_set_u32(c, NFTNL_CHAIN_HOOKNUM, hook);
	nftnl_chain_set_s32(c, NFTNL_CHAIN_PRIO, 0);
	nftnl_chain_set_u32(c, NFTNL_CHAIN_POLICY, NF_ACCEPT);
	if (device)
		nftnl_chain_set_str(c, NFTNL_CHAIN_DEV, device);
	nftnl_chain_nlmsg_build_payload(message(w, NFT_MSG_NEWCHAIN, NLM_F_CREATE), c);
	nftnl_chain_free(c);
}

/* ---- rules --------------------------------------------------------------------------------------- */

static struct nftnl_expr *expr(struct nftnl_rule *r, const char *name)
{
	struct nftnl_expr *e = nftnl_expr_alloc(name);
	if (!e)
		abort();
	nftnl_rule_add_expr(r, e);
	return e;
}

static void match_loaded(struct nftnl_rule *r, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, NFT_CMP_EQ);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value, len);
}

static void match_meta(struct nftnl_rule *r, uint32_t key, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "meta");
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, key);
	nftnl_expr_set_u32(e, NFTNL_EXPR_META_DREG, NFT_REG_1);
	match_loaded(r, value, len);
}

static void match_header(struct nftnl_rule *r, uint32_t base, uint32_t offset, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "payload");
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, base);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, offset);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, len);
	match_loaded(r, value, len);
}

static void load(struct nftnl_rule *r, uint32_t reg, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, reg);
	nftnl_expr_set(e, NFTNL_EXPR_IMM_DATA, value, len);
}

static void write_port(struct nftnl_rule *r, uint32_t offset, uint32_t sum, __be16 port)
{
	load(r, NFT_REG_1, &port, sizeof(port));
	struct nftnl_expr *e = expr(r, "payload");
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, NFT_PAYLOAD_TRANSPORT_HEADER);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, offset);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, sizeof(port));
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_CSUM_TYPE, NFT_PAYLOAD_CSUM_INET);
	nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_CSUM_OFFSET, sum);
}

/* ip daddr ADDR PROTO dport FROM PROTO dport set TO, or the same of saddr and sport. */
static void put_rule(struct writer *w, uint8_t proto, bool source, const struct ip_addr *addr, uint16_t from,
                     uint16_t to)
{
	const __be16 ipv4 = htons(ETH_P_IP), port = htons(from);
	uint32_t at = source ? offsetof(struct udphdr, source) : offsetof(struct udphdr, dest); /* the same in TCP */
	struct nftnl_rule *r = nftnl_rule_alloc();
	if (!r)
		abort();
	nftnl_rule_set_str(r, NFTNL_RULE_TABLE, w->table);
	nftnl_rule_set_str(r, NFTNL_RULE_CHAIN, CHAIN);
	match_meta(r, NFT_META_PROTOCOL, &ipv4, sizeof(ipv4));
	match_header(r, NFT_PAYLOAD_NETWORK_HEADER,
	             source ? offsetof(struct iphdr, saddr) : offsetof(struct iphdr, daddr), addr->b + 12, 4);
	match_meta(r, NFT_META_L4PROTO, &proto, sizeof(proto));
	match_header(r, NFT_PAYLOAD_TRANSPORT_HEADER, at, &port, sizeof(port));
	write_port(r, at, proto == IPPROTO_UDP ? offsetof(struct udphdr, check) : offsetof(struct tcphdr, check),
	           htons(to));
	nftnl_rule_nlmsg_build_payload(message(w, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND), r);
	nftnl_rule_free(r);
}

/* meta l4proto PROTO th dport TARGET ip6 daddr ADDR tproxy to [TO]:TO_PORT */
static void put_diversion(struct writer *w, const struct nft_diversion *x, const struct ip_addr *addr,
                          const struct dp_port *p)
{
	const __be16 port = htons((uint16_t)p->target), to_port = htons(x->to_port);
	const uint8_t proto = (uint8_t)p->protocol;
	struct nftnl_rule *r = nftnl_rule_alloc();
	if (!r)
		abort();
	nftnl_rule_set_str(r, NFTNL_RULE_TABLE, w->table);
	nftnl_rule_set_str(r, NFTNL_RULE_CHAIN, CHAIN_DIVERT);
	match_meta(r, NFT_META_L4PROTO, &proto, sizeof(proto));
	match_header(r, NFT_PAYLOAD_TRANSPORT_HEADER, offsetof(struct udphdr, dest), &port, sizeof(port));
	match_header(r, NFT_PAYLOAD_NETWORK_HEADER, offsetof(struct ip6_hdr, ip6_dst), addr->b, sizeof(addr->b));
	load(r, NFT_REG_1, x->to.b, sizeof(x->to.b));
	load(r, NFT_REG_2, &to_port, sizeof(to_port));
	struct nftnl_expr *e = expr(r, "tproxy");
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_FAMILY, NFPROTO_IPV6);
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_REG_ADDR, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_REG_PORT, NFT_REG_2);
	nftnl_rule_nlmsg_build_payload(message(w, NFT_MSG_NEWRULE, NLM_F_CREATE | NLM_F_APPEND), r);
	nftnl_rule_free(r);
}

/* ---- the transaction ----------------------------------------------------------------------------- */

int nft_redirect(const char *mark, const struct ip_addr *addr, uint16_t port, uint16_t to, struct mesh_err *err)
{
	static const uint8_t protos[] = { IPPROTO_UDP, IPPROTO_TCP };
	struct writer w = { .family = NFPROTO_NETDEV };
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;
	snprintf(w.table, sizeof(w.table), "%.20s_dns", mark);
	put_table(&w, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL);
	put_chain(&w, CHAIN, NF_NETDEV_INGRESS, "lo");
	for (size_t i = 0; i < ARRAY_SIZE(protos); i++) {
		put_rule(&w, protos[i], false, addr, port, to);
		put_rule(&w, protos[i], true, addr, to, port);
	}
	rc = batch_commit(&w.batch, nl, NULL);
	batch_fini(&w.batch);
	nfnl_close(nl);
	return rc && rc != -EEXIST ? mesh_fail(err, rc, "nftables table netdev %.20s_dns", mark) : 0;
}

int nft_divert(const struct nft_diversion *x, struct mesh_err *err)
{
	struct writer w = { .family = NFPROTO_IPV6 };
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;
	snprintf(w.table, sizeof(w.table), "%s", x->table);
	/* Deleting what may not exist fails, so it is made to exist first. */
	put_table(&w, NFT_MSG_NEWTABLE, NLM_F_CREATE);
	put_table(&w, NFT_MSG_DELTABLE, 0);
	if (x->n_ports) {
		put_table(&w, NFT_MSG_NEWTABLE, NLM_F_CREATE);
		put_chain(&w, CHAIN_DIVERT, NF_INET_PRE_ROUTING, NULL);
	}
	for (size_t i = 0; i < x->n_ports; i++)
		for (size_t k = 0; k < x->addrs->len; k++)
			put_diversion(&w, x, &x->addrs->data[k], &x->ports[i]);
	rc = batch_commit(&w.batch, nl, NULL);
	batch_fini(&w.batch);
	nfnl_close(nl);
	return rc ? mesh_fail(err, rc, "nftables table ip6 %s (has the kernel the module nft_tproxy?)", w.table) : 0;
}
