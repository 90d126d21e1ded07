/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects containers run by hand to networks of the cluster (ties, control/agent/ties.c). */
#ifndef CONTROL_API_ENGINE_RUN_TIE_H
#define CONTROL_API_ENGINE_RUN_TIE_H

#include "control/api/engine/containers.h"

/* The id of a network of the cluster on a manager. Elsewhere ref itself, which the leader looks up. */
const char *run_tie_network(struct api *a, const char *ref);

/* Connects the container. cb is called once, perhaps before this returns. */
void run_tie(struct req *r, const char *container, const struct md_network_config *c, agent_done_fn cb, void *arg);

/*
 * Only a node's own containers have restart policies, links, fixed addresses, ports on one address or of a range,
 * and networks of the node.
 * If t has any of that, its networks of the cluster are moved to later->networks, for run_tie.
 */
void run_tie_split(struct api *a, struct md_task *t, struct md_task_spec *later);

#endif
