/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/tunnel/source_check.h"

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"

#define TABLE "%s_tunnel"

static const char *family_of(bool six)
{
	return six ? "ip6" : "ip";
}

/* A link that is shared with other tc programs sends copies of received packets to lo, with the sender's address. */
static char *text_of(const struct node *node)
{
	CLEAN_FREE char *table = xasprintf("%s " TABLE, family_of(node_is_underlay6(node)), node->mark);
	return xasprintf("add table %s\ndelete table %s\ntable %s {\n"
	                 "chain source {\n"
	                 " type filter hook output priority 0; policy accept;\n"
	                 " udp dport %u oifname != \"lo\" fib saddr type != local drop\n"
	                 "}\n}\n",
	                 table, table, table, node->config.vxlan_port);
}

static void discard(struct node *node, bool six)
{
	CLEAN_FREE char *table = xasprintf(TABLE, node->mark);
	(void)nft_discard(node->nfnl, family_of(six), table); /* it may not be there */
}

int source_check_apply(struct node *node, struct mesh_err *err)
{
	CLEAN_FREE char *text = text_of(node);

	discard(node, !node_is_underlay6(node));
	int rc = nft_text_stands(node->nfnl, text) ? 0 : compile_once(node->nfnl, text, err);
	return rc ? mesh_wrap(err, rc, "nftables table " TABLE, node->mark) : 0;
}

bool source_check_stands(struct node *node)
{
	CLEAN_FREE char *text = text_of(node);
	return nft_text_stands(node->nfnl, text);
}

void source_check_remove(struct node *node)
{
	discard(node, false);
	discard(node, true);
}
