/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: changes the cluster object for POST /swarm/update. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Replaces the cluster's spec and rotates what r asks for. done is called only if the result is 0. */
[[nodiscard]] int manager_update_cluster(struct manager *mgr, const struct api_swarm_update *r, api_done done,
                                         void *arg, struct mesh_err *err);
/* Replaces a join token by a new one for this root. */
void update_token(const struct bytes *root, char **token);
/* Creates the unlock key if autolock is on and there is none, or anew is set. Clears it if autolock is off. */
void update_unlock_key(struct md_cluster *c, bool anew);
