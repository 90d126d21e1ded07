/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the label that limits the time of a job's task (docs/guides/jobs.md#a-time-limit). Pure. */
#pragma once

#include "control/model/objects/common.h"

#define MD_LABEL_TIMEOUT "mesh.job.timeout"

/* Fails with MESH_E_INVALID unless the value is a duration of at least a second. */
[[nodiscard]] int md_timeout_parse(const char *value, int64_t *ns, struct mesh_err *err);
/* Returns the limit, or 0 if the labels have no valid one. */
int64_t md_timeout_ns(const struct str_map *labels);
