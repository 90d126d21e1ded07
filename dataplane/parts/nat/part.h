/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds and keeps the paths to nodes behind NAT (nat.h). */
#pragma once

#include "dataplane/parts/part.h"

/* Does the node with this address need a path through NAT, and has none answered lately? */
bool nat_part_lacks_path(const struct nat_part *self, const struct ip_addr *addr);
