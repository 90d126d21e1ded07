/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  applies plan.h, for both drivers.
 * Owner: the nftables tables "<mark>_out", and all of dataplane/netlink/policy_routes.h. They exist only while a task of
 *        the cluster has mesh.egress.
 */
#pragma once

#include "dataplane/parts/part.h"

/* The address from which a packet of a task here leaves, by the rules in force; NULL: they do not translate it. */
const struct ip_addr *egress_source(const struct egress_part *self, const struct ip_addr *from,
                                    const struct ip_addr *to);
