/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the end of a deploy that waits: do all services of the release run, also those that it has not changed? */
#pragma once

#include "cli/core/command.h"

/* Waits while tasks are starting. Fails if one of them fails, or if none starts. timeout_ms 0 is five minutes. */
[[nodiscard]] int stack_await_running(struct cli *c, const char *stack, int64_t release, int64_t timeout_ms,
                                      struct mesh_err *err);
