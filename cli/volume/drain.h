/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: says what a drain does with a node's data. */
#pragma once

#include <stdio.h>

#include "cli/core/api.h"

/* ref: the node, escaped for a URL. stops: tasks stop if their data cannot leave. Returns the number of its items. */
[[nodiscard]] int drain_print_plan(struct cli *c, const char *ref, bool stops, FILE *to, struct mesh_err *err);
/* Changes a node's spec so that a drain stops such tasks, or so that it does not. */
void drain_set_stops(json_t *spec, bool stops);
