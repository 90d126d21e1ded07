/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a node's answers to a manager's calls: logs, its API, statistics, packet events, the doctor, connections. */
#pragma once

#include "control/meshd/node/meshd.h"
#include "control/meshd/stream/mux.h"

/* Answers the NET_CALL with this number, on a stream of t. */
void serve_call(struct meshd *m, struct mux *t, uint32_t id, const struct wire_call *call);
