/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which version of the leader's messages a node acknowledges: the newest that both its kernel and its proxy have.
 *       A proxy that is late for DOOR_PATIENCE_MS is not waited for until it has caught up. Pure; a zeroed one is new.
 */
#pragma once

#include <stdint.h>

#define DOOR_PATIENCE_MS 15000

struct door_ack {
	uint64_t received, kernel, proxy;
	uint64_t needed;   /* This is the last version that changed something for the proxy. */
	uint64_t deadline; /* The proxy must make progress by this time. It is 0 if the proxy is not behind. */
	bool late;
};

/* Notes a message of the leader. A snapshot resets the versions, because it may come from another leader. */
void door_ack_received(struct door_ack *a, uint64_t version, bool snapshot, bool concerns_proxy, uint64_t now_ms);
void door_ack_kernel(struct door_ack *a, uint64_t version);
void door_ack_proxy(struct door_ack *a, uint64_t version, uint64_t now_ms);
/* Returns the version to acknowledge, or 0 if there is none. */
uint64_t door_ack_due(struct door_ack *a, uint64_t now_ms);
