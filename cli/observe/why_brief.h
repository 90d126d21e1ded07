/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   shortens an answer of "meshctl why" that is well, for a terminal. Pure.
 * Result: the rows between the first line and the one that names --all. The caller frees it. The answer's texts must be
 *         escaped.
 */
#pragma once

#include "cli/core/api.h"

/* Fills one screen, and leaves room for the command and the next prompt. NULL: the whole answer fits. */
char *why_brief_stack(const json_t *answer, size_t rows, size_t columns);
/* For a service or a task: its first notes, and the last line of what was checked. */
char *why_brief_service(const json_t *answer, size_t columns);
