/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/nft.h"

#include <errno.h>

#include "base/core/mem.h"
#include "bpf/abi.h"
#include "dataplane/dp.h"
#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile.h"
#include "dataplane/nftables/sources.h"

static_assert(ABI_STACK_MARK == DP_FORWARD_MARK, "rules of others accept it");

struct nft {
	char *mark;
	struct nfnl *nl;
	bool six;                     /* table ip6 stands */
	struct compiler compilers[2]; /* of table ip, and of table ip6 */
};

/* The text of one transaction for one of the two tables. */
struct writer {
	struct buf text;
	const char *mark, *ip;
	bool six;
};

static struct writer writer_of(const struct nft *n, bool six)
{
	return (struct writer){ .mark = n->mark, .ip = six ? "ip6" : "ip", .six = six };
}

/* ---- elements; verb is "add" or "delete" ---- */

static void put_addresses(struct writer *w, const char *verb, const char *set, const struct ip_addrs *ips)
{
	char text[IP_ADDR_TEXT_MAX];
	CLEAN_BUF struct buf list = { 0 };
	VEC_EACH(ips, const struct ip_addr, ip)
		if (ip_addr_is_v4(ip) != w->six)
			buf_printf(&list, "%s%s", list.len ? ", " : "", ip_addr_format(ip, text));
	if (list.len)
		buf_printf(&w->text, "%s element %s %s %s { %s }\n", verb, w->ip, w->mark, set, buf_str(&list));
}

static void put_tasks(struct writer *w, const char *verb, const struct nft_tasks *t)
{
	char task[IP_ADDR_TEXT_MAX], as[IP_ADDR_TEXT_MAX];
	bool adds = streq(verb, "add");
	put_addresses(w, verb, "tasks", &t->all);
	put_addresses(w, verb, "routed", &t->routed);
	for (size_t i = 0; i < t->snats.len && !w->six; i++)
		buf_printf(&w->text, "%s element ip %s snats { %s%s%s }\n", verb, w->mark,
		           ip_addr_format(&t->snats.data[i].task, task), adds ? " : " : "",
		           adds ? ip_addr_format(&t->snats.data[i].as, as) : "");
}

static void put_sources(struct writer *w, const struct source_ranges *ranges)
{
	if (!ranges->len)
		return;
	buf_printf(&w->text, "add element %s %s sources {", w->ip, w->mark);
	VEC_EACH(ranges, const struct source_range, r)
		buf_printf(&w->text, "%s %u-%u : %u . %u", r == ranges->data ? "" : ",", r->first, r->last, r->low,
		           r->high);
	buf_puts(&w->text, " }\n");
}

/* ---- the table ---- */

/* TCP and UDP leave by a source port of the map. */
static void put_translation(struct writer *w, const char *from, const char *how, const char *to_ports)
{
	static const char *const protocols[] = { "meta l4proto tcp ", "meta l4proto udp ", "" };
	for (size_t i = 0; i < ARRAY_SIZE(protocols); i++)
		buf_printf(&w->text, " %s%s daddr != @tasks oifname != \"lo\" %s%s%s\n", from, w->ip, protocols[i], how,
		           *protocols[i] ? to_ports : "");
}

static void put_postrouting(struct writer *w)
{
	buf_puts(&w->text, "chain postrouting {\n type nat hook postrouting priority srcnat; policy accept;\n");
	if (w->six)
		buf_puts(&w->text, " ip6 saddr @routed accept\n");
	else
		put_translation(w, "", "snat to ip saddr map @snats", " : th sport map @sources");
	put_translation(w, w->six ? "ip6 saddr @tasks " : "ip saddr @tasks ", "masquerade",
	                " to : th sport map @sources");
	buf_puts(&w->text, "}\n");
}

/*
 * The programs leave some answers to clients to the stack (bpf/packet/route.h). Conntrack would take one for invalid, or
 * for a new connection to masquerade. Its client may be a task.
 */
static void put_filters(struct writer *w)
{
	CLEAN_FREE char *answer = xasprintf("meta mark 0x%x meta iif 1", ABI_STACK_MARK);
	CLEAN_FREE char *mark = xasprintf("meta mark set meta mark & 0x%x | 0x%x", ~DP_FORWARD_MASK, DP_FORWARD_MARK);
	buf_printf(&w->text, "chain forward {\n type filter hook forward priority -1; policy accept;\n %s accept\n",
	           answer);
	buf_printf(&w->text,
	           " %s daddr @tasks %s saddr != @tasks ct state & (established | related) == 0 counter drop\n", w->ip,
	           w->ip);
	buf_printf(&w->text, " %s saddr @tasks %s\n %s daddr @tasks %s\n}\n", w->ip, mark, w->ip, mark);
	buf_printf(&w->text,
	           "chain answers {\n type filter hook prerouting priority -450; policy accept;\n %s notrack\n}\n",
	           answer);
}

