/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: metrics in Prometheus' text format: of the data plane and, on a manager, of the cluster. */
#pragma once

#include "control/meshd/node/meshd.h"

void metrics_write(struct meshd *m, struct buf *out);
/* Is this node, or a task behind this published port, serving? Appends one line that says so. */
bool metrics_health(struct meshd *m, unsigned port, struct buf *out);
