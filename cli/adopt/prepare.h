/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the part of an adoption during which the swarm's services run. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Makes the plan, with the findings of `machine add`. It changes nothing. */
int prepare_plan(struct adoption *a, struct mesh_err *err) MESH_MUST_CHECK;
/* Installs, copies and tries all that it can. Then the nodes are paused, and the record says where each task is. */
int prepare_all(struct adoption *a, struct mesh_err *err) MESH_MUST_CHECK;
/* The body of a request that makes the machine a node at its address in the swarm. */
json_t *prepare_node_request(const struct host *h);
