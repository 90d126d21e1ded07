/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the steps for the services of a plan, with their images pinned. */
#pragma once

#include "cli/stack/release/steps.h"

void services_prune(struct steps *s);
/* pins: image -> what its registry has answered, so that each is asked for once. */
[[nodiscard]] int services_plan(struct steps *s, json_t *pins, struct mesh_err *err);
