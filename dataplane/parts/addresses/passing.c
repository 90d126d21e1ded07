/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/addresses/passing.h"

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/foreign.h"

/* Sending takes one off. The nft driver raises what is below 3. */
#define TTL_COPY 4 /* one of several copies: a node that does not know the connection is silent */
#define TTL_ONLY 6 /* the only one: that node resets the connection */
#define PORT_UNREACHABLE "icmp type 3 @nh,168,8 3"
#define PORT_UNREACHABLE6 "icmpv6 type 1 @nh,328,8 4"

struct passing {
	char *mark;
	struct nfnl *l;
	char *texts[2]; /* in force, of IPv4 and IPv6; NULL: not known */
	uint32_t generation;
};

static void put_rule(struct buf *out, const char *table, const struct passing_rule *r)
{
	char ip[IP_ADDR_TEXT_MAX];
	bool four = ip_addr_is_v4(&r->address);
	const char *ttl = four ? "ip ttl" : "ip6 hoplimit";
	CLEAN_FREE char *head =
		xasprintf("add rule %s pass %s daddr %s", table, four ? "ip" : "ip6", ip_addr_format(&r->address, ip));
	buf_printf(out, "%s %s < %d drop\n%s %s < %d accept\n", head, ttl, TTL_COPY + 1, head, ttl, TTL_ONLY + 1);
	if (r->doubts)
		buf_printf(out, "add rule %s output %s saddr %s %s drop\n", table, four ? "ip" : "ip6", ip,
		           four ? PORT_UNREACHABLE : PORT_UNREACHABLE6);
	if (!r->to.len && !r->doubts)
		return;
	buf_printf(out, "%s %s set %d\n", head, ttl, r->to.len > 1 || r->doubts ? TTL_COPY : TTL_ONLY);
	for (size_t i = 0; i < r->to.len; i++)
		buf_printf(out, "%s dup to %s device \"%s\"\n", head, ip_addr_format(&r->to.data[i], ip), r->link);
	buf_printf(out, "%s drop\n", head);
}

/* The transaction that replaces the rules of one protocol. Pure. */
static void passing_text(const char *mark, bool six, const struct passing_rules *rules, struct buf *out)
{
	CLEAN_FREE char *table = xasprintf("%s %s_addr", six ? "ip6" : "ip", mark);
	size_t n = 0;
	for (size_t i = 0; i < rules->len; i++)
		n += ip_addr_is_v4(&rules->data[i].address) != six;
	buf_printf(out, "add table %s\n%s table %s\n", table, n ? "flush" : "delete", table);
	if (!n)
		return;
	/* Published ports are decided before the input hook, and the machine's firewall comes after this chain. */
	buf_printf(out,
	           "table %s {\nchain pass {\n}\nchain input {\n type filter hook input priority -160; policy accept;\n"
	           " ct state established,related accept\n"
	           " iifname \"lo\" accept\n"
	           " ct state untracked accept\n"
	           " tcp flags & (syn | ack) != syn goto pass\n"
	           " ct state invalid %s goto pass\n}\n"
	           "chain output {\n type filter hook output priority -160; policy accept;\n}\n}\n",
	           table, six ? "icmpv6 type < 5" : "icmp type != 8");
	for (size_t i = 0; i < rules->len; i++)
		if (ip_addr_is_v4(&rules->data[i].address) != six)
			put_rule(out, table, &rules->data[i]);
}

int passing_open(const char *mark, struct passing **out, struct mesh_err *err)
{
	struct nfnl *l;
	int rc = nfnl_open(&l, err);
	if (rc)
		return rc;
	*out = XNEW(struct passing);
	**out = (struct passing){ .mark = xstrdup(mark), .l = l };
	return 0;
}

void passing_close(struct passing *p)
{
	if (!p)
		return;
	nfnl_close(p->l);
	free(p->mark);
	free(p->texts[0]);
	free(p->texts[1]);
	free(p);
}

static int apply_one(struct passing *p, bool six, const struct passing_rules *rules, struct mesh_err *err)
{
	struct compiler c = { .ifindex = if_nametoindex };
	struct buf b = { 0 };
	passing_text(p->mark, six, rules, &b);
	CLEAN_FREE char *text = buf_take_str(&b);
	if (streq(text, p->texts[six]))
		return 0;
	free(TAKE(p->texts[six]));
	int rc = compile_run(&c, p->l, text, err);
	compiler_fini(&c);
	/* A kernel without IPv6 refuses even to remove such a table. */
	if (!rc || !strstr(text, "chain"))
		p->texts[six] = TAKE(text);
	return p->texts[six] ? 0 : rc;
}

int passing_apply(struct passing *p, const struct passing_rules *rules, struct mesh_err *err)
{
	int rc = apply_one(p, false, rules, err), six = apply_one(p, true, rules, rc ? NULL : err);
	return rc ? rc : six;
}

void passing_check(struct passing *p)
{
	CLEAN_FREE char *table = xasprintf("%s_addr", p->mark);
	uint32_t now;
	if (foreign_generation(p->l, &now) || now == p->generation)
		return;
	p->generation = now;
	for (int six = 0; six < 2; six++) {
		if (!p->texts[six] || nft_text_stands(p->l, p->texts[six]))
			continue;
		(void)nft_discard(p->l, six ? "ip6" : "ip", table);
		free(TAKE(p->texts[six]));
	}
}
