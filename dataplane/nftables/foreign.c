/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/foreign.h"

#include <arpa/inet.h>
#include <linux/netfilter.h>
#include <linux/netfilter/nf_tables.h>
#include <linux/netfilter/nfnetlink.h>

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
