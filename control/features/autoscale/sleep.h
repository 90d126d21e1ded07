/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  when the last task of a service goes, and when one comes back. For services whose label mesh.autoscale begins
 *        with 0.
 * Rules: a service sleeps once none of its tasks has heard from anybody for `idle`; never while a report is missing
 *        or an update runs. A node that has clients for it calls it (dataplane/plan/hold.h).
 * Pure:  no state.
 */
#pragma once

#include "control/features/autoscale/autoscale.h"

/*
 * since: when in->target was chosen. called: when a node last had a client for the service and no task, 0: never. True:
 * out->target is to be in force; else out->again says when to ask again.
 */
bool sleep_choose(const struct autoscale_now *in, int64_t since, int64_t called, struct autoscale_choice *out);
