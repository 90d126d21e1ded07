/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: keeps a task that stops from refusing datagrams. The last task of a service gets them until it is gone, and
 *       "port unreachable" would be an error for each connected socket, which the next task will serve.
 */
#pragma once

struct node;
struct dp_task;

/* Adds the tables "<mark>_stop" to the namespace of a task with UDP sockets. A failure is logged. */
void stopping_refuse_nothing(const struct node *node, const struct dp_task *t);
