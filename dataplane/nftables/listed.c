/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/nftables/listed.h"

#include <arpa/inet.h>
#include <linux/netfilter/nf_tables.h>

#define CHAIN_LETTERS "abcdefghijklmnopqrstuvwxyz0123456789_"

struct listed_elem {
	uint8_t low[TUPLE_MAX], high[TUPLE_MAX], data[TUPLE_MAX]; /* data: in a map of verdicts, the chain's name */
	bool end;                                                 /* low is the first key after an interval */
};

void listed_fini(struct listed *l)
{
	vec_fini(&l->all);
	l->odd = false;
}

static bool take_tuple(const struct nlattr *elem, uint16_t which, const struct tuple *t, uint8_t *out)
{
	return nfnl_value(nfnl_in(nfnl_in(elem, which), NFTA_DATA_VALUE), out, tuple_len(t));
}

/* Our maps have no other verdict than "goto". */
static bool take_goto(const struct nlattr *elem, uint8_t *out)
{
	const struct nlattr *verdict = nfnl_in(nfnl_in(elem, NFTA_SET_ELEM_DATA), NFTA_DATA_VERDICT);
	const char *chain = nfnl_text(nfnl_in(verdict, NFTA_VERDICT_CHAIN));
	size_t n = chain ? strspn(chain, CHAIN_LETTERS) : 0;
	uint32_t code;
	if (!n || chain[n] || n >= TUPLE_MAX || !nfnl_value(nfnl_in(verdict, NFTA_VERDICT_CODE), &code, sizeof(code)))
		return false;
	memcpy(out, chain, n);
	return (int32_t)ntohl(code) == NFT_GOTO;
}

void listed_take(struct listed *l, const struct nlattr *elem)
{
	const struct set_type *t = l->type;
	struct listed_elem e = { 0 };
	uint32_t flags;
	e.end = nfnl_value(nfnl_in(elem, NFTA_SET_ELEM_FLAGS), &flags, sizeof(flags)) &&
	        ntohl(flags) & NFT_SET_ELEM_INTERVAL_END;
	l->odd |= !take_tuple(elem, NFTA_SET_ELEM_KEY, &t->key, e.low);
	if (!take_tuple(elem, NFTA_SET_ELEM_KEY_END, &t->key, e.high))
		memcpy(e.high, e.low, TUPLE_MAX);
	if (t->verdicts && !e.end)
		l->odd |= !take_goto(elem, e.data);
	else if (t->data.n && !e.end)
		l->odd |= !take_tuple(elem, NFTA_SET_ELEM_DATA, &t->data, e.data);
	vec_push(&l->all, e);
}

/* The end of an interval comes before the start of the next one. */
static int by_key(const void *x, const void *y)
{
	const struct listed_elem *a = x, *b = y;
	int order = memcmp(a->low, b->low, TUPLE_MAX);
	return order ? order : b->end - a->end;
}

/* Gives the start of each interval of plain keys its last key, which is the one before the next element. */
static void join_ends(struct listed *l)
{
	size_t len = tuple_len(&l->type->key);
	qsort(l->all.data, l->all.len, sizeof(*l->all.data), by_key);
	for (size_t i = 0; i < l->all.len; i++) {
		uint8_t *high = l->all.data[i].high;
		memset(high, 0, len);
		if (i + 1 < l->all.len)
			memcpy(high, l->all.data[i + 1].low, len);
		(void)value_previous(high, len); /* the last interval ends with the highest key */
	}
}

static bool format_tuple(const struct tuple *t, const uint8_t *low, const uint8_t *high, struct buf *out)
{
	bool ok = true;
	for (size_t i = 0; i < t->n && ok; i++) {
		size_t at = tuple_offset(t, i);
		buf_puts(out, i ? " . " : "");
		ok = value_format(t->v[i], low + at, high ? high + at : NULL, out);
	}
	return ok;
}

static bool format_elem(const struct set_type *t, const struct listed_elem *e, const char *set, struct map *elems)
{
	struct buf key = { 0 }, data = { 0 };
	buf_printf(&key, "%s\n", set);
	if (t->verdicts)
		buf_printf(&data, "goto %s", (const char *)e->data);
	bool ok = format_tuple(&t->key, e->low, t->intervals ? e->high : NULL, &key) &&
	          format_tuple(&t->data, e->data, NULL, &data);
	if (ok)
		free(map_put(elems, buf_str(&key), buf_take_str(&data)));
	buf_fini(&key);
	buf_fini(&data);
	return ok;
}

bool listed_format(struct listed *l, const char *set, struct map *elems)
{
	bool ok = !l->odd;
	if (l->all.len && l->type->intervals && l->type->key.n == 1)
		join_ends(l);
	for (size_t i = 0; i < l->all.len && ok; i++)
		ok = l->all.data[i].end || format_elem(l->type, &l->all.data[i], set, elems);
	return ok;
}
