/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the member Pairs of /_mesh/nodes/{id}. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/json.h"
#include "control/model/objects/node.h"

/* Writes nothing if the node has no present report. */
void encryption_write_pairs(struct jw *w, const struct store *s, const struct md_node *n);
