/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   applies dataplane/egress/plan.h, for both drivers (dataplane/dp_egress.c).
 * Owner:  the nftables tables "<mark>_out", and all of dataplane/netlink/policy_routes.h. They exist only while a task of
 *         the cluster has mesh.egress.
 * Thread: the data plane's; blocks.
 */
#pragma once

#include "dataplane/state/state.h"

struct dp;
struct dp_task;

/* The addresses from which t leaves, by its own label or by that of another task of its pod; NULL: it has none. */
const struct dp_egress *dp_egress_of(const struct dp *d, const struct dp_task *t);
/* The address from which a packet of a task here leaves, by the rules in force; NULL: they do not translate it. */
const struct ip_addr *dp_egress_for(const struct dp *d, const struct ip_addr *from, const struct ip_addr *to);

/* False: it has to be tried again. */
bool dp_egress_pass(struct dp *d, struct str_list *problems);
/* False: the kernel differs, and the next pass repairs it. */
bool dp_egress_routes_stand(struct dp *d);
bool dp_egress_tables_stand(struct dp *d);
/* Leaves the kernel as it is. */
void dp_egress_close(struct dp *d);
void dp_egress_remove(struct dp *d);
