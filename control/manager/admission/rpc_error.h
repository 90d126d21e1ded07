/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the form that the engine gives to its manager's refusals. Clients compare these texts. */
#pragma once

#include "base/core/err.h"

/* Words an error as the engine does: "rpc error: code = <grpc> desc = ...". Returns code. */
int api_rpc_fail(struct mesh_err *err, int code, const char *grpc, const char *fmt, ...) MESH_PRINTF(4, 5);
