/* SPDX-License-Identifier: GPL-2.0-or-later */
/* A network whose addresses run out says so before the last one is taken. */
#include "control/manager/allocator/allocator.h"
#include "control/manager/orchestrator/brain_impl.h"

#define FILLING 90 /* percent of the addresses in use */
#define ROOMY 80

void brain_networks_fill(struct brain *b)
{
	if (b->alloc_seen == alloc_changes(b->alloc) || store_level(b->s) < 3)
		return;
	b->alloc_seen = alloc_changes(b->alloc);
	STORE_EACH(b->s, STORE_NETWORK, struct md_network, n) {
		size_t used, total;
		if (!n->ipam.configs.n || !brain_network_usage(b, n->meta.id, &used, &total) ||
		    !store_tx_get(b->tx, STORE_NETWORK, n->meta.id))
			continue;
		size_t percent = used * 100 / total;
		if (n->filling ? percent > ROOMY : percent < FILLING)
			continue;
		struct md_network *e = store_tx_edit(b->tx, STORE_NETWORK, n->meta.id);
		free(TAKE(e->filling));
		if (percent >= FILLING)
			e->filling =
				xasprintf("%zu of %zu addresses in %s are in use", used, total, md_network_subnet(n));
	}
}

bool brain_network_usage(const struct brain *b, const char *id, size_t *used, size_t *total)
{
	return b->knows && alloc_network_usage(b->alloc, id, used, total) && *total;
}
