/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role:  which handshakes an update waits for. The proxy of a new task's node tries each port at which a route speaks TLS
 *        or HTTP/2, and the node adds DOOR_CHECKED to the task's ingress_ports when one has succeeded. Pure.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/delta.h"

#define DOOR_CHECKED "%u/checked" /* The number is the port. */

/* Does the service have routes that may need a handshake, and an update that is not complete? */
bool route_checks_due(const struct md_service *svc);
/* Fills r->checks. h is the route of the service from which r was made. */
void route_put_checks(const struct store *s, const struct md_service *svc, const struct md_http *h,
                      struct door_route *r);
/*
 * Says which handshake with the task has not succeeded, and what to do. Returns NULL if all have. The caller frees the
 * text.
 */
char *route_task_unchecked(const struct store *s, const struct md_service *svc, const struct md_task *t);
