/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/redirect.h"

#include <errno.h>

#include "base/core/mem.h"
#include "dataplane/nftables/compile.h"

int nft_redirect(const char *mark, const struct ip_addr *addr, uint16_t port, uint16_t to, struct mesh_err *err)
{
	static const char *const protocols[] = { "udp", "tcp" };
	char ip[IP_ADDR_TEXT_MAX];
	CLEAN_BUF struct buf text = { 0 };
	ip_addr_format(addr, ip);
	buf_printf(&text, "create table netdev %.20s_dns\ntable netdev %.20s_dns {\n", mark, mark);
	buf_puts(&text, "chain lo {\n type filter hook ingress device \"lo\" priority 0; policy accept;\n");
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++) {
		buf_printf(&text, " ip daddr %s %s dport %u %s dport set %u\n", ip, protocols[i], port, protocols[i],
		           to);
		buf_printf(&text, " ip saddr %s %s sport %u %s sport set %u\n", ip, protocols[i], to, protocols[i],
		           port);
	}
	buf_puts(&text, "}\n}\n");

	int rc = compile_here(buf_str(&text), err);
	return rc && rc != -EEXIST ? mesh_fail(err, rc, "nftables table netdev %.20s_dns", mark) : 0;
}

int nft_divert(const struct nft_diversion *x, struct mesh_err *err)
{
	char ip[IP_ADDR_TEXT_MAX], to[IP_ADDR_TEXT_MAX];
	CLEAN_BUF struct buf text = { 0 };
	buf_printf(&text, "add table ip6 %s\ndelete table ip6 %s\n", x->table, x->table);
	if (x->n_ports)
		buf_printf(&text,
		           "table ip6 %s {\nchain divert {\n type filter hook prerouting priority 0; policy "
		           "accept;\n}\n}\n",
		           x->table);
	for (size_t i = 0; i < x->n_ports; i++)
		VEC_EACH(x->addrs, const struct ip_addr, addr)
			buf_printf(
				&text,
				"add rule ip6 %s divert meta l4proto %d th dport %u ip6 daddr %s tproxy to %s : %u\n",
				x->table, x->ports[i].protocol, x->ports[i].target, ip_addr_format(addr, ip),
				ip_addr_format(&x->to, to), x->to_port);

	int rc = compile_here(buf_str(&text), err);
	return rc ? mesh_fail(err, rc, "nftables table ip6 %s (has the kernel the module nft_tproxy?)", x->table) : 0;
}
