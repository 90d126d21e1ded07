/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: what both directions do to the nodes, services and volumes of a cluster, be it Docker's or meshd's. Blocks. */
#pragma once

#include "cli/adopt/hosts.h"

/* Replaces members of the spec of a node or service, unless it has them. kind: "nodes" or "services". */
[[nodiscard]] int object_update(struct cli *c, const char *kind, const char *id, json_t *members, struct mesh_err *err);
[[nodiscard]] int node_make(struct cli *c, const char *id, const char *availability, struct mesh_err *err);
/* Gives this availability to each of the nodes that is not drained in the list. NULL: the one that it has there. */
[[nodiscard]] int nodes_make(struct cli *c, const json_t *nodes, const char *availability, struct mesh_err *err);
/* Drains all nodes of the swarm, and waits until no task runs. */
[[nodiscard]] int swarm_drain(struct adoption *a, struct mesh_err *err);
/* How long the swarm's tasks may take to stop. */
double swarm_stop_seconds(const struct adoption *a);

/* Waits until as many tasks run as the plan says, and gives each such service MeasuredSeconds. a->late names the others. */
[[nodiscard]] int services_await(struct adoption *a, enum engine e, struct mesh_err *err);

/* Adds an error to the plan if the engine has a volume that the plan's cannot replace. */
void volumes_check(struct host *h, enum engine to);
/* Creates the plan's volumes of this machine, and protects their anonymous sources. */
[[nodiscard]] int volumes_create(struct host *h, enum engine from, enum engine to, struct mesh_err *err);
/* last: no task may run any more. */
[[nodiscard]] int volumes_copy(struct host *h, enum engine from, enum engine to, bool last, struct mesh_err *err);
