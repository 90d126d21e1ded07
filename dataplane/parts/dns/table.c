/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/table.h"

static size_t first_not_below(const struct dns_table_record *all, size_t n, const char *name)
{
	size_t low = 0;
	while (low < n) {
		size_t middle = (low + n) / 2;
		if (strcmp(all[middle].name, name) < 0)
			low = middle + 1;
		else
			n = middle;
	}
	return low;
}

const struct dns_table_record *dns_table_record(const struct dns_table *t, const char *name, const network_id *networks,
                                                size_t n)
{
	const struct dns_table_record *all = (const void *)(t->forwards + t->n_forwards), *best = NULL;
	size_t best_place = n + 1;

	for (size_t i = first_not_below(all, t->n_records, name); i < t->n_records && streq(all[i].name, name); i++) {
		size_t place = 0;
		while (place < n && !ID_EQ(networks[place], all[i].network))
			place++;

		bool applies = place < n || ID_EMPTY(all[i].network);
		if (applies && place < best_place) {
			best = &all[i];
			best_place = place;
		}
	}
	return best;
}

int dns_table_by_domain(const void *a, const void *b)
{
	const struct dns_table_forward *x = a, *y = b;
	if (x->wire_len != y->wire_len)
		return x->wire_len < y->wire_len ? -1 : 1;
	return memcmp(x->wire, y->wire, x->wire_len);
}

/* A name with odd bytes has no text, so the labels of the message are compared. */
const struct dns_table_forward *dns_table_forward(const struct dns_table *t, const struct dns_query *q)
{
	const struct dns_table_forward *found = NULL;
	struct dns_table_forward key;

	for (size_t at = 0; t->n_forwards && !found && q->wire[at]; at += 1u + q->wire[at]) {
		key.wire_len = q->wire_len - at;
		memcpy(key.wire, q->wire + at, key.wire_len);
		found = bsearch(&key, t->forwards, t->n_forwards, sizeof(key), dns_table_by_domain);
	}
	return found;
}
