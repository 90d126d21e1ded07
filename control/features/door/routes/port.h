/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the port on which the proxy of the front door calls a task, and whether the task is there. Pure. */
#pragma once

#include "control/features/door/routes/calls.h"

/* Returns the newest labels that the service had together with this task's program. */
const struct str_map *route_task_labels(const struct md_service *svc, const struct md_task *t);
/* Fills the table of calls for one task. A task that an update will replace keeps to the labels that it had. */
void route_task_calls(const struct store *s, const struct md_service *svc, const struct md_task *t,
                      struct route_calls *out);
/*
 * Returns the port of mesh.http.port. Without one, it returns the first of these that the task listens on and no other
 * route claims: 80 (443 if TLS is passed through), that of the task before it, its only TCP port. Returns 0 if there
 * is no such port, or if the image exposes only others and the task before it did not have it.
 */
uint32_t route_task_port(const struct store *s, const struct md_service *svc, const struct md_task *t);
/* Returns the port of the label, or else that of the newest task that had one, or else 0. */
uint32_t route_service_port(const struct store *s, const struct md_service *svc);
/*
 * Returns the port by which a request wakes a service whose own port is not known. The task that starts may get that
 * request.
 */
uint32_t route_waking_port(const struct store *s, const struct md_service *svc);
/* Does the task take connections of proxies on the port? The answer is yes if its node does not say, and no for port 0. */
bool route_task_accepts(const struct md_task *t, uint32_t port);
/* Returns the newest task that has served and had a port for the proxies, or NULL. */
const struct md_task *route_last_reached(const struct store *s, const struct md_service *svc);
/*
 * Says why a call of its table does not reach the task, and what to do. Returns NULL if all calls reach it. The caller
 * frees the text.
 */
char *route_task_unreached(const struct store *s, const struct md_service *svc, const struct md_task *t);
