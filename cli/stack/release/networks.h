/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the steps for the networks of a plan. */
#pragma once

#include "cli/stack/release/steps.h"

[[nodiscard]] int networks_plan(struct steps *s, struct mesh_err *err);
/* Gives the networks of a spec their ids, if they have any yet. */
[[nodiscard]] int networks_resolve(struct steps *s, json_t *spec, struct mesh_err *err);
