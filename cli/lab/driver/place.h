/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the lab that a call of the driver is about, and the namespaces in which it works. Needs one thread. */
#pragma once

#include "cli/lab/lab.h"

/* The lab in which this process runs, else that of $MESH_HOST, else one with machines of the cluster, else "lab". */
void place_default(const char *cluster, char out[LAB_NAME_MAX + 1]);
/* In a node of a lab, this process gets the mounts of "lab up" back: nobody else would see what it mounts in the node's. */
[[nodiscard]] int place_leave_node(struct mesh_err *err);
