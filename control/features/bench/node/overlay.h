/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the overlay, the service and the two endpoints of a measurement, as changes that a node gives its own data plane.
 *       Their ids are always the same, so a later daemon can remove them. Pure.
 */
#pragma once

#include "base/net/ip_addr.h"
#include "control/features/bench/messages.h"
#include "dataplane/state/state.h"

#define BENCH_NETWORK "0000000000000benchnetwork"
#define BENCH_OWN_TASK "00000000000000000benchown"

/* The addresses of the subnet, counted from its first. */
enum bench_host { BENCH_SUBNET, BENCH_GATEWAY, BENCH_VIP, BENCH_SENDER, BENCH_RECEIVER };
struct ip_addr bench_overlay_addr(const struct bench_order *order, enum bench_host host);
/* The same with the subnet's prefix. The caller frees it. */
char *bench_overlay_cidr(const struct bench_order *order, enum bench_host host);

/* The caller takes the deltas. */
struct dp_delta *bench_overlay_add(const struct bench_order *order);
struct dp_delta *bench_overlay_remove_service(void);
struct dp_delta *bench_overlay_remove(void);
