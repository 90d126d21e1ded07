/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/image/collect.h"

#include <stdlib.h>

bool image_dispensable(const struct image_facts *i, const struct str_list *nodes)
{
	if (!i->needed_at)
		return false; /* it is a user's alone */
	if (i->in_registry)
		return true;
	/* The node of the original still has it, or a user has removed it there. */
	if (i->fetched && i->origin)
		return !nodes || strs_has(nodes, i->origin);
	return !i->named;
}

static int by_age(const void *x, const void *y)
{
	const struct image_facts *a = x, *b = y;
	return a->needed_at < b->needed_at ? -1 : a->needed_at > b->needed_at;
}

void image_collect_plan(struct image_facts *v, size_t n, const struct image_collection *c, struct str_list *ids)
{
	uint64_t freed = 0;
	if (n)
		qsort(v, n, sizeof(*v), by_age);
	for (size_t i = 0; i < n && (v[i].needed_at < c->before || freed < c->wanted); i++) {
		if (!image_dispensable(&v[i], c->nodes))
			continue;
		strs_add(ids, v[i].id);
		freed += v[i].bytes > 0 ? (uint64_t)v[i].bytes : 0;
	}
}
