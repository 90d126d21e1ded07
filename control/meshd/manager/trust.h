/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   checks what a node does with a valid certificate: the node must still be in the cluster, report only its own tasks, and keep
 *         within limits.
 * Errors: MESH_E_FORBIDDEN, MESH_E_EXHAUSTED. The caller closes the connection with the text, which both ends log.
 */
#pragma once

#include "control/meshd/manager/manager_int.h"

/* Checks a new connection of a node that is in the cluster. */
[[nodiscard]] int trust_open(struct agent_session *s, struct mesh_err *err);
/* Checks a frame, unless it belongs to a stream that this manager opened. */
[[nodiscard]] int trust_hear(struct agent_session *s, uint16_t type, const uint8_t *p, size_t n, struct mesh_err *err);
[[nodiscard]] int trust_status(const struct agent_session *s, const struct wire_status *st, struct mesh_err *err);
/* Closes the connections of a node that was removed, and those between managers of one that was demoted. */
void trust_on_node(struct manager *mgr, const struct md_node *was, const struct md_node *is);
/* Frees the limits of all nodes. */
void trust_fini(struct manager *mgr);
