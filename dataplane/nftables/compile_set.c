/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Sets and maps, with a name or inside a rule, and their elements. */
#include <stdio.h>

#include <libnftnl/expr.h>
#include <libnftnl/set.h>
#include <libnftnl/udata.h>

#include "dataplane/nftables/compile_int.h"

#define ELEMS_PER_MESSAGE 128 /* of 300 bytes at most */
#define TYPE_BITS 6           /* of each part in the type of a concatenation */

/* ---- notes for nft ------------------------------------------------------------------------------- */

/*
 * The kernel stores notes with a set and never reads them. nft(8) needs them to list the set, so that people can see
 * our rules. These numbers are its own; it keeps them, because sets outlive its versions.
 */
enum { ORDER_NONE, ORDER_HOST, ORDER_BIG };
enum { NOTE_PAYLOAD = 7, NOTE_META = 9, NOTE_CONCAT = 13 };
enum { PAYLOAD_HEADER, PAYLOAD_FIELD, PAYLOAD_BASE, PAYLOAD_OFFSET, PAYLOAD_BITS };
enum { HEADER_IP = 12, FIELD_IP_SADDR = 11, BASE_NETWORK = 2 };

struct declaration {
	struct set_type type;
	uint32_t flags, size;
	bool counter;
	bool by_fields; /* "typeof": keys and data have the fields */
	struct field keys[TUPLE_PARTS], data[TUPLE_PARTS];
};

static uint32_t order_of(const struct tuple *t)
{
	return t->n != 1 ? ORDER_NONE : t->v[0].host ? ORDER_HOST : ORDER_BIG;
}

static void note_field(struct nftnl_udata_buf *b, uint8_t note, const struct field *f)
{
	struct nftnl_udata *all = nftnl_udata_nest_start(b, note);
	nftnl_udata_put_u32(b, NFTNL_UDATA_SET_TYPEOF_EXPR, f->kind == FIELD_META ? NOTE_META : NOTE_PAYLOAD);
	struct nftnl_udata *data = nftnl_udata_nest_start(b, NFTNL_UDATA_SET_TYPEOF_DATA);
	if (f->kind == FIELD_META) {
		nftnl_udata_put_u32(b, 0, f->key);
	} else {
		nftnl_udata_put_u32(b, PAYLOAD_HEADER, f->name ? HEADER_IP : 0);
		nftnl_udata_put_u32(b, PAYLOAD_FIELD, f->name ? FIELD_IP_SADDR : 0);
	}
	if (!f->name) {
		nftnl_udata_put_u32(b, PAYLOAD_BASE, BASE_NETWORK);
		nftnl_udata_put_u32(b, PAYLOAD_OFFSET, 8 * f->offset);
		nftnl_udata_put_u32(b, PAYLOAD_BITS, 8u * f->type.len);
	}
	nftnl_udata_nest_end(b, data);
	nftnl_udata_nest_end(b, all);
}

static void note_fields(struct nftnl_udata_buf *b, uint8_t note, const struct field *f, size_t n)
{
	if (n < 2) {
		if (n)
			note_field(b, note, f);
		return;
	}
	struct nftnl_udata *all = nftnl_udata_nest_start(b, note);
	nftnl_udata_put_u32(b, NFTNL_UDATA_SET_TYPEOF_EXPR, NOTE_CONCAT);
	struct nftnl_udata *parts = nftnl_udata_nest_start(b, NFTNL_UDATA_SET_TYPEOF_DATA);
	for (size_t i = 0; i < n; i++)
		note_field(b, (uint8_t)i, &f[i]);
	nftnl_udata_nest_end(b, parts);
	nftnl_udata_nest_end(b, all);
}

static void put_notes(struct nftnl_set *s, const struct declaration *d)
{
	struct nftnl_udata_buf *b = compile_allocated(nftnl_udata_buf_alloc(2 * NFT_USERDATA_MAXLEN));
	nftnl_udata_put_u32(b, NFTNL_UDATA_SET_KEYBYTEORDER, order_of(&d->type.key));
	if (d->flags & NFT_SET_MAP)
		nftnl_udata_put_u32(b, NFTNL_UDATA_SET_DATABYTEORDER, order_of(&d->type.data));
	if (d->by_fields) {
		note_fields(b, NFTNL_UDATA_SET_KEY_TYPEOF, d->keys, d->type.key.n);
		note_fields(b, NFTNL_UDATA_SET_DATA_TYPEOF, d->data, d->type.data.n);
	}
	nftnl_set_set_data(s, NFTNL_SET_USERDATA, nftnl_udata_buf_data(b), nftnl_udata_buf_len(b));
	nftnl_udata_buf_free(b);
}

