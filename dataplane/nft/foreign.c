/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nft/foreign.h"

#include <arpa/inet.h>
#include <endian.h>
#include <errno.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nf_tables_compat.h>
#include <linux/netfilter/nfnetlink.h>

#define TRIES 8 /* a dump is torn when the ruleset changes meanwhile */

static void take_generation(void *arg, int type, const void *p, size_t n)
{
	uint32_t id;
	if (type == NFT_MSG_NEWGEN && nfnl_value(nfnl_find(p, n, NFTA_GEN_ID), &id, sizeof(id)))
		*(uint32_t *)arg = ntohl(id);
}

int foreign_generation(struct nfnl *l, uint32_t *out)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, NFT_MSG_GETGEN, NLM_F_ACK);
	*out = 0;
	return nfnl_talk(l, h, take_generation, out);
}

static bool is_text(const struct nlattr *a, const char *want)
{
	const char *text = nfnl_text(a);
	return text && strcmp(text, want) == 0;
}

static void take_chain(const void *p, size_t n, struct foreign *f)
{
	uint32_t policy;
	if (is_text(nfnl_find(p, n, NFTA_CHAIN_NAME), SHARED_CHAIN) && nfnl_find(p, n, NFTA_CHAIN_HOOK) &&
	    nfnl_value(nfnl_find(p, n, NFTA_CHAIN_POLICY), &policy, sizeof(policy)))
		f->closed = ntohl(policy) == NF_DROP;
}

/* "-m comment --comment TAG" among a rule's expressions. */
static bool has_tag(const struct nlattr *exprs, const char *tag)
{
	const struct nlattr *a = exprs ? mnl_attr_get_payload(exprs) : NULL;
	for (int left = exprs ? mnl_attr_get_payload_len(exprs) : 0; a && mnl_attr_ok(a, left);
	     left -= (int)MNL_ALIGN(a->nla_len), a = mnl_attr_next(a)) {
		const struct nlattr *data = nfnl_in(a, NFTA_EXPR_DATA);
		if (is_text(nfnl_in(a, NFTA_EXPR_NAME), "match") &&
		    is_text(nfnl_in(data, NFTA_MATCH_NAME), "comment") && is_text(nfnl_in(data, NFTA_MATCH_INFO), tag))
			return true;
	}
	return false;
}

static void take_rule(const void *p, size_t n, struct foreign *f)
{
	uint64_t handle;
	if (is_text(nfnl_find(p, n, NFTA_RULE_CHAIN), SHARED_CHAIN) &&
	    nfnl_value(nfnl_find(p, n, NFTA_RULE_HANDLE), &handle, sizeof(handle)) &&
	    has_tag(nfnl_find(p, n, NFTA_RULE_EXPRESSIONS), f->tag))
		f->rule = be64toh(handle);
}

void foreign_parse(void *arg, int type, const void *p, size_t n)
{
	if (!is_text(nfnl_find(p, n, 1), SHARED_TABLE)) /* attribute 1 is the table, in both kinds */
		return;
	if (type == NFT_MSG_NEWCHAIN)
		take_chain(p, n, arg);
	else if (type == NFT_MSG_NEWRULE)
		take_rule(p, n, arg);
}

static int dump(struct nfnl *l, int type, struct foreign *f)
{
	char buf[NFNL_REQUEST_MAX] __attribute__((aligned(NLMSG_ALIGNTO)));
	struct nlmsghdr *h = nfnl_request(l, buf, NFNL_SUBSYS_NFTABLES, type, NLM_F_DUMP);
	if (f->six)
		nfnl_six(h);
	if (type == NFT_MSG_GETRULE) {
		mnl_attr_put_strz(h, NFTA_RULE_TABLE, SHARED_TABLE);
		mnl_attr_put_strz(h, NFTA_RULE_CHAIN, SHARED_CHAIN);
	}
	return nfnl_talk(l, h, foreign_parse, f);
}

int foreign_read(struct nfnl *l, struct foreign *f)
{
	int rc = -EINTR;
	for (int i = 0; i < TRIES && rc == -EINTR; i++) {
		f->closed = false;
		f->rule = 0;
		rc = dump(l, NFT_MSG_GETCHAIN, f);
		if (!rc && f->closed)
			rc = dump(l, NFT_MSG_GETRULE, f);
	}
	return rc == -ENOENT ? 0 : rc;
}
