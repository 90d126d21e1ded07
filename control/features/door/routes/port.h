/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the port on which the proxy of the front door calls a task. Pure. */
#pragma once

#include "control/manager/store/store.h"

/*
 * The port of mesh.http.port. Without one: the only TCP port that the task listens on, or of several 80 (443 if TLS is
 * passed through). A task that an update will replace keeps to the labels that it had. 0: there is no such port.
 */
uint32_t route_task_port(const struct md_service *svc, const struct md_task *t);
/* The port of the label, or else of the newest task that had one. 0: not known. */
uint32_t route_service_port(const struct store *s, const struct md_service *svc);
