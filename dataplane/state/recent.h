/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: whom the services of a node have called with success in the last minute, for "policy record". Pure. */
#pragma once

#include "base/core/id.h"
#include "base/core/map.h"
#include "base/net/ip_addr.h"

#define RECENT_MS 60000
#define RECENT_CALLS_MAX 20000

struct dp_recent_call {
	service_id from, to; /* to is empty for a server outside. */
	struct ip_addr addr; /* It is that of such a server. */
	uint16_t port;
	uint64_t at_ms;
};
struct dp_recent_calls VEC(struct dp_recent_call);

/* all maps a text to its struct dp_recent_call. A call without room is left out. */
void recent_add(struct map *all, const struct dp_recent_call *call);
void recent_expire(struct map *all, uint64_t now_ms);
