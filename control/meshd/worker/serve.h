/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the table of all calls that a node answers. The handlers' context is the struct meshd. */
#pragma once

#include "control/rpc/call.h"

extern const struct rpc_method serve_methods[];
