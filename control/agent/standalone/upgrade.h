/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: converts the standalone containers that earlier releases stored. There, a container that was created on networks
 *       of the cluster was a task of the managers, and had its networks of the node as leases.
 */
#pragma once

#include "control/agent/agent.h"

/* Comes after the tasks and leases were loaded. Also deletes leases without a container. It can be repeated after a crash. */
void standalone_upgrade(struct agent *a);
