/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   what the daemon does with the data plane's reports about addresses of the cluster: it passes them to the managers
 *         and to /metrics, calls --address-program, and tells whether the daemon may stop (docs/operations/addresses.md).
 * Thread: the main loop.
 */
#pragma once

#include <uv.h>

#include "control/model/network/address.h"

/* program: NULL for none; borrowed. changed is called when addresses_describe has news from the program. */
struct addresses *addresses_open(uv_loop_t *loop, const char *program, void (*changed)(void *arg), void *arg);
/* Kills the calls that run. The memory is freed by the loop. */
void addresses_close(struct addresses *a);
/* Copies the states of all addresses. */
void addresses_follow(struct addresses *a, const struct dp_address_status *v, size_t n);
void addresses_describe(const struct addresses *a, struct md_node_description *d);
void addresses_prom(const struct addresses *a, struct buf *out);

/* Does this node hold none any more, but have connections to one? */
bool addresses_passed(const struct addresses *a);

#define ADDRESSES_HAND_OVER_MS 5000 /* for another node to take them */
#define ADDRESSES_ROUTER_MS 3000    /* for routers to follow a withdrawn route */
#define ADDRESSES_CLOUD_MS 10000    /* for the next holder's program */
/* Must a stop still wait, so many ms after the node has resigned? machine: it stops too, and forwards nothing afterwards. */
bool addresses_awaited(const struct addresses *a, bool machine, int64_t ms);
