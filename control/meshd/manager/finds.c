/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/finds.h"

#include "base/core/mem.h"

/*
 * A name without a digest can mean another image on each node. Only a manager's word counts then: a worker could name
 * an image of its own, and other nodes would run it.
 */
static const struct find_holder *voucher(const struct find_holder *h, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (*h[i].id && h[i].manager)
			return &h[i];
	return NULL;
}

void finds_choose(const struct find_holder *h, size_t n, bool pinned, const node_id *asker, size_t from,
                  struct wire_found *out)
{
	const struct find_holder *manager = pinned ? NULL : voucher(h, n);
	const char *id = manager ? manager->id : NULL;
	out->digest = (char *)(uintptr_t)(manager && *manager->digest ? manager->digest : NULL);
	out->id = (char *)(uintptr_t)id;
	for (size_t i = 0; i < n; i++) {
		const struct find_holder *one = &h[(from + i) % n];
		if (ID_EQ(one->node, *asker))
			continue;
		out->wait = out->wait || !*one->id;
		if (!*one->id || (!pinned && !streq(one->id, id)))
			continue;
		if (out->nodes.n < HOLDERS_MAX)
			strs_add(&out->nodes, one->node.s);
		if (ID_EMPTY(one->origin))
			out->origin = one->node;
		else if (ID_EMPTY(out->origin))
			out->origin = one->origin;
	}
}
