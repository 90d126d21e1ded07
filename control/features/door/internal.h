/* SPDX-License-Identifier: GPL-2.0-or-later */
/* Role: the leader's decisions about mesh.http.internal (docs/internals/between-tasks.md). Pure. */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/routes/delta.h"

/* Does the service have serving tasks, but no ready one on the ingress network? Nodes balance connections meanwhile. */
bool internal_awaits_tasks(const struct store *s, const struct md_service *svc);
/*
 * Returns a service in the split of svc that the proxies do not reach, or NULL. Nodes balance connections then, so
 * that this service gets its share.
 */
const struct md_service *internal_unreached_share(const struct store *s, const struct md_service *svc);
/* Returns the route that the proxies get for the service, or NULL. The caller frees it with sch_free. */
struct door_route *internal_route_of(const struct store *s, const struct md_service *svc);
