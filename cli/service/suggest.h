/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds the services that a user may mean by a name from a stack file, which lacks the name of the stack. */
#pragma once

#include "cli/core/command.h"

/* Returns a line such as "\nDid you mean shop_db?", or "". The caller frees it. */
char *service_suggestion(struct cli *c, const char *name);
/* Returns rc. If that is MESH_E_NOT_FOUND, adds the suggestion to err. */
[[nodiscard]] int service_suggest(struct cli *c, const char *name, int rc, struct mesh_err *err);
