/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   turns the body of POST /containers/create into a task without a service. Pure.
 * Errors: MESH_E_INVALID; MESH_E_UNSUPPORTED names a member that containers here cannot have. Ignored members are named
 *         in warnings.
 */
#pragma once

#include <jansson.h>

#include "control/model/objects/common.h"

/*
 * out must be zeroed; clear it also after an error. Networks are names here; ports whose host port is to be chosen have
 * published 0.
 */
[[nodiscard]] int run_spec_read(const json_t *body, struct md_task *out, struct str_list *warnings,
                                struct mesh_err *err);
/* again: enum md_again; most: the policy's MaximumRetryCount. */
[[nodiscard]] int run_retries_check(int again, int64_t most, struct mesh_err *err);
/* A name must match [a-zA-Z0-9][a-zA-Z0-9_.-]+. */
[[nodiscard]] int run_name_check(const char *name, struct mesh_err *err);
