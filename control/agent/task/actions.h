/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: runs a task's state machine (core/task_state.h): takes its events, performs its actions, reports its status. */
#pragma once

#include "control/agent/core/agent_state.h"

/* Steps the task's state machine and performs its actions. */
void atask_event(struct atask *t, const struct tk_event *e);
void atask_network_attach(struct atask *t);
/* t now waits for these paths of its user; NULL: for none. If that takes seconds, its status says so. */
void atask_await(struct atask *t, const char *paths);
/* Tells the managers the task's status. Its end lets the next task start, so that waits for atask_unmount. */
void atask_report(struct atask *t);
/* t has ended: has the plugins unmount its volumes, and then tells those who wait for its end. */
void atask_unmount(struct atask *t);
#define AWAITED_PLUGIN "a volume plugin" /* for atask_await, instead of paths */
