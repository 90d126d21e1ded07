/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Turns the statements of a rule into the kernel's expressions. Each statement has its value in the first register.
 * Places in the registers are counted in bytes.
 */
#include <ctype.h>
#include <errno.h>
#include <net/if_arp.h>
#include <netinet/icmp6.h>
#include <netinet/ip.h>
#include <netinet/ip_icmp.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <stdio.h>
#include <linux/if_ether.h>
#include <linux/netfilter/nf_conntrack_tuple_common.h>
#include <linux/netfilter/nf_nat.h>

#include <libnftnl/expr.h>
#include <libnftnl/rule.h>
#include <libnftnl/udata.h>

#include "dataplane/nftables/compare.h"
#include "dataplane/nftables/compile_int.h"
#include "dataplane/nftables/foreign.h"

#define EXPRS_MAX 128       /* the kernel takes no more */
#define SECOND NFT_REG_SIZE /* the place of the second register */
#define REGISTERS (NFT_REG32_COUNT * NFT_REG32_SIZE)

struct rule {
	struct parser *p;
	struct nftnl_rule *r;
	unsigned exprs;
	uint64_t stamp;         /* compare.h */
	size_t key_at;          /* the place of the fields that the next lookup takes */
	uint8_t protocol;       /* that a match has established, or 0 */
	bool ethernet, network; /* the same for the kind of device, and for the IP version in a table netdev */
};

static const struct tuple number = { { { VALUE_INTEGER, 4, true } }, 1 };

static uint32_t reg(size_t at)
{
	return (uint32_t)(at % NFT_REG_SIZE ? NFT_REG32_00 + at / NFT_REG32_SIZE : NFT_REG_1 + at / NFT_REG_SIZE);
}

/* ---- expressions --------------------------------------------------------------------------------- */

static struct nftnl_expr *expr(struct rule *r, const char *name)
{
	struct nftnl_expr *e = compile_allocated(nftnl_expr_alloc(name));
	nftnl_rule_add_expr(r->r, e);
	if (++r->exprs > EXPRS_MAX)
		scan_fail(r->p, "a shorter rule");
	return e;
}

static void immediate(struct rule *r, size_t at, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, reg(at));
	nftnl_expr_set(e, NFTNL_EXPR_IMM_DATA, value, len);
}

static void compare(struct rule *r, uint32_t op, const void *value, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "cmp");
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_CMP_OP, op);
	nftnl_expr_set(e, NFTNL_EXPR_CMP_DATA, value, len);
}

static const uint8_t zero[VALUE_MAX];

/* value = (value & mask) ^ flip */
static void bitwise(struct rule *r, const uint8_t *mask, const uint8_t *flip, uint32_t len)
{
	struct nftnl_expr *e = expr(r, "bitwise");
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_SREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_BITWISE_LEN, len);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_MASK, mask, len);
	nftnl_expr_set(e, NFTNL_EXPR_BITWISE_XOR, flip, len);
}

/* Reads the field into the registers at a place, or writes it from there. */
static struct nftnl_expr *transfer(struct rule *r, const struct field *f, size_t at, bool write)
{
	struct nftnl_expr *e;
	if (f->kind == FIELD_PAYLOAD) {
		e = expr(r, "payload");
		nftnl_expr_set_u32(e, write ? NFTNL_EXPR_PAYLOAD_SREG : NFTNL_EXPR_PAYLOAD_DREG, reg(at));
		nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_BASE, f->key);
		nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_OFFSET, f->offset);
		nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_LEN, f->type.len);
	} else if (f->kind == FIELD_META) {
		e = expr(r, "meta");
		nftnl_expr_set_u32(e, write ? NFTNL_EXPR_META_SREG : NFTNL_EXPR_META_DREG, reg(at));
		nftnl_expr_set_u32(e, NFTNL_EXPR_META_KEY, f->key);
	} else if (f->kind == FIELD_ROUTE_TYPE) {
		e = expr(r, "fib");
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_DREG, reg(at));
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_RESULT, NFT_FIB_RESULT_ADDRTYPE);
		nftnl_expr_set_u32(e, NFTNL_EXPR_FIB_FLAGS, f->key);
	} else {
		e = expr(r, "ct");
		nftnl_expr_set_u32(e, write ? NFTNL_EXPR_CT_SREG : NFTNL_EXPR_CT_DREG, reg(at));
		nftnl_expr_set_u32(e, NFTNL_EXPR_CT_KEY, f->key);
		if (f->kind != FIELD_CT)
			nftnl_expr_set_u8(e, NFTNL_EXPR_CT_DIR,
			                  f->kind == FIELD_CT_REPLY ? IP_CT_DIR_REPLY : IP_CT_DIR_ORIGINAL);
	}
	return e;
}

