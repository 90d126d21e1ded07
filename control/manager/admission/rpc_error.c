/* SPDX-License-Identifier: GPL-2.0-or-later */
#include "control/manager/admission/rpc_error.h"

#include "base/os/io.h"

int api_rpc_fail(struct mesh_err *err, int code, const char *grpc, const char *fmt, ...)
{
	char text[600];
	FORMAT_ARGS(text, fmt);
	return mesh_fail(err, code, "rpc error: code = %s desc = %s", grpc, text);
}
