/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: a node's answers to a manager's questions (ask_uv.c): statistics, packet events, the doctor, connections. */
#ifndef CONTROL_MESHD_WORKER_SERVE_H
#define CONTROL_MESHD_WORKER_SERVE_H

#include "control/meshd/node/meshd.h"

struct serve;
struct serve *serve_new(struct meshd *m, struct net_conn *c);
/* False: a call for logs, which logserve_call serves. */
bool serve_call(struct serve *s, uint32_t stream, const struct wire_call *call);
/* The connection's send queue has room again. */
void serve_drain(struct serve *s);
/* The manager closed the stream. */
void serve_end(struct serve *s, uint32_t stream);
/* Called when the connection has ended. */
void serve_free(struct serve *s);

#endif
