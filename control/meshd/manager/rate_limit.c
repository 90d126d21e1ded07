/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/meshd/manager/rate_limit.h"

#include "base/os/clock.h"

#define MESSAGE_NS (NS_PER_SEC / RATE_LIMIT_MESSAGES_S)
#define MESSAGES_NS ((int64_t)RATE_LIMIT_MESSAGES * MESSAGE_NS)
#define BYTES_NS ((int64_t)(RATE_LIMIT_BYTES / RATE_LIMIT_BYTES_S) * NS_PER_SEC)

static bool take(int64_t *until, int64_t cost, int64_t most, int64_t now)
{
	if (*until < now)
		*until = now;
	if (*until + cost > now + most)
		return false;
	*until += cost;
	return true;
}

bool rate_limit_take(struct rate_limit *r, unsigned weight, size_t bytes, int64_t now)
{
	int64_t cost = (int64_t)bytes * (NS_PER_SEC / 1000) / (RATE_LIMIT_BYTES_S / 1000);
	return take(&r->messages, (int64_t)weight * MESSAGE_NS, MESSAGES_NS, now) &&
	       take(&r->bytes, cost, BYTES_NS, now);
}

int64_t rate_limit_wait(const struct rate_limit *r, int64_t now)
{
	int64_t messages = r->messages - now - MESSAGES_NS / 2, bytes = r->bytes - now - BYTES_NS / 2;
	int64_t wait = messages > bytes ? messages : bytes;
	return wait > 0 ? wait : 0;
}
