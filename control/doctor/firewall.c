/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/doctor/firewall.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <string.h>

#include "base/mem.h"
#include "control/model/json.h"

#define DEPTH_MAX 8

/* Does a rule match? UNKNOWN: it has a condition that cannot be evaluated here. */
enum answer { NO, YES, UNKNOWN };
enum verdict { GO_ON, ACCEPTED, DROPPED, RETURNED };

struct walk {
	const json_t *list; /* the array "nftables" */
	const struct fw_packet *p;
	const char *family, *table;
	struct fw_finding *out;
	bool unsure; /* an earlier rule may have matched */
};

static bool is_v6(const struct fw_packet *p)
{
	return p->daddr && strchr(p->daddr, ':');
}

/* ---- one match ----------------------------------------------------------------------------------- */

static bool addr_of(const char *text, uint32_t *out)
{
	struct in_addr a;
	bool ok = text && inet_pton(AF_INET, text, &a) == 1;
	*out = ok ? ntohl(a.s_addr) : 0;
	return ok;
}

/* Evaluates "meta mark", with or without a mask. */
static bool mark_of(const json_t *left, const struct fw_packet *p, uint32_t *number)
{
	const json_t *and = json_object_get(left, "&"), *mask = json_array_get(and, 1);
	const json_t *meta = json_object_get(and? json_array_get(and, 0) : left, "meta");
	if (!p->mark || !streq(md_json_text(meta, "key"), "mark") || (and&&!json_is_integer(mask)))
		return false;
	*number = p->mark & (and? (uint32_t)json_integer_value(mask) : 0xffffffffu);
	return true;
}

/* The packet's value for the left side of a match: a number or a word. False: it is not known here. */
static bool left_of(const json_t *left, const struct fw_packet *p, const char **word, uint32_t *number, bool *is_addr)
{
	const json_t *payload = json_object_get(left, "payload"), *meta = json_object_get(left, "meta"),
		     *ct = json_object_get(left, "ct");
	const char *protocol = md_json_text(payload, "protocol"), *field = md_json_text(payload, "field");
	*word = NULL;
	*is_addr = false;
	*number = p->dport;
	if ((payload && streq(field, "dport")) || mark_of(left, p, number))
		return true;
	if (payload && streq(protocol, "ip") && (streq(field, "saddr") || streq(field, "daddr"))) {
		*is_addr = true;
		return addr_of(streq(field, "saddr") ? p->saddr : p->daddr, number);
	}
	if ((payload && streq(protocol, "ip") && streq(field, "protocol")) ||
	    (meta && streq(md_json_text(meta, "key"), "l4proto")))
		*word = p->protocol;
	else if (meta && (streq(md_json_text(meta, "key"), "nfproto") || streq(md_json_text(meta, "key"), "protocol")))
		*word = streq(md_json_text(meta, "key"), "nfproto") ? (is_v6(p) ? "ipv6" : "ipv4")
		        : is_v6(p)                                  ? "ip6"
		                                                    : "ip";
	else if (meta && (streq(md_json_text(meta, "key"), "iifname") || streq(md_json_text(meta, "key"), "oifname")))
		*word = streq(md_json_text(meta, "key"), "iifname") ? p->iifname : p->oifname;
	else if (ct && (streq(md_json_text(ct, "key"), "state") || streq(md_json_text(ct, "key"), "status")))
		*word = streq(md_json_text(ct, "key"), "state") ? "new" : p->dnat ? "dnat" : "none";
	return *word != NULL;
}

/* A rule about a field of another protocol than the packet's cannot match. */
static bool other_protocol(const json_t *left, const struct fw_packet *p)
{
	const char *protocol = md_json_text(json_object_get(left, "payload"), "protocol");
	return *protocol && !streq(protocol, is_v6(p) ? "ip6" : "ip") && !streq(protocol, "th") &&
	       !streq(protocol, p->protocol);
}

static enum answer equals(const json_t *right, const char *word, uint32_t number, bool is_addr);

static enum answer in_list(const json_t *list, const char *word, uint32_t number, bool is_addr)
{
	enum answer best = NO;
	const json_t *v;
	size_t i;
	json_array_foreach(list, i, v) {
		enum answer a = equals(v, word, number, is_addr);
		best = a == YES || best == YES ? YES : a == UNKNOWN ? UNKNOWN : best;
	}
	return best;
}

static bool bound(const json_t *v, bool is_addr, uint32_t *out)
{
	if (is_addr)
		return addr_of(json_string_value(v), out);
	*out = (uint32_t)json_integer_value(v);
	return json_is_integer(v);
}