static void match_meta(struct rule *r, uint32_t key, const void *value, uint32_t len)
{
	transfer(r, &(struct field){ .kind = FIELD_META, .key = key }, 0, false);
	compare(r, NFT_CMP_EQ, value, len);
}

/* Matches only packets that have the field's header. */
static void need_header(struct rule *r, const struct field *f)
{
	if (f->kind != FIELD_PAYLOAD)
		return;
	if (f->key == NFT_PAYLOAD_LL_HEADER && !r->ethernet) {
		match_meta(r, NFT_META_IIFTYPE, &(uint16_t){ ARPHRD_ETHER }, 2);
		r->ethernet = true;
	}
	if (f->key == NFT_PAYLOAD_NETWORK_HEADER && f->name && r->p->family == NFPROTO_NETDEV && !r->network) {
		match_meta(r, NFT_META_PROTOCOL, &(uint16_t){ htons(f->name[2] == '6' ? ETH_P_IPV6 : ETH_P_IP) }, 2);
		r->network = true;
	}
	if (f->protocol && f->protocol != r->protocol) {
		match_meta(r, NFT_META_L4PROTO, &f->protocol, 1);
		r->protocol = f->protocol;
	}
}

static struct nftnl_expr *lookup(struct rule *r, const struct set_ref *set)
{
	struct value_type key = set->type.key.v[0];
	struct nftnl_expr *e;
	if (set->type.intervals && key.host && key.len == 4) {
		e = expr(r, "byteorder");
		nftnl_expr_set_u32(e, NFTNL_EXPR_BYTEORDER_SREG, NFT_REG_1);
		nftnl_expr_set_u32(e, NFTNL_EXPR_BYTEORDER_DREG, NFT_REG_1);
		nftnl_expr_set_u32(e, NFTNL_EXPR_BYTEORDER_OP, NFT_BYTEORDER_HTON);
		nftnl_expr_set_u32(e, NFTNL_EXPR_BYTEORDER_LEN, 4);
		nftnl_expr_set_u32(e, NFTNL_EXPR_BYTEORDER_SIZE, 4);
	}
	e = expr(r, "lookup");
	nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SREG, reg(r->key_at));
	r->key_at = 0;
	nftnl_expr_set_str(e, NFTNL_EXPR_LOOKUP_SET, set->name.s);
	if (set->id)
		nftnl_expr_set_u32(e, NFTNL_EXPR_LOOKUP_SET_ID, set->id);
	return e;
}

/* ---- values -------------------------------------------------------------------------------------- */

/* What the registers hold. */
struct loaded {
	struct tuple type;
	struct field first;
};

static bool is_raw_address(const struct rule *r, const struct field *f)
{
	return r->p->family == NFPROTO_IPV4 && !f->name && f->type.len == 4 &&
	       (f->offset == offsetof(struct iphdr, saddr) || f->offset == offsetof(struct iphdr, daddr));
}

/*
 * nft(8) lists "@nh,96,32" as "ip saddr", and refuses that in a key of numbers when it loads the listing. It lists the
 * last load that began at a register. So that load takes three bytes, and one from the register before takes all four.
 */
static void load_raw_address(struct rule *r, const struct field *f, size_t at)
{
	struct field listed = *f, wide = *f;
	listed.offset++;
	listed.type.len--;
	transfer(r, &listed, at, false);
	wide.offset -= NFT_REG32_SIZE;
	wide.type.len += NFT_REG32_SIZE;
	transfer(r, &wide, at - NFT_REG32_SIZE, false);
}

