/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nft/redirect.h"

#include <arpa/inet.h>
#include <errno.h>
#include <linux/if_ether.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>
#include <netinet/ip.h>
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
#include "dataplane/nft/batch.h"

#define CHAIN "lo"

/* One transaction being written. */
struct writer {
	struct batch batch;
	char table[32];
};

static struct nlmsghdr *message(struct writer *w, int type, int flags)
{
	return batch_add(&w->batch, NFPROTO_NETDEV, type, flags);
}

static void put_table(struct writer *w)
{
	struct nftnl_table *t = nftnl_table_alloc();
	if (!t)
		abort();
	nftnl_table_set_str(t, NFTNL_TABLE_NAME, w->table);
	nftnl_table_nlmsg_build_payload(message(w, NFT_MSG_NEWTABLE, NLM_F_CREATE | NLM_F_EXCL), t);
	nftnl_table_free(t);
}

static void put_chain(struct writer *w)
{
	struct nftnl_chain *c = nftnl_chain_alloc();
	if (!c)
		abort();
	nftnl_chain_set_str(c, NFTNL_CHAIN_TABLE, w->table);
	nftnl_chain_set_str(c, NFTNL_CHAIN_NAME, CHAIN);
	nftnl_chain_set_str(c, NFTNL_CHAIN_TYPE, "filter");
	nftnl_chain_set_u32(c, NFTNL_CHAIN_HOOKNUM, NF_NETDEV_INGRESS);
	nftnl_chain_set_s32(c, NFTNL_CHAIN_PRIO, 0);
	nftnl_chain_set_u32(c, NFTNL_CHAIN_POLICY, NF_ACCEPT);
	nftnl_chain_set_str(c, NFTNL_CHAIN_DEV, "lo");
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

static void write_port(struct nftnl_rule *r, uint32_t offset, uint32_t sum, __be16 port)
{
	struct nftnl_expr *e = expr(r, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_1);
	nftnl_expr_set(e, NFTNL_EXPR_IMM_DATA, &port, sizeof(port));
	e = expr(r, "payload");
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

/* ---- the transaction ----------------------------------------------------------------------------- */

int nft_redirect(const char *mark, const struct ip_addr *addr, uint16_t port, uint16_t to, struct mesh_err *err)
{
	static const uint8_t protos[] = { IPPROTO_UDP, IPPROTO_TCP };
	struct writer w = { 0 };
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;
	snprintf(w.table, sizeof(w.table), "%.20s_dns", mark);
	put_table(&w);
	put_chain(&w);
	for (size_t i = 0; i < ARRAY_SIZE(protos); i++) {
		put_rule(&w, protos[i], false, addr, port, to);
		put_rule(&w, protos[i], true, addr, to, port);
	}
	rc = batch_commit(&w.batch, nl, NULL);
	batch_fini(&w.batch);
	nfnl_close(nl);
	return rc && rc != -EEXIST ? mesh_fail(err, rc, "nftables table netdev %.20s_dns", mark) : 0;
}
