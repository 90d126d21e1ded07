/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   limits the bandwidth of a network namespace. Filters on its interfaces redirect IP packets to one ifb device
 *         for each direction, which has an htb class with a bfifo.
 * Owner:  those devices and filters. They end with the namespace.
 * Thread: any; blocks for some round trips to the kernel.
 */
#pragma once

#include "dataplane/report/queues.h"

/* Idempotent. A rate of 0 removes the queue; another one keeps its packets and counters. */
[[nodiscard]] int queues_set(int ns, const uint64_t bits_per_s[DP_DIRECTION_MAX], struct mesh_err *err);
