/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: writes the value of mesh.allow.from or mesh.allow.to for a stack file that may serve several stacks. Pure. */
#pragma once

#include "base/core/schema.h"

/* Returns the rules with short names for the stack's own services, whose full names are in own. The caller frees it. */
char *short_rules(const char *rules, const char *stack, const struct str_list *own);
