/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:   can other tasks serve the clients of one that starts or stops? Only then its start waits for a silent port,
 *         and its stop for open connections. Pure.
 * Silent: ports of a task that nothing in it listens on, as text: "1514/tcp 30000-30100/udp".
 */
#pragma once

#include "dataplane/state/desired.h"

#define SILENT_MAX 200
/* Writes target ports, consecutive ones as ranges. What does not fit is left out. */
void silent_format(const struct dp_port *p, size_t n, char out[SILENT_MAX]);
bool silent_has(const char *text, int protocol, uint32_t target);

/*
 * Does another task of t's service take new connections: to that port, when one is given? Those in down (task ids) have
 * ended. False also where the service is not known on this node.
 */
bool others_serve(const struct desired *d, const struct map *down, const task_id *t, const struct dp_port *port);
/* Does another task of t's service run without being ready? It may become ready only when t has stopped. */
bool others_stand_by(const struct desired *d, const task_id *t);
/* Was t's service scaled to 0 or removed? Then no successor waits for the end of t. */
bool nobody_follows(const struct desired *d, const task_id *t);
/* Is t one of a service's tasks on a network that this node knows? */
bool others_known(const struct desired *d, const task_id *t);
