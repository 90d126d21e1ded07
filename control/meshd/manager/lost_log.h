/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: a manager whose log is gone, short or damaged. Its id in Raft never votes again; the others give the node a new one, with
 *       which it joins like a promoted worker (docs/internals/raft.md).
 */
#pragma once

#include "control/meshd/node/meshd.h"

/* mgr may be NULL. */
bool lost_log(const struct manager *mgr);
/*
 * With autolock the manager's certificate is in data.key. A node that has lost that file gets no other by itself, because a
 * stolen disk looks the same (admit.c).
 */
bool lost_log_uncertified(const struct meshd *m);
#define LOST_LOG_UNCERTIFIED                                                                                           \
	"this manager has lost identity/data.key, and with it its log and its certificate; it runs as a worker"
#define LOST_LOG_CERTIFY                                                                                               \
	"on another manager run \"node demote\" for it, and \"node promote\" once it is listed as a worker"
/* Says what has happened to this manager, and what to do. Returns MESH_E_NO_LEADER. */
int lost_log_explain(const struct manager *mgr, struct mesh_err *err);
/* What to do, alone. */
const char *lost_log_advice(const struct manager *mgr);
/*
 * Opens the manager role after a restart, into m->manager. If other managers are known, a log that cannot be read is put aside.
 * m->manager stays NULL if the manager's certificate went with it. Errors name a way out; MESH_E_LOCKED as of manager_open.
 */
[[nodiscard]] int lost_log_open(struct meshd *m, struct mesh_err *err);
