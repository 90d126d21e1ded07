/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/bans.h"

#include <stdio.h>

#define V4_BITS 96 /* of the prefix of ::ffff:a.b.c.d */

static struct ip_addr masked(const struct ip_addr *ip, unsigned bits)
{
	struct ip_addr out = *ip;
	for (unsigned i = bits; i < 128; i++)
		out.b[i / 8] &= (uint8_t) ~(0x80u >> i % 8);
	return out;
}

int ban_parse(const char *text, struct ban *out, struct mesh_err *err)
{
	static const struct ip_addr any4 = { .b = { [10] = 0xff, 0xff } };
	char meant[BAN_TEXT_MAX];
	if (ip_addr_parse(text, &out->net, &out->bits))
		return mesh_fail(err, MESH_E_INVALID, "\"%.60s\" is no address or range, as 192.0.2.7 or 2001:db8::/64",
		                 text ? text : "");
	out->bits += strchr(text, ':') ? 0 : V4_BITS;
	if (out->bits < V4_BITS && ip_addr_same_prefix(&out->net, &any4, out->bits))
		return mesh_fail(err, MESH_E_INVALID,
		                 "%s includes all IPv4 addresses; the public ones of IPv6 are 2000::/3", text);
	struct ban whole = { masked(&out->net, out->bits), out->bits };
	if (memcmp(&whole.net, &out->net, sizeof(whole.net)) != 0)
		return mesh_fail(err, MESH_E_INVALID, "%s has bits behind its prefix; the range is %s", text,
		                 ban_format(&whole, meant));
	return 0;
}

const char *ban_format(const struct ban *b, char out[BAN_TEXT_MAX])
{
	size_t n = strlen(ip_addr_format(&b->net, out));
	if (b->bits < 128)
		snprintf(out + n, BAN_TEXT_MAX - n, "/%u", b->bits - (ip_addr_is_v4(&b->net) ? V4_BITS : 0));
	return out;
}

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
