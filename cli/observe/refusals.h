/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: "meshctl drops --since": who was refused by a policy, from the summaries of all nodes. */
#pragma once

#include <jansson.h>

#include "base/core/buf.h"
#include "cli/core/command.h"

/*
 * Makes a row for each refusal in an answer of /_mesh/refusals, the latest last, and appends a line to notes for each thing
 * that the rows lack. since: the wall time at which the window begins. The caller owns the result.
 */
json_t *refusal_rows(const json_t *answer, int64_t since, struct buf *notes);
[[nodiscard]] int refusals_print(struct cli *c, struct mesh_err *err);
