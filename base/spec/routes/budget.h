/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   tries the expression of an option on long but ordinary cookies and URLs, with the library and the limit that the
 *         proxy has. Only admission and the converter ask this, so an expression that was stored earlier stays in force.
 * Pure:   no state.
 * Errors: MESH_E_INVALID; err names the label, and says what to change.
 */
#pragma once

#include "base/core/schema.h"

/* labels have passed md_http_parse. before: the labels that need no check; may be NULL. */
[[nodiscard]] int door_budget_check(const struct str_map *labels, const struct str_map *before, struct mesh_err *err);
