/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the daemon does with the data plane's reports about addresses of the cluster: it passes them to the managers
 *         and to /metrics, calls --address-program, and tells whether the daemon may stop (docs/operations/addresses.md).
 * Thread: the main loop.
 */
#pragma once

#include "control/effects/node.h"

#define ADDRESSES_HAND_OVER_MS 5000 /* for another node to take them */
#define ADDRESSES_ROUTER_MS 3000    /* for routers to follow a withdrawn route */
#define ADDRESSES_CLOUD_MS 10000    /* for the next holder's program */

extern const struct node_hooks addresses_node;
/* Copies the states of all addresses. */
void addresses_follow(void *self, const struct dp_address_status *v, size_t n);
