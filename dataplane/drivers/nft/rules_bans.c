/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * The elements of the sets "banned" and "banned_ranges". They change apart from all others, so that their number does
 * not delay the change of a service. The intervals of a set must not overlap, so the ranges are written as a whole.
 */
#include "dataplane/drivers/nft/rules_int.h"
#include "dataplane/state/bans.h"

static bool is_of(const struct ban *b, bool six, bool ranges)
{
	return ip_addr_is_v4(&b->net) != six && (b->bits < 128) == ranges;
}

static void replace_set(const char *table, bool six, bool ranges, const struct ban_list *all, struct buf *out)
{
	const char *set = ranges ? "banned_ranges" : "banned";
	struct ban_list some = { 0 };
	char text[BAN_TEXT_MAX];
	for (size_t i = 0; i < all->len; i++)
		if (is_of(&all->data[i], six, ranges))
			vec_push(&some, all->data[i]);
	bans_merge(&some);
	buf_printf(out, "flush set %s %s\n", table, set);
	if (some.len)
		buf_printf(out, "add element %s %s { ", table, set);
	for (size_t i = 0; i < some.len; i++)
		buf_printf(out, "%s%s", ban_format(&some.data[i], text), i + 1 < some.len ? ", " : " }\n");
	vec_fini(&some);
}

/* The chain that reads the sets exists only while there are bans, so packets pay nothing otherwise. */
void rules_bans_chain_text(const char *table, bool six, struct buf *out)
{
	const char *ip = six ? "ip6" : "ip";
	buf_printf(out,
	           "table %s {\nchain bans {\n type filter hook prerouting priority -151; policy accept;\n"
	           " %s saddr @banned jump ban\n %s saddr @banned_ranges jump ban\n}\n}\n",
	           table, ip, ip);
}

static void replace_chain(const char *table, bool six, bool wanted, struct buf *out)
{
	buf_printf(out, "add chain %s bans\nflush chain %s bans\ndelete chain %s bans\n", table, table, table);
	if (wanted)
		rules_bans_chain_text(table, six, out);
}

void rules_bans_text(const char *table, bool six, const struct bans *b, bool all, struct buf *out)
{
	struct ban_list list = { 0 };
	char text[BAN_TEXT_MAX];
	bool ranges = all;
	for (size_t i = 0; i < b->changes.len && !all; i++) {
		const struct ban_change *c = &b->changes.data[i];
		ranges |= is_of(&c->ban, six, true);
		if (is_of(&c->ban, six, false))
			buf_printf(out, "%s element %s banned { %s }\n", c->on ? "add" : "delete", table,
			           ban_format(&c->ban, text));
	}
	if (ranges) {
		bans_list(b, &list);
		replace_set(table, six, true, &list, out);
	}
	if (all) {
		replace_set(table, six, false, &list, out);
		replace_chain(table, six, b->lists.count, out);
	}
	vec_fini(&list);
}
