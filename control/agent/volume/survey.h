/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: lists this node's volumes and other data for the managers, and measures the volumes. The disk is read on a thread. */
#pragma once

#include "control/agent/agent.h"
#include "control/model/wire/wire.h"

/* found is borrowed and sorted by name; NULL: the directory of the volumes cannot be read. */
typedef void (*agent_survey_fn)(void *arg, const struct wire_volumes *found);
/*
 * Measures for patience_ns at most; a volume that it has not finished by then has the size -1, as have all whose data is
 * outside their own directory. Calls cb once, possibly before it returns.
 */
void agent_survey_volumes(struct agent *a, int64_t patience_ns, agent_survey_fn cb, void *arg);
