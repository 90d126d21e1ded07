/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which objects the proxy of the front door needs, built from the store's, as world.h does for the data plane. Pure.
 * Keys: "R/<service>" for a route, "I/<service>" for its mesh.http.internal, "C/<id>" for a certificate, "T/" for the
 *       settings, "P/<node>/<network>" for the endpoint of a proxy.
 */
#pragma once

#include "control/manager/dispatcher/world.h"
#include "control/model/routes/delta.h"

extern const struct world_kind door_kinds[];
/* Returns NULL if the service has no name, or there is no ingress network. The caller frees the route with sch_free. */
struct door_route *door_route_of(const struct store *s, const struct md_service *svc);
