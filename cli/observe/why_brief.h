/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: shortens the answer of "meshctl why" about a stack that is well, so that it fits a screen. Pure. */
#pragma once

#include "cli/core/api.h"

/*
 * Returns the text for a terminal of this size, with room left for the command and the next prompt. Each note and each
 * line takes one row. NULL: the whole answer fits. The answer's texts must be escaped. The caller frees the result.
 */
char *why_brief(const json_t *answer, size_t rows, size_t columns);
