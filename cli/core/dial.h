/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: connects to daemons: unix:///path, tcp://host:port (with $DOCKER_TLS_VERIFY: TLS), ssh://[user@]host. */
#pragma once

#include "base/core/err.h"

/* Returns a socket for the plain bytes, which the caller owns. */
[[nodiscard]] int dial(const char *host, struct mesh_err *err);
/* Raises the limit of open files, for a command that holds many connections. */
void dial_allow_many(void);
/* A connection ended too early, with error rc: says why, if it is known. begun: an answer had begun. Returns the code. */
int dial_lost(const char *host, bool begun, int rc, struct mesh_err *err);
/* The command that makes this user a member of the group of a unix socket; NULL: that would not help. Caller frees. */
char *dial_way_in(const char *path);