/* "FIELD . FIELD . MARK", whose first field has been read. */
static struct loaded load_fields(struct rule *r, const struct field *first, size_t at)
{
	static const struct value_type mark = { VALUE_MARK, 4, true };
	struct field f[TUPLE_PARTS] = { *first };
	struct value constant[TUPLE_PARTS] = { 0 };
	bool is_field[TUPLE_PARTS] = { true };
	struct tuple t = { { first->type }, 1 };
	for (; t.n < TUPLE_PARTS && scan_take(r->p, "."); t.n++) {
		is_field[t.n] = scan_field(r->p, &f[t.n]);
		t.v[t.n] = is_field[t.n] ? f[t.n].type : mark;
		if (!is_field[t.n])
			constant[t.n] = scan_value(r->p, mark);
	}
	bool raw = !at && t.n > 1 && is_raw_address(r, first);
	if (raw)
		at = r->key_at = SECOND;
	if (at + tuple_len(&t) > REGISTERS)
		scan_fail(r->p, "a shorter key");
	/* These matches use the first register, so they come before all loads. */
	for (size_t i = 0; i < t.n; i++)
		if (is_field[i])
			need_header(r, &f[i]);
	for (size_t k = 0; k < t.n; k++) {
		size_t i = raw ? t.n - 1 - k : k; /* load_raw_address() overwrites the part before */
		if (!is_field[i])
			immediate(r, at + tuple_offset(&t, i), constant[i].low, mark.len);
		else if (raw && is_raw_address(r, &f[i]))
			load_raw_address(r, &f[i], at + tuple_offset(&t, i));
		else
			transfer(r, &f[i], at + tuple_offset(&t, i), false);
	}
	if (first->mask)
		bitwise(r, &first->mask, zero, 1);
	return (struct loaded){ t, *first };
}

static struct loaded need_fields(struct rule *r, size_t at)
{
	struct field f;
	if (scan_field(r->p, &f))
		return load_fields(r, &f, at);
	scan_fail(r->p, "a field");
	return (struct loaded){ number };
}

static void load_hash(struct rule *r)
{
	struct loaded key = need_fields(r, SECOND);
	struct nftnl_expr *e = expr(r, "hash");
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_TYPE, NFT_HASH_JENKINS);
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_SREG, reg(SECOND));
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_DREG, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_LEN, (uint32_t)tuple_len(&key.type));
	scan_need(r->p, "mod");
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_MODULUS, scan_number(r->p));
	scan_need(r->p, "seed");
	nftnl_expr_set_u32(e, NFTNL_EXPR_HASH_SEED, scan_number(r->p));
}

/* One of count numbers, beginning with first. how: NFT_NG_RANDOM or NFT_NG_INCREMENTAL. */
static void load_number(struct rule *r, size_t at, uint32_t how, uint32_t first, uint32_t count)
{
	struct nftnl_expr *e = expr(r, "numgen");
	nftnl_expr_set_u32(e, NFTNL_EXPR_NG_TYPE, how);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NG_DREG, reg(at));
	nftnl_expr_set_u32(e, NFTNL_EXPR_NG_OFFSET, first);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NG_MODULUS, count);
}

/* Fields, a hash of fields, or a generated number. False: none of them comes next. */
static bool load(struct rule *r, struct loaded *out)
{
	struct field f;
	*out = (struct loaded){ number };
	if (scan_take(r->p, "jhash"))
		load_hash(r);
	else if (scan_take(r->p, "numgen random mod"))
		load_number(r, 0, NFT_NG_RANDOM, 0, scan_number(r->p));
	else if (scan_take(r->p, "numgen inc mod"))
		load_number(r, 0, NFT_NG_INCREMENTAL, 0, scan_number(r->p));
	else if (scan_field(r->p, &f))
		*out = load_fields(r, &f, 0);
	else
		return false;
	return true;
}