/* ---- sets ---------------------------------------------------------------------------------------- */

static bool is_map(const struct set_type *t)
{
	return t->verdicts || t->data.n;
}

static uint32_t id_of(const struct tuple *t)
{
	uint32_t id = 0;
	for (size_t i = 0; i < t->n; i++)
		id = id << TYPE_BITS | t->v[i].id;
	return id;
}

static struct nftnl_set *set_new(const struct parser *p, const struct set_ref *ref)
{
	struct nftnl_set *s = compile_allocated(nftnl_set_alloc());
	nftnl_set_set_str(s, NFTNL_SET_TABLE, p->table.s);
	nftnl_set_set_str(s, NFTNL_SET_NAME, ref->name.s);
	if (ref->id)
		nftnl_set_set_u32(s, NFTNL_SET_ID, ref->id);
	return s;
}

static void put_set(struct parser *p, const struct set_ref *ref, struct declaration *d)
{
	const struct set_type *t = &d->type;
	struct nftnl_set *s = set_new(p, ref);
	d->flags |= (is_map(t) ? NFT_SET_MAP : 0) | (t->intervals ? NFT_SET_INTERVAL : 0);
	if (t->intervals && t->key.n > 1) {
		uint8_t lens[NFT_REG32_COUNT] = { 0 };
		for (size_t i = 0; i < t->key.n; i++)
			lens[i] = t->key.v[i].len;
		nftnl_set_set_data(s, NFTNL_SET_DESC_CONCAT, lens, sizeof(lens));
		d->flags |= NFT_SET_CONCAT;
	}
	nftnl_set_set_u32(s, NFTNL_SET_FLAGS, d->flags);
	nftnl_set_set_u32(s, NFTNL_SET_KEY_TYPE, id_of(&t->key));
	nftnl_set_set_u32(s, NFTNL_SET_KEY_LEN, (uint32_t)tuple_len(&t->key));
	if (is_map(t)) {
		nftnl_set_set_u32(s, NFTNL_SET_DATA_TYPE, t->verdicts ? NFT_DATA_VERDICT : id_of(&t->data));
		nftnl_set_set_u32(s, NFTNL_SET_DATA_LEN, (uint32_t)tuple_len(&t->data));
	}
	if (d->size)
		nftnl_set_set_u32(s, NFTNL_SET_DESC_SIZE, d->size);
	if (d->counter)
		nftnl_set_add_expr(s, compile_allocated(nftnl_expr_alloc("counter")));
	put_notes(s, d);
	nftnl_set_nlmsg_build_payload(compile_message(p, NFT_MSG_NEWSET, NLM_F_CREATE), s);
	nftnl_set_free(s);
}

/* Has note_field the numbers for it? */
static bool can_note(const struct field *f)
{
	return !f->mask && (f->kind == FIELD_META || !f->name || streq(f->name, "ip saddr"));
}

/* "TYPE . TYPE", or with fields "FIELD . FIELD". */
static void scan_tuple(struct parser *p, struct tuple *out, struct field *fields)
{
	*out = (struct tuple){ 0 };
	do {
		struct field f = { 0 };
		if (fields ? !scan_field(p, &f) || !can_note(&f) : !value_type_named(scan_word(p).s, &f.type)) {
			scan_fail(p, "a type");
			return;
		}
		if (fields)
			fields[out->n] = f;
		out->v[out->n++] = f.type;
	} while (out->n < TUPLE_PARTS && scan_take(p, "."));
}

/*
 * Before 1.0.6, nft(8) cannot read notes about offsets. It then cuts the elements by the types of the key's parts, and aborts
 * at "integer", which has no length. So the kernel is told types of the same lengths.
 */
static void give_lengths(struct tuple *key)
{
	for (size_t i = 0; i < key->n; i++)
		if (key->v[i].id == VALUE_INTEGER)
			key->v[i].id = key->v[i].len == 4   ? VALUE_IPV4
			               : key->v[i].len == 2 ? VALUE_PORT
			                                    : VALUE_INTEGER;
}

static void scan_type(struct parser *p, struct declaration *d)
{
	d->by_fields = scan_take(p, "typeof");
	if (!d->by_fields)
		scan_need(p, "type");
	scan_tuple(p, &d->type.key, d->by_fields ? d->keys : NULL);
	d->type.verdicts = scan_take(p, ": verdict");
	if (!d->type.verdicts && scan_take(p, ":"))
		scan_tuple(p, &d->type.data, d->by_fields ? d->data : NULL);
}

