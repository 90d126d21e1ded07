/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: what this node's tasks of autoscaled services have to do: measured once a second, and reported to the manager
 *       when it has changed notably.
 */
#pragma once

#include "control/meshd/node/meshd.h"

struct loads *loads_open(struct meshd *m);
void loads_close(struct loads *l);
/* Follows which services are measured. */
void loads_follow(struct loads *l, const struct wire_assign *a);
/* Sums of the last look. */
const struct wire_loads *loads_last(const struct loads *l);
void loads_prom(const struct loads *l, struct buf *out);
