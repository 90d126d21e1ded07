/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the table of the calls that a node answers. The handlers' context is the struct meshd. */
#pragma once

#include "control/rpc/call.h"

extern const struct rpc_method serve_methods[];
/* Those of the features. */
const struct rpc_method *serve_other(struct rpc_call *call, bool node_port);
