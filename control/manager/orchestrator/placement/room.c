/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/orchestrator/placement/room.h"

#include "control/manager/allocator/allocator.h"
#include "control/manager/orchestrator/step/state.h"
#include "control/model/objects/network.h"

#define FILLING 90 /* percent of the addresses in use */
#define ROOMY 80

void orch_networks_fill(struct orch *orch)
{
	if (orch->alloc_seen == alloc_changes(orch->alloc))
		return;
	orch->alloc_seen = alloc_changes(orch->alloc);
	STORE_EACH(orch->s, STORE_NETWORK, struct md_network, n) {
		size_t used, total;
		if (!n->ipam.configs.n || !orch_network_usage(orch, n->meta.id, &used, &total) ||
		    !store_tx_get(orch->tx, STORE_NETWORK, n->meta.id))
			continue;
		size_t percent = used * 100 / total;
		if (n->filling ? percent > ROOMY : percent < FILLING)
			continue;
		struct md_network *e = store_tx_edit(orch->tx, STORE_NETWORK, n->meta.id);
		free(TAKE(e->filling));
		if (percent >= FILLING)
			e->filling =
				xasprintf("%zu of %zu addresses in %s are in use", used, total, md_network_subnet(n));
	}
}

bool orch_network_usage(const struct orch *orch, const char *id, size_t *used, size_t *total)
{
	return orch->knows && alloc_network_usage(orch->alloc, id, used, total) && *total;
}
