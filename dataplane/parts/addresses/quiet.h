/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps the kernel from using an IPv4 address in ARP that it has only by a local route: arp_ignore stops its
 *         answers, and arp_announce keeps the address out of its questions. IPv6 needs neither.
 * Owner:  the file RUN/arp-settings has the values from before, so that a later daemon can restore them.
 * Thread: one at a time.
 */
#pragma once

#include "base/core/schema.h"

/* Changes the settings of these links where they would not do, and restores those of all others. -errno. */
[[nodiscard]] int quiet_apply(const char *run_dir, const struct str_list *links);
