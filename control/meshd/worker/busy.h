/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   which tasks of a service are at work on this node, when the leader asks (control/model/wire/busy.h).
 * Thread: the kernel is asked on a thread of libuv's pool, for a tenth of a second.
 */
#pragma once

#include "control/model/wire/busy.h"
#include "control/rpc/call.h"

void busy_serve(struct rpc_call *call);
