/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: service history and rollback --to; prints changes of a spec (base/spec/changes.h). */
#pragma once

#include <jansson.h>

#include "cli/core/command.h"

extern const struct command service_history_command;

/* Returns to the spec with this number in the history. */
[[nodiscard]] int service_rollback_to(struct cli *c, const char *name, int64_t number, struct mesh_err *err);
/* Returns a copy of the spec in which networks have their names. networks: as the API lists them. */
json_t *change_with_network_names(const json_t *spec, const json_t *networks);
/* Leaves out the first part of the path, unless a field of the service itself has that name too. */
const char *change_short_field(const char *field);
/* "Image: web:1 -> web:2", on one line. The caller frees it. */
char *change_text(const json_t *change);
