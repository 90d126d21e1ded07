/* SPDX-License-Identifier: GPL-2.0-or-later */
/*
 * Role: which services answer the requests of a route. A route that has a network serves tasks, and leads only to
 *       services on that network. Pure.
 */
#pragma once

#include "control/manager/store/store.h"
#include "control/model/labels/labels.h"
#include "control/model/routes/delta.h"

/* Finds or adds the target for a service. Returns NULL if svc is NULL, or if the proxy may not call its tasks. */
struct door_target *door_target_for(const struct store *s, const struct md_service *svc, struct door_route *r);
/*
 * Adds svc or the services of its split, with their weights and rules. l has the labels of svc. The caller has set the
 * port and the network of r.
 */
void door_put_targets(const struct store *s, const struct md_service *svc, const struct md_labels *l,
                      struct door_route *r);
