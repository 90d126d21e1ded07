/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: carries one local client of port-forward to its target, on a thread of its own. */
#pragma once

#include "cli/forward/target.h"

/* Takes fd: a TCP connection, or for UDP a socket with one datagram in each message. Errors go to stderr. */
void client_start(struct target *t, struct remote_port port, int fd);