/* "VALUE" or "(VALUE | VALUE)" */
static struct value scan_bits(struct parser *p, struct value_type t)
{
	struct value all = { 0 };
	bool several = scan_take(p, "(");
	do {
		struct value one = scan_value(p, t);
		for (size_t i = 0; i < t.len; i++)
			all.low[i] |= one.low[i];
	} while (several && scan_take(p, "|"));
	if (several)
		scan_need(p, ")");
	return all;
}

/* "^ BITS", "& BITS" or "& BITS | BITS". False: none of them comes next. */
static bool apply_mask(struct rule *r, struct value_type t)
{
	if (scan_take(r->p, "^")) {
		uint8_t all[VALUE_MAX];
		memset(all, 0xff, sizeof(all));
		bitwise(r, all, scan_bits(r->p, t).low, t.len);
		return true;
	}
	if (!scan_take(r->p, "&"))
		return false;
	struct value mask = scan_bits(r->p, t), set = { 0 };
	if (scan_take(r->p, "|"))
		set = scan_bits(r->p, t);
	for (size_t i = 0; i < t.len; i++)
		mask.low[i] &= (uint8_t)~set.low[i];
	bitwise(r, mask.low, set.low, t.len);
	return true;
}

/* What a statement takes: a constant of type want, something loaded, or what a map has for that. Returns its type. */
static struct tuple load_argument(struct rule *r, struct value_type want)
{
	struct tuple wanted = { { want }, 1 };
	struct loaded l;
	if (!load(r, &l)) {
		immediate(r, 0, scan_value(r->p, want).low, want.len);
		return wanted;
	}
	if (apply_mask(r, l.type.v[0]) || !scan_take(r->p, "map"))
		return l.type;
	struct set_ref map = compile_set_ref(r->p, &(struct set_type){ l.type, wanted });
	nftnl_expr_set_u32(lookup(r, &map), NFTNL_EXPR_LOOKUP_DREG, NFT_REG_1);
	return map.type.data;
}

/* ---- matches ------------------------------------------------------------------------------------- */

static uint32_t scan_comparison(struct parser *p)
{
	if (scan_take(p, "!="))
		return NFT_CMP_NEQ;
	if (scan_take(p, "<"))
		return NFT_CMP_LT;
	return scan_take(p, ">") ? NFT_CMP_GT : NFT_CMP_EQ;
}

static void match_value(struct rule *r, const struct loaded *l, uint32_t op)
{
	struct value_type t = l->type.v[0];
	struct value v = scan_value(r->p, t);
	if (l->type.n != 1 || (v.range && (!v.prefix || v.prefix % 8))) {
		scan_fail(r->p, "one value, or a prefix of whole bytes");
		return;
	}
	if (l->first.mask)
		v.low[0] = (uint8_t)(v.low[0] << __builtin_ctz(l->first.mask));
	compare(r, op, v.low, v.range ? v.prefix / 8 : t.len);
	if (op == NFT_CMP_EQ && t.id == VALUE_PROTOCOL &&
	    (l->first.kind == FIELD_META || streq(l->first.name, "ip protocol")))
		r->protocol = v.low[0];
}

static void match(struct rule *r, const struct loaded *l)
{
	struct parser *p = r->p;
	struct value_type t = l->type.v[0];
	if (scan_take(p, "vmap")) {
		struct set_ref map = compile_set_ref(p, &(struct set_type){ l->type, .verdicts = true });
		nftnl_expr_set_u32(lookup(r, &map), NFTNL_EXPR_LOOKUP_DREG, NFT_REG_VERDICT);
		return;
	}
	bool masked = apply_mask(r, t), equal = scan_take(p, "==");
	uint32_t op = equal ? NFT_CMP_EQ : scan_comparison(p);
	if ((op == NFT_CMP_EQ || op == NFT_CMP_NEQ) && (scan_at(p, "{") || p->word.s[0] == '@')) {
		struct set_ref set = compile_set_ref(p, &(struct set_type){ l->type });
		nftnl_expr_set_u32(lookup(r, &set), NFTNL_EXPR_LOOKUP_FLAGS, op == NFT_CMP_NEQ ? NFT_LOOKUP_F_INV : 0);
	} else if (value_type_is_flags(t) && !masked && !equal && op == NFT_CMP_EQ) {
		bitwise(r, scan_value(p, t).low, zero, t.len);
		compare(r, NFT_CMP_NEQ, zero, t.len);
	} else {
		match_value(r, l, op);
	}
}

