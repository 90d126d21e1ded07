/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: applies the verdicts of readiness checks to endpoints, and knows which verdicts may be out of date because
 *       their node was silent (docs/internals/tasks.md). Private to the dispatcher.
 */
#pragma once

#include "control/manager/dispatcher/dispatcher_int.h"

/* Makes the endpoint unready if its task, or another task of its pod, has no verdict that lets it take clients. */
void readiness_apply(const struct disp *d, struct dp_endpoint *e);

/* Call it whenever the node's presence may have changed. */
void readiness_follow_node(struct disp *d, struct session *s);
void readiness_task_changed(struct disp *d, const struct md_task *t);
/* The store has this status now. */
void readiness_status_stored(struct disp *d, const struct pending_status *p);
