/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: chooses the ports of this machine for containers and tasks that publish a port without naming its number. */
#pragma once

#include "control/agent/agent.h"

struct atask;

/* Gives each such port in host mode a free number. MESH_E_EXHAUSTED: none was found. */
[[nodiscard]] int agent_ports_choose(struct agent *a, struct md_endpoint_spec *e, struct mesh_err *err);
/* The same for a task of a service. Its record has the numbers on return, so they outlast a restart of meshd. */
[[nodiscard]] int atask_ports_choose(struct atask *t, struct mesh_err *err);
/* Writes the task's ports in host mode into its status. */
void atask_ports_report(struct atask *t);
/* Adds the ports that managers know from no spec, so that they publish no service on them. */
void agent_ports_describe(const struct agent *a, struct md_node_description *out);