/* ---- statements ---------------------------------------------------------------------------------- */

static void correct_sum(struct nftnl_expr *write, uint32_t offset)
{
	nftnl_expr_set_u32(write, NFTNL_EXPR_PAYLOAD_CSUM_TYPE, NFT_PAYLOAD_CSUM_INET);
	nftnl_expr_set_u32(write, NFTNL_EXPR_PAYLOAD_CSUM_OFFSET, offset);
}

/* The kernel corrects a checksum for whole 16-bit words, so the protocol after the TTL is written too. */
static void assign_ttl(struct rule *r, struct field word)
{
	const uint8_t keep[2] = { 0, 0xff }, ttl[2] = { scan_value(r->p, word.type).low[0], 0 };
	word.type.len = 2;
	transfer(r, &word, 0, false);
	bitwise(r, keep, ttl, 2);
	correct_sum(transfer(r, &word, 0, true), offsetof(struct iphdr, check));
}

/* DSCP is in the header's first 16 bits, of which IPv4 has 2 behind it and IPv6 has 6. */
static void assign_dscp(struct rule *r, bool six)
{
	const struct field word = {
		six ? "ip6 dscp" : "ip dscp", FIELD_PAYLOAD, NFT_PAYLOAD_NETWORK_HEADER, { VALUE_INTEGER, 2 }
	};
	uint32_t dscp = scan_number(r->p), shift = six ? 6 : 2;
	if (dscp > 0x3f)
		scan_fail(r->p, "a DSCP of 0 to 63");
	const uint16_t keep = htons((uint16_t)~(0x3fu << shift)), set = htons((uint16_t)(dscp << shift));
	need_header(r, &word);
	transfer(r, &word, 0, false);
	bitwise(r, (const uint8_t *)&keep, (const uint8_t *)&set, 2);
	struct nftnl_expr *write = transfer(r, &word, 0, true);
	if (!six)
		correct_sum(write, offsetof(struct iphdr, check));
}

static void assign(struct rule *r, const struct field *f)
{
	need_header(r, f);
	if (streq(f->name, "ip ttl")) {
		assign_ttl(r, *f);
		return;
	}
	bool address = f->type.id == VALUE_IPV4 || f->type.id == VALUE_IPV6,
	     port = f->type.id == VALUE_PORT && f->protocol;
	if (f->kind == FIELD_ROUTE_TYPE || (f->kind == FIELD_PAYLOAD && !address && !port && f->type.id != VALUE_MAC &&
	                                    !streq(f->name, "ip6 hoplimit")))
		scan_fail(r->p, "a field that can be set");
	(void)load_argument(r, f->type); /* the kernel checks the length */
	struct nftnl_expr *e = transfer(r, f, 0, true);
	if (f->kind != FIELD_PAYLOAD)
		return;
	if (f->type.id == VALUE_IPV4)
		correct_sum(e, offsetof(struct iphdr, check));
	if (port && f->protocol == IPPROTO_TCP)
		correct_sum(e, offsetof(struct tcphdr, check));
	/* With this flag the kernel leaves a UDP checksum of zero as it is. */
	else if (address || port)
		nftnl_expr_set_u32(e, NFTNL_EXPR_PAYLOAD_FLAGS, NFT_PAYLOAD_L4CSUM_PSEUDOHDR);
}

static struct value_type address_type(const struct rule *r)
{
	return r->p->family == NFPROTO_IPV6 ? (struct value_type){ VALUE_IPV6, 16 }
	                                    : (struct value_type){ VALUE_IPV4, 4 };
}