void compile_set(struct parser *p)
{
	struct set_ref ref = { scan_name(p), ++p->set_id };
	struct declaration d = { 0 };
	scan_need(p, "{");
	scan_type(p, &d);
	while (!p->code && !scan_take(p, "; }")) {
		if (scan_take(p, "; flags interval"))
			d.type.intervals = true;
		else if (scan_take(p, "; flags dynamic,timeout"))
			d.flags |= NFT_SET_EVAL | NFT_SET_TIMEOUT;
		else if (scan_take(p, "; flags dynamic"))
			d.flags |= NFT_SET_EVAL;
		else if (scan_take(p, "; counter"))
			d.counter = true;
		else if (scan_take(p, "; size"))
			d.size = scan_number(p);
		else
			scan_fail(p, "a property of a set");
	}
	if (p->code)
		return;
	free(map_put(&p->compiler->sets, ref.name.s, xmemdup(&d.type, sizeof(d.type))));
	if (!p->compiler->integer_keys)
		give_lengths(&d.type.key);
	put_set(p, &ref, &d);
}

struct set_ref compile_named_set(struct parser *p)
{
	struct set_ref ref = { scan_name(p) };
	const struct set_type *t = map_get(&p->compiler->sets, ref.name.s);
	if (t)
		ref.type = *t;
	else
		scan_fail(p, "the name of a declared set");
	return ref;
}

void compile_flush_set(struct parser *p)
{
	struct set_ref ref = { scan_name(p) };
	struct nftnl_set *s = set_new(p, &ref);
	nftnl_set_elems_nlmsg_build_payload(compile_message(p, NFT_MSG_DELSETELEM, 0), s);
	nftnl_set_free(s);
}

void compile_delete_set(struct parser *p)
{
	struct set_ref ref = { scan_name(p) };
	struct nftnl_set *s = set_new(p, &ref);
	nftnl_set_nlmsg_build_payload(compile_message(p, NFT_MSG_DELSET, 0), s);
	free(map_del(&p->compiler->sets, ref.name.s));
	nftnl_set_free(s);
}

/* ---- elements ------------------------------------------------------------------------------------ */

struct element {
	uint8_t low[TUPLE_MAX], high[TUPLE_MAX], data[TUPLE_MAX];
	struct verdict verdict;
	uint64_t timeout_ms; /* 0: none */
	bool has_data;
	bool end; /* low is the first key after an interval */
};
struct elements VEC(struct element);

/* Returns whether a part is a range. high is nullable. */
static bool scan_values(struct parser *p, const struct tuple *t, uint8_t *low, uint8_t *high)
{
	bool range = false;
	for (size_t i = 0; i < t->n; i++) {
		if (i)
			scan_need(p, ".");
		struct value v = scan_value(p, t->v[i]);
		memcpy(low + tuple_offset(t, i), v.low, t->v[i].len);
		if (high)
			memcpy(high + tuple_offset(t, i), v.high, t->v[i].len);
		range |= v.range;
	}
	return range;
}

/* Returns whether a key is a range. */
static bool scan_elements(struct parser *p, const struct set_type *t, bool with_data, struct elements *out)
{
	bool range = false;
	scan_need(p, "{");
	do {
		struct element e = { .has_data = with_data };
		range |= scan_values(p, &t->key, e.low, e.high);
		if (scan_take(p, "timeout"))
			e.timeout_ms = scan_duration_ms(p);
		if (with_data)
			scan_need(p, ":");
		if (with_data && (t->verdicts ? !scan_verdict(p, &e.verdict) : scan_values(p, &t->data, e.data, NULL)))
			scan_fail(p, "the data of an element");
		vec_push(out, e);
	} while (scan_take(p, ","));
	scan_need(p, "}");
	return range;
}

static int by_key(const void *a, const void *b)
{
	return memcmp(((const struct element *)a)->low, ((const struct element *)b)->low, TUPLE_MAX);
}

/* The kernel compares intervals byte by byte, so numbers in them are big-endian. */
static void to_big_endian(uint8_t *p)
{
	uint32_t n;
	memcpy(&n, p, sizeof(n));
	n = htonl(n);
	memcpy(p, &n, sizeof(n));
}

/* Joins sorted intervals that overlap or touch. */
static void merge(struct elements *all, size_t len)
{
	size_t n = 0;
	for (size_t i = 1; i < all->len; i++) {
		struct element *last = &all->data[n], after = *last;
		if (value_next(after.high, len) && memcmp(all->data[i].low, after.high, len) > 0)
			all->data[++n] = all->data[i];
		else if (memcmp(all->data[i].high, last->high, len) > 0)
			memcpy(last->high, all->data[i].high, len);
	}
	all->len = n + 1;
}

/*
 * The kernel takes an interval of plain keys as two elements, its start and its end. In a set that never changes
 * (constant), the start of the next interval may stand for the end.
 */
