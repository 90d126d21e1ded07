/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/private.h"

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"

/* The addresses that are shown are those that the ebpf driver usually translates to. No task has them. */
static const struct protocol {
	const char *ip, *ranges, *shown;
} protocols[] = {
	{ "ip", "{ 10.0.0.0/8, 172.16.0.0/12, 192.168.0.0/16 }", "172.18.0.0" },
	{ "ip6", "fd00::/8", "fd6d:6573:68fe::1" },
};

/* The kernel has chosen the route before both chains. */
static char *table_text(const struct protocol *p, const char *table, const char *mark)
{
	struct buf out = { 0 };
	buf_printf(&out, "add table %s %s\ndelete table %s %s\n", p->ip, table, p->ip, table);
	buf_printf(&out, "table %s %s {\n", p->ip, table);
	buf_printf(
		&out,
		"chain show {\n type filter hook forward priority -100000; policy accept;\n"
		" ct state new ct status dnat iifname != \"%s*\" oifname \"%s*\" %s daddr != %s %s daddr set %s\n}\n",
		mark, mark, p->ip, p->ranges, p->ip, p->shown);
	buf_printf(&out,
	           "chain restore {\n type filter hook forward priority 100000; policy accept;\n"
	           " %s daddr %s oifname \"%s*\" %s daddr set ct reply %s saddr\n}\n}\n",
	           p->ip, p->shown, mark, p->ip, p->ip);
	return buf_take_str(&out);
}

int fw_private_keep(struct nfnl *l, const char *mark, bool six, bool wanted, struct mesh_err *err)
{
	CLEAN_FREE char *table = xasprintf("%s_private", mark);
	if (!wanted) {
		(void)nft_discard(l, protocols[six].ip, table); /* it may not be there */
		return 0;
	}

	CLEAN_FREE char *text = table_text(&protocols[six], table, mark);
	return nft_text_stands(l, text) ? 0 : compile_once(l, text, err);
}
