/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader's decisions about pools, for the code that runs their jobs. Pure. */
#pragma once

#include "control/features/pools/job.h"
#include "control/manager/feature/feature.h"

extern const struct feature pools_feature;

/* key -> struct pool_job: those that should run after a step. They act only on what is committed. Borrowed. */
const struct map *pools_wanted(struct orch *orch);
/* Copies the result, unless the job is not wanted any more. A step is due then. */
void pools_job_ended(struct orch *orch, const char *key, const struct pool_result *r);