static void add_ends(struct elements *all, size_t len, bool constant)
{
	static const uint8_t zero[TUPLE_MAX];
	struct elements out = { 0 };
	if (constant && memcmp(all->data[0].low, zero, len) != 0)
		vec_push(&out, (struct element){ .end = true });
	for (size_t i = 0; i < all->len; i++) {
		struct element end = { .end = true };
		vec_push(&out, all->data[i]);
		memcpy(end.low, all->data[i].high, len);
		if (value_next(end.low, len) && !(constant && i + 1 < all->len && by_key(&end, &all->data[i + 1]) == 0))
			vec_push(&out, end);
	}
	vec_fini(all);
	*all = out;
}

static struct nftnl_set_elem *elem_new(const struct set_type *t, const struct element *from)
{
	struct nftnl_set_elem *e = compile_allocated(nftnl_set_elem_alloc());
	nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY, from->low, (uint32_t)tuple_len(&t->key));
	if (t->intervals && t->key.n > 1)
		nftnl_set_elem_set(e, NFTNL_SET_ELEM_KEY_END, from->high, (uint32_t)tuple_len(&t->key));
	if (from->timeout_ms)
		nftnl_set_elem_set_u64(e, NFTNL_SET_ELEM_TIMEOUT, from->timeout_ms);
	if (from->end)
		nftnl_set_elem_set_u32(e, NFTNL_SET_ELEM_FLAGS, NFT_SET_ELEM_INTERVAL_END);
	if (from->has_data && t->verdicts)
		nftnl_set_elem_set_u32(e, NFTNL_SET_ELEM_VERDICT, (uint32_t)from->verdict.code);
	else if (from->has_data)
		nftnl_set_elem_set(e, NFTNL_SET_ELEM_DATA, from->data, (uint32_t)tuple_len(&t->data));
	if (*from->verdict.chain.s)
		nftnl_set_elem_set_str(e, NFTNL_SET_ELEM_CHAIN, from->verdict.chain.s);
	return e;
}

static void put_elements(struct parser *p, int type, const struct set_ref *ref, const struct elements *all)
{
	for (size_t i = 0; i < all->len;) {
		struct nftnl_set *s = set_new(p, ref);
		/* The end of an interval stays in the message of its start. */
		for (size_t n = 0; i < all->len && (n < ELEMS_PER_MESSAGE || all->data[i].end); n++, i++)
			nftnl_set_elem_add(s, elem_new(&ref->type, &all->data[i]));
		nftnl_set_elems_nlmsg_build_payload(
			compile_message(p, type, type == NFT_MSG_NEWSETELEM ? NLM_F_CREATE : 0), s);
		nftnl_set_free(s);
	}
}

void compile_elements(struct parser *p, int type)
{
	struct set_ref ref = compile_named_set(p);
	struct elements all = { 0 };
	if (scan_elements(p, &ref.type, type == NFT_MSG_NEWSETELEM && is_map(&ref.type), &all) && !ref.type.intervals)
		scan_fail(p, "a set of intervals");
	if (!p->code && ref.type.intervals && ref.type.key.n == 1) {
		qsort(all.data, all.len, sizeof(*all.data), by_key);
		add_ends(&all, tuple_len(&ref.type.key), false);
	}
	if (!p->code)
		put_elements(p, type, &ref, &all);
	vec_fini(&all);
}

static void to_constant_intervals(struct elements *all, const struct set_type *t)
{
	struct value_type key = t->key.v[0];
	for (size_t i = 0; key.host && key.len == 4 && i < all->len; i++) {
		to_big_endian(all->data[i].low);
		to_big_endian(all->data[i].high);
	}
	qsort(all->data, all->len, sizeof(*all->data), by_key);
	if (!is_map(t))
		merge(all, key.len);
	add_ends(all, key.len, true);
}

struct set_ref compile_set_ref(struct parser *p, const struct set_type *type)
{
	if (!scan_at(p, "{"))
		return compile_named_set(p);
	struct set_ref ref = { .id = ++p->set_id, .type = *type };
	struct elements all = { 0 };
	strcpy(ref.name.s, is_map(type) ? "__map%d" : "__set%d"); /* the kernel puts a number there */
	ref.type.intervals = scan_elements(p, type, is_map(type), &all);
	if (ref.type.intervals && type->key.n != 1)
		scan_fail(p, "a key of one part");
	if (!p->code) {
		if (ref.type.intervals)
			to_constant_intervals(&all, type);
		put_set(p, &ref,
		        &(struct declaration){ ref.type, NFT_SET_ANONYMOUS | NFT_SET_CONSTANT, (uint32_t)all.len });
		put_elements(p, NFT_MSG_NEWSETELEM, &ref, &all);
	}
	vec_fini(&all);
	return ref;
}
