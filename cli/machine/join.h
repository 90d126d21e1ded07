/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   makes machines nodes of a cluster. It begins with what they say of themselves, so it can be repeated.
 * Thread: the first one. Blocks.
 * Errors: those of one machine are in its rc and why, and stop no other.
 */
#pragma once

#include "cli/machine/fleet.h"

/* Gives each machine its findings, work and package, and changes none. Without a cluster, cl gets that of a manager among them. */
void join_check(struct fleet *f, struct cluster *cl, bool keep_firewall);
/* The machine that begins the cluster; NULL when there is one, or no machine is left. */
struct machine *join_founder(struct fleet *f, const struct cluster *cl);
/* After join_check: installs, joins, and waits until each node is ready and has a data plane. */
[[nodiscard]] int join_all(struct fleet *f, struct cluster *cl, struct mesh_err *err);

/* Sends path with body to the machine's daemon if it is in no cluster, and notes the node's id. Adds missing addresses. */
[[nodiscard]] int join_enter(struct machine *m, const char *path, json_t *body, struct mesh_err *err);
/* Writes a node into the book; for fleet.joined. */
void join_remember(struct machine *m, const struct cluster *cl);
