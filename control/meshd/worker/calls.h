/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   with whom the tasks of this node are connected, for "meshctl policy record".
 * Thread: the kernel is asked on a thread of libuv's pool.
 */
#pragma once

#include "control/rpc/call.h"

/*
 * Answers {"Calls":[{"From":"10.0.1.5","To":"10.0.1.7","Port":5432,"Sockets":3}],"More":false}. The arguments are the
 * subnets of the cluster's networks. An end on none of them is outside: its address is "".
 *
 * The further argument "hosts" adds the calls to the outside once more, with the names that
 * the tasks had asked for: "Hosts":[{"From":"10.0.1.5","To":"192.0.2.7","Host":"api.pay.example","Port":443}].
 * Addresses whose names are not known have an empty To and Host.
 */
void calls_serve(struct rpc_call *call);
/* The arguments are a service's id, a host name and a port. The answer has what dp_given_addresses finds. */
void calls_serve_given(struct rpc_call *call);
