/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shared by the stack commands. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

extern const struct command stack_deploy_command, stack_history_command, stack_rollback_command, stack_config_command;
extern const struct command stack_run_command;

/*
 * With --build, builds the images of the plan's services that have a section build. Without it, refuses
 * services that have no image else.
 */
[[nodiscard]] int stack_build(struct cli *c, json_t *plan, struct mesh_err *err);
/* Adds the warnings for a deploy without --build. */
void stack_warn_of_builds(const json_t *plan, struct str_list *warnings);
