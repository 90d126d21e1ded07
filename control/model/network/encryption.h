/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the cluster's setting for the encryption between nodes, and what follows from it for two of them. Pure. */
#pragma once

#include "control/model/objects/cluster.h"
#include "control/model/objects/node.h"

/* It is unknown while a manager has an earlier release, and if c is NULL. */
enum dp_encrypt md_encrypt_setting(const struct md_cluster *c);
/* It begins with 1, and grows with each change of the setting. 0: the setting is unknown. */
uint32_t md_encrypt_turn(const struct md_cluster *c);
struct pair_end md_pair_end(const struct md_node *n);
bool md_pair_needs_encryption(const struct md_cluster *c, const struct md_node *a, const struct md_node *b);
