/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/routes/rank.h"

#include "base/core/mem.h"
#include "base/spec/routes/options.h"

struct rules_size {
	uint32_t count;
	uint32_t bytes;
};

static struct rules_size measure_rules(const struct str_map *options)
{
	struct rules_size size = { 0 };
	LIST_EACH(options, const struct str_pair, p) {
		if (!starts_with(p->key, DOOR_MATCH))
			continue;
		size.count++;
		size.bytes += (uint32_t)strlen(p->value);
	}
	return size;
}

/* Appends a sort key by which a higher value comes first. */
static void put_descending(struct buf *rank, uint32_t value)
{
	buf_printf(rank, "%08x ", ~value);
}

char *route_rank(const struct str_map *options, const char *path, const char *service, size_t number, size_t variant)
{
	struct rules_size rules = measure_rules(options);
	struct buf rank = { 0 };

	put_descending(&rank, door_option_number(options, "priority", 0));
	buf_puts(&rank, rules.count ? "0 " : "1 "); /* A route with rules comes before one without. */
	put_descending(&rank, (uint32_t)strlen(path));
	put_descending(&rank, rules.count);
	put_descending(&rank, rules.bytes);

	/* The route's identity breaks ties. */
	buf_puts(&rank, service);
	if (number)
		buf_printf(&rank, ".%zu", number);

	/* A route comes after all of its variants. */
	uint32_t variant_key = variant ? (uint32_t)variant - 1 : UINT32_MAX;
	buf_printf(&rank, "|%s %08x", path, variant_key);
	return buf_take_str(&rank);
}

bool route_outranks_paths(const struct str_map *options)
{
	return door_option_number(options, "priority", 0) || measure_rules(options).count;
}

size_t route_number(const struct door_route *service, const struct door_route *r)
{
	size_t number = 0;
	DOOR_ROUTE_EACH(service, other) {
		bool found = r->base_path ? streq(other->route_name, r->route_name) : other == r;
		if (found)
			break;
		number++;
	}
	return number;
}

char *route_rank_of(const struct door_route *service, const struct door_route *r, const char *path)
{
	size_t variant = 0;
	if (r->base_path && service->routes.n)
		variant = (size_t)(r - service->routes.v);

	return route_rank(&r->options, r->base_path ?: path, r->service.s, route_number(service, r), variant);
}
