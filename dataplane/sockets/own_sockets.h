/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: tells the listeners of a task's program from those that meshd has in its network namespace. */
#pragma once

#include "dataplane/netlink/sockdiag.h"

/* As sd_listening, without those of the resolver, of mesh-proxy and of the doctor. */
[[nodiscard]] int dp_program_listening(int fd, struct sd_socks *out);
