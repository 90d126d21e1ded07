/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the listeners of a task's program from those that meshd has in its network namespace. */
#pragma once

#include "dataplane/netlink/sockdiag.h"

/* Opens sock_diag in the network namespace of pid. MESH_E_UNSUPPORTED: that is the one of the calling thread. */
[[nodiscard]] int dp_open_sockets_of(pid_t pid);
/* As sd_listening, without those of the resolver, of mesh-proxy and of the doctor. */
[[nodiscard]] int dp_program_listening(int fd, struct sd_socks *out);
