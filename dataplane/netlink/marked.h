/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   one way out for IPv6 packets with a mark, whatever the machine's routes are: a rule, and a table with a
 *         default route.
 * Thread, errors: as in dataplane/netlink/kern.h.
 */
#pragma once

#include <stdint.h>

#include "base/core/err.h"

#define MARKED_MASK 0xff000000u

/* Packets with this mark in the bits of MARKED_MASK leave by the device. */
[[nodiscard]] int marked_set(uint32_t mark, int ifindex);
/* The route goes with its device. It is no error if there is no rule. */
[[nodiscard]] int marked_del(uint32_t mark);
/* Adds the rule again if it is gone: systemd-networkd removes the rules of others. */
[[nodiscard]] int marked_keep(uint32_t mark);
