/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: probes the nodes that have tasks of services known here, and keeps node->silent (dataplane/probe/liveness.h). It
 *       also probes the nodes that the leader misses, and reports whether they answer.
 */
#pragma once

#include "dataplane/parts/part.h"

/* Returns NULL if it cannot be opened. */
struct prober *liveness_prober(struct liveness_part *self);
/* hear gets the answers to all other kinds of probes. */
void liveness_listen(struct liveness_part *self, void (*hear)(void *arg, uint32_t kind, uint64_t token), void *arg);
