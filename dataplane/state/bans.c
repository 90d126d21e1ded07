/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/bans.h"

/* Notes what list a has and list b lacks. Both are sorted. */
static void note_missing(struct bans *bans, const struct dp_bans *a, const struct dp_bans *b, bool on)
{
	for (size_t i = 0, k = 0, n = b ? b->addresses.n : 0; a && i < a->addresses.n; i++) {
		const char *text = a->addresses.v[i];
		struct ban_change c = { .on = on };
		while (k < n && strcmp(b->addresses.v[k], text) < 0)
			k++;
		if ((k == n || !streq(b->addresses.v[k], text)) && !ban_parse(text, &c.ban, NULL))
			vec_push(&bans->changes, c);
	}
}

void bans_note(struct bans *b, const struct dp_bans *old, const struct dp_bans *new)
{
	if (b->all)
		return;
	note_missing(b, old, new, false);
	note_missing(b, new, old, true);
}

void bans_settled(struct bans *b, bool in_force)
{
	vec_fini(&b->changes);
	b->all = !in_force;
}

void bans_list(const struct bans *b, struct ban_list *out)
{
	MAP_FOREACH(&b->lists, e) {
		const struct dp_bans *l = e->value;
		struct ban one;
		for (size_t i = 0; i < l->addresses.n; i++)
			if (!ban_parse(l->addresses.v[i], &one, NULL))
				vec_push(out, one);
	}
}

/* A range comes before all that lie within it. */
static int by_address(const void *x, const void *y)
{
	const struct ban *a = x, *b = y;
	int order = memcmp(&a->net, &b->net, sizeof(a->net));
	return order ? order : (int)a->bits - (int)b->bits;
}

void bans_merge(struct ban_list *l)
{
	size_t n = 0;
	if (l->len)
		qsort(l->data, l->len, sizeof(*l->data), by_address);
	for (size_t i = 0; i < l->len; i++)
		if (!n || !ip_addr_same_prefix(&l->data[n - 1].net, &l->data[i].net, l->data[n - 1].bits))
			l->data[n++] = l->data[i];
	l->len = n;
}
