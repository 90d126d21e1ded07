/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: empties a machine without an interruption. Its node is paused while each task waits for its successor to serve,
 *       and only then drained. A drain that no user has asked for is cancelled when it cannot end. Pure.
 */
#pragma once

#include "control/features/pools/state.h"

/* The task's service if the task has not ended, and would need another node; else NULL. */
const struct md_service *drain_tenant(const struct store *s, const struct md_task *t);
size_t drain_tenants(const struct store *s, const char *node);
/* Names work on the node that a drain waits for and does not move, or NULL. The caller frees it. */
char *drain_awaited(const struct store *s, const char *node);
/* Asks the node. True: its disk has nothing to keep. If it has, that is in mem->found, and the machine counts as needed now. */
bool drain_survey(struct pool *p, struct md_machine *m, struct machine_memory *mem);

void drain_begin(struct pool *p, struct md_machine *m, const char *reason);
void drain_step(struct pool *p, struct md_machine *m, struct machine_memory *mem);
void drain_cancel(struct pool *p, struct md_machine *m, const char *reason);
/* False: the pool has no drain that it may cancel. */
bool drain_cancel_one(struct pool *p, const char *reason);
