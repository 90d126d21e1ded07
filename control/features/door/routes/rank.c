/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/rank.h"

#include "base/core/mem.h"
#include "base/spec/routes/options.h"

/* Returns the number of rules. */
static uint32_t measure_rules(const struct str_map *options, uint32_t *length)
{
	uint32_t n = *length = 0;
	LIST_EACH(options, const struct str_pair, p)
		if (starts_with(p->key, DOOR_MATCH)) {
			n++;
			*length += (uint32_t)strlen(p->value);
		}
	return n;
}

char *route_rank(const struct str_map *options, const char *path, const char *service, size_t number, size_t variant)
{
	uint32_t length, rules = measure_rules(options, &length);
	/* A higher number comes first, so each is complemented. */
	return xasprintf("%08x %d %08x %08x %08x %s%s%.0zu|%s %08x", ~door_option_number(options, "priority", 0),
	                 !rules, ~(uint32_t)strlen(path), ~rules, ~length, service, number ? "." : "", number, path,
	                 (uint32_t)variant - 1);
}

bool route_outranks_paths(const struct str_map *options)
{
	return door_option_number(options, "priority", 0) || measure_rules(options, &(uint32_t){ 0 });
}

size_t route_number(const struct door_route *service, const struct door_route *r)
{
	size_t number = 0;
	DOOR_ROUTE_EACH(service, other) {
		if (r->base_path ? streq(other->route_name, r->route_name) : other == r)
			break;
		number++;
	}
	return number;
}
