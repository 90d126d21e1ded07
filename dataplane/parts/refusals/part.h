/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: keeps the node's summary of what policies have refused (dataplane/report/refusals.h), also in STATE/refusals. */
#pragma once

#include "dataplane/parts/part.h"

/* Takes the kernel's counts. That has to precede whatever makes the node forget tasks or services. */
void refusals_take(struct refusals_part *self);
/* Does the work of dp_refusals_get(). Any thread. */
void refusals_copy(struct refusals_part *self, int64_t since, struct refusals_window *out);
/* Counts and shows requests that the proxy has refused, as if the kernel had dropped their packets. */
void refusals_add_requests(struct refusals_part *self, const struct dp_refused *r);