/* "PORT[-PORT]", or "FIELD map @MAP" of a map whose data are two ports. Returns the place of the second port. */
static size_t load_ports(struct rule *r)
{
	struct field f;
	if (!scan_field(r->p, &f)) {
		struct value range = scan_value(r->p, (struct value_type){ VALUE_PORT, 2 });
		immediate(r, SECOND, range.low, 2);
		immediate(r, 2 * SECOND, range.range ? range.high : range.low, 2);
		return 2 * SECOND;
	}

	(void)load_fields(r, &f, r->key_at = SECOND);
	scan_need(r->p, "map");
	struct set_ref map = compile_named_set(r->p);
	nftnl_expr_set_u32(lookup(r, &map), NFTNL_EXPR_LOOKUP_DREG, reg(SECOND));
	return SECOND + NFT_REG32_SIZE;
}

static void translate(struct rule *r, uint32_t type)
{
	(void)scan_take(r->p, r->p->family == NFPROTO_IPV6 ? "ip6" : "ip"); /* says nothing in a table of one family */
	scan_need(r->p, "to");
	struct tuple to = load_argument(r, address_type(r));
	size_t last_port = scan_take(r->p, ":") ? load_ports(r) : 0;
	struct nftnl_expr *e = expr(r, "nat");
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_TYPE, type);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_FAMILY, (uint32_t)r->p->family);
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_ADDR_MIN, NFT_REG_1);
	if (to.n > 1)
		nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_PROTO_MIN, reg(tuple_offset(&to, 1)));
	if (!last_port)
		return;
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_PROTO_MIN, reg(SECOND));
	nftnl_expr_set_u32(e, NFTNL_EXPR_NAT_REG_PROTO_MAX, reg(last_port));
}

static void masquerade(struct rule *r)
{
	bool port = scan_take(r->p, "to :");
	size_t ports = port ? load_argument(r, (struct value_type){ VALUE_PORT, 2 }).n : 0; /* a map may have a range */
	struct nftnl_expr *e = expr(r, "masq");
	if (!port)
		return;
	nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_FLAGS, NF_NAT_RANGE_PROTO_SPECIFIED);
	nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_REG_PROTO_MIN, NFT_REG_1);
	if (ports > 1)
		nftnl_expr_set_u32(e, NFTNL_EXPR_MASQ_REG_PROTO_MAX, reg(NFT_REG32_SIZE));
}

/* "ADDRESS : PORT" */
static void divert(struct rule *r)
{
	(void)load_argument(r, address_type(r));
	scan_need(r->p, ":");
	immediate(r, SECOND, scan_value(r->p, (struct value_type){ VALUE_PORT, 2 }).low, 2);

	struct nftnl_expr *e = expr(r, "tproxy");
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_FAMILY, (uint32_t)r->p->family);
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_REG_ADDR, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_TPROXY_REG_PORT, reg(SECOND));
}

static void load_device(struct rule *r, size_t at)
{
	struct parser *p = r->p;
	struct word device = scan_name(p);
	uint32_t ifindex = p->code ? 0 : p->compiler->ifindex(device.s);
	if (!ifindex && !p->code) {
		p->code = mesh_fail(p->err, -ENODEV, "nftables: device '%s'", device.s);
		scan_fail(p, "a device");
	}
	/*
	 * nft(8) would list a constant as the device's name, and refuse that at boot, before the device exists. Its
	 * version 1.1 also refuses a masked field of another type.
	 */
	load_number(r, at, NFT_NG_RANDOM, ifindex, 1);
	r->stamp += hash64(&ifindex, sizeof(ifindex));
}

/* Without a device, the route to the address decides. */
static void duplicate(struct rule *r)
{
	(void)load_argument(r, address_type(r)); /* the kernel checks the length */
	bool device = scan_take(r->p, "device");
	if (device)
		load_device(r, SECOND);
	struct nftnl_expr *e = expr(r, "dup");
	nftnl_expr_set_u32(e, NFTNL_EXPR_DUP_SREG_ADDR, NFT_REG_1);
	if (device)
		nftnl_expr_set_u32(e, NFTNL_EXPR_DUP_SREG_DEV, reg(SECOND));
}

static void forward(struct rule *r)
{
	load_device(r, 0);
	nftnl_expr_set_u32(expr(r, "fwd"), NFTNL_EXPR_FWD_SREG_DEV, NFT_REG_1);
}

