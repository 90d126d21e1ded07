/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: service rollback --dry-run, in the forms of a stack's dry run. */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

/* Prints what the rollback that the flags ask for would change. service: as the API lists it. */
[[nodiscard]] int rollback_preview_print(struct cli *c, const json_t *service, struct mesh_err *err);
