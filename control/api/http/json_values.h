/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: limits the values of a request's JSON before it is parsed, because each takes up to 250 bytes of memory then. Pure. */
#pragma once

#include "base/core/buf.h"
#include "base/core/err.h"

constexpr size_t API_JSON_VALUES_MAX = 1'000'000;

/* Returns MESH_E_INVALID if the body has more values. Whether it is JSON at all is left to the parser. */
[[nodiscard]] int api_check_json_values(const struct buf *body, struct mesh_err *err);
