/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what the data plane needs for paths to nodes behind NAT, and what users see of them (dataplane/parts/nat/nat.h). */
#pragma once

#include "control/meshd/node/state.h"
#include "dataplane/dp.h"

/* Gives those nodes of a manager's delta a secret with which this node exchanges hellos. */
void behind_nat_secrets(const struct node_state *st, struct dp_delta *delta);
void behind_nat_describe(const struct node_state *st, const struct dp_paths *paths, struct md_node_description *d);
