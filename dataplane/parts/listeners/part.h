/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: watches the sockets of tasks: when they listen, when their connections end, and when their last data has arrived. */
#pragma once

#include "dataplane/parts/part.h"

/* These do the work of dp_watch_listen(), dp_watch_flows() and dp_deliver(). */
void listeners_watch(struct listeners_part *self, const task_id *task, const struct dp_port *ports, size_t n,
                     int64_t now);
void listeners_watch_flows(struct node *node, const task_id *task, int64_t now);
void listeners_deliver(struct node *node, const task_id *task, bool reset);
/* The task has other interfaces. If IPv6 clients can reach it, its listeners on IPv4 get a proxy. */
void listeners_rewired(struct dp_task *t);
