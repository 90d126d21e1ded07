/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: converts the cluster's setting for encryption. It is no row of the store's table, because it must wait for the level. */
#pragma once

#include "control/model/objects/cluster.h"

/* The leader calls this in the transaction that raises the level. */
void migrate_encryption(struct md_cluster *c);
