/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/pairs/ends.h"

struct pair_end ends_get(const struct map *ends, const char *id, struct pair_end otherwise)
{
	const struct known_end *known = map_get(ends, id);
	return known ? (struct pair_end){ known->addr, known->prefix } : otherwise;
}

bool ends_note(struct map *ends, const char *id, struct pair_end end)
{
	struct known_end fresh = { .prefix = end.prefix };
	struct ip_addr addr;
	if (ip_addr_parse(end.addr, &addr, NULL))
		return false;

	ip_addr_format(&addr, fresh.addr);
	struct known_end *known = MAP_ENSURE(ends, id, struct known_end);
	bool changed = known->prefix != fresh.prefix || !streq(known->addr, fresh.addr);
	*known = fresh;
	return changed;
}

static bool same_address(struct pair_end a, struct pair_end b)
{
	struct ip_addr x, y;
	return !ip_addr_parse(a.addr, &x, NULL) && !ip_addr_parse(b.addr, &y, NULL) && !memcmp(&x, &y, sizeof(x));
}

bool ends_have_moved(enum dp_encrypt setting, const struct pair_end was[static 2], const struct pair_end now[static 2])
{
	if (!same_address(was[0], now[0]) || !same_address(was[1], now[1]))
		return true;
	return !pair_needs_encryption(setting, was[0], was[1]) && pair_needs_encryption(setting, now[0], now[1]);
}
