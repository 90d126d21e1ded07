/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a manager refuses nodes whose version is too old, and logs each of them once (docs/internals/stored-state.md). */
#pragma once

#include "control/meshd/manager/manager_int.h"

/* Checks the hello of a session. err is for both ends. */
[[nodiscard]] int versions_check_node(const struct wire_hello *h, const char *node, struct mesh_err *err);
/* A manager must also know the cluster's level, or it would lose some of the state. */
[[nodiscard]] int versions_check_manager(const struct store *s, const struct peer_hello *h, const char *node,
                                         struct mesh_err *err);

/* Logs the refusal, unless the node has not been accepted since its last one. */
void versions_refused(struct manager *mgr, const char *node, const char *addr, const struct mesh_err *why);
void versions_accepted(struct manager *mgr, const char *node);
bool versions_is_refused(const struct manager *mgr, const char *node);
