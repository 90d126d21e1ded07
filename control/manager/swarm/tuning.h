/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what the numbers in the swarm's spec mean for Raft, and which of them are refused. Pure.
 */
#pragma once

#include "control/manager/raft/raft.h"
#include "control/model/objects/common.h"

/*
 * MESH_E_INVALID for numbers that would break the cluster; 0 in want means the default. What now (NULL: a new swarm) has
 * already passes, because clients send back the spec that they have read.
 */
[[nodiscard]] int tuning_check(const struct md_cluster_spec *want, const struct md_cluster_spec *now,
                               struct mesh_err *err);
/* Earlier releases stored any number. Those that tuning_check refuses count as the default. spec may be NULL. */
struct raft_tuning tuning_raft(const struct md_cluster_spec *spec);
