/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/firewall/table.h"

#include <stdio.h>

#include "bpf/abi.h"
#include "bpf/published/shared_abi.h"
#include "dataplane/dp.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/read.h"

/* A conntrack zone of their own keeps these packets from the host's connections, and from NOTRACK rules. */
#define ZONE 28005

struct names {
	bool six;
	const char *ip; /* "ip" or "ip6" */
	char table[32], stand_in[IP_ADDR_TEXT_MAX];
};

static struct names names_of(const char *mark, bool six)
{
	struct names n = { .six = six, .ip = six ? "ip6" : "ip" };
	snprintf(n.table, sizeof(n.table), "%s_fw", mark);
	return n;
}

/* Takes back the packets that have passed the tc programs of others, before any rule of the machine sees them. */
static void put_way_back(struct buf *out, const struct names *n)
{
	buf_printf(out,
	           "chain back {\n type filter hook prerouting priority -100000; policy accept;\n"
	           " meta priority & 0xffff0000 == 0x%08x dup to %s drop\n}\n",
	           ABI_SHARED_PRIORITY, n->six ? "::1" : "127.0.0.1");
}

static void put_way_in(struct buf *out, const struct names *n, const char *device)
{
	char ours[64];
	snprintf(ours, sizeof(ours), "meta priority & 0xffff0000 == 0x%08x", ABI_FIREWALL_PRIORITY);
	buf_printf(out, "map targets { type classid : ipv%c_addr . inet_service; }\n", n->six ? '6' : '4');
	buf_printf(out,
	           "chain separate {\n type filter hook prerouting priority -350; policy accept;\n"
	           " %s ct original zone set %d\n",
	           ours, ZONE);
	/* The programs answer a packet that is too big by the device that it came in by. The host sends that on. */
	buf_printf(out, " iifname \"%s\" dup to %s daddr drop\n}\n", device, n->ip);
	buf_printf(out,
	           "chain translate {\n type nat hook prerouting priority -101; policy accept;\n"
	           " meta l4proto { tcp, udp } dnat %s to meta priority map @targets\n"
	           " %s dnat to %s\n}\n",
	           n->ip, ours, n->stand_in);
}

static void put_way_out(struct buf *out, const struct names *n, const char *device, bool timeouts)
{
	buf_printf(out,
	           "chain let {\n type filter hook forward priority -1; policy accept;\n"
	           " oifname != \"%s\" return\n"
	           " ct original zone %d meta mark set meta mark & 0x%08x | 0x%08x return\n"
	           " drop\n}\n",
	           device, ZONE, ~DP_FORWARD_MASK, DP_FORWARD_MARK);
	/* Conntrack sees no answer, and would keep each entry for two minutes. */
	if (timeouts)
		buf_puts(out, "ct timeout short_tcp { protocol tcp; policy = { syn_sent : 1 }; }\n"
		              "ct timeout short_udp { protocol udp; policy = { unreplied : 1 }; }\n");
	buf_printf(out,
	           "chain restore {\n type filter hook postrouting priority 300; policy accept;\n"
	           " oifname != \"%s\" return\n"
	           " %s saddr set ct original %s saddr %s daddr set ct original %s daddr\n",
	           device, n->ip, n->ip, n->ip, n->ip);
	for (int udp = 0; udp < 2; udp++) {
		const char *p = udp ? "udp" : "tcp";
		buf_printf(out, " %s sport set ct original proto-src %s dport set ct original proto-dst\n", p, p);
		if (timeouts)
			buf_printf(out, " ct timeout set \"short_%s\"\n", p);
	}
	buf_puts(out, "}\n");
}

static void put_removal(struct buf *out, const struct names *n)
{
	buf_printf(out, "add table %s %s\ndelete table %s %s\n", n->ip, n->table, n->ip, n->table);
}

static char *table_text(const struct names *n, const char *device, bool timeouts)
{
	struct buf out = { 0 };
	put_removal(&out, n);
	buf_printf(&out, "table %s %s {\n", n->ip, n->table);
	put_way_back(&out, n);
	put_way_in(&out, n, device);
	put_way_out(&out, n, device, timeouts);
	buf_puts(&out, "}\n");
	return buf_take_str(&out);
}

/* The map keeps the targets of earlier runs, and add_targets() restores the others. */
static bool stands(struct nfnl *l, const char *text)
{
	CLEAN_MAP struct map ignored = { 0 };
	map_put(&ignored, "targets", l);
	return nft_compare_text(l, text, &ignored) == NFT_SAME;
}

/* A table that stands is not replaced: a packet that came meanwhile would be refused by the host. */
static int keep_table(struct compiler *c, struct nfnl *l, const struct names *n, const char *device,
                      struct mesh_err *err)
{
	CLEAN_FREE char *text = table_text(n, device, true);
	CLEAN_FREE char *plain = table_text(n, device, false); /* for kernels without CONFIG_NF_CONNTRACK_TIMEOUT */
	if (stands(l, text) || stands(l, plain)) {
		struct compiled unused = { 0 };
		int rc = compile(c, text, &unused, err); /* the compiler learns the type of the map */
		compiled_fini(&unused);
		return rc;
	}
	if (compile_run(c, l, text, NULL) == 0)
		return 0;
	return compile_run(c, l, plain, err);
}

static int add_targets(struct compiler *c, struct nfnl *l, const struct names *n, const struct port_set *targets,
                       struct mesh_err *err)
{
	struct buf text = { 0 };
	for (unsigned port = 1; port < 65536; port++)
		if (port_set_has(targets, port))
			buf_printf(&text, "add element %s %s targets { 0x%08x : %s . %u }\n", n->ip, n->table,
			           ABI_FIREWALL_PRIORITY | port, n->stand_in, port);
	int rc = text.len ? compile_run(c, l, buf_str(&text), err) : 0;
	buf_fini(&text);
	return rc;
}

int fw_own_apply(struct nfnl *l, const struct fw_own *o, struct mesh_err *err)
{
	struct names n = names_of(o->mark, !ip_addr_is_v4(&o->stand_in));
	struct compiler compiler = { 0 };
	ip_addr_format(&o->stand_in, n.stand_in);
	int rc = keep_table(&compiler, l, &n, o->device, err);
	rc = rc ? rc : add_targets(&compiler, l, &n, o->targets, err);
	compiler_fini(&compiler);
	return rc;
}

int fw_own_remove(struct nfnl *l, const char *mark, bool six, struct mesh_err *err)
{
	struct names n = names_of(mark, six);
	struct compiler compiler = { 0 };
	struct nft_found found = { 0 };
	struct buf text = { 0 };
	put_removal(&text, &n);
	int rc = nft_read_rules(l, six, n.table, &found);
	if (!rc && found.rules.count)
		rc = compile_run(&compiler, l, buf_str(&text), err);
	nft_found_fini(&found);
	compiler_fini(&compiler);
	buf_fini(&text);
	return rc;
}
