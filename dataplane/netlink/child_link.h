/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   creates links on top of a parent link: macvlan, ipvlan and VLAN. They are down at first.
 * Thread: any. Each call blocks for a round trip to the kernel, in the thread's namespace.
 * Errors: -errno.
 */
#pragma once

#include "dataplane/state/state.h"

/* Creates it in the namespace ns, a descriptor. mac may be NULL. */
[[nodiscard]] int child_link_add(const struct dp_lan *l, int parent, int ns, const char *name, const uint8_t *mac);
[[nodiscard]] int child_link_add_vlan(int parent, const char *name, unsigned id);
/* Adds those of "ipvlan", "macvlan" and "vlan" that the kernel had at the first call. */
void child_link_kinds(struct str_list *out);