static enum answer in_range(const json_t *range, uint32_t number, bool is_addr)
{
	uint32_t lo, hi;
	if (!bound(json_array_get(range, 0), is_addr, &lo) || !bound(json_array_get(range, 1), is_addr, &hi))
		return UNKNOWN;
	return number >= lo && number <= hi ? YES : NO;
}

static enum answer in_prefix(const json_t *prefix, uint32_t number)
{
	json_int_t len = json_integer_value(json_object_get(prefix, "len"));
	uint32_t net;
	if (!addr_of(md_json_text(prefix, "addr"), &net) || len < 0 || len > 32)
		return UNKNOWN;
	uint32_t mask = len ? 0xffffffffu << (32 - len) : 0;
	return (number & mask) == (net & mask) ? YES : NO;
}

/* "eth*" matches every name that begins with eth. */
static bool same_word(const char *rule, const char *word)
{
	size_t n = strlen(rule);
	return n && rule[n - 1] == '*' ? strncmp(rule, word, n - 1) == 0 : streq(rule, word);
}

static enum answer equals(const json_t *right, const char *word, uint32_t number, bool is_addr)
{
	const char *text = json_string_value(right);
	uint32_t addr;
	if (json_is_array(right))
		return in_list(right, word, number, is_addr);
	if (json_object_get(right, "set"))
		return in_list(json_object_get(right, "set"), word, number, is_addr);
	if (json_object_get(right, "range"))
		return word ? UNKNOWN : in_range(json_object_get(right, "range"), number, is_addr);
	if (json_object_get(right, "prefix"))
		return is_addr ? in_prefix(json_object_get(right, "prefix"), number) : UNKNOWN;
	if (word)
		return text && text[0] != '@' ? (same_word(text, word) ? YES : NO) : UNKNOWN;
	if (is_addr)
		return addr_of(text, &addr) ? (addr == number ? YES : NO) : UNKNOWN;
	return json_is_integer(right) ? ((uint32_t)json_integer_value(right) == number ? YES : NO) : UNKNOWN;
}

static enum answer match(const json_t *m, const struct fw_packet *p)
{
	const json_t *left = json_object_get(m, "left");
	const char *op = md_json_text(m, "op"), *word;
	uint32_t number;
	bool is_addr;
	if (other_protocol(left, p))
		return NO;
	if (!left_of(left, p, &word, &number, &is_addr))
		return UNKNOWN;
	enum answer a = equals(json_object_get(m, "right"), word, number, is_addr);
	if (streq(op, "==") || streq(op, "in"))
		return a;
	return streq(op, "!=") ? (a == UNKNOWN ? UNKNOWN : a == YES ? NO : YES) : UNKNOWN;
}

/* ---- rules and chains ---------------------------------------------------------------------------- */

static void put_value(struct buf *b, const json_t *v)
{
	char *text = json_dumps(v, JSON_COMPACT | JSON_ENCODE_ANY);
	buf_puts(b, json_is_string(v) ? json_string_value(v) : text ? text : "?");
	free(text);
}

/* Prints a condition nearly as nft does. */
static void put_expr(struct buf *b, const json_t *e)
{
	const json_t *m = json_object_get(e, "match"), *left = json_object_get(m, "left");
	const json_t *payload = json_object_get(left, "payload");
	const char *kind = json_object_iter_key(json_object_iter((json_t *)(uintptr_t)e));
	buf_puts(b, b->len ? " " : "");
	if (!m) {
		buf_puts(b, kind ? kind : "?");
		return;
	}
	if (payload)
		buf_printf(b, "%s %s ", md_json_text(payload, "protocol"), md_json_text(payload, "field"));
	else if (json_object_get(left, "meta"))
		buf_printf(b, "meta %s ", md_json_text(json_object_get(left, "meta"), "key"));
	else
		put_value(b, left);
	if (!streq(md_json_text(m, "op"), "=="))
		buf_printf(b, " %s ", md_json_text(m, "op"));
	put_value(b, json_object_get(m, "right"));
}

static void found(struct walk *w, const char *chain, const json_t *exprs, bool maybe)
{
	CLEAN_BUF struct buf b = { 0 };
	const json_t *e;
	size_t i;
	json_array_foreach(exprs, i, e)
		put_expr(&b, e);
	snprintf(w->out->where, sizeof(w->out->where), "table %s %s, chain %s", w->family, w->table, chain);
	snprintf(w->out->text, sizeof(w->out->text), "%s", exprs ? buf_str(&b) : "policy drop");
	w->out->maybe = maybe;
}