static void put_removal(struct writer *w)
{
	buf_printf(&w->text, "add table %s %s\ndelete table %s %s\n", w->ip, w->mark, w->ip, w->mark);
}

static void put_table(struct writer *w, const struct nft_tasks *tasks, const struct source_ranges *sources)
{
	put_removal(w);
	buf_printf(&w->text, "table %s %s {\nset tasks { type ipv%d_addr; }\n", w->ip, w->mark, w->six ? 6 : 4);
	buf_puts(&w->text, "map sources { type inet_service : inet_service . inet_service; flags interval; }\n");
	buf_puts(&w->text, w->six ? "set routed { type ipv6_addr; }\n" : "map snats { type ipv4_addr : ipv4_addr; }\n");
	put_postrouting(w);
	put_filters(w);
	buf_puts(&w->text, "}\n");

	put_tasks(w, "add", tasks);
	put_sources(w, sources);
}

/* ---- transactions ---- */

int nft_open(const char *mark, struct nft **out, struct mesh_err *err)
{
	struct nfnl *nl;
	int rc = nfnl_open(&nl, err);
	if (rc)
		return rc;
	*out = XNEW(struct nft);
	**out = (struct nft){ xstrdup(mark), nl };
	return 0;
}

void nft_close(struct nft *n)
{
	if (!n)
		return;
	compiler_fini(&n->compilers[0]);
	compiler_fini(&n->compilers[1]);
	nfnl_close(n->nl);
	free(n->mark);
	free(n);
}

/* Empties w. */
static int commit(struct nft *n, struct writer *w, struct mesh_err *err)
{
	int rc = w->text.len ? compile_run(&n->compilers[w->six], n->nl, buf_str(&w->text), err) : 0;
	buf_fini(&w->text);
	return rc ? mesh_wrap(err, rc, "nftables table %s %s", w->ip, w->mark) : 0;
}

static bool has_ipv6(const struct nft_tasks *t)
{
	for (size_t i = 0; i < t->all.len; i++)
		if (!ip_addr_is_v4(&t->all.data[i]))
			return true;
	return false;
}

int nft_apply(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources, struct mesh_err *err)
{
	struct writer four = writer_of(n, false), six = writer_of(n, true);
	put_table(&four, tasks, sources);
	int rc = commit(n, &four, err);
	if (rc || !(n->six || has_ipv6(tasks)))
		return rc;

	put_table(&six, tasks, sources);
	rc = commit(n, &six, err);
	n->six = !rc;
	return rc;
}

int nft_set_sources(struct nft *n, const struct source_ranges *sources, struct mesh_err *err)
{
	int rc = 0;
	for (int six = 0; six < 1 + n->six && !rc; six++) {
		struct writer w = writer_of(n, six);
		buf_printf(&w.text, "flush map %s %s sources\n", w.ip, w.mark);
		put_sources(&w, sources);
		rc = commit(n, &w, err);
	}
	return rc;
}

bool nft_stands(struct nft *n, const struct nft_tasks *tasks, const struct source_ranges *sources)
{
	bool same = true;
	if (!n->six)
		(void)nft_discard(n->nl, "ip6", n->mark);
	for (int six = 0; six < 1 + n->six && same; six++) {
		struct writer w = writer_of(n, six);
		put_table(&w, tasks, sources);
		same = nft_text_stands(n->nl, buf_str(&w.text));
		buf_fini(&w.text);
	}
	return same;
}

int nft_update(struct nft *n, const struct nft_tasks *add, const struct nft_tasks *del, struct mesh_err *err)
{
	if (!n->six && has_ipv6(add)) /* needs a table that nft_apply makes */
		return mesh_fail(err, -ENOENT, "nftables table ip6 %s", n->mark);

	int rc = 0;
	for (int six = 0; six < 1 + n->six && !rc; six++) {
		struct writer w = writer_of(n, six);
		put_tasks(&w, "delete", del);
		put_tasks(&w, "add", add);
		rc = commit(n, &w, err);
	}
	return rc;
}

int nft_remove(struct nft *n, struct mesh_err *err)
{
	struct writer four = writer_of(n, false), six = writer_of(n, true);
	put_removal(&six);
	if (!commit(n, &six, NULL)) /* a kernel without IPv6 has no such table */
		n->six = false;
	put_removal(&four);
	return commit(n, &four, err);
}
