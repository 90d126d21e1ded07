/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the machines of a swarm, and makes surveys (plan/survey.h). It changes nothing. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Connects to all machines and reads the records. a->survey then has the swarm's nodes at least. */
[[nodiscard]] int observe_hosts(struct adoption *a, struct mesh_err *err);
/* Replaces a->survey and a->plan. Without measure the plan lacks the sizes of volumes, and most of its Setup. */
[[nodiscard]] int observe_swarm(struct adoption *a, bool measure, struct mesh_err *err);
/* The survey has no Nodes and Services if no manager answers. */
[[nodiscard]] int observe_meshd(struct adoption *a, bool measure, json_t **out, struct mesh_err *err);
/*
 * Has an earlier run begun to stop the swarm, and has nobody made it active again? Fails if the record no longer says where the
 * data is.
 */
[[nodiscard]] int observe_stopping(struct adoption *a, bool *stopping, struct mesh_err *err);
