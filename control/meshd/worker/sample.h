/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   answers a manager's call WIRE_USAGE with the counters of this machine and its tasks.
 * Thread: the kernel is asked on a thread of libuv's pool.
 */
#pragma once

#include "control/rpc/call.h"
#include "control/model/wire/usage.h"

void sample_serve(struct rpc_call *call);
