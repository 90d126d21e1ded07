/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what nodes and managers share about dropped packets, and the lines that sum them up. Pure. */
#pragma once

#include "control/why/why.h"

struct inquiry;

/* Do healthy tasks cause drops of this reason, without losing anything? Such drops are only counted. */
bool why_drop_is_noise(const char *reason);
/* Adds one line with all that a node has dropped so far. For the cluster, it has the harmful drops of all nodes. */
void why_tell_drop_totals(struct inquiry *q, const struct why_subject *subject);
/* Adds a line if the inquiry's service has had clients while no task served. */
void why_tell_refusals(struct inquiry *q, struct why_answer *out);
