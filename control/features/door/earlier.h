/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: how routes call the tasks that an update has not replaced yet: as the specs of these tasks say. Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/delta.h"

/* Does the task keep to other labels mesh.http.* than the service has? */
bool route_task_is_earlier(const struct md_service *svc, const struct md_task *t);
/* Fills r->earlier. h: the route of the service from which r was made. */
void route_put_earlier(const struct store *s, const struct md_service *svc, const struct md_http *h,
                       struct door_route *r);
/* Does such a task need the secret with this id for its TLS? */
bool route_earlier_use_secret(const struct store *s, const struct md_service *svc, const char *secret);
