/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the text of the file that keeps each pair's step and each node's address, so that a reboot lets no pair fall back
 *         to clear text, and hides no move. Pure.
 * Format: a line "NODE-ID STEP" for each pair that is not PAIR_CLEAR. STEP is the digit of an enum pair_step.
 *         A line "NODE-ID ADDRESS PREFIX" for each node.
 */
#pragma once

#include "base/core/buf.h"
#include "base/core/map.h"

#define STEPS_FILE_MAX (4 << 20)

/* steps maps the id of a node to its enum pair_step. ends is as in ends.h. */
void steps_file_format(const struct map *steps, const struct map *ends, struct buf *out);
/* Adds the lines that it understands to steps and ends, whose values the caller frees. */
void steps_file_parse(const char *text, size_t n, struct map *steps, struct map *ends);
