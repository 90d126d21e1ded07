/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: takes the steps one by one through the engine's routes, where meshd's own cannot be reached. */
#pragma once

#include "cli/stack/release/steps.h"

/* A step that the daemon refuses ends it, and goes into the list of errors. */
[[nodiscard]] int stepwise_deploy(struct steps *s, struct mesh_err *err);
/* Takes one step of a network, secret or config. */
[[nodiscard]] int stepwise_object(struct steps *s, const json_t *step, struct mesh_err *err);
