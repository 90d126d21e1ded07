/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how routes call the tasks that an update has not replaced yet: as the specs of these tasks say. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/delta.h"

/* Is the task called by other labels mesh.http.* than those that the service has now? */
bool route_task_is_earlier(const struct md_service *svc, const struct md_task *t);
/* Fills r->earlier. h is the route of the service from which r was made. */
void route_put_earlier(const struct store *s, const struct md_service *svc, const struct md_http *h,
                       struct door_route *r);
/* Do the labels of a live task name the secret with this id as the root of its TLS certificate? */
bool route_earlier_use_secret(const struct store *s, const struct md_service *svc, const char *secret);
