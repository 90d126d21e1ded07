/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "dataplane/state/recent.h"

#include <stdio.h>
#include <sys/param.h>

#include "base/core/mem.h"

void recent_add(struct map *all, const struct dp_recent_call *call)
{
	char addr[IP_ADDR_TEXT_MAX], key[2 * sizeof(service_id) + IP_ADDR_TEXT_MAX + sizeof("65535")];
	snprintf(key, sizeof(key), "%s %s %s %u", call->from.s, call->to.s, ip_addr_format(&call->addr, addr),
	         call->port);

	struct dp_recent_call *known = map_get(all, key);
	if (known)
		known->at_ms = MAX(known->at_ms, call->at_ms);
	else if (all->count < RECENT_CALLS_MAX)
		map_put(all, key, xmemdup(call, sizeof(*call)));
}

void recent_expire(struct map *all, uint64_t now_ms)
{
	MAP_FOREACH(all, e)
		if (((const struct dp_recent_call *)e->value)->at_ms + RECENT_MS < now_ms)
			free(map_del(all, e->key));
}
