/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the error of a change that ended without a known outcome. Every other error of a change means that it had no effect
 *       (docs/reference/reliability.md).
 */
#pragma once

#include "base/core/err.h"

/* Fills err with why and the sentence that the change may still take effect. why may be err's own text. Returns code. */
int mesh_fail_unsure(struct mesh_err *err, int code, const char *why);

/* Does a request of this HTTP method change anything? */
bool mesh_method_changes(const char *method);
