/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/tally.h"

#include <string.h>

/* Returns the index of the key's entry in the set, or else that of the oldest. Entries have size bytes. */
static size_t way_of(const void *set, size_t size, uint64_t key)
{
	size_t oldest = 0;
	int64_t oldest_at = INT64_MAX;

	for (size_t i = 0; i < DNS_TALLY_WAYS; i++) {
		const struct dns_tally *e = (const void *)((const char *)set + i * size);
		if (e->key == key)
			return i;
		if (e->at < oldest_at) {
			oldest = i;
			oldest_at = e->at;
		}
	}
	return oldest;
}

static void *use(void *set, size_t size, uint64_t key, int64_t now)
{
	struct dns_tally *e = (void *)((char *)set + way_of(set, size, key) * size);
	if (e->key != key)
		memset(e, 0, size);

	*e = (struct dns_tally){ key, now };
	return e;
}

static void copy(const void *set, size_t size, uint64_t key, struct dns_tally *out)
{
	memcpy(out, (const char *)set + way_of(set, size, key) * size, size);
	if (out->key != key)
		memset(out, 0, size);
}

struct dns_lookups_tally *dns_lookups_tally(struct dns_tallies *all, uint64_t key, int64_t now)
{
	return use(all->lookups[key % DNS_TALLY_SETS], sizeof(struct dns_lookups_tally), key, now);
}

struct dns_server_tally *dns_server_tally(struct dns_tallies *all, uint64_t key, int64_t now)
{
	return use(all->servers[key % DNS_TALLY_SETS], sizeof(struct dns_server_tally), key, now);
}

struct dns_lookups_tally dns_lookups_tally_get(const struct dns_tallies *all, uint64_t key)
{
	struct dns_lookups_tally out;
	copy(all->lookups[key % DNS_TALLY_SETS], sizeof(out), key, (void *)&out);
	return out;
}

struct dns_server_tally dns_server_tally_get(const struct dns_tallies *all, uint64_t key)
{
	struct dns_server_tally out;
	copy(all->servers[key % DNS_TALLY_SETS], sizeof(out), key, (void *)&out);
	return out;
}
