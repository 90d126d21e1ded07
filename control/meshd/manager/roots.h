/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: rotation of the root certificate: changes the cluster object; swarm/roots.h decides when. */
#pragma once

#include "control/meshd/node/meshd.h"

/* Sets the root that the API reports in TLSInfo. */
[[nodiscard]] int roots_show(struct md_cluster *c, const struct bytes *root);
/* Starts a rotation to this root. Copies cert and key. MESH_E_CONFLICT: too many former rotations are unfinished. */
[[nodiscard]] int roots_begin(struct md_cluster *c, const struct bytes *cert, const struct bytes *key,
                              struct mesh_err *err);
/* On the leader: puts the next step of a rotation of the root into tx, if there is one. */
void roots_pass(struct manager *mgr, struct store_tx *tx);
