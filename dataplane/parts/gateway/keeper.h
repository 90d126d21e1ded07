/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the process that keeps the gateway's network namespace. It does nothing else, and outlives the daemon.
 * Thread: the data plane's. Calls block while the process starts or ends.
 */
#pragma once

#include "dataplane/node/node.h"

struct keeper {
	char *notes;
	pid_t pid; /* 0: none runs */
	int pidfd; /* wakes the node's loop */
};

/* Adopts the process of an earlier daemon. */
void keeper_init(struct keeper *h, const struct node *node);
/* Leaves the process running. */
void keeper_fini(struct keeper *h, const struct node *node);
/* Starts one in a new namespace. */
[[nodiscard]] int keeper_start(struct keeper *h, const struct node *node, struct mesh_err *err);
void keeper_stop(struct keeper *h, const struct node *node);
bool keeper_has_ended(const struct keeper *h);
