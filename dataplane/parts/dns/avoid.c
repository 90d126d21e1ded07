/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/parts/dns/avoid.h"

struct dp_endpoint *names_avoid(const struct map *silent, const struct dp_endpoint **endpoints, size_t n)
{
	struct map served = { 0 }; /* ids of services with a task that answers */
	size_t most = 0, len = 0;
	for (size_t i = 0; i < n && silent->count; i++) {
		const struct dp_endpoint *e = endpoints[i];
		if (map_has(silent, e->node.s))
			most++;
		else if (e->state == DP_SERVING && !ID_EMPTY(e->service))
			map_put(&served, e->service.s, &served);
	}
	struct dp_endpoint *copies = most ? xcalloc(most, sizeof(*copies)) : NULL;
	for (size_t i = 0; i < n && copies; i++) {
		const struct dp_endpoint *e = endpoints[i];
		if (e->state != DP_SERVING || !map_has(silent, e->node.s) || !map_has(&served, e->service.s))
			continue;
		copies[len] = *e;
		copies[len].state = DP_DRAINING;
		endpoints[i] = &copies[len++];
	}
	map_fini(&served);
	return copies;
}