/* "ADDRESS device NAME": the kernel finds that neighbour, and takes one from the TTL. */
static void forward_ip(struct rule *r)
{
	(void)load_argument(r, address_type(r)); /* the kernel checks the length */
	scan_need(r->p, "device");
	load_device(r, SECOND);
	struct nftnl_expr *e = expr(r, "fwd");
	nftnl_expr_set_u32(e, NFTNL_EXPR_FWD_SREG_DEV, reg(SECOND));
	nftnl_expr_set_u32(e, NFTNL_EXPR_FWD_SREG_ADDR, NFT_REG_1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_FWD_NFPROTO, NFPROTO_IPV4);
}

static void reject(struct rule *r)
{
	bool reset = scan_take(r->p, "with tcp reset");
	uint8_t code = reset                                     ? 0
	               : r->p->family != NFPROTO_IPV6            ? ICMP_PORT_UNREACH
	               : scan_take(r->p, "with icmpv6 no-route") ? ICMP6_DST_UNREACH_NOROUTE
	                                                         : ICMP6_DST_UNREACH_NOPORT;
	struct nftnl_expr *e = expr(r, "reject");
	nftnl_expr_set_u32(e, NFTNL_EXPR_REJECT_TYPE, reset ? NFT_REJECT_TCP_RST : NFT_REJECT_ICMP_UNREACH);
	nftnl_expr_set_u8(e, NFTNL_EXPR_REJECT_CODE, code);
}

/* "@MAP { KEY [timeout DURATION] [: DATA] }" */
static void change_map(struct rule *r, uint32_t op)
{
	struct parser *p = r->p;
	struct set_ref map = compile_named_set(p);
	scan_need(p, "{");
	struct loaded key = need_fields(r, 0);
	if (tuple_len(&key.type) > SECOND)
		scan_fail(p, "a key of one register");
	uint64_t timeout_ms = scan_take(p, "timeout") ? scan_duration_ms(p) : 0;
	size_t key_at = r->key_at;
	r->key_at = 0;
	if (map.type.data.n) {
		scan_need(p, ":");
		(void)need_fields(r, key_at + SECOND); /* the kernel checks the length */
	}
	scan_need(p, "}");
	struct nftnl_expr *e = expr(r, "dynset");
	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_OP, op);
	nftnl_expr_set_str(e, NFTNL_EXPR_DYNSET_SET_NAME, map.name.s);
	nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_SREG_KEY, reg(key_at));
	if (map.type.data.n)
		nftnl_expr_set_u32(e, NFTNL_EXPR_DYNSET_SREG_DATA, reg(key_at + SECOND));
	if (timeout_ms)
		nftnl_expr_set_u64(e, NFTNL_EXPR_DYNSET_TIMEOUT, timeout_ms);
}

static void use_object(struct rule *r, uint32_t type)
{
	struct nftnl_expr *e = expr(r, "objref");
	nftnl_expr_set_u32(e, NFTNL_EXPR_OBJREF_IMM_TYPE, type);
	nftnl_expr_set_str(e, NFTNL_EXPR_OBJREF_IMM_NAME, scan_name(r->p).s);
}

/* "NUMBER/second burst NUMBER packets" */
static void limit(struct rule *r)
{
	char *unit;
	struct word rate = scan_word(r->p);
	struct nftnl_expr *e = expr(r, "limit");

	nftnl_expr_set_u64(e, NFTNL_EXPR_LIMIT_RATE, strtoull(rate.s, &unit, 10));
	if (!isdigit((unsigned char)rate.s[0]) || !streq(unit, "/second"))
		scan_fail(r->p, "a rate");
	nftnl_expr_set_u64(e, NFTNL_EXPR_LIMIT_UNIT, 1);
	nftnl_expr_set_u32(e, NFTNL_EXPR_LIMIT_TYPE, NFT_LIMIT_PKTS);
	scan_need(r->p, "burst");
	nftnl_expr_set_u32(e, NFTNL_EXPR_LIMIT_BURST, scan_number(r->p));
	scan_need(r->p, "packets");
}

