/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the objects of a stack, and has the clock for polling them. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

[[nodiscard]] int stack_name_check(const char *name, struct mesh_err *err);
/* All objects of a kind ("services", "secrets", "configs", "networks") that belong to a stack. */
[[nodiscard]] int stack_objects(struct cli *c, const char *kind, const char *stack, json_t **out, struct mesh_err *err);
/* Did a request to /_mesh/stacks end with rc because the daemon is Docker's engine, or behind a proxy for Docker's routes? */
bool stack_route_missing(const struct cli *c, int rc);
