/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: translates between the model and the data plane for macvlan and ipvlan networks. Pure. */
#pragma once

#include "control/model/objects/common.h"
#include "dataplane/dp.h"

void lans_describe(const struct dp_host *host, struct md_node_description *out);
/* Adds the task's interfaces on LANs to a, which has its other networks. Returns NULL, or why it cannot be attached. */
const char *lans_attach(const struct md_task *t, struct dp_attach *a);
