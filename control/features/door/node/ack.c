/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/features/door/node/ack.h"

void door_ack_received(struct door_ack *a, uint64_t version, bool snapshot, bool concerns_proxy, uint64_t now_ms)
{
	if (snapshot)
		a->kernel = a->proxy = a->needed = 0;
	a->received = version;
	if (concerns_proxy)
		a->needed = version;

	if (a->proxy >= a->needed)
		door_ack_proxy(a, version, now_ms);
	else if (!a->deadline)
		a->deadline = now_ms + DOOR_PATIENCE_MS;
}

void door_ack_kernel(struct door_ack *a, uint64_t version)
{
	if (version && version <= a->received)
		a->kernel = version;
}

void door_ack_proxy(struct door_ack *a, uint64_t version, uint64_t now_ms)
{
	if (version > a->received)
		return;

	if (version >= a->needed) {
		a->proxy = a->received;
		a->deadline = 0;
		a->late = false;
	} else if (version > a->proxy) {
		a->proxy = version;
		a->deadline = now_ms + DOOR_PATIENCE_MS;
	}
}

uint64_t door_ack_due(struct door_ack *a, uint64_t now_ms)
{
	if (a->deadline && now_ms >= a->deadline)
		a->late = true;

	if (a->late || a->kernel < a->proxy)
		return a->kernel;
	return a->proxy;
}
