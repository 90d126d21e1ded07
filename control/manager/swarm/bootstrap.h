/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the first objects of a new cluster. */
#pragma once

#include "control/manager/store/store.h"

/* The cluster gets its defaults. */
void orch_bootstrap(struct store_tx *tx, const struct md_cluster *cluster, const struct md_node *first,
                    struct mesh_rng *rng);
