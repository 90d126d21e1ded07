/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: makes events of the growth of counters, for a driver that cannot show packets. Pure. */
#pragma once

#include "dataplane/report/stats.h"
#include "dataplane/report/trace.h"

/*
 * Appends an event with the hook "counter" for each reason, and each refusing service, whose count has grown. Of the
 * readings it uses the time, the drops and the services' refusals.
 */
void counted_events(const struct dp_stats *before, const struct dp_stats *after, unsigned watchers,
                    struct dp_events *out);
