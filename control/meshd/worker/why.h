/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a node's answer to WHY_CALL (control/why/facts.h): logs, health checks and sockets of some of its tasks, names that
 *       its resolver does not know, and the packets that it drops during a second.
 */
#pragma once

#include "control/rpc/call.h"
#include "control/why/facts.h"

void why_serve(struct rpc_call *call);