static enum verdict walk_chain(struct walk *w, const char *chain, unsigned depth);

static enum verdict decide(struct walk *w, const json_t *e, const char *chain, const json_t *exprs, enum answer sure,
                           unsigned depth)
{
	const json_t *jump = json_object_get(e, "jump"), *go = json_object_get(e, "goto");
	if (json_object_get(e, "drop") || json_object_get(e, "reject")) {
		found(w, chain, exprs, sure == UNKNOWN || w->unsure);
		return DROPPED;
	}
	if (json_object_get(e, "accept")) {
		w->unsure |= sure == UNKNOWN;
		return sure == YES ? ACCEPTED : GO_ON;
	}
	if (json_object_get(e, "return"))
		return sure == YES ? RETURNED : GO_ON;
	if (!jump && !go)
		return GO_ON;
	bool was = w->unsure;
	w->unsure |= sure == UNKNOWN;
	enum verdict v = walk_chain(w, md_json_text(jump ? jump : go, "target"), depth + 1);
	w->unsure = was || (sure == UNKNOWN && v == ACCEPTED);
	if (v == RETURNED || (v == ACCEPTED && sure == UNKNOWN))
		return GO_ON;
	return v == GO_ON && go && sure == YES ? RETURNED : v;
}

static enum verdict walk_rule(struct walk *w, const json_t *rule, const char *chain, unsigned depth)
{
	const json_t *exprs = json_object_get(rule, "expr"), *e;
	enum answer sure = YES;
	bool hidden = false;
	size_t i;
	json_array_foreach(exprs, i, e) {
		const json_t *m = json_object_get(e, "match");
		enum answer a = m ? match(m, w->p) : YES;
		if (a == NO)
			return GO_ON;
		if (a == UNKNOWN || json_object_get(e, "limit") || json_object_get(e, "vmap"))
			sure = UNKNOWN;
		/* nft does not show the matches of iptables' extensions. Behind one, a rule that accepts is taken to match. */
		hidden |= json_object_get(e, "xt") != NULL;
		enum verdict v =
			m ? GO_ON
			  : decide(w, e, chain, exprs, hidden && !json_object_get(e, "accept") ? UNKNOWN : sure, depth);
		if (v != GO_ON)
			return v;
	}
	return GO_ON;
}

static enum verdict walk_chain(struct walk *w, const char *chain, unsigned depth)
{
	const json_t *o;
	size_t i;
	if (depth > DEPTH_MAX)
		return GO_ON;
	json_array_foreach(w->list, i, o) {
		const json_t *r = json_object_get(o, "rule");
		if (!r || !streq(md_json_text(r, "family"), w->family) || !streq(md_json_text(r, "table"), w->table) ||
		    !streq(md_json_text(r, "chain"), chain))
			continue;
		enum verdict v = walk_rule(w, r, chain, depth);
		if (v != GO_ON)
			return v;
	}
	return GO_ON;
}

static bool is_ours(const char *table, const char *mark)
{
	size_t n = strlen(mark);
	return strncmp(table, mark, n) == 0 && (!table[n] || table[n] == '_');
}

bool firewall_drops(const json_t *ruleset, const struct fw_packet *p, const char *mark, struct fw_finding *out)
{
	struct walk w = { .list = json_object_get(ruleset, "nftables"), .p = p, .out = out };
	struct fw_finding maybe = { 0 };
	bool some = false;
	const json_t *o;
	size_t i;
	json_array_foreach(w.list, i, o) {
		const json_t *c = json_object_get(o, "chain");
		const char *family = md_json_text(c, "family");
		if (!c ||
		    !(p->chain ? streq(md_json_text(c, "name"), p->chain) : streq(md_json_text(c, "hook"), p->hook)) ||
		    is_ours(md_json_text(c, "table"), mark) ||
		    (!streq(family, is_v6(p) ? "ip6" : "ip") && !streq(family, "inet") && !streq(family, "netdev")))
			continue;
		w.family = family;
		w.table = md_json_text(c, "table");
		w.unsure = false;
		enum verdict v = walk_chain(&w, md_json_text(c, "name"), 0);
		if (v != DROPPED && v != ACCEPTED && streq(md_json_text(c, "policy"), "drop")) {
			found(&w, md_json_text(c, "name"), NULL, w.unsure);
			v = DROPPED;
		}
		if (v != DROPPED)
			continue;
		if (!out->maybe)
			return true;
		maybe = some ? maybe : *out;
		some = true;
	}
	*out = maybe;
	return some;
}
