/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: the real connections of "meshctl doctor" on one node (control/doctor/orders.h). On the loop.
 * Life: its listeners stay after its own results are sent, because other nodes may not be done. The manager ends the
 *       call when all are.
 */
#pragma once

#include "control/doctor/orders.h"
#include "control/rpc/call.h"

void connect_serve(struct rpc_call *call);
