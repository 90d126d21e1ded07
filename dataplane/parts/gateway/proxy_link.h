/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   the veth between the namespaces of the gateway and of this node's proxy, which has DP_PEERS_PROXY at its end.
 *         It goes with either namespace.
 * Thread: the data plane's, in any namespace.
 */
#pragma once

#include <sys/types.h>

#include "base/core/err.h"

#define PROXY_LINK "peers" /* the name of both ends */

/* Makes or adopts it. The processes are in the two namespaces. */
[[nodiscard]] int proxy_link_set(pid_t gateway, pid_t proxy, struct mesh_err *err);
