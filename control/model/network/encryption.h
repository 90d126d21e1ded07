/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's setting for the encryption between nodes, and what follows from it for two of them. Pure. */
#pragma once

#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

constexpr unsigned MD_LEVEL_WITH_PAIRS = 24; /* of the store, and of a node that can switch */

/* It is unknown while a manager has an earlier release, and if c is NULL. */
enum dp_encrypt md_encrypt_setting(const struct md_cluster *c);
/* Turns the config of a request into the one to store. What the request leaves out stays. now is NULL for a new cluster. */
[[nodiscard]] int md_encrypt_resolve(struct md_encryption_config *want, const struct md_cluster *now,
                                     struct mesh_err *err);
/* It begins with 1, and grows with each change of the setting. 0: the setting is unknown. */
uint32_t md_encrypt_turn(const struct md_cluster *c);
/* An earlier release cannot encrypt all traffic with a node. */
bool md_encrypt_knows_pairs(const struct md_node_description *d);
struct pair_end md_pair_end(const struct md_node *n);
bool md_pair_needs_encryption(const struct md_cluster *c, const struct md_node *a, const struct md_node *b);
