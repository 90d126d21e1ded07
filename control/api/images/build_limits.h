/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: finds what the build of a followed stack may use and reach. */
#pragma once

#include "control/api/http/http.h"
#include "control/image/stack_build.h"

/* out->stack stays NULL if the request is for no such stack. It borrows from the request. */
[[nodiscard]] int build_limits_read(struct req *r, struct stack_build *out, struct mesh_err *err);
void build_limits_fini(struct stack_build *b);