static void decide(struct rule *r, const struct verdict *v)
{
	struct nftnl_expr *e = expr(r, "immediate");
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_DREG, NFT_REG_VERDICT);
	nftnl_expr_set_u32(e, NFTNL_EXPR_IMM_VERDICT, (uint32_t)v->code);
	if (*v->chain.s)
		nftnl_expr_set_str(e, NFTNL_EXPR_IMM_CHAIN, v->chain.s);
}

static void comment(struct rule *r)
{
	struct nftnl_udata_buf *b = compile_allocated(nftnl_udata_buf_alloc(NFT_USERDATA_MAXLEN));
	nftnl_udata_put_strz(b, NFTNL_UDATA_RULE_COMMENT, scan_name(r->p).s);
	nftnl_rule_set_data(r->r, NFTNL_RULE_USERDATA, nftnl_udata_buf_data(b), nftnl_udata_buf_len(b));
	nftnl_udata_buf_free(b);
}

static void field_statement(struct rule *r, const struct field *f)
{
	if (scan_take(r->p, "set")) {
		assign(r, f);
		return;
	}
	struct loaded l = load_fields(r, f, 0);
	match(r, &l);
}

static void statement(struct rule *r)
{
	struct parser *p = r->p;
	struct verdict v;
	struct field f;
	struct loaded l;
	if (scan_verdict(p, &v))
		decide(r, &v);
	else if (scan_field(p, &f))
		field_statement(r, &f);
	else if (load(r, &l))
		match(r, &l);
	else if (scan_take(p, "counter name"))
		use_object(r, NFT_OBJECT_COUNTER);
	else if (scan_take(p, "counter"))
		expr(r, "counter");
	else if (scan_take(p, "comment"))
		comment(r);
	else if (scan_take(p, "ct timeout set"))
		use_object(r, NFT_OBJECT_CT_TIMEOUT);
	else if (scan_take(p, "limit rate"))
		limit(r);
	else if (scan_take(p, "ip dscp set"))
		assign_dscp(r, false);
	else if (scan_take(p, "ip6 dscp set"))
		assign_dscp(r, true);
	else if (scan_take(p, "dnat"))
		translate(r, NFT_NAT_DNAT);
	else if (scan_take(p, "snat"))
		translate(r, NFT_NAT_SNAT);
	else if (scan_take(p, "masquerade"))
		masquerade(r);
	else if (scan_take(p, "tproxy to"))
		divert(r);
	else if (scan_take(p, "notrack"))
		expr(r, "notrack");
	else if (scan_take(p, "dup to"))
		duplicate(r);
	else if (scan_take(p, "fwd to"))
		forward(r);
	else if (scan_take(p, "fwd ip to"))
		forward_ip(r);
	else if (scan_take(p, "reject"))
		reject(r);
	else if (scan_take(p, "update"))
		change_map(r, NFT_DYNSET_OP_UPDATE);
	else if (scan_take(p, "delete"))
		change_map(r, NFT_DYNSET_OP_DELETE);
	else
		scan_fail(p, "a statement");
}

void compile_rule(struct parser *p, const char *chain, uint64_t before)
{
	struct rule r = { p, compile_allocated(nftnl_rule_alloc()) };
	r.stamp = hash64(p->word.s, strlen(p->word.s)) ^ hash64(p->rest, strcspn(p->rest, "\n"));
	nftnl_rule_set_str(r.r, NFTNL_RULE_TABLE, p->table.s);
	nftnl_rule_set_str(r.r, NFTNL_RULE_CHAIN, chain);
	if (before)
		nftnl_rule_set_u64(r.r, NFTNL_RULE_POSITION, before);
	do
		statement(&r);
	while (!p->code && !scan_at(p, "\n"));
	if (!p->code) {
		struct nlmsghdr *h = compile_message(p, NFT_MSG_NEWRULE, NLM_F_CREATE | (before ? 0 : NLM_F_APPEND));
		nftnl_rule_nlmsg_build_payload(h, r.r);
		if (!streq(p->table.s, SHARED_TABLE))
			nft_stamp(h, r.stamp);
	}
	nftnl_rule_free(r.r);
}
