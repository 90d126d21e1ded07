/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the service or stack that a name means in stats, cp and logs, and their containers on all nodes. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* If neither is true, the name is left to the routes of containers. */
struct target {
	bool is_service, is_stack;
};

/* A container's name comes first. A name that also begins a container's id is MESH_E_CONFLICT. */
[[nodiscard]] int target_find(struct cli *c, const char *name, struct target *out, struct mesh_err *err);
/* False also if the daemon cannot tell, as on a worker. */
bool target_names_stack(struct cli *c, const char *name);
/* Sets *out to the running containers, as [{"Name": "web.1", "ID": …}] in the order of names. The caller owns it. */
[[nodiscard]] int target_containers(struct cli *c, const char *name, struct target target, json_t **out,
                                    struct mesh_err *err);
