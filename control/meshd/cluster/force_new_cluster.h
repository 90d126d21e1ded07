/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "swarm init --force-new-cluster": the swarm goes on with this manager alone. */
#pragma once

#include "control/meshd/node/meshd.h"

/*
 * This manager becomes the only one, and the swarm stays what it is. While a majority of the managers answers, the others are
 * demoted as by "node demote"; otherwise this manager's copy is what the swarm goes on from. text of done: the node id.
 */
void force_new_cluster(struct meshd *m, const struct api_init_request *r, api_done done, void *arg);
