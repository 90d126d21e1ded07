/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   keeps the subnets of this node's own networks apart from those of dockerd and others. They give a new network a
 *         range in which the machine has no route, so each of ours has one, to its first address.
 * Thread: the data plane's.
 */
#pragma once

#include "dataplane/dp_int.h"

/* Chooses d->local, the subnet for tasks on no network, at the start. */
int dp_subnets_choose(struct dp *d) MESH_MUST_CHECK;
/* Moves d->local away from a route of others, unless tasks have addresses there. */
void dp_subnets_follow(struct dp *d, const struct kern_routes *routes);
/* Does that, and sets the routes for the networks as they are now. */
void dp_subnets_claim(struct dp *d);
void dp_subnets_release(struct dp *d);
