/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the nodes' requests about address leases (enum wire_run_op). orch_run decides; this commits the result, tries
 *       again when objects have changed meanwhile, and answers.
 */
#pragma once

#include "control/meshd/node/meshd.h"

struct run_request;
/* Handles a request of a node and answers it with WIRE_RAN. Takes run->task. */
void runs_request(struct manager *mgr, const char *node, struct wire_run *run);
/* Answers the request that waits for t to be placed, if there is one. */
void runs_on_task(struct manager *mgr, const struct md_task *t);
/* Drops the node's requests; NULL: all. */
void runs_node_gone(struct manager *mgr, const char *node);
