/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/tunnel/source_check.h"

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"

#define TABLE "%s_tunnel"

static const char *family_of(bool six)
{
	return six ? "ip6" : "ip";
}

static char *table_of(const struct node *node)
{
	return xasprintf("%s " TABLE, family_of(node_is_underlay6(node)), node->mark);
}

/* A link that is shared with other tc programs sends copies of received packets to lo, with the sender's address. */
static void put_chain(struct buf *out, const struct node *node, const char *name, const char *verdict)
{
	CLEAN_FREE char *table = table_of(node);
	buf_printf(out,
	           "table %s {\nchain %s {\n"
	           " type filter hook output priority 0; policy accept;\n"
	           " udp dport %u oifname != \"lo\" %s\n"
	           "}\n}\n",
	           table, name, node->config.vxlan_port, verdict);
}

static void put_closing(struct buf *out, const struct node *node)
{
	put_chain(out, node, "moved", "drop");
}

static void put_table(struct buf *out, const struct node *node, bool closed)
{
	CLEAN_FREE char *table = table_of(node);
	buf_printf(out, "add table %s\ndelete table %s\n", table, table);
	put_chain(out, node, "source", "fib saddr type != local drop");
	if (closed)
		put_closing(out, node);
}

static void discard(struct node *node, bool six)
{
	CLEAN_FREE char *table = xasprintf(TABLE, node->mark);
	(void)nft_discard(node->nfnl, family_of(six), table); /* it may not be there */
}

int source_check_apply(struct node *node, bool closed, struct mesh_err *err)
{
	CLEAN_BUF struct buf text = { 0 };

	discard(node, !node_is_underlay6(node));
	if (source_check_stands(node, closed))
		return 0;

	/* A packet from the lost address could pass while the table is replaced. */
	if (closed && source_check_stands(node, false))
		put_closing(&text, node);
	else
		put_table(&text, node, closed);
	int rc = compile_once(node->nfnl, buf_str(&text), err);
	return rc ? mesh_wrap(err, rc, "nftables table " TABLE, node->mark) : 0;
}

bool source_check_stands(struct node *node, bool closed)
{
	CLEAN_BUF struct buf text = { 0 };
	put_table(&text, node, closed);
	return nft_text_stands(node->nfnl, buf_str(&text));
}

void source_check_remove(struct node *node)
{
	discard(node, false);
	discard(node, true);
}
